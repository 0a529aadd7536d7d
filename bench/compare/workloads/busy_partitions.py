"""A flood of small batches over 1,000 and over 10,000 partitions.

Each window has a fresh broker, because a broker is busy for long after so many partitions have been
written or deleted. The partitions are in four topics, each with its own connection.
"""

import floods
from goals import Goal, latency, quotient, throughput
from subjects import TWO_SHARED, D, R

from bench import COST_COLUMNS, MEMORY_COLUMNS, Bench, Row

NAME = "busy-partitions"
ABOUT = "25 batches of 4 KiB in a request, over 1,000 and 10,000 partitions"
MINUTES = 35
COLUMNS = {**floods.RATE_COLUMNS, **floods.DISK_COLUMNS, **COST_COLUMNS, **MEMORY_COLUMNS}
CLASSES = {"ailurus": D, "kafka": R, "krabka": R, "null": D}
TOPICS = 4
FEW, MANY = "1,000 partitions", "10,000 partitions"
CASES = {case: floods.Flood(count // TOPICS, 4, batches=25, topics=TOPICS) for case, count in ((FEW, 1000), (MANY, 10_000))}
#: The time limit for the creation of the topics. Kafka creates a folder and files for each partition.
CREATE_SECONDS_MAX = 300


def measure(bench: Bench) -> None:
    for repeat, name in bench.turns(name for name, klass in CLASSES.items() if bench.classes([klass])):
        for case in bench.cases((MANY, FEW) if repeat % 2 else (FEW, MANY)):
            klass, flood = CLASSES[name], CASES[case]
            with bench.attempt(f"{NAME} {name} {case}"), bench.broker(name, klass, TWO_SHARED, warm=False) as subject:
                floods.warm_with_bytes(bench, subject, klass)
                bench.create(subject, "wide", flood.partitions, klass, CREATE_SECONDS_MAX, TOPICS)
                bench.settle()
                found = floods.steady(bench, subject, "wide", flood, bench.pick(15, 2), bench.pick(20, 3))
                bench.keep(NAME, subject, klass, case, repeat, found)


def goals(rows: list[Row]) -> list[Goal]:
    many, few = (throughput(rows, "mb_per_s_in", subject="ailurus", case=case) for case in (MANY, FEW))
    many_p99, few_p99 = (latency(rows, "publish_p99_ms", subject="ailurus", case=case) for case in (MANY, FEW))
    return [
        quotient(f"{NAME}: rate with {MANY} against that with 1,000", many, few, at_least=0.6),
        quotient(f"{NAME}: publish p99 with {MANY} against that with 1,000", many_p99, few_p99, at_most=2),
    ]
