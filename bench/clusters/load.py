"""The producers and the measurements that the figures share."""

import collections
import dataclasses
import itertools
import os
import statistics
import threading
import time
import typing

from confluent_kafka import Producer

from driver import observe, tools
from driver.cluster import Cluster

PARTITIONS = 12
RECORD = os.urandom(1000)


@dataclasses.dataclass
class Line:
    """One result of a figure."""

    what: str
    measured: str
    goal: str = ""
    is_reached: bool | None = None
    #: For a goal against Apache Kafka: the value, and the line of Kafka whose value is the limit.
    value: float = 0
    limit: str = ""
    #: Whether docs/benchmarks-details.md shows the line. It does not if another benchmark measures the same.
    is_published: bool = True


class Writer:
    """Writes to all partitions in turn at a fixed rate, with acks=all, during a `with` block."""

    def __init__(self, cluster: Cluster, topic: str, per_second: int, is_default: bool = False, partitions: int = PARTITIONS):
        """With `is_default`, the client batches and chooses partitions as it does by default."""
        # Short pauses, so that the figure is that of the brokers and not of the client's backoff.
        pauses = {"retry.backoff.ms": 10, "retry.backoff.max.ms": 100, "reconnect.backoff.max.ms": 100}
        pauses |= {"topic.metadata.refresh.interval.ms": 100, "metadata.max.age.ms": 900_000, "linger.ms": 1}
        self.producer = Producer({"bootstrap.servers": cluster.bootstrap, "log_level": 0} | ({} if is_default else pauses))
        self.partition_of = lambda number: -1 if is_default else number % partitions
        #: For each partition, the seconds from when a record was due until its acknowledgement.
        self.waits: dict[int, list[float]] = collections.defaultdict(list)
        self.errors, self.stops = 0, False
        self.thread = threading.Thread(target=self._write, args=(topic, per_second))

    def _write(self, topic: str, per_second: int) -> None:
        begun = time.monotonic()
        for number in itertools.takewhile(lambda _: not self.stops, range(600 * per_second)):
            due = begun + number / per_second
            while time.monotonic() < due:
                self.producer.poll(0.001)
            self.producer.produce(topic, RECORD, partition=self.partition_of(number), on_delivery=lambda *told, due=due: self._note(due, *told))
            self.producer.poll(0)
        self.errors += self.producer.flush(120)

    def _note(self, due: float, error: object, record: typing.Any) -> None:
        self.errors += bool(error)
        self.waits[record.partition()].append(time.monotonic() - due)

    def __enter__(self) -> "Writer":
        self.thread.start()
        time.sleep(1.5)  # warms up
        self.waits.clear()
        return self

    def __exit__(self, *_: object) -> None:
        self.stops = True
        self.thread.join()


def cpu_seconds(cluster: Cluster) -> float:
    """Returns the CPU time of all brokers together."""
    # Linux derives the id of a process's CPU clock from its process id.
    return sum(time.clock_gettime(~member.child.pid << 3 | 2) for member in cluster.members.values())


def p99(seconds: list[float]) -> float:
    return sorted(seconds)[int(0.99 * len(seconds))]


def spread(seconds: list[float]) -> str:
    return f"median {1000 * statistics.median(seconds):.1f} ms, p99 {1000 * p99(seconds):.1f} ms of {len(seconds)}"


def until_balanced(cluster: Cluster) -> None:
    preferred = lambda: all(each.leader == each.replicas[0] for each in observe.partitions(cluster, "t").values())
    observe.until("the preferred replicas lead", lambda: observe.is_whole(cluster, "t") and preferred())


def flood(cluster: Cluster, topic: str, megabytes: int, partitions: int = PARTITIONS) -> float:
    """Writes as fast as possible, and returns the MB per second."""
    producer, errors = Producer({"bootstrap.servers": cluster.bootstrap, "delivery.report.only.error": True, "log_level": 0}), []
    begun, note = time.monotonic(), lambda error, _: errors.append(error)
    for number in range(megabytes * 1000):
        producer.produce(topic, RECORD, partition=number * max(1, partitions // 10) // 100 % partitions, on_delivery=note)
        while number % 1000 == 0 and len(producer) > 20_000:
            producer.poll(0.001)
    if producer.flush(120) or any(errors):
        raise tools.Failed(f"records were not written: {errors[:1]}")
    return megabytes / (time.monotonic() - begun)
