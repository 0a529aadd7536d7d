"""The table that docs/benchmarks.md shows for each workload of the comparison.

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
    "ailurus-direct": "Ailurus, `shard.direct`",
    "ailurus-one": "Ailurus, one shard",
    "kafka": "Kafka",
    "krabka": "Krabka",
    "null": "null broker",
    "fio": "fio",
}
CLASSES = ("flushed", "cached")
#: The endings of the values that a busy load generator limits: latencies and rates.
CLIENT_DEPENDENT = ("_ms", "mb_per_s", "mb_per_s_in", "mb_per_s_out", "requests_per_s")
#: The endings of the two goals with which a CPU time is judged.
PROCESS, WITH_KERNEL = ": process", ": machine without load"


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
    "cpu": [
        Column("CPU, s/GB", "cpu_s_per_gb", "1 KiB"),
        Column("MB/s", "mb_per_s_in", "1 KiB"),
        Column("no consumer: CPU, s/GB", "cpu_s_per_gb", ".*produced only"),
        Column("no consumer: MB/s", "mb_per_s_in", ".*produced only"),
        Column("peak resident, MiB", "peak_resident_mib", "1 KiB"),
    ],
    "three": [
        Column("CPU of all brokers, s/GB", "cpu_s_per_gb"),
        Column("MB/s", "mb_per_s_in"),
        Column("peak resident of all brokers, MiB", "peak_resident_mib"),
    ],
    "small": [
        *_for_cases("{case}: CPU, % of a core", "cpu_percent", "1 partition", "16 partitions"),
        *_for_cases("{case}: end-to-end p99, ms", "e2e_p99_ms", "1 partition", "16 partitions"),
    ],
    "shared": [
        Column("CPU, s/GB", "cpu_s_per_gb"),
        Column("calls between shards per record", "crossings_per_record"),
        Column("end-to-end p99, ms", "e2e_p99_ms"),
    ],
    "single": [
        *_for_cases("{case}: MiB/s", "mib_per_s", "produce", "consume"),
        *_for_cases("{case}: CPU per record, us", "cpu_us", "produce", "consume"),
    ],
    "calls": [
        Column("system calls per request", "calls_per_request"),
        Column("per 1,000 records", "calls_per_1000"),
        Column("futex calls per million records", "futex_per_million"),
        Column("of these, by shards", "shard_futex_per_million"),
    ],
    "flush-cost": [
        Column("publish p50, ms", "publish_p50_ms", "10 MB/s"),
        Column("publish p99.9, ms", "publish_p999_ms", "10 MB/s"),
        Column("end-to-end p50, ms", "e2e_p50_ms"),
        Column("end-to-end p99.9, ms", "e2e_p999_ms"),
    ],
    "latency": [
        Column("{case}: end-to-end p50, ms", "e2e_p50_ms", "5 MB/s"),
        *_for_cases("{case}: p99, ms", "e2e_p99_ms", "5 MB/s", "20 MB/s"),
        Column("{case}: p99.9, ms", "e2e_p999_ms", "10 MB/s"),
        Column("{case}: publish p99.9, ms", "publish_p999_ms", "10 MB/s"),
    ],
    "many-producers": [
        Column("{case}: end-to-end p99, ms", "e2e_p99_ms", r"\d+ records/s"),
        Column("{case}: end-to-end p50, ms", "e2e_p50_ms", "full rate"),
        Column("{case}: p99, ms", "e2e_p99_ms", "full rate"),
    ],
    "connections": [
        Column("1 connection: publish p99, ms", "publish_p99_ms", " 1 connections"),
        *_for_cases("{case}: p99, ms", "publish_p99_ms", "10 connections", "50 connections"),
        Column("1 connection: CPU, s/GB", "cpu_s_per_gb", " 1 connections"),
        Column("{case}: CPU, s/GB", "cpu_s_per_gb", "50 connections"),
    ],
    "throughput": _for_cases("records of {case}, MB/s", "highest_mb_per_s", "100 B", "1 KiB", "16 KiB"),
    "backlog": [
        Column("read, MB/s", "drain_mb_per_s"),
        Column("publish p99 without the reader, ms", "publish_p99_ms", "written alone"),
        Column("with the reader, ms", "publish_p99_ms", "written and drained"),
    ],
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
    # `partition-latency` shows latency and flushes, because its window includes the drains.
    "partitions": [
        *_for_cases("{case}: creation, s", "create_s", "1,000 partitions", "10,000 partitions"),
        *_for_cases("{case}: KiB for each, idle", "idle_kib_per_partition", "1,000 partitions", "10,000 partitions"),
    ],
    "partition-latency": [
        *_for_cases("{case}: publish p99, ms", "publish_p99_ms", "10 partitions", "10,000 partitions"),
        *_for_cases("{case}: flushes/s", "flushes_per_s", "10 partitions", "10,000 partitions"),
    ],
    "disk-bytes": _for_cases("{case}", "disk_bytes_per_byte", *(f"{count} x {kib} KiB" for kib in (64, 256) for count in (1, 16, 64))),
    "capped-disk": [
        *_for_cases("{case}: MB/s", "mb_per_s_in", "256 KiB", "16 KiB"),
        *_for_cases("{case}: writes/s of a broker", "disk_writes_per_s", "256 KiB", "16 KiB"),
    ],
    "disk-speed": [
        Column("MB/s", "mb_per_s_in"),
        Column("until on the disk, MB/s", "on_disk_mb_per_s"),
        Column("CPU, s/GB", "cpu_s_per_gb"),
    ],
    "busy-partitions": [
        *_for_cases("{case}: MB/s", "mb_per_s_in", "1,000 partitions", "10,000 partitions"),
        *_for_cases("{case}: publish p99, ms", "publish_p99_ms", "1,000 partitions", "10,000 partitions"),
    ],
    "little-memory": [
        *_for_cases("{case}: MB/s", "mb_per_s_in", "224 MiB", "1,792 MiB"),
        *_for_cases("{case}: publish p50, ms", "publish_p50_ms", "224 MiB", "1,792 MiB"),
    ],
    "requests": [
        *_for_cases("{case}: CPU per request, us", "cpu_us", "4 connections", "64 connections"),
        *_for_cases("{case}: requests/s", "requests_per_s", "4 connections", "64 connections"),
    ],
    "small-backlog": [Column("CPU, s/GB", "cpu_s_per_gb"), Column("MB/s", "mb_per_s_out")],
    "rebalance": [
        Column("pauses", "pauses"),
        Column("their sum, s", "paused_seconds"),
        Column("longest, s", "longest_pause_seconds"),
        Column("records read again", "read_again"),
    ],
}
#: Words of the goals whose values another workload shows.
GOALS_LEFT_OUT = {"start": "resident", "partitions": "flushes per second"}


def render(name: str, data: dict[str, typing.Any], all_goals: list[goals.Goal]) -> str:
    """Returns the part of the page for a workload: its values, its goals, and their origin."""
    left_out = GOALS_LEFT_OUT.get(name)
    judged = [goal for goal in all_goals if goal.bound != "stated" and not (left_out and left_out in goal.what)]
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
    """Returns the table of goals. The two goals for one CPU time share a row."""
    with_kernel = {goal.what.removesuffix(WITH_KERNEL): goal for goal in judged if goal.what.endswith(WITH_KERNEL)}
    lines = []
    for goal in (goal for goal in judged if not goal.what.endswith(WITH_KERNEL)):
        what, ratio, verdict = goal.what.removesuffix(PROCESS), goal.ratio, _verdict(goal)
        if (other := with_kernel.get(what)) and other.ratio:
            ratio += f"; with kernel threads {other.ratio}"
            if _verdict(other) != verdict:
                verdict += f"; with kernel threads {_verdict(other)}"
        # The description begins with the name of the workload.
        lines.append([what.partition(": ")[2], goal.bound, ratio, verdict])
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
