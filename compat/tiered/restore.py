"""Restores a lost cluster from its object store, with real clients. README.md describes the steps."""

import base64
import contextlib
import itertools
import json
import os
import pathlib
import shutil
import subprocess
import time
import typing
from collections.abc import Callable

from confluent_kafka import (  # type: ignore[import-not-found]
    OFFSET_BEGINNING,
    Consumer,
    KafkaError,
    Producer,
    TopicPartition,
)
from driver import cluster as clusters
from driver import observe, secure, stores, tools
from driver.checks import require, require_equal
from driver.options import Options

from .ledger import CLIENT, DEADLINE_SECONDS, PARTITIONS, TOPIC, Ledger

ADMIN, READER, GROUP = "admin", "reader", "readers"
PASSWORDS = {ADMIN: "admin-secret", READER: "reader-secret"}
COMPACTED, PLAIN = "compacted", "plain"
BROKER_SETTINGS = secure.AUTHORIZER | {
    "sasl.enabled.mechanisms": "SCRAM-SHA-512",
    "sasl.bootstrap.user": ADMIN,
    "sasl.bootstrap.password": PASSWORDS[ADMIN],
    "super.users": f"User:{ADMIN}",
    "remote.storage.upload.interval.ms": "300",
    "remote.storage.sweep.interval.ms": "300",
    "log.remote.delete.delay.ms": "1000",
    "log.cleaner.backoff.ms": "100",
    "transaction.state.log.num.partitions": "1",
    "offsets.topic.num.partitions": "1",
    "auto.create.topics.enable": "false",
    "balance.enable": "false",
}
TOPIC_SETTINGS = {
    TOPIC: {"remote.storage.enable": "true", "retention.ms": "-1"},
    COMPACTED: {"remote.storage.enable": "true", "cleanup.policy": "compact", "segment.ms": "300", "min.cleanable.dirty.ratio": "0"},
    PLAIN: {"retention.ms": "3600000"},
}
TIERED = {TOPIC, COMPACTED}
STORES: dict[str, type[stores.Store]] = {"file": stores.Folder, "minio": stores.Minio, "seaweedfs": stores.Seaweed, "azurite": stores.Azurite}
#: An idempotent producer, and one that aborts every second transaction. See `ledger.WRITERS`.
WRITERS = {"lz4": 0, "zstd": 2}
#: The number of keys in the compacted topic, and the distance between those that a generation deletes.
KEYS, DELETED_STRIDE = 60, 5
#: The number of records in each partition before the committed offset of the group.
CONSUMED = 10
#: The time between the owner's signs of life with these settings. The owner counts as stopped after
#: three periods without one.
LIFE_PERIOD_MS = 5000


class Entry(typing.NamedTuple):
    """A record of the compacted topic."""

    partition: int
    offset: int
    timestamp: int
    key: bytes
    value: bytes | None

    @classmethod
    def of(cls, message: typing.Any) -> Entry:
        """Returns the entry for a message that was delivered or consumed."""
        require(not message.error(), f"a client of {COMPACTED} got {message.error()}")
        return cls(message.partition(), message.offset(), message.timestamp()[1], message.key(), message.value())


