"""The time of a planned promotion of many partitions on three brokers."""

import contextlib
import dataclasses
import statistics
import time
from collections.abc import Iterator

import subjects
import summaries
from confluent_kafka import Consumer, ConsumerGroupTopicPartitions, TopicPartition  # type: ignore[import-not-found]
from driver import cluster as clusters
from driver import observe, tools, wire
from samples import AILURUS, middle, row

from .plan import (
    RECORD_BYTES,
    Plan,
    connected,
    ends,
    memory_row,
    mirror_command,
    peak_bytes,
    target,
)

MIRROR, BROKERS = "moving", 3
GROUPS = [f"readers-{number}" for number in range(5)]
SECONDS_MAX = 5
VALUE = bytes(RECORD_BYTES)

#: An offset for each topic and partition.
Offsets = dict[tuple[str, int], int]


@dataclasses.dataclass(frozen=True)
class Promotion:
    """The result of one promotion. Both times begin with the start of the command."""

    command_seconds: float
    writable_seconds: float
    peak_bytes: int


def measure(plan: Plan) -> Iterator[summaries.Row]:
    """Mirrors the same topics to a new cluster in each repeat, and promotes them."""
    topics = [f"{MIRROR}-{number}" for number in range(plan.sizes.topics)]
    for topic in topics:
        observe.create(plan.source, topic, plan.sizes.partitions, replicas=1)
    _advance(plan, topics)
    found = [_promote(plan, topics) for _ in range(plan.sizes.repeats)]
    times = {
        f"`promote` of {len(topics) * plan.sizes.partitions:,} partitions and {len(GROUPS)} groups": [each.command_seconds for each in found],
        "until each partition has accepted a record": [each.writable_seconds for each in found],
    }
    for what, seconds in times.items():
        yield row(what, middle(seconds, "s", 2), f"<= {SECONDS_MAX} s", statistics.median(seconds) <= SECONDS_MAX)
    yield memory_row({AILURUS: max(each.peak_bytes for each in found)})


def _promote(plan: Plan, topics: list[str]) -> Promotion:
    with target(plan, "promotion", BROKERS) as subject:
        cluster = clusters.Cluster(subject.processes)
        mirror_command(plan, subject, "create", MIRROR, "--from", plan.source.address, "--topics", f"{MIRROR}-*")
        copied = _ends(plan, plan.source, topics)
        observe.until("the mirror has all records", lambda: _ends(plan, cluster, topics) == copied, interval=0.2)
        observe.until("the mirror has all groups", lambda: _has_committed(cluster, copied), interval=0.2)
        observe.until("all replicas are in sync", lambda: observe.is_whole(cluster, topics[-1]))
        subjects.flush_disk()
        # The clients of the source stop just before the command, so its wait for a quiet source counts.
        last = _advance(plan, topics)
        begun = time.monotonic()
        mirror_command(plan, subject, "promote", MIRROR)
        command_seconds = time.monotonic() - begun
        _write_everywhere(cluster, topics)
        writable_seconds = time.monotonic() - begun
        if _ends(plan, cluster, topics) != {partition: end + 1 for partition, end in last.items()}:
            raise tools.Failed("after the promotion, a new record does not follow the last one of the source")
        if not _has_committed(cluster, last):
            raise tools.Failed("after the promotion, a group lacks its last offsets of the source")
        return Promotion(command_seconds, writable_seconds, peak_bytes(subject))


def _advance(plan: Plan, topics: list[str]) -> Offsets:
    """Adds a record to each partition of the source, and commits the new ends for all groups. Returns these ends."""
    # Kafka must refuse no write: its response reorders the partitions, so `_write_everywhere` would repeat the wrong ones.
    observe.until("the source serves all partitions", lambda: min(_ends(plan, plan.source, topics).values()) >= 0)
    _write_everywhere(plan.source, topics)
    observe.until("each partition of the source has records", lambda: min(_ends(plan, plan.source, topics).values()) > 0)
    offsets = _ends(plan, plan.source, topics)
    partitions = [TopicPartition(topic, partition, offset) for (topic, partition), offset in offsets.items()]
    admin = observe.admin(plan.source.address)

    def commit() -> bool:
        answers = [admin.alter_consumer_group_offsets([ConsumerGroupTopicPartitions(group, partitions)])[group] for group in GROUPS]
        return not any(each.error for answer in answers for each in answer.result().topic_partitions)

    # The first commits are refused while the coordinator loads.
    observe.until("the source accepts the commits", commit)
    return offsets


def _write_everywhere(cluster: clusters.Cluster, topics: list[str]) -> None:
    """Writes one record to each partition with acks=all, and repeats the writes that are refused."""
    batch = wire.batch(VALUE)
    written: set[tuple[str, int]] = set()
    with connected(cluster) as clients:

        def write(topic: str) -> bool:
            leaders = clients[0].leaders(topic)
            for id, client in enumerate(clients, 1):
                if led := [partition for partition, leader in enumerate(leaders) if leader == id and (topic, partition) not in written]:
                    codes = client.produce_codes(topic, batch, led)
                    written.update((topic, partition) for partition, code in zip(led, codes, strict=True) if not code)
            return bool(leaders) and all((topic, partition) in written for partition in range(len(leaders)))

        observe.until("each partition accepts a record", lambda: all(map(write, topics)), interval=0.02)


def _ends(plan: Plan, cluster: clusters.Cluster, topics: list[str]) -> Offsets:
    with connected(cluster) as clients:
        return {(topic, partition): end for topic in topics for partition, end in enumerate(ends(clients, topic, plan.sizes.partitions))}


def _has_committed(cluster: clusters.Cluster, offsets: Offsets) -> bool:
    """Returns whether each group has exactly these offsets."""
    topics = observe.admin(cluster.bootstrap).list_topics(timeout=30).topics
    partitions = [TopicPartition(name, partition) for name, topic in topics.items() for partition in topic.partitions]

    def committed(group: str) -> Offsets:
        # The admin client of librdkafka crashes if it is told NOT_COORDINATOR; see docs/operations/clients.md.
        with contextlib.closing(Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": group, "log_level": 0})) as consumer:
            answers = observe.until(f"the coordinator of {group} answers", lambda: consumer.committed(partitions, timeout=30))
        return {(each.topic, each.partition): each.offset for each in answers if each.offset >= 0}

    return all(committed(group) == offsets for group in GROUPS)
