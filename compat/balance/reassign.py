"""Kafka's `kafka-reassign-partitions` executes, lists, cancels and verifies a throttled move."""

import contextlib
import json
import os
import pathlib
import sys

from confluent_kafka.admin import ConfigResource

from driver import cluster as clusters, observe, tools, wire
from example import SETTINGS, require

TOPIC = "reassign"
#: At the slow rate, the move would take four minutes. It is therefore still active when it is
#: listed and cancelled.
BATCHES, BATCH_BYTES = 240, 256 << 10
SLOW_BYTES_PER_SECOND, FAST_BYTES_PER_SECOND = 256 << 10, 50 << 20


def run(program: pathlib.Path, name: str) -> str:
    with clusters.started(clusters.of_ailurus(program, clusters.Wish(name, SETTINGS), ["127.0.0.1"] * 2, 1, sys.stdout)) as cluster:
        observe.create(cluster, TOPIC, 1, replicas=1)
        origin = observe.partitions(cluster, TOPIC)[0].leader
        [target] = cluster.members.keys() - {origin}
        _fill(cluster.members[origin].address)
        written = _read(cluster.members[origin].address)
        file = tools.LOGS / f"{name}.json"
        file.write_text(json.dumps({"version": 1, "partitions": [{"topic": TOPIC, "partition": 0, "replicas": [target]}]}))
        plan = ["--reassignment-json-file", file]

        _tool(cluster, "Successfully started", "--execute", *plan, "--throttle", SLOW_BYTES_PER_SECOND)
        observe.until("the throttle is set", lambda: _is_throttled(cluster, target))
        _tool(cluster, f"adding: {target}. removing: {origin}.", "--list")
        _tool(cluster, "is still in progress", "--verify", *plan)
        _tool(cluster, "Successfully cancelled", "--cancel", *plan)
        _until_on(cluster, origin)
        _tool(cluster, "No partition reassignments found", "--list")

        _tool(cluster, "Successfully started", "--execute", *plan, "--throttle", FAST_BYTES_PER_SECOND)
        _until_on(cluster, target)
        _tool(cluster, f"{TOPIC}-0 is completed", "--verify", *plan)
        observe.until("the throttle is removed", lambda: not _is_throttled(cluster, target))
        require(_read(cluster.members[target].address) == written, "the moved partition has the same batches")
    return "one move cancelled, one completed"


def _tool(cluster: clusters.Cluster, expected: str, *words: object) -> None:
    printed = tools.output(*tools.kafka_tool("reassign.ReassignPartitionsCommand"), "--bootstrap-server", cluster.bootstrap, *words)
    require(expected in printed, f"{words[0]} prints {expected!r}, not {printed!r}")


def _until_on(cluster: clusters.Cluster, id: int) -> None:
    views = lambda: [member.ask("partition", "list", TOPIC)[0] for member in cluster.members.values()]
    has_arrived = lambda: all((view["leader"], view["replicas"]) == (id, [id]) for view in views())
    observe.until(f"the partition is only on broker {id}", has_arrived, interval=0.3)


def _is_throttled(cluster: clusters.Cluster, id: int) -> bool:
    admin, resource = observe.admin(cluster.bootstrap), ConfigResource("broker", str(id))
    rate = admin.describe_configs([resource])[resource].result().get("follower.replication.throttled.rate")
    return rate is not None and not rate.is_default


def _fill(address: str) -> None:
    batch = wire.batch(os.urandom(BATCH_BYTES))
    with contextlib.closing(wire.Client(address)) as client:
        require(all(client.produce(TOPIC, batch, [0]) for _ in range(BATCHES)), "the batches are written")


def _read(address: str) -> list[int]:
    """Returns a hash of each batch."""
    require(wire.wait_for_ends(address, TOPIC, 1, 60) == [BATCHES], "the partition has all batches")
    with contextlib.closing(wire.Client(address)) as client:
        return [hash(client.fetch(TOPIC, 0, offset, max_bytes=1)) for offset in range(BATCHES)]
