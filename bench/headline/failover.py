"""The time for which the partitions of a failed broker accept no writes."""

import contextlib
import functools
import os
import signal
import time

from clusters.load import PARTITIONS, Writer, until_balanced
from driver import observe, tools, wire
from driver.cluster import Cluster
from subjects import Subject

from .load import Topics, Values
from .plan import OURS, THREE, Plan, delete

#: The topic that `until_balanced` looks at.
TOPIC = "t"
#: A stopped process neither answers nor closes its connections, like a machine without power.
FAULTS = {"a dead machine": signal.SIGSTOP, "a dead process": signal.SIGKILL}
RECORDS_PER_SECOND = 600
RETRY_SECONDS, SECONDS_MAX = 0.01, 60


def measure(plan: Plan) -> None:
    """Measures one repeat. Kafka takes so long that only one of its brokers fails in each."""
    for name in plan.turns(THREE):
        with plan.attempt(f"failover, {name}"), plan.warm(name, THREE) as subject:
            observe.create(Cluster(subject.processes), TOPIC, PARTITIONS)
            for case, fault in FAULTS.items():
                for turn in range(plan.sizes.victims if name == OURS else 1):
                    plan.keep(case, name, _fail(subject, (plan.repeat + turn) % THREE.brokers + 1, fault))
            delete(subject, Topics([TOPIC], PARTITIONS))


def _fail(subject: Subject, victim: int, fault: signal.Signals) -> Values:
    cluster, pid = Cluster(subject.processes), subject.pids[victim - 1]
    until_balanced(cluster)
    with Writer(cluster, TOPIC, RECORDS_PER_SECOND), contextlib.ExitStack() as stack:
        led = [number for number, partition in observe.partitions(cluster, TOPIC).items() if partition.leader == victim]
        if not led:
            raise tools.Failed(f"broker {victim} leads no partition")
        others = [stack.enter_context(contextlib.closing(wire.Client(member.address))) for id, member in cluster.members.items() if id != victim]
        stack.callback(functools.partial(_revive, cluster, victim, pid, fault))
        begun = time.monotonic()
        os.kill(pid, fault)
        _write_each(others, led)
        return {"seconds": time.monotonic() - begun}


def _write_each(brokers: list[wire.Client], partitions: list[int]) -> None:
    """Offers a record for each partition to all brokers, until one has acknowledged it."""
    deadline, batch = time.monotonic() + SECONDS_MAX, wire.batch(b"probe")
    while time.monotonic() < deadline:
        for broker in brokers:
            # The codes of a response need not be in the order of the request.
            partitions = [partition for partition in partitions if not broker.produce(TOPIC, batch, [partition])]
        if not partitions:
            return
        time.sleep(RETRY_SECONDS)
    raise tools.Failed(f"the partitions {partitions} accepted no record within {SECONDS_MAX} s")


def _revive(cluster: Cluster, victim: int, pid: int, fault: signal.Signals) -> None:
    if fault == signal.SIGSTOP:
        os.kill(pid, signal.SIGCONT)
    else:
        cluster.members[victim].kill()
        cluster.start([victim])
