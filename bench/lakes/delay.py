"""The time from the acknowledgement of a record until a query of DuckDB counts it."""

import collections
import concurrent.futures
import statistics
import time
from collections.abc import Iterator

import summaries
from driver import tools
from samples import row

from .plan import DEADLINE_SECONDS, LAG_SECONDS, WITH_TABLE, Plan, one_broker

TOPIC = "fresh"
DELAY_SECONDS_MAX = 10
POLL_SECONDS = 0.2


def measure(plan: Plan) -> Iterator[summaries.Row]:
    """Polls the end of one partition and the number of rows, while a producer writes."""
    delays = []
    with one_broker(plan, "delay") as broker, concurrent.futures.ThreadPoolExecutor() as threads:
        broker.create(TOPIC, 1, WITH_TABLE)
        engine = broker.duckdb()
        # Each entry has an end of the partition, and a time before its new records were acknowledged.
        unseen: collections.deque[tuple[int, float]] = collections.deque()
        known_end, known_at = 0, time.monotonic()
        load = threads.submit(broker.produce, "latency", TOPIC, rate=plan.sizes.records_per_second, window=f"{plan.sizes.delay_seconds}s")
        while unseen or not load.done() or known_end < broker.end(TOPIC):
            now, end = time.monotonic(), broker.end(TOPIC)
            if end > known_end:
                unseen.append((end, known_at))
            known_end, known_at = end, now
            [rows] = engine.sql(f'SELECT count("offset") FROM lake.kafka.{TOPIC}').fetchone()
            while unseen and unseen[0][0] <= rows:
                delays.append(time.monotonic() - unseen.popleft()[1])
            if unseen and now - unseen[0][1] > DEADLINE_SECONDS:
                raise tools.Failed(f"the table stays at {rows} of {end} rows")
            time.sleep(POLL_SECONDS)
        load.result()
        broker.verify(TOPIC, broker.end(TOPIC))
    yield row(f"until a query sees a record, with a lag setting of {LAG_SECONDS} s: median", f"{statistics.median(delays):.1f} s")
    yield row("the longest time", f"{max(delays):.1f} s", f"<= {DELAY_SECONDS_MAX} s", max(delays) <= DELAY_SECONDS_MAX)
