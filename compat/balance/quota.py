"""A broker that was started without `--shards` follows the CPU quota of its control group."""

import os
import pathlib
import sys

import clients
from driver import brokers, cgroup, cluster as clusters, observe
from example import SETTINGS, require

TOPIC, PARTITIONS = "quota", 4


def run(program: pathlib.Path, name: str) -> str:
    require(len(os.sched_getaffinity(0)) >= 2, "the machine has two CPUs")
    # The broker chooses its spare shards itself. Each one needs 256 MiB of `memory.bytes`.
    settings = {setting: value for setting, value in SETTINGS.items() if setting != "shards.max"}
    broker = brokers.Ailurus(program, clusters.Wish(name, settings), None, sys.stdout)

    def partitions_by_active_shard() -> list[int]:
        shards = [replica["shard"] for partition in broker.ask("explain", "partition", TOPIC) for replica in partition["replicas"]]
        return [shards.count(shard) for shard in range(broker.ask("cluster", "shards")[0]["active_shards"])]

    with cgroup.of_cpu(name) as group:
        group.set_quota(1)
        broker.prefix = group.prefix
        with clusters.started(clusters.Cluster([broker])) as cluster:
            observe.create(cluster, TOPIC, PARTITIONS, replicas=1)
            with clients.running(clients.Load(name, broker.address, TOPIC, per_second=50), ["franz-go"]) as load:
                for cpus in (1, 2, 1):
                    group.set_quota(cpus)
                    is_spread = lambda: partitions_by_active_shard() == [PARTITIONS // cpus] * cpus
                    observe.until(f"the broker uses {cpus} shards", is_spread, interval=0.5)
                    load.until_written(PARTITIONS)
                    load.until_read(PARTITIONS)
            return f"1, 2 and 1 shards, {load.judge(PARTITIONS)} records"
