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

from .load import PARTITIONS, Line, Writer, cpu_seconds, flood, p99, spread, until_balanced


def resident_mib(broker: brokers.Process) -> float:
    return int(pathlib.Path(f"/proc/{broker.child.pid}/statm").read_text().split()[1]) * os.sysconf("SC_PAGESIZE") / 2**20


def classes(cluster: Cluster) -> dict[str, dict[str, str]]:
    """Returns the settings of topics that flush before the acknowledgement or later."""
    is_kafka = isinstance(cluster.members[1], brokers.Kafka)
    return {"flushed": {"flush.messages": "1"}, "cached": {}} if is_kafka else {"flushed": {}, "cached": {"write.caching": "true"}}


def interruptions(cluster: Cluster, repeats: int, fault: signal.Signals, leader_seconds_max: float = 0.5) -> typing.Iterator[Line]:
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
        yield Line(f"longest wait of a partition after {fault.name} of its leader", spread(led), f"p99 <= {leader_seconds_max} s", p99(led) <= leader_seconds_max)
    yield Line(f"longest wait of a partition after {fault.name} of a follower", spread(followed), "p99 <= 0.5 s", p99(followed) <= 0.5)


def failover(cluster: Cluster, options: argparse.Namespace) -> typing.Iterator[Line]:
    return interruptions(cluster, options.repeats, signal.SIGKILL)


def fast_failover(cluster: Cluster, options: argparse.Namespace) -> typing.Iterator[Line]:
    return interruptions(cluster, options.repeats, signal.SIGKILL, leader_seconds_max=1)


def pause(cluster: Cluster, options: argparse.Namespace) -> typing.Iterator[Line]:
    return interruptions(cluster, options.repeats, signal.SIGSTOP)


def stable(cluster: Cluster, _: argparse.Namespace) -> typing.Iterator[Line]:
    observe.create(cluster, "t", PARTITIONS)
    until_balanced(cluster)
    client, ends = observe.admin(cluster.bootstrap), {TopicPartition("t", number): OffsetSpec.latest() for number in range(PARTITIONS)}
    epochs = lambda: sum(end.result().leader_epoch for end in client.list_offsets(ends).values())
    before, speed = epochs(), flood(cluster, "t", 3000)
    assert before >= PARTITIONS, "each partition has had an election"
    elections = epochs() - before
    yield Line("elections while 3 GB are written", f"{elections} at {speed:.0f} MB/s", "none", elections == 0)


def fast_stable(cluster: Cluster, options: argparse.Namespace) -> typing.Iterator[Line]:
    return stable(cluster, options)


def rolling(cluster: Cluster, options: argparse.Namespace) -> typing.Iterator[Line]:
    observe.create(cluster, "t", PARTITIONS)
    longest, errors = [], 0
    for id in list(cluster.members) * options.repeats:
        with Writer(cluster, "t", 600) as writer:
            cluster.members[id].stop()
            cluster.start([id])
            until_balanced(cluster)
        longest, errors = longest + [max(waits) for waits in writer.waits.values()], errors + writer.errors
    yield Line("longest wait of a partition while a broker restarts", f"{spread(longest)}; {errors} errors", "no error, <= 100 ms", not errors and max(longest) <= 0.1)


def restart(cluster: Cluster, _: argparse.Namespace) -> typing.Iterator[Line]:
    observe.create(cluster, "t", 1000)
    cluster.members[2].kill()
    flood(cluster, "t", 10, 1000)
    begun = time.monotonic()
    cluster.start([2])
    observe.until("all replicas are in sync", lambda: observe.is_whole(cluster, "t"))
    seconds = time.monotonic() - begun
    yield Line("restart with 1,000 partitions that all have missed records, until all are in sync", f"{seconds:.1f} s", "<= 5 s", seconds <= 5)


def idle(cluster: Cluster, _: argparse.Namespace) -> typing.Iterator[Line]:
    for topic, added, total, percent_max in [("t", 1000, "1,000", 0.3), ("u", 9000, "10,000", 2)]:
        observe.create(cluster, topic, added)
        time.sleep(15)  # until the logs are drained
        before = cpu_seconds(cluster)
        time.sleep(10)  # the window
        percent = (cpu_seconds(cluster) - before) / 10 / len(cluster.members) * 100
        mib = max(map(resident_mib, cluster.members.values()))
        yield Line(f"CPU of an idle broker with {total} partitions x 3", f"{percent:.2f} % of a core", f"<= {percent_max} %", percent <= percent_max)
        yield Line(f"memory of an idle broker with {total} partitions x 3", f"{mib:.0f} MiB", *(("<= 64 MiB", mib <= 64) if topic == "t" else ()))


def cost(cluster: Cluster, _: argparse.Namespace) -> typing.Iterator[Line]:
    for name, settings in classes(cluster).items():
        observe.create(cluster, name, PARTITIONS, settings)
        flood(cluster, name, 1500)  # warms up
        before = cpu_seconds(cluster)
        speed = flood(cluster, name, 1000)
        # The figure `three` of `headline` measures this for the page.
        yield Line(f"CPU per GB on all brokers, {name}", f"{cpu_seconds(cluster) - before:.1f} s at {speed:.0f} MB/s", is_published=False)
        os.sync()
        with Writer(cluster, name, 5000, is_default=True) as writer:
            time.sleep(5)  # warms up
            writer.waits.clear()
            time.sleep(10)  # the window
        waits, what = sum(writer.waits.values(), []), "publish latency at 5 MB/s"
        goal = {"goal": "p99 <= that of Kafka, cached", "limit": f"{what}, cached"} if name == "flushed" else {}
        yield Line(f"{what}, {name}", spread(waits), value=p99(waits), **goal)


def catch_up(cluster: Cluster, options: argparse.Namespace) -> typing.Iterator[Line]:
    observe.create(cluster, "t", PARTITIONS)
    alone = flood(cluster, "t", 1000 * options.gigabytes)
    cluster.members[2].kill()
    shutil.rmtree(cluster.members[2].folder / "data")
    cluster.start([2])
    observe.until("all partitions are led", lambda: all(each.leader > 0 for each in observe.partitions(cluster, "t").values()))
    begun, beside = time.monotonic(), flood(cluster, "t", 300 * options.gigabytes)
    observe.until("all replicas are in sync", lambda: observe.is_whole(cluster, "t"), 600)
    seconds = time.monotonic() - begun
    measured = f"{beside:.0f} MB/s; {alone:.0f} MB/s before; the copy takes {seconds:.0f} s"
    yield Line(f"throughput while a broker copies {options.gigabytes} GB", measured, ">= 90 %", beside >= 0.9 * alone)


FIGURES = [failover, fast_failover, pause, stable, fast_stable, rolling, restart, idle, cost, catch_up]
#: The settings of the figures with short timeouts.
SETTINGS = dict.fromkeys([fast_failover, fast_stable], {"raft.election.timeout.ms": "400", "raft.heartbeat.interval.ms": "50"})
#: The figures that Apache Kafka takes part in.
COMPARED = [failover, rolling, cost]
