"""One side of a mirror, as librdkafka and plain requests see it."""

import contextlib
import time
import typing
from collections.abc import Iterable

from confluent_kafka import (  # type: ignore[import-not-found]
    OFFSET_BEGINNING,
    Consumer,
    KafkaError,
    TopicPartition,
)
from confluent_kafka.admin import (  # type: ignore[import-not-found]
    AdminClient,
    AlterConfigOpType,
    ConfigEntry,
    ConfigResource,
    NewTopic,
)
from driver import wire
from driver.checks import require
from driver.cluster import Cluster

from .checks import DEADLINE_SECONDS, eventually
from .logs import Batch, Bounds, Leader, has_gaps

#: Clients notice new leaders quickly.
CLIENT = {"log_level": 0, "reconnect.backoff.max.ms": 200, "retry.backoff.ms": 20, "retry.backoff.max.ms": 200}
#: Consumers commit only when told to, and an invalid offset is an error.
CONSUMER = {"enable.auto.commit": False, "auto.offset.reset": "error", "fetch.wait.max.ms": 100, "isolation.level": "read_committed"}
#: With these settings, Kafka soon compacts all but the last batch, and removes tombstones and markers.
CLEANING = {"cleanup.policy": "compact", "segment.ms": "1", "delete.retention.ms": "1", "min.cleanable.dirty.ratio": "0.01"}
POLICY_VIOLATION = 44


class Partition(typing.NamedTuple):
    """A partition of a topic."""

    topic: str
    number: int

    def __repr__(self) -> str:
        return f"{self.topic}:{self.number}"


class Record(typing.NamedTuple):
    """A record that a consumer has received. The value of a tombstone is `None`."""

    offset: int
    timestamp: int
    key: bytes
    value: bytes | None


def record_of(message: typing.Any) -> Record:
    """Converts a message of librdkafka."""
    return Record(message.offset(), message.timestamp()[1], message.key(), message.value())


