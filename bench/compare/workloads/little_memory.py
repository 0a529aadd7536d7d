"""The load of `busy-partitions` on three brokers of Ailurus, with little memory and with ample memory.

Each window has a fresh cluster. The other brokers do not take part: Krabka and the null broker have
no such setting, and that of Kafka leaves out the page cache.
"""

import floods
from goals import Goal, quotient, throughput
from subjects import THREE_BROKERS, D

from bench import COST_COLUMNS, MEMORY_COLUMNS, Bench, Row

NAME = "little-memory"
ABOUT = "three brokers with 224 MiB each and 2,400 busy partitions"
MINUTES = 6
COLUMNS = {**floods.RATE_COLUMNS, **floods.DISK_COLUMNS, **COST_COLUMNS, **MEMORY_COLUMNS}
LITTLE, AMPLE = "224 MiB", "1,792 MiB"
MEMORY_MIB = {LITTLE: 224, AMPLE: 1792}
FLOOD = floods.Flood(2400, 4, batches=25, connections=12)


def measure(bench: Bench) -> None:
    for repeat, name in bench.turns(["ailurus"] if bench.classes([D]) else []):
        for case in bench.cases((LITTLE, AMPLE) if repeat % 2 else (AMPLE, LITTLE)):
            settings = {"memory.bytes": str(MEMORY_MIB[case] << 20)}
            with bench.attempt(f"{NAME} {case}"), bench.broker(name, D, THREE_BROKERS, warm=False, settings=settings) as subject:
                floods.warm_with_bytes(bench, subject, D)
                bench.create(subject, "wide", FLOOD.partitions, D)
                bench.settle()
                found = floods.steady(bench, subject, "wide", FLOOD, bench.pick(5, 2), bench.pick(10, 3))
                bench.keep(NAME, subject, D, case, repeat, found)


def goals(rows: list[Row]) -> list[Goal]:
    little, ample = (throughput(rows, "mb_per_s_in", case=case) for case in (LITTLE, AMPLE))
    return [quotient(f"{NAME}: rate with {LITTLE} against that with {AMPLE}", little, ample, at_least=0.5)]