class Site:
    """Three brokers whose clients need SCRAM and rights."""

    def __init__(self, name: str, store: stores.Store, options: Options) -> None:
        self.program = options.bin
        self.cluster = options.cluster(f"tiered-restore-{name}", BROKER_SETTINGS | {"remote.storage.url": store.url})
        for member in self.cluster.members.values():
            member.configure("listeners", f"SASL_PLAINTEXT://{member.address}")

    def run(self, *words: object, user: str = ADMIN) -> subprocess.CompletedProcess[str]:
        """Runs an `ailurus` command. A user that the command creates gets the password of `READER`."""
        command = [self.program, *words, "--bootstrap", self.cluster.bootstrap, "--sasl-user", user, "--profile", "none", "--format", "json"]
        variables = os.environ | {"AILURUS_SASL_PASSWORD": PASSWORDS[user], "AILURUS_NEW_PASSWORD": PASSWORDS[READER]}
        return subprocess.run(list(map(str, command)), check=False, env=variables, input="", capture_output=True, text=True, timeout=DEADLINE_SECONDS)

    def ask(self, *words: object, code: int = 0) -> typing.Any:
        """Returns the parsed output of a command, which must end with this exit code."""
        ended = self.run(*words)
        require(ended.returncode == code, f"{words} ended with {ended.returncode} instead of {code}: {ended.stderr}{ended.stdout}")
        require(bool(ended.stdout), f"{words} printed no report: {ended.stderr}")
        return json.loads(ended.stdout)

    def wait_healthy(self) -> None:
        """Waits until the cluster has all its brokers, and all replicas are in sync."""

        def is_healthy() -> bool:
            self.cluster.check_running()
            ended = self.run("cluster", "health")
            return ended.returncode == 0 and json.loads(ended.stdout)["brokers"] == len(self.cluster.members)

        observe.until("the cluster is healthy", is_healthy)

    def client(self, user: str = ADMIN) -> dict[str, object]:
        """Returns the settings of a client."""
        sasl = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-512", "sasl.username": user, "sasl.password": PASSWORDS[user]}
        return {**CLIENT, **sasl, "bootstrap.servers": self.cluster.bootstrap}

    def consumer(self, user: str = ADMIN, **settings: object) -> contextlib.closing[typing.Any]:
        """Returns a consumer for `GROUP`. Underscores in the names of settings stand for dots."""
        usual = {"group.id": GROUP, "enable.auto.commit": False, "fetch.wait.max.ms": 20, "auto.offset.reset": "error"}
        return contextlib.closing(Consumer(self.client(user) | usual | {name.replace("_", "."): value for name, value in settings.items()}))

    def topics(self) -> dict[str, typing.Any]:
        """Returns the id, the settings and the ends of the partitions of each topic."""
        described = self.ask("topic", "describe", *TOPIC_SETTINGS)
        return {it["topic"]: {"id": it["id"], "configs": it["configs"], "ends": [each["end"] for each in it["partitions"]]} for it in described}

    def lose(self) -> None:
        """Kills all brokers, and deletes their data."""
        self.cluster.check_running()
        for member in self.cluster.members.values():
            member.kill()
            shutil.rmtree(member.folder)
        self.cluster.members.clear()


