"""The load of `busy-partitions` on a broker of Ailurus whose tails can get extra memory.

The other workloads limit each broker to 2 GiB, which leaves no memory for that.
"""

import dataclasses

from goals import Goal
from subjects import GIBIBYTE, TWO_SHARED, D

from bench import Bench, Row
from workloads import busy_partitions

NAME = "ample-memory"
ABOUT = "the load of busy-partitions, on a broker with 16 GiB"
MINUTES = 6
COLUMNS = busy_partitions.COLUMNS
SETUP = dataclasses.replace(TWO_SHARED, name="2 shared, 16 GiB", memory_bytes=16 * GIBIBYTE)


def measure(bench: Bench) -> None:
    busy_partitions.measure_as(bench, NAME, SETUP, {"ailurus": D})


def goals(rows: list[Row]) -> list[Goal]:
    return busy_partitions.goals_as(NAME, rows)
