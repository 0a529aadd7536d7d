"""The speed and the memory of reads from a slow store, and their effect on a producer."""

import concurrent.futures
import dataclasses
import functools
import statistics
import subprocess
import time
from collections.abc import Callable, Iterator

import probe
import subjects
import summaries
from clusters.load import p99
from driver import brokers, stores, tools
from samples import MEBIBYTE, middle, row, take_turns

from .plan import (
    CLIENT,
    NOT_LOCAL,
    PROMPT,
    RECORD_BYTES,
    SETUP,
    TIERED,
    Plan,
    Sizes,
    SlowStore,
    create,
    franz,
    one_broker,
    wait_not_local,
)

READ, WRITTEN = "read", "written"
MEMORY_BYTES = 256 * MEBIBYTE
RECORDS_PER_SECOND = 1000
PARALLEL_REQUESTS = 4
SPEED_SHARE_MIN, P99_RATIO_MAX = 0.8, 1.5


@dataclasses.dataclass(frozen=True)
class Readers:
    """The clients of a broker whose topic is in the store."""

    broker: brokers.Broker
    store: SlowStore
    sizes: Sizes

    def consume(self) -> float:
        """Reads the topic with a consumer, and returns the MB per second."""
        seconds: float = franz(self.broker, "read", READ, records=self.sizes.records)
        return self._speed(seconds)

    def objects(self) -> list[str]:
        """Returns the names of the objects with records."""
        return [name for name in self.store.names() if name.startswith(("topics/", "shared/"))]

    def download(self, requests: int) -> float:
        """Reads each object with one request, this many at a time. Returns the MB of records per second."""
        names = self.objects()
        begun = time.monotonic()
        with concurrent.futures.ThreadPoolExecutor(requests) as pool:
            size = sum(pool.map(lambda name: len(self.store.send("GET", f"/{stores.BUCKET}/{stores.PREFIX}/{name}", {})), names))
        seconds = time.monotonic() - begun
        if not 1 <= size / (self.sizes.records * RECORD_BYTES) < 1.1:
            raise tools.Failed(f"the store has {size:,} bytes for {self.sizes.records:,} records")
        return self._speed(seconds)

    def window(self, is_reading: bool) -> float:
        """Returns a producer's p99 in milliseconds, optionally while the topic is read again and again."""
        # The consumer shares the producer's CPU, and must not be the cause of its delays.
        read = ["nice", "-n19", *SETUP.load_prefix(), str(CLIENT), "read", f"-broker={self.broker.address}", f"-topic={READ}", f"-records={self.sizes.records}"]
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            producing = pool.submit(franz, self.broker, "latency", WRITTEN, rate=RECORDS_PER_SECOND, window=f"{self.sizes.window_seconds}s")
            while is_reading and not producing.done():
                with subprocess.Popen(read, stdout=subprocess.DEVNULL) as consumer:
                    while consumer.poll() is None and not producing.done():
                        time.sleep(0.02)
                    if consumer.returncode:
                        raise tools.Failed(f"the consumer ended with {consumer.returncode}")
                    consumer.kill()
            return 1000 * p99(producing.result())

    def _speed(self, seconds: float) -> float:
        return self.sizes.records * RECORD_BYTES / 1e6 / seconds


def measure(plan: Plan) -> Iterator[summaries.Row]:
    """Fills one partition on a small broker, and reads it when it has left the disk."""
    store, setup = SlowStore(), dataclasses.replace(SETUP, memory_bytes=MEMORY_BYTES)
    with stores.started(store), one_broker(plan, "cold", PROMPT | {"remote.storage.url": store.url}, setup) as subject:
        create(subject, READ, 1, TIERED | NOT_LOCAL)
        create(subject, WRITTEN, 1, {})
        franz(subject.process, "write", READ, records=plan.sizes.records)
        wait_not_local(subject.process, READ, 1)
        subjects.flush_disk()
        readers = Readers(subject.process, store, plan.sizes)
        yield from _speed(readers)
        yield from _latency(readers)
        peak = probe.memory_bytes(subject.pid, "VmHWM")
        yield row("peak of the resident memory", f"{peak / MEBIBYTE:.0f} MiB", f"<= {MEMORY_BYTES // MEBIBYTE} MiB", peak <= MEMORY_BYTES)


def _speed(readers: Readers) -> Iterator[summaries.Row]:
    downloads: dict[str, Callable[[], float]] = {name: functools.partial(readers.download, requests) for name, requests in (("serial", 1), ("parallel", PARALLEL_REQUESTS))}
    speeds = take_turns({"consumer": readers.consume, **downloads}, readers.sizes.repeats)
    shares = [ours / theirs for ours, theirs in zip(speeds["consumer"], speeds["parallel"], strict=True)]
    yield row(f"reading the {len(readers.objects())} objects directly, one at a time", middle(speeds["serial"], "MB/s", 0))
    yield row(f"reading the objects directly, {PARALLEL_REQUESTS} at a time", middle(speeds["parallel"], "MB/s", 0))
    measured = f"{middle(speeds['consumer'], 'MB/s', 0)}; {middle(shares, 'x', 2)}"
    yield row(f"a consumer, against {PARALLEL_REQUESTS} at a time", measured, f">= {SPEED_SHARE_MIN} x", statistics.median(shares) >= SPEED_SHARE_MIN)


def _latency(readers: Readers) -> Iterator[summaries.Row]:
    tails = take_turns({"alone": lambda: readers.window(False), "beside": lambda: readers.window(True)}, readers.sizes.windows)
    ratio = statistics.median(tails["beside"]) / statistics.median(tails["alone"])
    yield row("a producer's p99 alone", middle(tails["alone"], "ms", 2))
    yield row("a producer's p99 beside the consumer", f"{middle(tails['beside'], 'ms', 2)}; {ratio:.2f} x", f"<= {P99_RATIO_MAX} x", ratio <= P99_RATIO_MAX)