class Scenario:
    """A cluster that is lost, and the empty one that replaces it. The steps build on each other."""

    def __init__(self, former: Site, new: Site, store: stores.Store) -> None:
        self.former, self.new, self.store = former, new, store
        former.wait_healthy()
        for topic, settings in TOPIC_SETTINGS.items():
            former.ask("topic", "create", topic, "--partitions", len(PARTITIONS), *(f"--config={name}={value}" for name, value in settings.items()))
        former.ask("user", "create", READER)
        former.ask("acl", "add", "--allow", f"User:{READER}", "--consumer", "--topic", TOPIC, "--group", GROUP)
        former.wait_healthy()
        self.ledger = Ledger(former.cluster.bootstrap, former.client(), WRITERS)
        #: The latest record of each key in the compacted topic.
        self.latest: dict[bytes, Entry] = {}
        #: The committed offsets of the group.
        self.committed: dict[int, int] = {}
        #: The topics of the former cluster at the time of the loss.
        self.topics: dict[str, typing.Any] = {}

    def fill(self) -> None:
        """Writes to both tiered topics, and commits offsets in the middle of one."""
        with self.ledger.writing():
            self._write_keys(self.former, range(3), KEYS)
        self.committed = {partition: self._visible(partition, 0)[CONSUMED] for partition in PARTITIONS}
        with self.former.consumer(READER) as consumer:
            consumer.commit(offsets=[TopicPartition(TOPIC, *position) for position in self.committed.items()], asynchronous=False)
        self.ledger.check(dict.fromkeys(PARTITIONS, 0))
        self._wait_until_compacted(self.former)

    def report(self) -> None:
        """Compares the tiers in `storage status`, `topic describe` and `cluster health`."""
        _check_reports(self.former)

    def lose(self) -> None:
        """Loses the cluster when the plan of a restore has all its state. Until then, a restore is refused."""
        self.new.wait_healthy()

        def is_saved() -> bool:
            self.topics = self.former.topics()
            sizes = {it["topic"]: it["remote_bytes"] for it in self.former.ask("storage", "status")}
            plan = self.new.ask("storage", "restore", "--dry-run", "--force")
            planned = {it["topic"]: (it["records"], it["bytes"]) for it in plan["topics"]}
            expected = {topic: (sum(it["ends"]), sizes.get(topic, 0)) for topic, it in self.topics.items()}
            # A new SeaweedFS can delay writes for 15 s, which makes a running owner look stopped.
            is_recent = time.time() * 1000 - plan["saved_ms"] < LIFE_PERIOD_MS
            return is_recent and planned == expected and plan["groups"] == 1 and plan["users"] > 0 and plan["acls"] > 0

        observe.until("the manifests are recent, and have all records, the group, the user and the ACLs", is_saved)
        refusal = self.new.run("storage", "restore", "--yes")
        require(refusal.returncode == 1 and "--force" in refusal.stderr, f"a restore beside the running owner: {refusal}")
        self.ledger.writers.clear()
        self.former.lose()

    def dry_run(self) -> None:
        """Checks that a dry run changes neither the store nor the cluster."""

        def state() -> object:
            return sorted(self.store.names()), [self.new.ask(noun, "list") for noun in ("topic", "user", "acl", "group")]

        before = state()
        plan = self.new.ask("storage", "restore", "--dry-run", "--force")
        require(not plan["problems"] and not any(it["present"] or it["error"] for it in plan["topics"]), f"the plan is {plan}")
        require_equal("the state after a dry run", state(), before)
        require(self.new.run("topic", "list", user=READER).returncode == 1, f"{READER} can sign in before the restore")

    def restore(self) -> None:
        """Restores everything, and compares the topics and each record."""
        outcome = self.new.ask("storage", "restore", "--yes", "--force")
        require(outcome["finished"] and not outcome["problems"], f"the outcome is {outcome}")
        self.new.wait_healthy()
        topics = self.new.topics()
        require_equal("the tiered topics", {it: topics[it] for it in TIERED}, {it: self.topics[it] for it in TIERED})
        require_equal(f"the settings of {PLAIN}", topics[PLAIN]["configs"], TOPIC_SETTINGS[PLAIN])
        self.ledger.settings = self.new.client()
        self.ledger.check(dict.fromkeys(PARTITIONS, 0))
        require_equal(f"the records of {COMPACTED}", _read_keys(self.new), sorted(self.latest.values()))

    def resume_group(self) -> None:
        """Lets the restored user join the group, which must continue at its committed offsets."""
        expected = {partition: self._visible(partition, offset) for partition, offset in self.committed.items()}
        found: dict[int, list[int]] = {partition: [] for partition in PARTITIONS}
        with self.new.consumer(READER, group_protocol="consumer") as consumer:
            consumer.subscribe([TOPIC])

            def has_all() -> bool:
                for message in consumer.consume(1000, 0.02):
                    require(not message.error(), f"the group got {message.error()}")
                    found[message.partition()].append(message.offset())
                return all(found[it][-1:] == expected[it][-1:] for it in PARTITIONS)

            observe.until("the group reads to the end", has_all)
            require_equal("the offsets that the group has read", found, expected)
            refusal = consumer.list_topics(COMPACTED, DEADLINE_SECONDS).topics[COMPACTED].error
            require(refusal == KafkaError.TOPIC_AUTHORIZATION_FAILED, f"{READER} has no right for {COMPACTED}, but got {refusal}")
        refused = self.new.run("storage", "verify", user=READER)
        require(refused.returncode == 1 and not refused.stdout, f"{READER} has no right on the cluster, but got {refused}")

    def write_again(self) -> None:
        """Continues with new producers. Their records must replace restored ones in the compacted topic."""
        self.ledger.restart_writers(WRITERS)
        with self.ledger.writing():
            self._write_keys(self.new, range(3, 4), KEYS // 2)
        self.ledger.writers.clear()
        self.ledger.check(dict.fromkeys(PARTITIONS, 0))
        self._wait_until_compacted(self.new)
        _check_reports(self.new)

    def verify(self) -> None:
        """Verifies the store. In a folder, also with a damaged, a missing, a foreign and a truncated object."""
        self._check_sound()
        if not isinstance(self.store, stores.Folder):
            return
        folder = self.store.folder / "topics" / base64.urlsafe_b64decode(self.topics[COMPACTED]["id"] + "==").hex() / "0"
        foreign = self.store.folder / "topics" / "notes.txt"
        foreign.write_text("no broker wrote this")
        self._check_problem(foreign)
        foreign.unlink()
        for damage in (_flip_a_bit, pathlib.Path.unlink, _cut_in_half):
            # The leader may have replaced the previous victim from its cache before it was put back.
            observe.until("sweeps delete the objects that were replaced", lambda: len(list(folder.iterdir())) == 1)
            (victim,) = folder.iterdir()
            content = victim.read_bytes()
            damage(victim)
            self._check_problem(victim)
            require(self.new.ask("storage", "verify", TOPIC)["sound"], f"{TOPIC} is not sound without an object of {COMPACTED}")
            victim.write_bytes(content)
            self._check_sound()

    def _check_sound(self) -> None:
        report = self.new.ask("storage", "verify")
        is_complete = report["partitions"] == len(TIERED) * len(PARTITIONS) and report["bytes"] > 0
        require(report["sound"] and not report["problems"] and is_complete, f"the report for a sound store is {report}")

    def _check_problem(self, file: pathlib.Path) -> None:
        report = self.new.ask("storage", "verify", code=1)
        is_named = [file.name in json.dumps(problem) for problem in report["problems"]] == [True]
        require(not report["sound"] and is_named, f"expected one problem with {file}, but the report is {report}")

    def _visible(self, partition: int, start: int) -> list[int]:
        """Returns the offsets from `start` on that a consumer with `read_committed` gets."""
        return [record.offset for record in self.ledger.records(partition, start) if record.key not in self.ledger.aborted]

    def _write_keys(self, site: Site, generations: range, count: int) -> None:
        """Writes a value or a tombstone for the first `count` keys, once for each generation."""
        producer, delivered = Producer(site.client() | {"max.in.flight": 1, "batch.num.messages": 8}), []
        # Otherwise librdkafka may wait for a second before it asks for the leaders.
        producer.list_topics(COMPACTED, DEADLINE_SECONDS)
        for generation, number in itertools.product(generations, range(count)):
            value = f"value {generation} of key {number}" if (number + generation) % DELETED_STRIDE else None
            producer.produce(COMPACTED, value, f"key-{number}", number % len(PARTITIONS), on_delivery=lambda _, message: delivered.append(message))
        require(producer.flush(DEADLINE_SECONDS) == 0, f"records for {COMPACTED} were not delivered")
        self.latest |= {entry.key: entry for entry in map(Entry.of, delivered)}

    def _wait_until_compacted(self, site: Site) -> None:
        expected = sorted(self.latest.values())
        observe.until(f"{COMPACTED} has only the latest record of each key", lambda: _read_keys(site) == expected, interval=0.2)


def _read_keys(site: Site) -> list[Entry]:
    """Returns all records of the compacted topic."""
    entries, unfinished = [], set(PARTITIONS)
    with site.consumer(enable_partition_eof=True, check_crcs=True) as consumer:
        consumer.assign([TopicPartition(COMPACTED, partition, OFFSET_BEGINNING) for partition in PARTITIONS])

        def is_at_end() -> bool:
            for message in consumer.consume(1000, 0.02):
                if message.error() == KafkaError._PARTITION_EOF:
                    unfinished.discard(message.partition())
                else:
                    entries.append(Entry.of(message))
            return not unfinished

        observe.until(f"a consumer reaches the end of {COMPACTED}", is_at_end, interval=0)
    return sorted(entries)


def _check_reports(site: Site) -> None:
    """Waits until all reports say that everything is uploaded, and have the same sizes in the store."""
    last: list[object] = []

    def total(tiers: list[dict[str, int]]) -> tuple[int, int]:
        return sum(it["remote_bytes"] for it in tiers), sum(it["pending_offsets"] + it["pending_ms"] for it in tiers)

    def agree() -> bool:
        status, described, health = last[:] = site.ask("storage", "status"), site.ask("topic", "describe", *TOPIC_SETTINGS), site.ask("cluster", "health")
        tiers = {it["topic"]: [each["tiers"] for each in it["partitions"] if "tiers" in each] for it in described}
        require({it["topic"] for it in status} == {topic for topic in tiers if tiers[topic]} == TIERED, f"other topics than {TIERED} have tiers: {last}")
        are_topics_equal = all(it["remote_bytes"] > 0 and total([it]) == total(tiers[it["topic"]]) == (it["remote_bytes"], 0) for it in status)
        return are_topics_equal and total(status) == total([health["tiers"]])

    try:
        observe.until("the reports agree", agree)
    except tools.Failed:
        print(f"the last reports: {last}")
        raise


def _flip_a_bit(file: pathlib.Path) -> None:
    content = bytearray(file.read_bytes())
    content[len(content) // 2] ^= 1
    file.write_bytes(content)


def _cut_in_half(file: pathlib.Path) -> None:
    os.truncate(file, file.stat().st_size // 2)


STEPS: list[Callable[[Scenario], None]] = [
    Scenario.fill,
    Scenario.report,
    Scenario.lose,
    Scenario.dry_run,
    Scenario.restore,
    Scenario.resume_group,
    Scenario.write_again,
    Scenario.verify,
]


def run_round(name: str, options: Options) -> None:
    """Runs the steps for one store with new clusters."""
    store = STORES[name]()
    former, new = Site("former", store, options), Site("new", store, options)
    with stores.started(store), clusters.started(former.cluster), clusters.started(new.cluster):
        scenario = Scenario(former, new, store)
        for step in STEPS:
            begun = time.monotonic()
            step(scenario)
            new.cluster.check_running()
            print(f"{name}: {step.__name__} passed in {time.monotonic() - begun:.1f} s")
    offsets = sum(sum(topic["ends"]) for topic in scenario.topics.values())
    print(f"result: {name}: {offsets} offsets restored")


def main(options: Options) -> None:
    stores.use_test_credentials()
    for name in options.select(STORES):
        run_round(name, options)
