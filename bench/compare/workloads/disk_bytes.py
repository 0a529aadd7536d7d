"""The bytes that reach the disk for each byte of large batches.

The bytes are counted at the device, so they include the metadata and the journal of the file system,
and the writes of all other programs. They count until 2 s after the last acknowledgement. What a
broker moves later than that is missing; for Ailurus, this is at most `storage.tail.max.bytes`.
"""

import functools

import floods
from goals import Goal, bounded, cost
from subjects import ONE_AND_ONE, D, R, Subject

from bench import COST_COLUMNS, Bench, Row

NAME = "disk-bytes"
ABOUT = "bytes written to the device per byte produced, in large batches"
MINUTES = 18
COLUMNS = {**floods.DISK_COLUMNS, **floods.RATE_COLUMNS, **COST_COLUMNS}
ENTRANTS = {"ailurus": (D, R), "kafka": (D, R), "krabka": (R,), "null": (D,)}
CASES = {f"{partitions} x {kib} KiB": floods.Flood(partitions, kib) for kib in (64, 256) for partitions in (1, 16, 64)}


def measure(bench: Bench) -> None:
    def once(subject: Subject, klass: str, repeat: int) -> None:
        for case in bench.cases(CASES):
            with bench.topic(subject, klass, CASES[case].partitions) as topic:
                found = floods.whole(bench, subject, topic, CASES[case], bench.pick(2000, 1000))
                bench.keep(NAME, subject, klass, case, repeat, found)

    bench.side_by_side(NAME, dict(ENTRANTS), ONE_AND_ONE, functools.partial(floods.warm_with_bytes, bench), once)


def goals(rows: list[Row]) -> list[Goal]:
    def of_case(case: str) -> Goal:
        found = cost(rows, "disk_bytes_per_byte", subject="ailurus", case=case, **{"class": D})
        return bounded(f"{NAME}: bytes written per byte, flushed, {case}", found, 1.15)

    return [of_case(case) for case in CASES]
