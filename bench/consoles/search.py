"""The speed and the memory of a search that matches nothing, and its effect on a producer."""

import concurrent.futures
import dataclasses
import functools
import json
import random
import statistics
import time
import typing
from collections.abc import Callable, Iterator

import probe
import subjects
import summaries
from clusters.load import p99
from confluent_kafka import Producer  # type: ignore[import-not-found]
from driver import brokers, observe, tools
from driver import cluster as clusters
from samples import MEBIBYTE, middle, row, take_turns

from . import api
from .plan import Plan, Sizes

CLIENT = tools.CACHE / "franz-security"
SETUP = subjects.ONE_AND_ONE
MEMORY_BYTES = 256 * MEBIBYTE
SEARCHED, WRITTEN, PARTITIONS = "orders", "written", 4
RECORD_BYTES = 1000
#: The number of different records, which the topic repeats.
ORDERS = 1000
RECORDS_PER_SECOND = 1000
#: The text shares its beginning with one in each record, and each record has the field.
FILTERS = {"a text": '"customer-unknown"', "a JSON field": "value.customer.id = -1"}
#: The page starts with the newest record by default, and a consumer with the oldest.
STARTS = ("oldest", "newest")
SPEED_SHARE_MIN = 0.5
P99_RATIO_MAX = 1.2


@dataclasses.dataclass(frozen=True)
class Window:
    """The latency of a producer, and the speed of the search beside it."""

    p99_ms: float
    searched_megabytes_per_second: float


@dataclasses.dataclass(frozen=True)
class Readers:
    """The clients of a broker with a filled topic."""

    broker: brokers.Ailurus
    sizes: Sizes

    def consume(self) -> float:
        """Reads the topic with a consumer, and returns the records per second."""
        seconds: float = self._franz("read", topic=SEARCHED, records=self.sizes.records)
        return self.sizes.records / seconds

    def search(self, condition: str, start: str) -> float:
        """Searches until the topic or the window ends, and returns the records per second."""
        begun = time.monotonic()
        covered = self._search_until(condition, start, lambda: time.monotonic() - begun > self.sizes.window_seconds)
        return covered / (time.monotonic() - begun)

    def window(self, condition: str | None) -> Window:
        """Runs a producer for one window. With a condition, one search follows the other for all of
        that time.
        """
        begun, covered = time.monotonic(), 0
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            producing = pool.submit(self._franz, "latency", topic=WRITTEN, rate=RECORDS_PER_SECOND, window=f"{self.sizes.window_seconds}s")
            while condition and not producing.done():
                covered += self._search_until(condition, "newest", producing.done)
            seconds: list[float] = producing.result()
        return Window(1000 * p99(seconds), covered * RECORD_BYTES / 1e6 / (time.monotonic() - begun))

    def _search_until(self, condition: str, start: str, is_over: Callable[[], bool]) -> int:
        """Follows the cursor without a pause, as the page does. Returns the records covered."""
        request: dict[str, object] = {"start": start, "filter": condition}
        scanned = 0
        while True:
            page = api.call(self.broker, f"/topics/{SEARCHED}/records/search", request)
            scanned += page["progress"]["scanned_records"]
            covered: int = self.sizes.records - page["progress"]["offsets_left"]
            if page["records"] or page["progress"]["offsets_total"] != self.sizes.records or scanned < covered:
                raise tools.Failed(f"the search for {condition} has {len(page['records'])} matches after {scanned:,} records: {page['progress']}")
            if page["outcome"] == "end" or is_over():
                return covered
            request["cursor"] = page["cursor"]

    def _franz(self, mode: str, **flags: object) -> typing.Any:
        words = [f"-{name}={value}" for name, value in flags.items()]
        return json.loads(tools.output(*SETUP.load_prefix(), CLIENT, mode, f"-broker={self.broker.address}", *words))


