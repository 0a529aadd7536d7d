"""Reads the state of the cluster after all producers have been killed."""

import contextlib

from confluent_kafka import OFFSET_BEGINNING, Consumer, IsolationLevel, KafkaError, TopicPartition
from confluent_kafka.admin import OffsetSpec

from driver import observe, tools
from history import Outcome, Seen
from workers import GROUPS, PARTITIONS

TOPICS = ["source", "sink"]
PLACES = [(topic, partition) for topic in TOPICS for partition in range(PARTITIONS)]


def read(bootstrap: str) -> Outcome:
    """Waits until the brokers have ended all transactions, and returns the visible state."""
    admin = observe.admin(bootstrap)

    def ends(level: IsolationLevel) -> list[int]:
        answers = admin.list_offsets({TopicPartition(*place): OffsetSpec.latest() for place in PLACES}, isolation_level=level)
        return [answers[TopicPartition(*place)].result().offset for place in PLACES]

    is_stable = lambda: ends(IsolationLevel.READ_COMMITTED) == ends(IsolationLevel.READ_UNCOMMITTED)
    observe.until("the last stable offsets reach the high watermarks", is_stable, interval=0.5)
    offsets = {group: _offsets(bootstrap, group) for group in GROUPS}
    return Outcome(_logs(bootstrap), offsets)


def _offsets(bootstrap: str, group: str) -> dict[int, int]:
    """A read_committed consumer gets no offsets while a transaction with offsets is open."""
    partitions = [TopicPartition("source", partition) for partition in range(PARTITIONS)]
    with contextlib.closing(_consumer(bootstrap, group)) as consumer:

        def stable() -> dict[int, int] | None:
            found = consumer.committed(partitions, 10)
            return None if any(each.error for each in found) else {each.partition: each.offset for each in found}

        return observe.until(f"the offsets of group {group} are stable", stable)


def _logs(bootstrap: str) -> dict[str, list[Seen]]:
    logs: dict[str, list[Seen]] = {f"{topic}-{partition}": [] for topic, partition in PLACES}
    unfinished = set(logs)
    with contextlib.closing(_consumer(bootstrap, "judge")) as consumer:
        consumer.assign([TopicPartition(*place, OFFSET_BEGINNING) for place in PLACES])
        while unfinished:
            for found in observe.until(f"more records of {sorted(unfinished)}", lambda: consumer.consume(10_000, 0.2)):
                place = f"{found.topic()}-{found.partition()}"
                if not found.error():
                    logs[place].append((found.offset(), found.value().decode()))
                elif found.error().code() == KafkaError._PARTITION_EOF:
                    unfinished.discard(place)
                else:
                    raise tools.Failed(f"{place} cannot be read: {found.error()}")
    return logs


def _consumer(bootstrap: str, group: str) -> Consumer:
    reading = {"isolation.level": "read_committed", "enable.partition.eof": True, "enable.auto.commit": False}
    return Consumer({"bootstrap.servers": bootstrap, "group.id": group, "log_level": 0, **reading})
