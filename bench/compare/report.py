"""Writes docs/benchmarks: the raw data of each workload, and a page that is generated from all raw
data.

The page is generated from `raw/` each time. A workload that was not run now keeps its rows, with
their own commit and date.
"""

import datetime
import json
import os
import pathlib
import subprocess
import typing

from driver import tools

import goals
from subjects import ONE_AND_ONE
from bench import Row

PAGE = tools.ROOT / "docs" / "benchmarks"
ORDER = {"ailurus": 0, "ailurus-direct": 1, "ailurus-one": 2, "kafka": 3, "krabka": 4, "null": 5}

HEAD = """# Comparison with Apache Kafka, Krabka and the null broker

This page is written by `cargo xtask bench`. [bench/README.md](../../bench/README.md) describes the
workloads. Ailurus, Apache Kafka (KRaft, its published jars, the flags of its own scripts), Krabka
and the *null broker* take turns on one machine with the same clients. The null broker receives
batches, checks their CRC, writes them to one preallocated file, and serves fetches from memory. It
shows the limit of this machine.

Figures are medians of the repeats, with the smallest and the largest in brackets. In class **D**,
records are flushed before they are acknowledged. In class **R**, they are acknowledged from memory.
A goal compares subjects of the same class unless it says otherwise. The *best peer* is the better
of Kafka and Krabka in the same run. Krabka is measured only in class R.

**Figures of Krabka with a consumer favor Ailurus.** With several partitions, librdkafka rejects many
of Krabka's fetch responses and fetches again, which raises Krabka's CPU time, latency and memory.
Krabka runs without its log line for each request. Its build differs from the published source only
in the paths of dependencies and in the address of its controller.

*Broker* or *process* CPU is the CPU time of the brokers' processes. *Machine* is all CPU time, until
the kernel has written the page cache back. *Machine without load* is that time without the load
generators and other programs: that of the brokers and of the kernel's threads.
"""


def refusal(folder: pathlib.Path, name: str, repeats: int, quick: bool) -> str:
    """Returns the reason why results with this number of repeats must not replace the existing
    rows. Empty if they may.
    """
    most = max(_repeats(_saved(folder, name)).values(), default=0)
    asked = 0 if quick else repeats
    return f"{name}: {folder} has {most} repeats of it, these are {asked}" if asked < most else ""


def loss(folder: pathlib.Path, name: str, rows: list[Row], quick: bool) -> str:
    """Returns which existing rows have more repeats than `rows`. Empty if there are none."""
    new = _repeats({"quick": quick, "rows": rows})
    had = _repeats(_saved(folder, name))
    lost = [f"{subject} {klass}: {new.get((subject, klass), 0)} of {old}" for (subject, klass), old in had.items() if new.get((subject, klass), 0) < old]
    return f"fewer repeats than {folder} has ({', '.join(lost)})" if lost else ""


def _saved(folder: pathlib.Path, name: str) -> dict[str, typing.Any]:
    file = folder / "raw" / f"{name}.json"
    return json.loads(file.read_text()) if file.exists() else {"quick": True, "rows": []}


def _repeats(data: dict[str, typing.Any]) -> dict[tuple[str, str], int]:
    """Returns the number of repeats by subject and class. Repeats of a quick run do not count."""
    found: dict[tuple[str, str], set[int]] = {}
    for row in data["rows"]:
        found.setdefault((row["subject"], row["class"]), set()).add(row["repeat"])
    return {key: 0 if data["quick"] else len(repeats) for key, repeats in found.items()}


def save(folder: pathlib.Path, workload: typing.Any, rows: list[Row], facts: dict[str, typing.Any]) -> None:
    """Writes the raw data of one workload atomically, with one line per row. `repeats` is the
    actual number of repeats, not the requested one.
    """
    raw = folder / "raw"
    raw.mkdir(parents=True, exist_ok=True)
    repeats = len({row["repeat"] for row in rows})
    head = json.dumps({"workload": workload.NAME, "about": workload.ABOUT, **facts, "repeats": repeats}, indent=1).removesuffix("\n}")
    kept = [{key: value for key, value in row.items() if key != "series" or value} for row in rows]
    lines = ",\n  ".join(json.dumps(row, separators=(",", ":")) for row in kept)
    made = raw / f"{workload.NAME}.json.new"
    made.write_text(f'{head},\n "rows": [\n  {lines}\n ]\n}}\n')
    made.replace(raw / f"{workload.NAME}.json")


def facts(options: typing.Any, versions: dict[str, str]) -> dict[str, typing.Any]:
    """Returns the properties of a measurement: machine, time and versions."""
    return {
        # A binary given with --bin was not built from this tree, so only the user knows its commit.
        "commit": (options.commit or "unknown (--bin)") if options.bin else _commit(),
        "date": datetime.datetime.now(datetime.UTC).strftime("%F %H:%M UTC"),
        "machine": machine(),
        "versions": versions,
        "quick": options.quick,
        "warm_gb": options.warm_gb,
    }


def machine() -> str:
    """Returns a description of the processor, cores, memory, kernel and file system."""
    cpu = next((line for line in pathlib.Path("/proc/cpuinfo").read_text().splitlines() if line.startswith("model name")), ": unknown processor")
    memory = int(pathlib.Path("/proc/meminfo").read_text().split()[1]) >> 20
    file_system = _said("stat", "-f", "-c", "%T", str(tools.TARGET))
    return f"{os.cpu_count()} x {cpu.partition(':')[2].strip()}, {memory} GiB, Linux {os.uname().release}, {file_system}"


