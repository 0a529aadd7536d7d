"""The speed and the CPU time with which each copier copies a backlog."""

import dataclasses
import statistics
import time
from collections.abc import Iterator

import subjects
import summaries
from driver import tools
from samples import middle

from .copiers import Copier, Mirror, MirrorMaker, both
from .plan import RECORD_BYTES, Plan, connected, ends, franz, memory_row, peak_bytes

SPEED_RATIO_MIN, CPU_RATIO_MAX = 2, 0.2
POLL_SECONDS = 0.01
COPY_SECONDS_MAX = 90
#: CPU time is counted for this long after a copy, because a broker defers some of its writes.
SETTLE_SECONDS = 0.5


@dataclasses.dataclass(frozen=True)
class Backlog:
    """Records on the source that no copier has yet. Each list has one entry per partition."""

    starts: list[int]
    ends: list[int]
    checksums: list[int]

    @property
    def records(self) -> int:
        return sum(self.ends) - sum(self.starts)


@dataclasses.dataclass(frozen=True)
class Cost:
    """The result of one copy. Sizes count the values before compression."""

    megabytes_per_second: float
    broker_seconds_per_gigabyte: float
    total_seconds_per_gigabyte: float


def uncompressed(plan: Plan) -> Iterator[summaries.Row]:
    """Measures backlogs without compression."""
    return _measure(plan, "none")


def lz4(plan: Plan) -> Iterator[summaries.Row]:
    """Measures backlogs with lz4 on both sides."""
    return _measure(plan, "lz4")


def _measure(plan: Plan, codec: str) -> Iterator[summaries.Row]:
    topic = f"backlog-{codec}"
    with both(plan, topic, codec) as copiers:
        # The first backlog is for the compilers of the JVMs.
        backlog = _write(plan, topic, codec)
        for copier in copiers:
            _copy(copier, backlog)
        costs: dict[str, list[Cost]] = {copier.name: [] for copier in copiers}
        for repeat in range(plan.sizes.repeats):
            backlog = _write(plan, topic, codec)
            for copier in reversed(copiers) if repeat % 2 else copiers:
                costs[copier.name].append(_copy(copier, backlog))
                _check(copier, backlog)
        print(topic, costs, file=plan.log, flush=True)
        yield from _rows(costs)
        yield memory_row({copier.name: peak_bytes(copier.target) for copier in copiers})


def _write(plan: Plan, topic: str, codec: str) -> Backlog:
    with connected(plan.source) as source:
        starts = ends(source, topic)
        checksums = franz("write", topic, starts, source=plan.source.address, codec=codec, records=plan.sizes.records)
        return Backlog(starts, ends(source, topic), checksums)


def _copy(copier: Copier, backlog: Backlog) -> Cost:
    subjects.flush_disk()
    broker_before, own_before = copier.broker_cpu_seconds(), copier.own_cpu_seconds()
    seconds = _time_copy(copier, backlog)
    time.sleep(SETTLE_SECONDS)
    broker, own = copier.broker_cpu_seconds() - broker_before, copier.own_cpu_seconds() - own_before
    copier.pause()
    gigabytes = backlog.records * RECORD_BYTES / 1e9
    return Cost(1000 * gigabytes / seconds, broker / gigabytes, (broker + own) / gigabytes)


def _time_copy(copier: Copier, backlog: Backlog) -> float:
    """Resumes the copier. Returns the seconds from the last poll without a new record to the first with all."""
    with connected(copier.cluster) as copy:
        if ends(copy, copier.topic) != backlog.starts:
            raise tools.Failed(f"{copier.name} has copied records of {copier.topic} during its pause")
        begun = time.monotonic()
        deadline = begun + COPY_SECONDS_MAX
        copier.resume()
        while (asked := time.monotonic()) < deadline:
            found = ends(copy, copier.topic)
            if found == backlog.ends:
                return time.monotonic() - begun
            if found == backlog.starts:
                begun = asked
            time.sleep(POLL_SECONDS)
        raise tools.Failed(f"the copy of {copier.name} ends at {ends(copy, copier.topic)}, and the source at {backlog.ends}")


def _check(copier: Copier, backlog: Backlog) -> None:
    checksums = franz("read", copier.topic, backlog.starts, target=copier.target.address, records=backlog.records)
    if checksums != backlog.checksums:
        raise tools.Failed(f"the copy of {copier.name} has the checksums {checksums}, and the source {backlog.checksums}")


def _rows(costs: dict[str, list[Cost]]) -> Iterator[summaries.Row]:
    measured, ratio = _compare({name: [cost.megabytes_per_second for cost in own] for name, own in costs.items()}, "MB/s", 0)
    yield summaries.Row("throughput", measured, f">= {SPEED_RATIO_MIN} x", ratio >= SPEED_RATIO_MIN)
    measured, ratio = _compare({name: [cost.total_seconds_per_gigabyte for cost in own] for name, own in costs.items()}, "s", 2)
    yield summaries.Row("CPU per GB", measured, f"<= {CPU_RATIO_MAX} x", ratio <= CPU_RATIO_MAX)
    measured = {name: middle([cost.broker_seconds_per_gigabyte for cost in own], "s", 2) for name, own in costs.items()}
    yield summaries.Row("of that in the target's brokers", measured)


def _compare(values: dict[str, list[float]], unit: str, digits: int) -> tuple[dict[str, str], float]:
    """Returns the cell of each copier, and the median of the mirror's ratios to MirrorMaker."""
    ratios = [ours / theirs for ours, theirs in zip(values[Mirror.name], values[MirrorMaker.name], strict=True)]
    cells = {name: middle(own, unit, digits) for name, own in values.items()}
    cells[Mirror.name] += f"; {middle(ratios, 'x', 2)}"
    return cells, statistics.median(ratios)
