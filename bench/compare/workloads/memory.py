"""Resident memory at full load with 1,000 partitions, and one minute after that load.

Two producers write records of 1 KiB with keys as fast as possible, so that all partitions receive
records all the time, and one consumer reads them. The peak is VmHWM, which is reset before each
window. The page cache is shown beside it and is not a part of it.

Memory does not depend on other load of the machine, so the subjects run one after the other, each
with all its repeats on one broker. The *idle* figure is VmRSS before the first load, 15 s after each
partition was written once, as in `start`. Ailurus in the class `cached` runs first, and stays idle while the others
run.
"""

import concurrent.futures
import contextlib
import time

from driver import tools, wire

import probe
from bench import MEMORY_COLUMNS, Bench, Row, loaded, of
from clients import RECORD_BYTES, Shape
from goals import Found, Goal, cost, of_best, quotient
from subjects import D, PEERS, R, TWO_SHARED, Subject

NAME = "memory"
ABOUT = "resident memory at full load with 1,000 partitions, and a minute later"
MINUTES = 3
COLUMNS = {
    **MEMORY_COLUMNS,
    "mb_per_s_in": "MB/s in",
    "mb_per_s_out": "MB/s out",
    "lost": "lost",
    "rejected_responses": "responses rejected",
    "idle_resident_mib": "RSS MiB before the load",
    "rested_resident_mib": "a minute after it",
}
PARTITIONS = 1000
TOPIC = "wide"
LOADED, RESTED = "full load", "after the load"
REST_SECONDS = 60
#: The factor by which memory may exceed the idle figure after the load. The broker has more to
#: remember by then, such as the indexes of its segments.
RESTED_FACTOR_MAX = 1.25


def measure(bench: Bench) -> None:
    with contextlib.ExitStack() as stack:
        rested = None
        if bench.wants("ailurus") and bench.classes([R]):
            with bench.attempt(f"{NAME} ailurus {R}"):
                ours = _start(bench, stack, "ailurus", R)
                idle = _idle_mib(bench, ours)
                _load(bench, ours, R)
                rested = stack.enter_context(concurrent.futures.ThreadPoolExecutor()).submit(_resident_mib, ours, bench.pick(REST_SECONDS, 2))
        for name, klass in (("ailurus", D), *((peer, R) for peer in PEERS[R])):
            if bench.wants(name) and bench.classes([klass]):
                with bench.attempt(f"{NAME} {name} {klass}"), contextlib.ExitStack() as own:
                    _load(bench, _start(bench, own, name, klass), klass)
        if rested:
            found = {"idle_resident_mib": idle, "rested_resident_mib": rested.result(), "said_RSS_MiB": f"{idle} before, {rested.result()} after"}
            bench.keep(NAME, ours, R, RESTED, 0, found)


def _start(bench: Bench, stack: contextlib.ExitStack, name: str, klass: str) -> Subject:
    subject = stack.enter_context(bench.broker(name, klass, TWO_SHARED, warm=False))
    bench.create(subject, TOPIC, PARTITIONS, klass)
    return subject


def _idle_mib(bench: Bench, subject: Subject) -> float:
    with contextlib.closing(wire.Client(subject.address)) as client:
        if not client.produce(TOPIC, wire.batch(bytes(RECORD_BYTES)), range(PARTITIONS)):
            raise tools.Failed("a partition has refused its first record")
    return _resident_mib(subject, bench.pick(15, 1))


def _resident_mib(subject: Subject, after_seconds: float) -> float:
    time.sleep(after_seconds)
    return round(probe.memory_bytes(subject.pid) / (1 << 20), 1)


def _load(bench: Bench, subject: Subject, klass: str) -> None:
    shape = Shape(PARTITIONS, producers=2, consumers=1, warmup=0, duration=bench.pick(4, 2), keyed=True)
    for repeat in range(bench.options.repeats):
        with bench.attempt(f"{NAME} {subject.name} {klass}"):
            bench.keep(NAME, subject, klass, LOADED, repeat, loaded(bench, subject, TOPIC, shape))


def stated_rows(row: Row, repeats: int) -> int:
    return 1 if row["case"] == RESTED else repeats


def goals(rows: list[Row]) -> list[Goal]:
    def peak(names: tuple[str, ...], klass: str) -> Found | None:
        return of_best(of(rows, case=LOADED), "peak_resident_mib", names, klass)

    what = "memory: peak resident at full load with 1,000 partitions"
    after, before = cost(rows, "rested_resident_mib"), cost(rows, "idle_resident_mib")
    return [
        quotient(f"{what}, cached, against the best peer", peak(("ailurus",), R), peak(PEERS[R], R), at_most=1),
        quotient(f"{what}, flushed, against the best cached peer", peak(("ailurus",), D), peak(PEERS[R], R), at_most=1),
        quotient("memory: resident a minute after the load against the idle figure", after, before, at_most=RESTED_FACTOR_MAX),
    ]
