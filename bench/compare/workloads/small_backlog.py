"""The cost of reading a backlog whose batches have one record of 1 KiB.

The backlog fits the page cache of a broker that uses one. A subject has no row unless the client has
read exactly the bytes that it wrote.
"""

import time

import floods
from goals import Goal, cpu_ratios
from subjects import TWO_SHARED, R, Subject

from bench import COST_COLUMNS, TAIL_SECONDS, WARM_REPEATS_KAFKA, Bench, Row

NAME = "small-backlog"
ABOUT = "CPU per GB for reading a backlog of batches of 1 KiB"
MINUTES = 5
COLUMNS = {**COST_COLUMNS, "mb_per_s_out": "MB/s out"}
CASE, FLOOD = "1 KiB", floods.Flood(16, 1, batches=8)


def measure(bench: Bench) -> None:
    def write_and_read(subject: Subject, klass: str) -> Row:
        with bench.topic(subject, klass, FLOOD.partitions) as topic:
            written = floods.send(bench, subject, topic, FLOOD, "--megabytes", bench.pick(1000, 200))
            time.sleep(TAIL_SECONDS)  # the work for the writes must not count for the reads
            bench.settle()
            return floods.scanned(bench, subject, topic, FLOOD.partitions, written["bytes"])

    def warm(subject: Subject, klass: str) -> None:
        for _ in range(bench.pick(WARM_REPEATS_KAFKA, 1) if subject.name == "kafka" else 1):
            write_and_read(subject, klass)

    def once(subject: Subject, klass: str, repeat: int) -> None:
        bench.keep(NAME, subject, klass, CASE, repeat, write_and_read(subject, klass))

    bench.side_by_side(NAME, dict.fromkeys(("ailurus", "kafka", "krabka", "null"), (R,)), TWO_SHARED, warm, once)


def goals(rows: list[Row]) -> list[Goal]:
    return cpu_ratios(rows, f"{NAME}: CPU per GB read, against Kafka", R, ["kafka"], 1)