def write(folder: pathlib.Path, workloads: list[typing.Any]) -> list[goals.Goal]:
    """Writes the page and its plots from all raw data in `folder`. Returns the goals."""
    by_name = sorted(workloads, key=lambda workload: (not workload.NAME.startswith("W"), workload.NAME))
    known = {workload.NAME: workload for workload in by_name}
    saved = {}
    for name in known:
        file = folder / "raw" / f"{name}.json"
        if file.exists():
            saved[name] = with_stated_rows(known[name], json.loads(file.read_text()))
    text = [HEAD]
    if not saved:
        text.append("Nothing has been measured yet.\n")
    if any(data["quick"] for data in saved.values()):
        text.append("**Quick run: it only shows that the benchmark works.**\n")
    # The goals of cost are listed even if their workload has never run.
    judged = [workload for name, workload in known.items() if name in saved or getattr(workload, "IS_COST", False)]
    all_goals = [goal for workload in judged for goal in workload.goals(saved.get(workload.NAME, {}).get("rows", []))]
    if all_goals:
        text += ["## Goals\n", _goal_table(all_goals)]
    for name, data in saved.items():
        text.append(_section(known[name], data, folder))
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "README.md").write_text("\n".join(text))
    return all_goals


def with_stated_rows(workload: typing.Any, data: dict[str, typing.Any]) -> dict[str, typing.Any]:
    """Returns the raw data with a note in each row of how many such rows there must be: one for each
    repeat that the page states, unless the workload's description and its `stated_rows` differ.
    """
    stated = getattr(workload, "stated_rows", lambda _, repeats: repeats)
    return {**data, "rows": [{**row, goals.STATED: 1 if data["quick"] else stated(row, data["repeats"])} for row in data["rows"]]}


def _goal_table(found: list[goals.Goal]) -> str:
    verdicts = (f"**{goal.verdict()}**" if goal.reached is False else goal.verdict() for goal in found)
    lines = [f"| {goal.what} | {goal.bound} | {goal.measured} | {verdict} |" for goal, verdict in zip(found, verdicts)]
    return "\n".join(["| what | goal | measured | |", "|---|---|---|---|", *lines, ""])


def _section(workload: typing.Any, data: dict[str, typing.Any], folder: pathlib.Path) -> str:
    versions = ", ".join(f"{name} {version}" for name, version in data["versions"].items())
    repeats = f"{data['repeats']} repeat{'s' if data['repeats'] != 1 else ''}"
    text = [
        f"## {workload.NAME}: {workload.ABOUT}\n",
        f"[Raw data](raw/{workload.NAME}.json). {data['machine']}. Commit {data['commit']}, {data['date']}, {repeats}, {versions}.\n",
        _table(workload, data["rows"]),
    ]
    for file, title in getattr(workload, "plot", lambda *_: [])(data["rows"], folder):
        text.append(f"![{title}]({file})\n")
    return "\n".join(text)


def _table(workload: typing.Any, rows: list[Row]) -> str:
    columns = {key: title for key, title in workload.COLUMNS.items() if any(key in row for row in rows)}
    titles = ["class", "set-up", "case", "subject", *columns.values()]
    lines = [f"| {' | '.join(titles)} |", "|" + "---|" * len(titles)]
    keys = list(dict.fromkeys((row["class"], row["setup"], row["case"]) for row in rows))
    keys.sort(key=lambda key: (key[0], key[1]))
    bound = False
    for klass, setup, case in keys:
        chosen = [row for row in rows if (row["class"], row["setup"], row["case"]) == (klass, setup, case)]
        for name in sorted({row["subject"] for row in chosen}, key=lambda name: ORDER.get(name, 9)):
            of_subject = [row for row in chosen if row["subject"] == name]
            cells = [goals.spread(goals.values(of_subject, key)) for key in columns]
            mark = ""
            if goals.client_bound(of_subject):
                mark, bound = " \\*", True
            if len(of_subject) < (stated := of_subject[0][goals.STATED]):
                mark += f" (only {len(of_subject)} of {stated})"
            lines.append(f"| {klass} | {setup} | {case} | {name}{mark} | {' | '.join(cells)} |")
    lines.append("")
    if bound:
        failed = ", there or at the step that failed" if any("failed_load_busy" in row for row in rows) else ""
        unpinned = ", or both cores where it is not pinned," if any(row["setup"] != ONE_AND_ONE.name for row in rows) else ""
        when = f"the load's core{unpinned} was at least {goals.CLIENT_BOUND:.0%} busy{failed}"
        lines.append(f"\\* {goals.CLIENT_BOUND_WORD}: {when}. Such a row compares only CPU per GB. Its other figures decide about a goal only where a bound is sufficient.\n")
    return "\n".join(lines)


def _commit() -> str:
    """Returns the checked-out commit, and whether any file except these pages differs from it."""
    commit = _said("git", "describe", "--always", "--exclude", "*")
    changed = _said("git", "status", "--porcelain", "--untracked-files=no", "--", ".", ":!docs/benchmarks")
    return f"{commit}-dirty" if changed else commit


def _said(*command: str) -> str:
    done = subprocess.run(command, cwd=tools.ROOT, capture_output=True, text=True, timeout=30)
    return done.stdout.strip()

