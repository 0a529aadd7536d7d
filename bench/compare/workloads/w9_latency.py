"""The publish latency of `partitions` with 10 and with 10,000 partitions, for Ailurus alone.

Each window has a fresh broker. A second broker that waited for its turn would still be draining
10,000 logs, and would delay the one with 10 partitions. With 10,000 partitions, the window
begins after 30 s, so that it contains the drains of small tails that have become idle.
"""

import dataclasses

from bench import Bench, Row, loaded
from goals import Goal, latency, quotient
from subjects import D, ONE_AND_ONE

from .w9_partitions import COLUMNS, TOPICS, shape  # noqa: F401

NAME = "partition-latency"
ALIAS = "W9-p99"
ABOUT = "publish latency with 10 and 10,000 partitions"
MINUTES = 5
IS_COST = True
FEW, MANY = 10, 10_000
MANY_WARMUP_SECONDS = 30


def measure(bench: Bench) -> None:
    for repeat, name in bench.turns(["ailurus"] if bench.classes([D]) else []):
        for count in (MANY, FEW) if repeat % 2 else (FEW, MANY):
            with bench.attempt(f"{NAME} {_case(count)}"), bench.broker(name, D, ONE_AND_ONE, warm=False) as subject:
                bench.create(subject, "wide", count // TOPICS, D, count=TOPICS)
                bench.settle()
                load = shape(bench, count)
                if count == MANY:
                    load = dataclasses.replace(load, warmup=bench.pick(MANY_WARMUP_SECONDS, 1))
                bench.keep(NAME, subject, D, _case(count), repeat, loaded(bench, subject, "wide", load))


def _case(count: int) -> str:
    return f"{count:,} partitions"


def goals(rows: list[Row]) -> list[Goal]:
    many, few = (latency(rows, "publish_p99_ms", case=_case(count)) for count in (MANY, FEW))
    return [quotient("partition-latency: publish p99 at 10,000 partitions against that at 10", many, few, at_most=1.5)]