def measure(plan: Plan) -> Iterator[summaries.Row]:
    """Fills a topic on one broker, and reads it in all ways."""
    tools.run(plan.log, "go", "build", "-o", CLIENT, "./security", cwd=tools.ROOT / "bench" / "franz")
    wish = clusters.Wish("bench-console-search", {"memory.bytes": str(MEMORY_BYTES)})
    broker = subjects.Ailurus(plan.program, wish, SETUP.shards, plan.log)
    with subjects.running("ailurus", [broker], SETUP) as subject:
        for topic in (SEARCHED, WRITTEN):
            observe.create(clusters.Cluster([broker]), topic, PARTITIONS, replicas=1)
        _fill(broker, plan.sizes.records)
        readers = Readers(broker, plan.sizes)
        readers.consume()  # warms up
        probe.forget_peak(subject.pid)
        yield from _speed(readers)
        yield from _latency(readers)
        peak = probe.memory_bytes(subject.pid, "VmHWM")
        yield row("peak of the resident memory", f"{peak / MEBIBYTE:.0f} MiB", f"<= {MEMORY_BYTES // MEBIBYTE} MiB", peak <= MEMORY_BYTES)


def _speed(readers: Readers) -> Iterator[summaries.Row]:
    consumer = "a consumer"
    turns: dict[str, Callable[[], float]] = {consumer: readers.consume}
    for name, condition in FILTERS.items():
        turns |= {f"search for {name} from the {start} record": functools.partial(readers.search, condition, start) for start in STARTS}
    rates = take_turns(turns, readers.sizes.repeats)
    speeds = {name: middle([rate * RECORD_BYTES / 1e6 for rate in values], "MB/s", 0) for name, values in rates.items()}
    yield row(consumer, speeds.pop(consumer))
    for name, speed in speeds.items():
        shares = [ours / theirs for ours, theirs in zip(rates[name], rates[consumer], strict=True)]
        measured = f"{speed}; {middle(shares, 'x', 2)}"
        yield row(name, measured, f">= {SPEED_SHARE_MIN} x the consumer", statistics.median(shares) >= SPEED_SHARE_MIN)


def _latency(readers: Readers) -> Iterator[summaries.Row]:
    alone = "a producer's p99 alone"
    conditions = {alone: None, **{f"a producer's p99 during a search for {name}": condition for name, condition in FILTERS.items()}}
    turns = {name: functools.partial(readers.window, condition) for name, condition in conditions.items()}
    windows = take_turns(dict(turns), readers.sizes.windows)
    tails = {name: [window.p99_ms for window in of_kind] for name, of_kind in windows.items()}
    calm = tails.pop(alone)
    yield row(alone, middle(calm, "ms", 2))
    for name, values in tails.items():
        ratio = statistics.median(values) / statistics.median(calm)
        yield row(name, f"{middle(values, 'ms', 2)}; {ratio:.2f} x", f"<= {P99_RATIO_MAX} x", ratio <= P99_RATIO_MAX)
        yield row("the speed of that search", middle([window.searched_megabytes_per_second for window in windows[name]], "MB/s", 0))


def _fill(broker: brokers.Ailurus, records: int) -> None:
    errors: list[object] = []
    settings = {"bootstrap.servers": broker.address, "delivery.report.only.error": True, "enable.idempotence": True, "log_level": 0}
    producer = Producer(settings | {"on_delivery": lambda error, _: errors.append(error)})
    orders = [_order(number) for number in range(ORDERS)]
    for number in range(records):
        producer.produce(SEARCHED, orders[number % ORDERS], partition=number % PARTITIONS)
        while number % 1000 == 0 and len(producer) > 20_000:
            producer.poll(0.001)
    if producer.flush(120) or any(errors):
        raise tools.Failed(f"records were not written: {errors[:1]}")
    subjects.flush_disk()


def _order(number: int) -> bytes:
    """Returns a JSON document of `RECORD_BYTES`, with about 50 fields. The customer is the last."""
    chance = random.Random(number)
    items = [{"sku": f"sku-{chance.getrandbits(32):08x}", "count": chance.randint(1, 9), "price": chance.randint(100, 9999) / 100} for _ in range(15)]
    order = {"id": number, "status": "paid", "items": items, "note": "", "customer": {"name": f"customer-{number}", "id": number}}
    order["note"] = chance.randbytes(RECORD_BYTES).hex()[: RECORD_BYTES - len(json.dumps(order))]
    return json.dumps(order).encode()
