"""Tests a tiered topic in a cluster with real clients. README.md describes the steps."""

import contextlib
import pathlib
import random
import signal
import subprocess
import sys
import time
import typing
import urllib.request
from collections.abc import Callable

from confluent_kafka import (  # type: ignore[import-not-found]
    OFFSET_END,
    Consumer,
    TopicPartition,
)
from driver import brokers, observe, stores, tiering, tools, wire
from driver import cluster as clusters
from driver.checks import require
from driver.options import Options

from .ledger import COMMITTED, DEADLINE_SECONDS, PARTITIONS, TOPIC, Ledger

BROKER_SETTINGS = {
    "remote.storage.upload.interval.ms": "300",
    "remote.storage.sweep.interval.ms": "300",
    "log.remote.delete.delay.ms": "1000",
    "log.retention.check.interval.ms": "100",
    "transaction.state.log.num.partitions": "1",
    "offsets.topic.num.partitions": "1",
    "auto.create.topics.enable": "false",
    "balance.enable": "false",
}
TOPIC_SETTINGS = {"remote.storage.enable": "true", "retention.ms": "-1", "local.retention.bytes": "1", "segment.bytes": "16384"}
#: Longer than the broker waits for a silent store, so that requests fail and may complete late.
OUTAGE_SECONDS = 25
WRONG_SECRET = "wrongsecret456"
SEARCHES = 10