class Side:
    """A running cluster of Apache Kafka or Ailurus."""

    def __init__(self, name: str, cluster: Cluster) -> None:
        self.name, self.cluster = name, cluster
        self.settings: dict[str, object] = {**CLIENT, "bootstrap.servers": cluster.bootstrap}
        self.admin = AdminClient(self.settings)

    def create(self, topic: str, partitions: int, settings: dict[str, str] | None = None, only_on: int | None = None) -> None:
        """Creates a topic, and waits until its leaders serve it. `only_on` names a broker for its only replicas."""
        placement = {} if only_on is None else {"replica_assignment": [[only_on]] * partitions}
        wanted = NewTopic(topic, partitions, config=settings or {}, **placement)
        self.admin.create_topics([wanted], request_timeout=DEADLINE_SECONDS)[topic].result()
        for number in range(partitions):
            self.bounds(Partition(topic, number))

    def delete(self, topic: str) -> None:
        self.admin.delete_topics([topic], request_timeout=DEADLINE_SECONDS)[topic].result()

    def configure(self, topic: str, name: str, value: str | None) -> None:
        """Changes a setting of a topic. `None` removes it."""
        operation = AlterConfigOpType.DELETE if value is None else AlterConfigOpType.SET
        resource = ConfigResource("topic", topic, incremental_configs=[ConfigEntry(name, value, incremental_operation=operation)])
        self.admin.incremental_alter_configs([resource])[resource].result()

    def setting(self, topic: str, name: str) -> str:
        resource = ConfigResource("topic", topic)
        return str(self.admin.describe_configs([resource])[resource].result()[name].value)

    def trim_inside_batch(self, partitions: Iterable[Partition]) -> dict[Partition, int]:
        """Moves each log start behind the first record of a later batch, and returns the offsets."""
        starts = {it: next(batch.first + 1 for batch in self.batches(it)[1:] if batch.records > 1) for it in partitions}
        wanted = [TopicPartition(*partition, start) for partition, start in starts.items()]
        eventually(lambda: [deleted.result() for deleted in self.admin.delete_records(wanted).values()])
        return starts

    def topics(self) -> dict[str, int]:
        """Returns the number of partitions of each topic, without the brokers' internal topics."""
        topics = eventually(lambda: self.admin.list_topics(timeout=5)).topics
        return {name: len(topic.partitions) for name, topic in topics.items() if not name.startswith("__")}

    def partitions(self, *topics: str) -> list[Partition]:
        counts = self.topics()
        require(counts.keys() >= set(topics), f"{self.name} has only {sorted(counts)} of {topics}")
        return [Partition(topic, number) for topic in topics for number in range(counts[topic])]

    def leader(self, partition: Partition) -> int:
        """Returns the id of the partition's leader. Fails if it has none."""
        known = self.admin.list_topics(partition.topic, timeout=5).topics[partition.topic].partitions
        require(partition.number in known and known[partition.number].leader >= 0, f"{partition} has no leader in {self.name}")
        return int(known[partition.number].leader)

    def bounds(self, partition: Partition) -> Bounds:
        def ask() -> Bounds:
            with self._connect(partition) as leader:
                return leader.bounds()

        return eventually(ask)

    def batches(self, partition: Partition) -> list[Batch]:
        def ask() -> list[Batch]:
            with self._connect(partition) as leader:
                return leader.batches()

        return eventually(ask)

    def wait_for_gaps(self, partition: Partition) -> None:
        """Waits until compaction has left gaps inside of batches and between them."""
        eventually(lambda: require(has_gaps(self.batches(partition)), f"{partition} is not compacted in {self.name}"))

    def end_compaction(self, topic: str) -> None:
        """Waits for gaps in a topic with the settings `CLEANING`, and removes these settings."""
        for partition in self.partitions(topic):
            self.wait_for_gaps(partition)
        for name in CLEANING:
            self.configure(topic, name, None)

    def wait_until_stable(self, partition: Partition) -> None:
        """Waits until no transaction is open in a partition."""

        def check() -> None:
            bounds = self.bounds(partition)
            require(bounds.stable == bounds.end, f"a transaction stays open in {partition} of {self.name}: {bounds}")

        eventually(check)

    def wait_until_in_sync(self) -> None:
        """Waits until all partitions have a leader, and all replicas are in sync."""

        def check() -> None:
            for name, topic in self.admin.list_topics(timeout=5).topics.items():
                for it in topic.partitions.values():
                    require(it.leader >= 0 and len(it.isrs) == len(it.replicas), f"{name}:{it.id} is not in sync in {self.name}")

        self.cluster.check_running()
        eventually(check)

    def try_write(self, partition: Partition) -> int:
        """Sends one record to the leader, and returns the error code."""
        with self._connect(partition) as leader:
            batch = wire.batch_of([wire.record(0, b"probe", b"probe")])
            return leader.produce_codes(partition.topic, batch, [partition.number])[0]

    def committed(self, group: str, partitions: list[Partition]) -> dict[Partition, tuple[int, int | None]]:
        """Returns the committed offsets of a group with their leader epochs.

        A consumer asks for them, because librdkafka's admin client crashes on NOT_COORDINATOR
        (https://github.com/confluentinc/librdkafka/issues/5040).
        """
        own = {"group.id": group, "isolation.level": "read_uncommitted"}
        with contextlib.closing(Consumer(self.settings | CONSUMER | own)) as consumer:
            answers = eventually(lambda: consumer.committed([TopicPartition(*partition) for partition in partitions], 10))
        return {Partition(it.topic, it.partition): (it.offset, it.leader_epoch) for it in answers if it.offset >= 0}

    def read(self, partitions: list[Partition], start: int = OFFSET_BEGINNING, isolation: str = "read_committed") -> dict[Partition, list[Record]]:
        """Returns the records that a consumer gets from `start` on."""
        found: dict[Partition, list[Record]] = {partition: [] for partition in partitions}
        unfinished, deadline = set(partitions), time.monotonic() + DEADLINE_SECONDS
        own = {"group.id": "reader", "enable.partition.eof": True, "check.crcs": True, "isolation.level": isolation}
        with contextlib.closing(Consumer(self.settings | CONSUMER | own)) as consumer:
            # Without the leaders, librdkafka waits half a second before it asks for the log starts.
            consumer.list_topics(timeout=DEADLINE_SECONDS)
            consumer.assign([TopicPartition(*partition, start) for partition in partitions])
            while unfinished:
                require(time.monotonic() < deadline, f"a consumer does not reach the end of {unfinished} in {self.name}")
                for message in consumer.consume(1000, 0.05):
                    partition, error = Partition(message.topic(), message.partition()), message.error()
                    if error is None:
                        found[partition].append(record_of(message))
                    else:
                        require(error.code() == KafkaError._PARTITION_EOF, f"a consumer of {partition} in {self.name} got {error}")
                        unfinished.discard(partition)
        return found

    def _connect(self, partition: Partition) -> contextlib.closing[Leader]:
        return contextlib.closing(Leader(self.cluster.members[self.leader(partition)].address, *partition))
