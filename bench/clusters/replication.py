"""The figures of replication: failures, restarts and costs."""

import argparse
import os
import pathlib
import shutil
import signal
import time
import typing

from confluent_kafka import TopicPartition
from confluent_kafka.admin import OffsetSpec

from driver import brokers, observe
from driver.cluster import Cluster

from .load import PARTITIONS, Writer, cpu_seconds, flood, spread, until_balanced


def resident_mib(broker: brokers.Process) -> float:
    return int(pathlib.Path(f"/proc/{broker.child.pid}/statm").read_text().split()[1]) * os.sysconf("SC_PAGESIZE") / 2**20


def classes(cluster: Cluster) -> dict[str, dict[str, str]]:
    """Returns the settings of topics that flush before the acknowledgement (D) or later (R)."""
    is_kafka = isinstance(cluster.members[1], brokers.Kafka)
    return {"D": {"flush.messages": "1"}, "R": {}} if is_kafka else {"D": {}, "R": {"write.caching": "true"}}


def interruptions(cluster: Cluster, repeats: int, fault: signal.Signals) -> typing.Iterator[str]:
    """Kills or pauses each broker in turn, and therefore the controller, too."""
    observe.create(cluster, "t", PARTITIONS)
    led, followed = [], []
    for id in list(cluster.members) * repeats:
        until_balanced(cluster)
        before, broker = observe.partitions(cluster, "t"), cluster.members[id]
        with Writer(cluster, "t", 600) as writer:
            broker.kill() if fault == signal.SIGKILL else broker.child.send_signal(fault)
            time.sleep(3)  # the window
            broker.child.send_signal(signal.SIGCONT)
        for partition, waits in writer.waits.items():
            (led if before[partition].leader == id else followed).append(max(waits))
        if fault == signal.SIGKILL:
            cluster.start([id])
    # Requests to a paused leader wait for the time limit of the client.
    if fault == signal.SIGKILL:
        yield f"longest wait of a partition after {fault.name} of its leader: {spread(led)}"
    yield f"longest wait of a partition after {fault.name} of a follower: {spread(followed)}"


def failover(cluster: Cluster, options: argparse.Namespace) -> typing.Iterator[str]:
    return interruptions(cluster, options.repeats, signal.SIGKILL)


def pause(cluster: Cluster, options: argparse.Namespace) -> typing.Iterator[str]:
    return interruptions(cluster, options.repeats, signal.SIGSTOP)


def stable(cluster: Cluster, _: argparse.Namespace) -> typing.Iterator[str]:
    observe.create(cluster, "t", PARTITIONS)
    until_balanced(cluster)
    client, ends = observe.admin(cluster.bootstrap), {TopicPartition("t", number): OffsetSpec.latest() for number in range(PARTITIONS)}
    epochs = lambda: sum(end.result().leader_epoch for end in client.list_offsets(ends).values())
    before, speed = epochs(), flood(cluster, "t", 3000)
    assert before >= PARTITIONS, "each partition has had an election"
    yield f"{epochs() - before} elections while 3 GB are written at {speed:.0f} MB/s"


def rolling(cluster: Cluster, options: argparse.Namespace) -> typing.Iterator[str]:
    observe.create(cluster, "t", PARTITIONS)
    longest, errors = [], 0
    for id in list(cluster.members) * options.repeats:
        with Writer(cluster, "t", 600) as writer:
            cluster.members[id].stop()
            cluster.start([id])
            until_balanced(cluster)
        longest, errors = longest + [max(waits) for waits in writer.waits.values()], errors + writer.errors
    yield f"longest wait of a partition while a broker restarts: {spread(longest)}; {errors} errors"


def restart(cluster: Cluster, _: argparse.Namespace) -> typing.Iterator[str]:
    observe.create(cluster, "t", 1000)
    cluster.members[2].kill()
    flood(cluster, "t", 10, 1000)
    begun = time.monotonic()
    cluster.start([2])
    observe.until("all replicas are in sync", lambda: observe.is_whole(cluster, "t"))
    yield f"restart with 1,000 partitions that all have missed records, until all are in sync: {time.monotonic() - begun:.1f} s"


def idle(cluster: Cluster, _: argparse.Namespace) -> typing.Iterator[str]:
    for topic, added, total in [("t", 1000, "1,000"), ("u", 9000, "10,000")]:
        observe.create(cluster, topic, added)
        time.sleep(15)  # until the logs are drained
        before = cpu_seconds(cluster)
        time.sleep(10)  # the window
        percent = (cpu_seconds(cluster) - before) / 10 / len(cluster.members) * 100
        yield f"idle with {total} partitions x 3: {percent:.2f} % of a core and {max(map(resident_mib, cluster.members.values())):.0f} MiB per broker"


def cost(cluster: Cluster, _: argparse.Namespace) -> typing.Iterator[str]:
    for name, settings in classes(cluster).items():
        observe.create(cluster, name, PARTITIONS, settings)
        flood(cluster, name, 1500)  # warms up
        before = cpu_seconds(cluster)
        speed = flood(cluster, name, 1000)
        yield f"class {name}: {cpu_seconds(cluster) - before:.1f} s of CPU per GB on all brokers, at {speed:.0f} MB/s"
        os.sync()
        with Writer(cluster, name, 5000, is_default=True) as writer:
            time.sleep(5)  # warms up
            writer.waits.clear()
            time.sleep(10)  # the window
        yield f"class {name}: publish latency at 5 MB/s: {spread(sum(writer.waits.values(), []))}"


def catch_up(cluster: Cluster, options: argparse.Namespace) -> typing.Iterator[str]:
    observe.create(cluster, "t", PARTITIONS)
    alone = flood(cluster, "t", 1000 * options.gigabytes)
    cluster.members[2].kill()
    shutil.rmtree(cluster.members[2].folder / "data")
    cluster.start([2])
    observe.until("all partitions are led", lambda: all(each.leader > 0 for each in observe.partitions(cluster, "t").values()))
    begun, beside = time.monotonic(), flood(cluster, "t", 300 * options.gigabytes)
    observe.until("all replicas are in sync", lambda: observe.is_whole(cluster, "t"), 600)
    seconds = time.monotonic() - begun
    yield f"producers reach {alone:.0f} MB/s, and {beside:.0f} MB/s while a broker copies {options.gigabytes} GB, which takes {seconds:.0f} s"


FIGURES = [failover, pause, stable, rolling, restart, idle, cost, catch_up]
#: The figures that Apache Kafka takes part in.
COMPARED = [failover, rolling, cost]
