"""Writes the raw data of each workload, and the tables that are generated from all raw data.

The tables are generated from `raw/` each time. A workload that was not run keeps its rows, with
their own commit and date. The results in docs/benchmarks also fill their parts of the pages.
"""

import json
import os
import pathlib
import typing

from driver import tools

import goals
import parts
import sections
from subjects import CLASS_ALIASES, ONE_AND_ONE
from bench import Row

ORDER = {"ailurus": 0, "kafka": 1, "krabka": 2, "null": 3, "fio": 4}

HEAD = """# Comparison with Apache Kafka, Krabka and the null broker

`cargo xtask bench` writes these tables, with all columns. bench/README.md describes the workloads and
the terms. Figures are medians of the repeats, with the smallest and the largest in brackets.
"""


def refusal(folder: pathlib.Path, workload: typing.Any, repeats: int, quick: bool) -> str:
    """Returns the reason why results with this number of repeats must not replace the existing
    rows. Empty if they may.
    """
    most = max(_repeats(_saved(folder, workload)).values(), default=0)
    asked = 0 if quick else repeats
    return f"{workload.NAME}: {folder} has {most} repeats of it, these are {asked}" if asked < most else ""


def loss(folder: pathlib.Path, workload: typing.Any, rows: list[Row], quick: bool) -> str:
    """Returns which existing rows have more repeats than `rows`. Empty if there are none."""
    new = _repeats({"quick": quick, "rows": rows})
    had = _repeats(_saved(folder, workload))
    lost = [f"{subject} {klass}: {new.get((subject, klass), 0)} of {old}" for (subject, klass), old in had.items() if new.get((subject, klass), 0) < old]
    return f"fewer repeats than {folder} has ({', '.join(lost)})" if lost else ""


def _raw_files(folder: pathlib.Path, workload: typing.Any) -> list[pathlib.Path]:
    """Returns the existing files of a workload: under its name, and then under its alias."""
    names = dict.fromkeys((workload.NAME, getattr(workload, "ALIAS", workload.NAME)))
    return [file for name in names if (file := folder / "raw" / f"{name}.json").exists()]


def _saved(folder: pathlib.Path, workload: typing.Any) -> dict[str, typing.Any]:
    files = _raw_files(folder, workload)
    data = json.loads(files[0].read_text()) if files else {"quick": True, "rows": []}
    return {**data, "rows": [{**row, "class": CLASS_ALIASES.get(row["class"], row["class"])} for row in data["rows"]]}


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
        **parts.origin(options),
        "versions": versions,
        "quick": options.quick,
        "warm_gb": options.warm_gb,
    }


def tables_of(folder: pathlib.Path) -> pathlib.Path:
    """Returns the file with all columns of the results in `folder`. It is not checked in."""
    return tools.TARGET / "compare" / "tables.md" if folder.resolve() == parts.RESULTS else folder / "README.md"


def publish(workloads: list[typing.Any]) -> None:
    """Writes the parts of the pages from the checked-in raw data."""
    for workload in workloads:
        if _raw_files(parts.RESULTS, workload):
            data = with_stated_rows(workload, _saved(parts.RESULTS, workload))
            parts.replace(workload.NAME, sections.render(workload.NAME, data, workload.goals(data["rows"])))
        else:
            parts.replace(workload.NAME, sections.render_without_run(workload.NAME, workload.goals([])))


def write(folder: pathlib.Path, workloads: list[typing.Any]) -> list[goals.Goal]:
    """Writes the tables from all raw data in `folder`. Returns the goals."""
    known = {workload.NAME: workload for workload in workloads}
    saved = {name: with_stated_rows(workload, _saved(folder, workload)) for name, workload in known.items() if _raw_files(folder, workload)}
    text = [HEAD]
    if not saved:
        text.append("Nothing has been measured yet.\n")
    if any(data["quick"] for data in saved.values()):
        text.append("**Quick run: it only shows that the benchmark works.**\n")
    all_goals = [goal for name, data in saved.items() for goal in known[name].goals(data["rows"])]
    if all_goals:
        text += ["## Goals\n", _goal_table(all_goals)]
    for name, data in saved.items():
        text.append(_section(known[name], data, folder))
    tables_of(folder).parent.mkdir(parents=True, exist_ok=True)
    tables_of(folder).write_text("\n".join(text))
    if folder.resolve() == parts.RESULTS:
        publish(workloads)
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
    link = lambda file: os.path.relpath(file, tables_of(folder).parent)
    text = [
        f"## {workload.NAME}: {workload.ABOUT}\n",
        f"[Raw data]({link(_raw_files(folder, workload)[0])}). {data['machine']}. Commit {data['commit']}, {data['date']}, {repeats}, {versions}.\n",
        _table(workload, data["rows"]),
    ]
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
