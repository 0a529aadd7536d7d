"""The sizes of a run, its brokers, and their topics."""

import contextlib
import dataclasses
import itertools
import os
import pathlib
import sys
import time
import traceback
import typing
from collections.abc import Callable, Iterator

import subjects
from confluent_kafka import KafkaException  # type: ignore[import-not-found]
from driver import cgroup, disks, observe, tools, wire
from driver.cluster import Cluster
from subjects import Setup, Subject

from . import load
from .load import Topics, Values

OURS, KAFKA = "ailurus", "kafka"
MEMORY_BYTES = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGESIZE")
ONE = Setup("one broker", os.cpu_count() or 1, frozenset(), frozenset(), MEMORY_BYTES)
THREE = Setup("three brokers", 1, frozenset(), frozenset(), MEMORY_BYTES // 3, brokers=3)
#: By default, retention would not act within a window, and a group would wait for more members.
SETTINGS = {"log.retention.check.interval.ms": "2000", "group.initial.rebalance.delay.ms": "0"}
#: By default, Kafka begins its retention after 30 s, and removes files a minute later, whereas Ailurus
#: removes them at once. Kafka's leaders return after five minutes.
KAFKA_SETTINGS = {"log.segment.delete.delay.ms": "1000", "log.initial.task.delay.ms": "1000", "leader.imbalance.check.interval.seconds": "2"}
#: Kafka refuses to create about 10,000 partitions in one request.
TOPIC_PARTITIONS_MAX = 2000
SEGMENT_BYTES_MIN = 1 << 20
#: The disk is quiet if it gets less than these bytes in these seconds.
QUIET_BYTES, QUIET_SECONDS = 1 << 20, 0.5

#: The values of one measurement, with its `case`, `subject` and `repeat`.
Row = dict[str, typing.Any]


@dataclasses.dataclass(frozen=True)
class Sizes:
    """The durations in seconds, and the amounts."""

    #: The two parts of a long window.
    first: float = 10
    steady: float = 20
    #: Replaces `first` if the consumer can fall behind. Caches grow until retention bounds its lag.
    filling: float = 25
    #: The two parts of a short window.
    lead_in: float = 3
    window: float = 10
    burst: float = 6
    #: The windows after that of a deletion, until the default of `file.delete.delay.ms` has passed.
    erasure_windows: int = 5
    #: Each part of the window with very many partitions, whose acknowledgements come in waves.
    wide: float = 10
    warm: float = 5
    warm_kafka: float = 20
    settle_max: float = 10
    idle_after: float = 15
    #: The records of a backlog, and of a run of a tool.
    records: int = 1_000_000
    #: The bytes that retention keeps, on all brokers together.
    retained_bytes: int = 1 << 30
    #: The divisor of all numbers of partitions from 1,000 on.
    fewer_partitions: int = 1
    #: The brokers of Ailurus that fail, one after the other.
    victims: int = 3


QUICK = Sizes(
    first=0.5, steady=1, filling=0.5, lead_in=0.3, window=0.7, burst=0.5, erasure_windows=1, wide=2.5, warm=0.3, warm_kafka=3, settle_max=0, idle_after=1,
    records=20_000, retained_bytes=16 << 20, fewer_partitions=10, victims=1,
)


class Plan:
    """One run. It collects the rows and failures, and keeps warm brokers for the next figure."""

    def __init__(self, programs: subjects.Programs, sizes: Sizes, names: list[str], scratch: pathlib.Path, log: typing.TextIO) -> None:
        self.programs, self.sizes, self.names, self.scratch, self.log = programs, sizes, names, scratch, log
        self.device = disks.Device.below(scratch)
        self.repeat = 0
        self.rows: list[Row] = []
        self.failures: list[str] = []
        self._numbers = itertools.count()
        self._warm: dict[tuple[str, Setup], tuple[Subject, contextlib.ExitStack]] = {}

    def keep(self, case: str, name: str, values: Values) -> None:
        """Adds a row, and prints it."""
        values = {key: round(value, 3) for key, value in values.items() if not key.endswith("bytes")}
        print(f"  {case}, {name}: {', '.join(f'{key} {value:g}' for key, value in values.items())}", flush=True)
        self.rows.append({"case": case, "subject": name, "repeat": self.repeat, **values})

    @contextlib.contextmanager
    def attempt(self, what: str) -> Iterator[None]:
        """Records a failure of the `with` block, so that the run goes on."""
        try:
            yield
        except (tools.Failed, cgroup.Refused, KafkaException, OSError) as failure:
            traceback.print_exc(file=self.log)
            print(f"  failed: {what}: {failure}", file=sys.stderr, flush=True)
            self.failures.append(f"{what}: {failure}")

    def compare(self, case: str, measure: Callable[[Subject], Values], setup: Setup = ONE) -> None:
        """Measures one case on the warm brokers of each subject. The order changes with each repeat."""
        for name in self.turns(setup):
            with self.attempt(f"{case}, {name}"), self.warm(name, setup) as subject:
                self.keep(case, name, measure(subject))

    def turns(self, setup: Setup) -> list[str]:
        """Returns the subjects in the order of this repeat. Krabka runs only as one broker."""
        names = [name for name in self.names if setup.brokers == 1 or name in (OURS, KAFKA)]
        return names[::-1] if self.repeat % 2 else names

    @contextlib.contextmanager
    def warm(self, name: str, setup: Setup) -> Iterator[Subject]:
        """Yields brokers that have had the ordinary load. They keep running unless the block fails."""
        self.stop(lambda key: key[1] != setup)
        try:
            if (name, setup) not in self._warm:
                stack = contextlib.ExitStack()
                subject = stack.enter_context(self._started(name, setup, {}))
                self._warm[name, setup] = subject, stack
                print(f"  {name}, {setup.name}: started, warming up", flush=True)
                with self.topics(subject, 100, self.retention(subject, 100)) as topics:
                    load.produce(subject, topics, 0, self.sizes.warm_kafka if name == KAFKA else self.sizes.warm)
            yield self._warm[name, setup][0]
        except BaseException:
            self.stop(lambda key: key == (name, setup))
            raise

    @contextlib.contextmanager
    def fresh(self, name: str, setup: Setup, settings: dict[str, str] | None = None) -> Iterator[Subject]:
        """Runs new brokers, and no others, for the duration of the `with` block."""
        self.stop()
        with self._started(name, setup, settings or {}) as subject:
            yield subject

    def stop(self, is_chosen: Callable[[tuple[str, Setup]], bool] = lambda _: True) -> None:
        """Stops warm brokers, and deletes their files."""
        for key in list(filter(is_chosen, self._warm)):
            with self.attempt(f"the stop of {key[0]}"):
                self._warm.pop(key)[1].close()

    @contextlib.contextmanager
    def _started(self, name: str, setup: Setup, settings: dict[str, str]) -> Iterator[Subject]:
        settings = SETTINGS | (KAFKA_SETTINGS if name == KAFKA else {}) | settings
        self.settle()
        with subjects.made(name, subjects.D, setup, self.programs, settings, self.log) as processes, subjects.running(name, processes, setup) as subject:
            yield subject

    def retention(self, subject: Subject, partitions: int) -> dict[str, str]:
        """Returns the settings of a topic whose partitions keep one to two segments."""
        size = max(SEGMENT_BYTES_MIN, self.sizes.retained_bytes // subject.setup.brokers // partitions)
        return {"segment.bytes": str(size), "retention.bytes": str(size)}

    def create(self, subject: Subject, partitions: int, settings: dict[str, str] | None = None) -> Topics:
        """Creates new topics with a replica on each broker."""
        partitions //= self.sizes.fewer_partitions if partitions >= 1000 else 1
        names = [f"load-{next(self._numbers)}" for _ in range(0, partitions, TOPIC_PARTITIONS_MAX)]
        for name in names:
            observe.create(Cluster(subject.processes), name, partitions // len(names), settings, subject.setup.brokers)
            if subject.setup.brokers == 1:
                wire.wait_for_ends(subject.address, name, partitions // len(names), 180)
        return Topics(names, partitions, "retention.bytes" in (settings or {}))

    @contextlib.contextmanager
    def topics(self, subject: Subject, partitions: int, settings: dict[str, str] | None = None) -> Iterator[Topics]:
        """Yields new topics when the disk is quiet, and deletes them afterwards."""
        topics = self.create(subject, partitions, settings)
        self.settle()
        yield topics
        delete(subject, topics)

    def settle(self) -> None:
        """Writes the page cache back, and waits for a limited time until the disk is quiet."""
        subjects.flush_disk()
        deadline = time.monotonic() + self.sizes.settle_max
        while time.monotonic() < deadline:
            before = self.device.written()
            time.sleep(QUIET_SECONDS)
            if (self.device.written() - before).size_bytes < QUIET_BYTES:
                return


def delete(subject: Subject, topics: Topics) -> None:
    """Deletes topics."""
    client = observe.admin(subject.address)
    for deletion in client.delete_topics(topics.names, request_timeout=120).values():
        deletion.result()
