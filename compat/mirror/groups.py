"""A consumer group that reads a few records at a time, on either side."""

import contextlib
import time
import typing

from confluent_kafka import Consumer, TopicPartition  # type: ignore[import-not-found]
from driver.checks import require, require_equal

from .checks import DEADLINE_SECONDS, eventually
from .side import CONSUMER, Partition, Record, Side, record_of


class Group:
    """A group with one member at a time, which uses the protocol `classic` or `consumer`."""

    def __init__(self, name: str, protocol: str, partitions: list[Partition]) -> None:
        self.name, self._protocol, self._partitions = name, protocol, partitions
        #: The first record of each partition that the group has not committed.
        self._next: dict[Partition, Record] = {}
        self._committed: dict[Partition, int] = {}

    def advance(self, side: Side, count: int) -> None:
        """Joins, commits `count` further records of each partition with their leader epoch, and
        leaves. Fails unless the member begins with the record after the last commit.
        """
        own = {"group.id": self.name, "group.protocol": self._protocol, "auto.offset.reset": "error" if self._next else "earliest"}
        with contextlib.closing(Consumer(side.settings | CONSUMER | own)) as consumer:
            consumer.subscribe(sorted({partition.topic for partition in self._partitions}))
            received = self._receive(consumer, count + 1)
            for partition, expected in self._next.items():
                require_equal(f"the first record of {self.name} from {partition} in {side.name}", record_of(received[partition][0]), expected)
            lasts = {partition: messages[count - 1] for partition, messages in received.items()}
            offsets = [TopicPartition(*partition, it.offset() + 1, leader_epoch=it.leader_epoch()) for partition, it in lasts.items()]
            errors = [it.error for it in consumer.commit(offsets=offsets, asynchronous=False) if it.error]
            require(not errors, f"{self.name} cannot commit in {side.name}: {errors}")
        self._next = {partition: record_of(messages[count]) for partition, messages in received.items()}
        self._committed = {partition: message.offset() + 1 for partition, message in lasts.items()}

    def require_copied(self, target: Side) -> None:
        """Fails unless the target has the committed offsets, without their leader epochs."""
        expected = {partition: (offset, None) for partition, offset in self._committed.items()}
        require_equal(f"the offsets of {self.name}", target.committed(self.name, self._partitions), expected)

    def wait_until_copied(self, target: Side) -> None:
        eventually(lambda: self.require_copied(target))

    def _receive(self, consumer: typing.Any, count: int) -> dict[Partition, list[typing.Any]]:
        received: dict[Partition, list[typing.Any]] = {partition: [] for partition in self._partitions}
        deadline = time.monotonic() + DEADLINE_SECONDS
        while short := [partition for partition, messages in received.items() if len(messages) < count]:
            require(time.monotonic() < deadline, f"{self.name} gets fewer than {count} records from {short}")
            for message in consumer.consume(1000, 0.05):
                require(message.error() is None, f"{self.name} got {message.error()}")
                received[Partition(message.topic(), message.partition())].append(message)
        return received
