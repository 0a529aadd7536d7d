"""The latency of a producer to a topic with a table, against a topic without one."""

import functools
import statistics
from collections.abc import Iterator

import probe
import summaries
from clusters.load import p99
from samples import middle, row, take_turns

from . import orders
from .plan import WITH_TABLE, Plan, Sizes, TableBroker, one_broker

PLAIN, TABLED, PARTITIONS = "plain", "tabled", 4
RATIO_MAX = 1.1


def measure(plan: Plan) -> Iterator[summaries.Row]:
    """Writes to both topics of one broker in turn."""
    with one_broker(plan, "producers") as broker:
        broker.create(PLAIN, PARTITIONS, {})
        broker.create(TABLED, PARTITIONS, WITH_TABLE)
        windows = take_turns({topic: functools.partial(_window, broker, topic, plan.sizes) for topic in (PLAIN, TABLED)}, plan.sizes.windows)
        broker.verify(TABLED, broker.end(TABLED))
        megabytes = broker.end(TABLED) * orders.RECORD_BYTES / 1e6
    tails = {topic: [tail for tail, _ in results] for topic, results in windows.items()}
    costs = {topic: sum(cost for _, cost in results) for topic, results in windows.items()}
    ratio = statistics.median(tails[TABLED]) / statistics.median(tails[PLAIN])
    yield row("p99 without a table", middle(tails[PLAIN], "ms", 2))
    yield row("p99 with a table", f"{middle(tails[TABLED], 'ms', 2)}; {ratio:.2f} x", f"<= {RATIO_MAX} x", ratio <= RATIO_MAX)
    yield row("records per core at this load, with commits and merges", f"{megabytes / (costs[TABLED] - costs[PLAIN]):.0f} MB/s")


def _window(broker: TableBroker, topic: str, sizes: Sizes) -> tuple[float, float]:
    """Returns the p99 in milliseconds, and the broker's CPU time until the table's work has ended."""
    before = probe.cpu_seconds(broker.subject.pid)
    seconds = broker.produce("latency", topic, rate=sizes.records_per_second, window=f"{sizes.window_seconds}s")
    broker.wait_covered(TABLED, broker.end(TABLED))
    broker.wait_idle(seconds=1)
    return 1000 * p99(seconds), probe.cpu_seconds(broker.subject.pid) - before
