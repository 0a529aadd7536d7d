"""The throughput and the latency of a producer with tiering, against a broker without a store."""

import dataclasses
import statistics
from collections.abc import Iterator

import subjects
import summaries
from clusters.load import p99
from driver import brokers, stores, wire
from samples import middle, row, take_turns

from .plan import (
    PROMPT,
    RECORD_BYTES,
    TIERED,
    Plan,
    Sizes,
    SlowStore,
    create,
    franz,
    offset_sum,
    one_broker,
    wait_uploaded,
)

TOPIC, PARTITIONS = "written", 4
RECORDS_PER_SECOND = 10_000
THROUGHPUT_SHARE_MIN, P99_RATIO_MAX = 0.9, 1.2


@dataclasses.dataclass
class Target:
    """A broker with the topic. A measurement waits for its uploads, so that they do not disturb the next."""

    broker: brokers.Broker
    sizes: Sizes
    is_tiered: bool
    #: For each flood, the percentage of its records that were uploaded when it ended.
    uploaded: list[float] = dataclasses.field(default_factory=list)

    def flood(self) -> float:
        """Writes as fast as possible, and returns the MB per second."""
        subjects.flush_disk()
        seconds: float = franz(self.broker, "write", TOPIC, records=self.sizes.records)
        if self.is_tiered:
            end, pending = (offset_sum(self.broker, TOPIC, PARTITIONS, it) for it in (wire.LATEST, wire.EARLIEST_PENDING))
            self.uploaded.append(100 * (1 - (end - pending) / self.sizes.records))
            wait_uploaded(self.broker, TOPIC, PARTITIONS)
        return self.sizes.records * RECORD_BYTES / 1e6 / seconds

    def window(self) -> float:
        """Writes at a fixed rate for one window, and returns the p99 in milliseconds."""
        seconds = franz(self.broker, "latency", TOPIC, rate=RECORDS_PER_SECOND, window=f"{self.sizes.window_seconds}s")
        if self.is_tiered:
            wait_uploaded(self.broker, TOPIC, PARTITIONS)
        return 1000 * p99(seconds)


def measure(plan: Plan) -> Iterator[summaries.Row]:
    """Lets two brokers take turns, of which one has a store."""
    store = SlowStore()
    with stores.started(store), one_broker(plan, "without", {}) as without, one_broker(plan, "with", PROMPT | {"remote.storage.url": store.url}) as with_store:
        create(without, TOPIC, PARTITIONS, {})
        create(with_store, TOPIC, PARTITIONS, TIERED)
        plain, tiered = Target(without.process, plan.sizes, False), Target(with_store.process, plan.sizes, True)
        tails = take_turns({"plain": plain.window, "tiered": tiered.window}, plan.sizes.windows)
        speeds = take_turns({"plain": plain.flood, "tiered": tiered.flood}, plan.sizes.repeats)
    shares = [ours / theirs for ours, theirs in zip(speeds["tiered"], speeds["plain"], strict=True)]
    measured = f"{middle(speeds['tiered'], 'MB/s', 0)}; {middle(shares, 'x', 2)}"
    yield row("throughput without tiering", middle(speeds["plain"], "MB/s", 0))
    yield row("throughput with tiering", measured, f">= {THROUGHPUT_SHARE_MIN} x", statistics.median(shares) >= THROUGHPUT_SHARE_MIN)
    yield row("uploaded when that producer ends", middle(tiered.uploaded, "%", 0))
    ratio = statistics.median(tails["tiered"]) / statistics.median(tails["plain"])
    yield row("p99 without tiering", middle(tails["plain"], "ms", 2))
    yield row("p99 with tiering", f"{middle(tails['tiered'], 'ms', 2)}; {ratio:.2f} x", f"<= {P99_RATIO_MAX} x", ratio <= P99_RATIO_MAX)
