"""Writes and reads transactions through librdkafka. Needs the interpreter of `tools.python`."""

import contextlib
import threading
import time

from confluent_kafka import OFFSET_BEGINNING, Consumer, IsolationLevel, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import OffsetSpec

from . import observe, tools
from .cluster import Cluster

#: The time limit of each call.
CALL_SECONDS = 60


def _settings(cluster: Cluster) -> dict[str, object]:
    return {"bootstrap.servers": cluster.bootstrap, "log_level": 0, "reconnect.backoff.max.ms": 200, "retry.backoff.max.ms": 200}


def producer(cluster: Cluster, transactional_id: str) -> Producer:
    """Returns a producer whose transactions do not time out during a test. It has fenced the
    earlier producers with this id, and aborted their transactions.
    """
    client = Producer(_settings(cluster) | {"transactional.id": transactional_id, "transaction.timeout.ms": 600_000})
    client.init_transactions(CALL_SECONDS)
    return client


def end_offsets(cluster: Cluster, topic: str, isolation: IsolationLevel) -> list[int]:
    """Returns the high watermarks or the last stable offsets of a topic."""
    partitions = [TopicPartition(topic, number) for number in sorted(observe.partitions(cluster, topic))]

    def ask() -> list[int]:
        client = observe.admin(cluster.bootstrap)
        answers = client.list_offsets({each: OffsetSpec.latest() for each in partitions}, isolation_level=isolation, request_timeout=10)
        return [answers[each].result().offset for each in partitions]

    return observe.until(f"the end offsets of {topic}", ask)


def read_committed(cluster: Cluster, topic: str) -> list[list[str]]:
    """Returns the committed values of each partition. Fails if a transaction stays open."""
    with Reader(cluster, topic) as reader:
        return reader.finish()


class Reader(contextlib.AbstractContextManager):
    """A consumer with `read_committed` that reads a topic from its beginning in the background."""

    def __init__(self, cluster: Cluster, topic: str):
        self._cluster, self._topic = cluster, topic
        count = len(observe.partitions(cluster, topic))
        self._values: list[list[str]] = [[] for _ in range(count)]
        #: The offsets at which the consumer last found no further stable records.
        self._stable = [0] * count
        self._errors: list[KafkaError] = []
        self._is_closing = False
        self._thread = threading.Thread(target=self._read)
        self._thread.start()

    def __exit__(self, *_: object) -> None:
        self._is_closing = True
        self._thread.join()

    def values(self) -> list[list[str]]:
        """Returns the values of each partition that were read so far."""
        if self._errors:
            raise tools.Failed(f"the reader of {self._topic} got {self._errors[0]}")
        return [list(values) for values in self._values]

    def finish(self) -> list[list[str]]:
        """Waits until the consumer has reached the high watermarks, and returns all values."""
        ends = end_offsets(self._cluster, self._topic, IsolationLevel.READ_UNCOMMITTED)
        deadline = time.monotonic() + CALL_SECONDS
        while any(stable < end for stable, end in zip(self._stable, ends)) and not self._errors:
            if time.monotonic() > deadline:
                raise tools.Failed(f"{self._topic} ends at {ends}, but is stable only up to {self._stable}")
            time.sleep(0.05)
        return self.values()

    def _read(self) -> None:
        own = {"group.id": "reader", "enable.auto.commit": False, "auto.offset.reset": "error", "fetch.wait.max.ms": 100}
        own |= {"isolation.level": "read_committed", "enable.partition.eof": True}
        with contextlib.closing(Consumer(_settings(self._cluster) | own)) as consumer:
            consumer.assign([TopicPartition(self._topic, number, OFFSET_BEGINNING) for number in range(len(self._values))])
            while not self._is_closing:
                for message in consumer.consume(1000, 0.1):
                    if message.error() is None:
                        self._values[message.partition()].append(message.value().decode())
                    elif message.error().code() == KafkaError._PARTITION_EOF:
                        self._stable[message.partition()] = message.offset()
                    else:
                        self._errors.append(message.error())
