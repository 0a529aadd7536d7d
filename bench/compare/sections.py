"""The table that docs/benchmarks-details.md shows for each workload of the comparison.

A table has one row for each broker and class, and a selection of the measured values. If two
workloads measure the same value, only one of them shows it. Goals show only their ratio, because
their values are in the table. `report` writes the tables with all values to another file.
"""

import dataclasses
import re
import typing

import goals
import parts

BROKERS = {
    "ailurus": "Ailurus",
    "kafka": "Kafka",
    "krabka": "Krabka",
    "null": "null broker",
    "fio": "fio",
}
CLASSES = ("flushed", "cached")
#: The endings of the values that a busy load generator limits: latencies and rates.
CLIENT_DEPENDENT = ("_ms", "mb_per_s", "mb_per_s_in", "mb_per_s_out", "requests_per_s")


@dataclasses.dataclass(frozen=True)
class Column:
    """One measured value."""

    #: `{case}` stands for the name of the case.
    title: str
    #: The name of the value in the raw data.
    key: str
    #: A regular expression for the case.
    case: str = ".*"


def _for_cases(title: str, key: str, *cases: str) -> list[Column]:
    return [Column(title, key, case) for case in cases]


COLUMNS = {
    "memory": [
        Column("peak resident, MiB", "peak_resident_mib", "full load"),
        Column("page cache, MiB", "page_cache_mib", "full load"),
        Column("consumed, MB/s", "mb_per_s_out"),
        Column("idle before the load, MiB", "idle_resident_mib"),
        Column("a minute after it, MiB", "rested_resident_mib"),
    ],
    # `memory` shows the idle memory.
    "start": [
        Column("first acknowledged produce, ms", "first_ack_ms"),
        Column("idle CPU, % of a core", "idle_cpu_percent"),
        Column("restart after `kill -9`, s", "restart_s"),
    ],
    "partitions": [
        *_for_cases("{case}: creation, s", "create_s", "1,000 partitions", "10,000 partitions"),
        *_for_cases("{case}: KiB for each, idle", "idle_kib_per_partition", "1,000 partitions", "10,000 partitions"),
    ],
    "disk-speed": [
        Column("MB/s", "mb_per_s_in"),
        Column("until on the disk, MB/s", "on_disk_mb_per_s"),
        Column("CPU, s/GB", "cpu_s_per_gb"),
    ],
}
#: Words of the goals whose values another workload shows.
GOALS_LEFT_OUT = {"start": "resident", "partitions": "flushes per second"}


def render(name: str, data: dict[str, typing.Any], all_goals: list[goals.Goal]) -> str:
    """Returns the part of the page for a workload: its values, its goals, and their origin."""
    left_out = GOALS_LEFT_OUT.get(name)
    judged = [goal for goal in all_goals if not (left_out and left_out in goal.what)]
    blocks = [_values(COLUMNS[name], data["rows"]), _goals(judged), _origin(name, data)]
    return "\n".join(filter(None, blocks))


def render_without_run(name: str, all_goals: list[goals.Goal]) -> str:
    """Returns the part of the page for a workload that has no raw data."""
    return f"**This workload has no recorded run.** `cargo xtask bench {name}` measures it.\n\n{_goals(all_goals)}"


def _values(columns: list[Column], rows: list[goals.Row]) -> str:
    matching = {column: [row for row in rows if column.key in row and re.fullmatch(column.case, row["case"])] for column in columns}
    measured = {column: found for column, found in matching.items() if found}
    lines = []
    for klass in CLASSES:
        for subject, broker in BROKERS.items():
            cells = [
                _cell(column.key, [row for row in found if (row["class"], row["subject"]) == (klass, subject)])
                for column, found in measured.items()
            ]
            if any(cells):
                lines.append([klass, broker, *cells])
    titles = [column.title.format(case=found[0]["case"]) for column, found in measured.items()]
    return parts.table(["class", "broker", *titles], lines)


def _cell(key: str, rows: list[goals.Row]) -> str:
    values = goals.values(rows, key)
    text = goals.spread(values[:1] if len(set(values)) == 1 else values)
    if key.endswith(CLIENT_DEPENDENT) and goals.client_bound(rows):
        text += " \\*"
    if goals.too_few(rows, key):
        text += f" ({goals.TOO_FEW_WORD})"
    return text


def _goals(judged: list[goals.Goal]) -> str:
    # The description begins with the name of the workload.
    lines = [[goal.what.partition(": ")[2], goal.bound, goal.ratio, _verdict(goal)] for goal in judged]
    if not any(goal.ratio for goal in judged):
        return parts.table(["goal", "limit", "result"], [[what, bound, verdict] for what, bound, _, verdict in lines]) if lines else ""
    return parts.table(["goal", "limit", "ratio", "result"], lines)


def _verdict(goal: goals.Goal) -> str:
    return parts.VERDICTS[goal.reached] or goal.why or goal.measured


def _origin(name: str, data: dict[str, typing.Any]) -> str:
    subjects = {row["subject"] for row in data["rows"]}
    peers = "".join(f", {BROKERS[peer]} {data['versions'][peer]}" for peer in ("kafka", "krabka") if peer in subjects)
    krabka = " --krabka DIR" if "krabka" in subjects else ""
    repeats = "one quick run" if data["quick"] else "one run" if data["repeats"] == 1 else f"{data['repeats']} repeats"
    return (
        f"<sub>`cargo xtask bench {name}{krabka}`, {repeats} on {data['machine']}. "
        f"Ailurus {data['commit']}{peers}. [Raw data](benchmarks/raw/{name}.json).</sub>\n"
    )
