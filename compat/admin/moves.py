"""Reassignments that stay in progress, because they add a broker that is paused."""

import contextlib
import os
import random
import signal
import typing

from . import clusters
from .clusters import Request, Target
from .pair import Pair

PARTITIONS = 3


@contextlib.contextmanager
def paused(pair: Pair, processes: list[list[int]]) -> typing.Iterator[int]:
    """Pauses the same broker of both clusters, which is the controller of neither, and yields its id."""
    absent = max({1, 2, 3} - set(map(_controller, pair.both)))
    try:
        for each, pids in zip(pair.both, processes):
            each.running.remove(absent)
            os.kill(pids[absent - 1], signal.SIGSTOP)
        yield absent
    finally:
        for each, pids in zip(pair.both, processes):
            each.running = [1, 2, 3]
            os.kill(pids[absent - 1], signal.SIGCONT)


def _controller(each: Target) -> int:
    topics = [{"topic_name": "__cluster_metadata", "partitions": [{"partition_index": 0}]}]
    leader: int = each.call("DescribeQuorum", 0, topics=topics)["topics"][0]["partitions"][0]["leader_id"]
    return leader


def compare(pair: Pair, absent: int, seed: int, steps: int) -> None:
    """Begins, lists and cancels reassignments of a new topic at random."""
    draw, running, name = random.Random(seed), pair.kafka.running, f"{pair.prefix}moves-{seed}"
    sets = [{"partition_index": it, "broker_ids": draw.sample(running, 2)} for it in range(PARTITIONS)]
    topic = {"name": name, "num_partitions": -1, "replication_factor": -1, "assignments": sets}
    pair.send(Request("CreateTopics", 7, {"topics": [topic]}, running[0]))
    pair.placed |= {(name, it) for it in range(PARTITIONS)}
    moving: set[int] = set()
    for _ in range(steps):
        number = draw.randrange(PARTITIONS)
        replicas = draw.sample([*running, absent], draw.randint(1, 3))
        # Kafka takes the replicas of a reassignment in progress for the origin of the next one.
        partition = {"partition_index": number, "replicas": None if number in moving or draw.random() < 0.1 else replicas}
        request = Request("AlterPartitionReassignments", 1, {"topics": [{"name": name, "partitions": [partition]}]}, draw.choice(running))
        print(request)
        refused = clusters.error_codes(pair.send(request)) != {0}
        for each in pair.both:
            _finish_others(each, absent)
        listed = pair.agree(Request("ListPartitionReassignments", 0, {}, draw.choice(running)))
        moving = {it["partition_index"] for topic in listed["topics"] for it in topic["partitions"]}
        # The order of the replicas differs from the beginning of a reassignment until one has ended.
        if number in moving:
            pair.placed.discard((name, number))
        elif partition["replicas"] and not refused:
            pair.placed.add((name, number))
        pair.agree(Request("Metadata", 12, {"topics": [{"name": name}]}, draw.choice(running)))
    pair.send(Request("DeleteTopics", 5, {"topic_names": [name], "timeout_ms": 60_000}, running[0]))
    pair.agree(Request("ListPartitionReassignments", 0, {}, running[0]))


def _finish_others(each: Target, absent: int) -> None:
    """Waits for the end of the reassignments that do not need the paused broker."""

    def have_ended() -> bool:
        return all(absent in it["adding_replicas"] for topic in each.moves() for it in topic["partitions"])

    clusters.until(f"the reassignments of {each.name} have ended", have_ended)
    each.catch_up()
