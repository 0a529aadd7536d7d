"""Looks at a cluster through librdkafka. Needs the interpreter of `tools.python`."""

import contextlib
import time
import typing

from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient, NewTopic

from . import tools
from .cluster import Cluster

T = typing.TypeVar("T")


def until(what: str, condition: typing.Callable[[], T], seconds: float = 90, interval: float = 0.05) -> T:
    """Waits until `condition` returns a true value, and returns this value."""
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        with contextlib.suppress(KafkaException):
            if value := condition():
                return value
        time.sleep(interval)
    raise tools.Failed(f"not within {seconds} s: {what}")


def admin(address: str) -> AdminClient:
    """Returns a new client, which remembers nothing of earlier responses."""
    return AdminClient({"bootstrap.servers": address, "log_level": 0})


def create(cluster: Cluster, topic: str, partitions: int, settings: dict[str, str] | None = None, replicas: int = 3) -> None:
    """Creates a topic, and waits until its replicas are in sync."""
    until("all brokers are known", lambda: len(admin(cluster.address).list_topics(timeout=5).brokers) >= len(cluster.members))
    client = admin(cluster.address)
    client.create_topics([NewTopic(topic, partitions, replicas, config=settings or {})], request_timeout=120)[topic].result()
    until(f"{topic} is in sync", lambda: is_whole(cluster, topic), 180)


def is_whole(cluster: Cluster, topic: str) -> bool:
    """Returns whether all brokers know `topic`, and say that all replicas of all topics are in sync.
    """
    cluster.check_running()
    for member in cluster.members.values():
        topics = admin(member.address).list_topics(timeout=5).topics
        partitions = [partition for known in topics.values() for partition in known.partitions.values()]
        if topic not in topics or any(each.leader < 0 or len(each.isrs) < len(each.replicas) for each in partitions):
            return False
    return True


def partitions(cluster: Cluster, topic: str) -> dict[int, typing.Any]:
    """Returns the metadata of the partitions of a topic, by their numbers."""
    return until("metadata", lambda: admin(cluster.bootstrap).list_topics(topic, timeout=5).topics[topic].partitions)
