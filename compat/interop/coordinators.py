"""Producers of librdkafka commit offsets in transactions after their group has lost its coordinator.

The client keeps the lost broker in a cache, and needs the broker's help to look for the next one
(docs/operations/clients.md). It hangs only if none of its connections opens or closes meanwhile, so
the producers rest during the failure, and connect to the remaining brokers before they continue.
"""

import contextlib
import functools
import json
import os
import signal
import sys
import threading
import time
import traceback
from collections.abc import Callable

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition  # type: ignore[import-not-found]
from driver import checks, cluster, observe, tools, wire
from driver.options import Options

TOPIC, PARTITIONS, PRODUCERS = "out", 3, 12
SETTINGS = {"offsets.topic.num.partitions": "3", "transaction.state.log.num.partitions": "3"}
#: A producer that has not committed within this time hangs.
COMMIT_SECONDS_MAX = 30
#: The signal that ends a broker, whether it returns before the producers continue, and whether their
#: transactions have offsets already.
FAILURES = {
    "killed": (signal.SIGKILL, False, False),
    "killed-and-back": (signal.SIGKILL, True, False),
    "stopped-and-back": (signal.SIGTERM, True, False),
    "killed-between-offsets": (signal.SIGKILL, False, True),
}


class Copier:
    """A transactional producer with a group of its own."""

    def __init__(self, bootstrap: str, name: str, group: str):
        common = {"bootstrap.servers": bootstrap, "log_level": 0}
        self.name, self.offset = name, 0
        self.consumer = Consumer(common | {"group.id": group})
        self.producer = Producer(common | {"transactional.id": name, "transaction.timeout.ms": 300_000})
        self.producer.init_transactions(60)

    def write(self) -> None:
        for partition in range(PARTITIONS):
            self.producer.produce(TOPIC, b"value", partition=partition)
        checks.require(self.producer.flush(60) == 0, f"{self.name} has written its records")

    def send_offset(self) -> None:
        self.offset += 1
        self.producer.send_offsets_to_transaction([TopicPartition(TOPIC, 0, self.offset)], self.consumer.consumer_group_metadata())

    def begin(self) -> None:
        self.producer.begin_transaction()
        self.write()

    def commit(self) -> None:
        self.send_offset()
        self.producer.commit_transaction()

    def refresh(self) -> None:
        self.producer.list_topics(TOPIC, timeout=60)

    def check_offset(self) -> None:
        # The group may be on its way back to the broker that has returned.
        ask = functools.partial(self.consumer.committed, [TopicPartition(TOPIC, 0)], timeout=60)
        [committed] = checks.eventually(ask, COMMIT_SECONDS_MAX, tolerated=(KafkaException,))
        checks.require_equal(f"the offset of {self.name}", committed.offset, self.offset)
        self.consumer.close()


def each(copiers: list[Copier], work: Callable[[Copier], None]) -> float:
    """Runs `work` for all copiers at once, and returns the time of the slowest one in seconds."""
    done: list[str] = []

    def run(copier: Copier) -> None:
        work(copier)
        done.append(copier.name)

    begun, threads = time.monotonic(), [threading.Thread(target=run, args=[copier], daemon=True) for copier in copiers]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(max(0, begun + COMMIT_SECONDS_MAX - time.monotonic()))
    checks.require(len(done) == len(copiers), f"{len(copiers) - len(done)} of {len(copiers)} producers hang or fail in {work.__name__}")
    return time.monotonic() - begun


def is_unlisted(running: cluster.Cluster, lost: int) -> bool:
    """Returns whether the other brokers have noticed that a broker is gone."""
    for id in running.members.keys() - {lost}:
        with contextlib.closing(wire.Client(running.members[id].address)) as client:
            if running.members[lost].address in client.addresses():
                return False
    return True


def fail_once(options: Options, name: str) -> str:
    how, returns, has_offsets = FAILURES[name]
    with cluster.started(options.cluster(f"lost-coordinator-{name}", SETTINGS)) as running:
        observe.create(running, TOPIC, PARTITIONS)
        # Every broker coordinates some of the groups, and some of the transactions.
        copiers = [Copier(running.bootstrap, f"copier-{number}", f"group-{number // 3}") for number in range(PRODUCERS)]
        each(copiers, Copier.begin)
        each(copiers, Copier.commit)
        each(copiers, Copier.begin)
        if has_offsets:
            each(copiers, Copier.send_offset)
        described = tools.output(options.bin, "group", "describe", "group-0", "--bootstrap", running.address, "--format", "json")
        lost = json.loads(described)[0]["coordinator"]
        running.members[lost].kill() if how == signal.SIGKILL else running.members[lost].stop()
        observe.until("the broker has left the metadata", lambda: is_unlisted(running, lost))
        each(copiers, Copier.refresh)
        if returns:
            running.start([lost])
            observe.until("the broker is in sync", lambda: observe.is_whole(running, TOPIC))
        each(copiers, Copier.write)
        seconds = each(copiers, Copier.commit)
        if not returns:
            running.start([lost])
        each(copiers, Copier.check_offset)
    return f"{PRODUCERS} producers commit within {seconds:.1f} s"


def main(options: Options) -> None:
    try:
        for name in options.select(FAILURES):
            checks.run_step(name, functools.partial(fail_once, options, name))
    except tools.Failed:
        # The interpreter would wait for a producer that hangs.
        traceback.print_exc()
        sys.stderr.flush()
        os._exit(1)
