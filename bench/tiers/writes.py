"""The number of writes to the store for many slow partitions."""

import contextlib
import os
import time
from collections.abc import Iterator

import summaries
from driver import stores, tools, wire
from samples import row

from .plan import RECORD_BYTES, TIERED, Plan, SlowStore, create, one_broker

TOPIC = "slow"
WRITES_PER_MINUTE_MAX = 60
#: The measured time begins after this share of an interval, so that it contains the first uploads.
LEAD_SHARE = 0.25


def measure(plan: Plan) -> Iterator[summaries.Row]:
    """Writes one record a second to each partition, and counts the store's writes in one upload interval."""
    store, partitions, interval = SlowStore(), plan.sizes.partitions, plan.sizes.interval_seconds
    settings = {"remote.storage.url": store.url, "remote.storage.upload.interval.ms": str(1000 * interval)}
    with stores.started(store), one_broker(plan, "writes", settings) as subject:
        create(subject, TOPIC, partitions, TIERED)
        _write(subject.address, partitions, round(LEAD_SHARE * interval))
        before, begun = store.writes(), time.monotonic()
        _write(subject.address, partitions, interval)
        per_minute = (store.writes() - before) * 60 / (time.monotonic() - begun)
        uploaded = subject.counters()["ailurus_remote_uploaded_bytes_total"]
    # Few writes prove nothing if the records of that interval were not uploaded.
    share = uploaded / (partitions * interval * RECORD_BYTES)
    is_reached = per_minute <= WRITES_PER_MINUTE_MAX if share >= 0.9 else None
    yield row(f"writes a minute for {partitions:,} partitions with 1 kB/s each", f"{per_minute:.0f}", f"<= {WRITES_PER_MINUTE_MAX}", is_reached)
    yield row("uploaded bytes, against the values of one interval", f"{uploaded / 1e6:.1f} MB; {share:.2f} x")


def _write(address: str, partitions: int, seconds: int) -> None:
    begun = time.monotonic()
    with contextlib.closing(wire.Client(address)) as client:
        for second in range(1, seconds + 1):
            if not client.produce(TOPIC, wire.batch(os.urandom(RECORD_BYTES)), range(partitions)):
                raise tools.Failed("the broker has refused a record")
            time.sleep(max(0, begun + second - time.monotonic()))
