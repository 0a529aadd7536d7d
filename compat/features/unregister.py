"""Removes one of four brokers of Ailurus with `kafka-cluster unregister`."""

import shutil

from admin.clusters import Target
from driver import cluster
from driver.options import Options
from driver.tools import Failed

from .transcript import Java

TOPIC = "kept"


def run(options: Options, settings: dict[str, str], java: Java) -> None:
    """The broker leaves the cluster, and the partition that it led keeps its record and three replicas."""
    with cluster.started(options.cluster("features-unregister", settings, ["127.0.0.1"] * 4)) as tested:
        tested.wait_formed()
        target = Target("Ailurus", [tested.address])
        topic = {"name": TOPIC, "num_partitions": -1, "replication_factor": -1, "assignments": [{"broker_ids": [4, 1, 2]}]}
        target.call("CreateTopics", 7, topics=[topic], timeout_ms=60_000)
        _expect(java.run("begin", tested.address, TOPIC, "record") + java.run("commit", tested.address, "record"), [])
        dead = tested.members.pop(4)
        dead.kill()
        shutil.rmtree(dead.folder)

        _expect(java.run("kafka-cluster", tested.address, "unregister --id 4"), ["Broker 4 is no longer registered.", "exit code 0"])
        target.catch_up()
        _expect(sorted(it["broker_id"] for it in target.call("DescribeCluster", 2, include_fenced_brokers=True)["brokers"]), [1, 2, 3])
        _expect(sorted(target.topics()[TOPIC]["partitions"][0]["replica_nodes"]), [1, 2, 3])
        _expect(java.run("consume", tested.address, TOPIC, "reader", "consumer", 1), ["record"])


def _expect(found: object, expected: object) -> None:
    if found != expected:
        raise Failed(f"kafka-cluster unregister: expected {expected}, found {found}")