class Scenario:
    """A cluster with one tiered topic. Each step leaves all brokers running, and no producer."""

    def __init__(self, cluster: clusters.Cluster, store: stores.Store, program: pathlib.Path, chance: random.Random) -> None:
        self.cluster, self.store, self.program, self.chance = cluster, store, program, chance
        observe.create(cluster, TOPIC, len(PARTITIONS), TOPIC_SETTINGS)
        self.admin = observe.admin(cluster.bootstrap)
        self.ledger = Ledger(cluster.bootstrap)
        #: The expected log start of each partition.
        self.starts = dict.fromkeys(PARTITIONS, 0)
        self.changes = 0

    def kill_leader(self) -> None:
        """Kills a leader that uploads, and starts it again when the others have deleted what it lacks."""
        with self.ledger.writing():
            self._wait_until_only_remote(self._offsets(wire.LATEST))
            victim = self._leader(self.chance.choice(PARTITIONS))
            self.cluster.members[victim].kill()
            killed_at = time.time()
            self.ledger.wait_for_progress()
            self._wait_until_only_remote(self._offsets(wire.LATEST))
            self.store.age_abandoned_uploads(killed_at)
            self.cluster.start([victim])
            self._wait_until_in_sync()
        self._check_uploaded()
        self._lead(victim)
        self._check()

    def kill_all(self) -> None:
        """Kills all brokers at once under the producers."""
        with self.ledger.writing():
            for member in self.cluster.members.values():
                member.kill()
            self.store.age_abandoned_uploads(time.time())
            self.cluster.start(self.cluster.members)
            self._wait_until_in_sync()
        self._check_uploaded()

    def pause_uploads(self) -> None:
        """Reads across the border between the tiers, which stands still while uploads are paused."""
        self._configure("remote.log.copy.disable=true", "local.retention.bytes=-2")
        with self.ledger.writing():
            pass
        self._check_not_uploaded()
        self._check()
        self.search_by_time()
        self._configure("remote.log.copy.disable=false", "local.retention.bytes=1")
        self._wait_until_uploaded()

    def search_by_time(self) -> None:
        """Compares searches for the timestamps of records, and for times between them, with the ledger."""
        records = {partition: self.ledger.records(partition, start) for partition, start in self.starts.items()}
        times = [0, *(record.timestamp + self.chance.randrange(2) for record in self.chance.sample(records[0], SEARCHES))]
        # A transaction marker has a timestamp too, so a search may find one before the first record.
        offsets = {partition: {record.offset for record in records[partition]} for partition in PARTITIONS}
        with contextlib.closing(Consumer(self.ledger.settings | {"group.id": "unused"})) as consumer:
            for timestamp in times:
                for found in consumer.offsets_for_times([TopicPartition(TOPIC, it, timestamp) for it in PARTITIONS], DEADLINE_SECONDS):
                    first = next((record.offset for record in records[found.partition] if record.timestamp >= timestamp), OFFSET_END)
                    is_marker = found.offset >= self.starts[found.partition] and found.offset not in offsets[found.partition]
                    is_right = found.offset == first or (is_marker and (found.offset < first or first == OFFSET_END))
                    require(is_right and not found.error, f"the search for {timestamp} found {found} instead of offset {first}")

    def delete_records(self) -> None:
        """Moves the log start into an aborted transaction in the store. No object has to disappear,
        because a rewrite may have put deleted and retained records into the same object.
        """
        self._move_starts_past(self.starts)

    def delete_objects(self) -> None:
        """Moves the log start past all objects that exist, which must then disappear."""
        self._wait_until_uploaded()
        before, ends = self._objects(), self._offsets(wire.LATEST)
        require(bool(before), "the store has no objects")
        with self.ledger.writing():
            pass
        self._wait_until_uploaded()
        self._move_starts_past(ends)
        observe.until("the objects of deleted records disappear", lambda: before.isdisjoint(self._objects()))
        self._check_uploaded()

    def add_replica(self) -> None:
        """Moves a replica of each partition to a new broker, which then leads."""
        new = clusters.add_ailurus(self.cluster, "tiered", sys.stdout)
        self.cluster.start([new])
        self.cluster.wait_formed()
        with self.ledger.writing():
            self._ailurus("partition", "move", TOPIC, "--to", f"{new},1,2")
            observe.until("the move ends", lambda: all(set(it.replicas) == set(it.isrs) == {new, 1, 2} for it in self._partitions().values()))
            self._lead(new)
        self._check_uploaded()
        self.search_by_time()

    def expire(self) -> None:
        """Lets retention delete a part of the records by size, and then all by age."""
        size = sum(len(self.ledger.records(partition, start)) for partition, start in self.starts.items()) * 100 // len(PARTITIONS)
        self._configure(f"retention.bytes={size}")
        # Retention deletes whole objects, and one object can hold nearly all records so far. It
        # goes only when the records after it have the size of the limit.
        with self.ledger.writing():
            observe.until("retention moves the start", lambda: all(start > self.starts[it] for it, start in self._offsets(wire.EARLIEST).items()))
        self._wait_until_uploaded()
        self._configure("retention.bytes=-1")
        self.starts = self._offsets(wire.EARLIEST)
        require(all(self.ledger.records(*start) for start in self.starts.items()), f"retention.bytes={size} has deleted all records")
        self._check()

        self._configure("retention.ms=1")
        self.starts = self._offsets(wire.LATEST)
        observe.until("retention deletes all records", lambda: self._offsets(wire.EARLIEST) == self.starts)
        self._wait_until_empty("retention")
        self._check()
        self._configure("retention.ms=-1")
        with self.ledger.writing():
            pass
        self._check_uploaded()

    def stop_store(self) -> None:
        """Pauses the store's process. Producers and readers of local records must go on."""
        assert isinstance(self.store, stores.Server)
        with self.ledger.writing():
            self.store.child.send_signal(signal.SIGSTOP)
            end = time.monotonic() + OUTAGE_SECONDS
            while time.monotonic() < end:
                self.ledger.wait_for_progress()
        self._check_not_uploaded()
        self.store.child.send_signal(signal.SIGCONT)
        self._check_uploaded()

    def use_wrong_secret(self) -> None:
        """Runs all brokers with a wrong secret, which must stop only the uploads."""
        wrong = ["env", f"AWS_SECRET_ACCESS_KEY={WRONG_SECRET}"]
        doctor = [*wrong, str(self.program), "doctor", "--no-disk", "--set", f"remote.storage.url={self.store.url}"]
        findings = subprocess.run(doctor, check=False, capture_output=True, text=True, timeout=DEADLINE_SECONDS).stdout
        require("SignatureDoesNotMatch" in findings, f"the doctor does not name the wrong secret:\n{findings}")
        self._restart(wrong)
        with self.ledger.writing():
            observe.until("failures are counted", lambda: self._metric("ailurus_remote_failures_total"))
        self._check_not_uploaded()
        require(self._metric("ailurus_remote_pending_offsets") > 0, "the metrics show no records that await their upload")
        logs = "".join(member.log.read_text() for member in self.cluster.members.values())
        require("SignatureDoesNotMatch" in logs, "no broker logs why its uploads fail")
        require(WRONG_SECRET not in logs + findings and stores.SECRET not in logs, "a secret is in the output")
        self._restart([])
        self._check_uploaded()

    def verify(self) -> None:
        """Lets the brokers read all objects."""
        tiering.verify(self.program, self.cluster, len(PARTITIONS))

    def delete_topic(self) -> None:
        """Deletes the topic, which must remove all its objects."""
        require(bool(self._objects()), "the store has no objects before the topic is deleted")
        self.ledger.writers.clear()
        self.admin.delete_topics([TOPIC])[TOPIC].result(DEADLINE_SECONDS)
        self._wait_until_empty("the deletion of the topic")

    def _check(self) -> None:
        """Checks the log start, and all records after it."""
        found = self._offsets(wire.EARLIEST)
        require(found == self.starts, f"the logs start at {found} instead of {self.starts}")
        self.ledger.check(self.starts)

    def _move_starts_past(self, offsets: dict[int, int]) -> None:
        """Deletes the records of each partition up to an aborted one that is not before its offset."""
        for partition, offset in offsets.items():
            aborted = [record for record in self.ledger.records(partition, offset) if record.key in self.ledger.aborted]
            self.starts[partition] = self.chance.choice(aborted[: len(aborted) // 2]).offset
        self.ledger.check(self.starts, (COMMITTED,))
        for deletion in self.admin.delete_records([TopicPartition(TOPIC, *start) for start in self.starts.items()]).values():
            deletion.result(DEADLINE_SECONDS)
        self._check()
        self.search_by_time()

    def _check_uploaded(self) -> None:
        self._wait_until_uploaded()
        self._check()

    def _check_not_uploaded(self) -> None:
        """Checks that some records await their upload, and that all of them are read from the disk."""
        local, pending, ends = (self._offsets(it) for it in (wire.EARLIEST_LOCAL, wire.EARLIEST_PENDING, wire.LATEST))
        require(all(local[it] <= pending[it] < ends[it] for it in PARTITIONS), f"local from {local}, pending from {pending}, ends at {ends}")
        self.ledger.check(pending)

    def _wait_until_uploaded(self) -> None:
        """Waits until the store has the whole log, and the disks have lost its beginning."""

        def is_uploaded() -> bool:
            last, pending, ends = (self._offsets(it) for it in (wire.LATEST_TIERED, wire.EARLIEST_PENDING, wire.LATEST))
            return all(last[it] + 1 == pending[it] == ends[it] for it in PARTITIONS)

        observe.until("all records are uploaded", is_uploaded)
        self._wait_until_only_remote(self.starts)

    def _wait_until_only_remote(self, offsets: dict[int, int]) -> None:
        observe.until(f"the local logs start after {offsets}", lambda: all(start > offsets[it] for it, start in self._offsets(wire.EARLIEST_LOCAL).items()))

    def _wait_until_empty(self, cause: str) -> None:
        try:
            observe.until(f"{cause} empties the store", lambda: not self._objects())
        except tools.Failed as failure:
            raise tools.Failed(f"{failure}; it has {sorted(self._objects())}") from None

    def _wait_until_in_sync(self) -> None:
        observe.until("all replicas are in sync", lambda: observe.is_whole(self.cluster, TOPIC), interval=0.2)

    def _offsets(self, timestamp: int) -> dict[int, int]:
        """Returns the answer of each partition's leader to ListOffsets."""

        def ask() -> dict[int, int] | None:
            found: dict[int, int] = {}
            for member in self.cluster.members.values():
                with contextlib.suppress(OSError, wire.Broken), contextlib.closing(wire.Client(member.address)) as client:
                    found |= client.list_offsets(TOPIC, len(PARTITIONS), timestamp)
            return found if len(found) == len(PARTITIONS) else None

        return observe.until(f"all leaders answer ListOffsets for {timestamp}", ask) or {}

    def _partitions(self) -> dict[int, typing.Any]:
        return dict(self.admin.list_topics(TOPIC, timeout=5).topics[TOPIC].partitions)

    def _leader(self, partition: int) -> int:
        return int(observe.until("a leader", lambda: max(0, self._partitions()[partition].leader)))

    def _lead(self, broker: int) -> None:
        self._ailurus("partition", "transfer-leadership", TOPIC, "--to", broker)
        observe.until(f"broker {broker} leads", lambda: all(it.leader == broker for it in self._partitions().values()))

    def _restart(self, prefix: list[str]) -> None:
        for broker, member in self.cluster.members.items():
            member.stop()
            member.prefix = prefix
            self.cluster.start([broker])
            self._wait_until_in_sync()

    def _configure(self, *settings: str) -> None:
        """Changes the topic's settings on all brokers. A broker that knows a later topic has the change."""
        self._ailurus("config", "alter", "topic", TOPIC, *(f"--set={setting}" for setting in settings))
        self.changes += 1
        observe.create(self.cluster, f"after-change-{self.changes}", 1, replicas=1)

    def _ailurus(self, *words: object) -> None:
        tools.output(self.program, *words, "--bootstrap", self.cluster.bootstrap)

    def _objects(self) -> set[str]:
        """Returns the names of all objects but the manifests, the notices of retired objects, the marks and the owner."""
        return {name for name in self.store.names() if not name.startswith(("manifests/", "retired/", "damaged/", "owner/"))}

    def _metric(self, name: str) -> float:
        """Returns the sum of a metric over all brokers."""
        lines = []
        for member in self.cluster.members.values():
            assert isinstance(member, brokers.Ailurus)
            with urllib.request.urlopen(f"http://{member.host}:{member.admin_port}/metrics", timeout=DEADLINE_SECONDS) as answer:
                lines += answer.read().decode().splitlines()
        return sum(float(line.split()[-1]) for line in lines if line.startswith(name))


Step = Callable[[Scenario], None]
SHORT: list[Step] = [Scenario.kill_leader, Scenario.search_by_time, Scenario.delete_records, Scenario.delete_objects]
USUAL: list[Step] = [
    Scenario.kill_leader, Scenario.pause_uploads, Scenario.delete_records, Scenario.add_replica, Scenario.delete_objects, Scenario.expire,
]
#: The steps with each store. The verification and the deletion of the topic follow them.
ROUNDS: dict[str, tuple[type[stores.Store], list[Step]]] = {
    "file": (stores.Folder, USUAL),
    "minio": (stores.Minio, [*USUAL, Scenario.stop_store, Scenario.use_wrong_secret, Scenario.kill_all, *[Scenario.kill_leader] * 3]),
    "seaweedfs": (stores.Seaweed, SHORT),
    "azurite": (stores.Azurite, SHORT),
}


def run_round(name: str, options: Options, seed: int) -> None:
    """Runs the steps for one store with a new cluster."""
    kind, steps = ROUNDS[name]
    store = kind()
    cluster = options.cluster("tiered", BROKER_SETTINGS | {"remote.storage.url": store.url})
    with stores.started(store), clusters.started(cluster):
        scenario = Scenario(cluster, store, options.bin, random.Random(seed))
        for step in [*steps, Scenario.verify, Scenario.delete_topic]:
            begun = time.monotonic()
            step(scenario)
            cluster.check_running()
            print(f"{name}: {step.__name__} passed in {time.monotonic() - begun:.1f} s")
    records = sum(map(len, scenario.ledger.acknowledged.values()))
    print(f"result: {name}: {records} records, {len(scenario.ledger.aborted)} of them aborted")


def main(options: Options) -> None:
    names, seed = options.select(ROUNDS), options.draw_seed()
    print(f"seed {seed}")
    stores.use_test_credentials()
    for name in names:
        run_round(name, options, seed)
