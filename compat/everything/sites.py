"""A secured cluster whose brokers have a machine each, and the content of the tested one."""

import json
import os
import pathlib
import sys
import time
import typing
from collections.abc import Callable

from driver import checks, tools
from driver import cluster as clusters
from faults import machines
from upgrade.fleet import Fleet, Program

from .ledger import PARTITIONS

EVENTS, ON_DISK, IN_TIER, TALLIES = "app-events", "app-disk", "app-tier", "app-tallies"
SHARE_GROUP, STREAMS_GROUP, MIRROR = "app-share", "app-streams", "copy"
SUBJECT = f"{EVENTS}-value"
SCHEMA = {"type": "record", "name": "Event", "fields": [{"name": "id", "type": "long"}, {"name": "amount", "type": "long"}]}
#: The time in which a cluster must recover, and the time for a pass over all records.
RECOVERY_SECONDS, PASS_SECONDS = 300, 1800
#: A leader logs this. A broker with a lost disk gets new replicas, so it does not cause this line.
LOST_RECORDS = "a replica has lost flushed records"

#: Small files and short intervals, so that background work meets each fault. Both releases know them.
SETTINGS = {
    "admin.anonymous.access": "all",
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:admin",
    "sasl.bootstrap.user": "admin",
    "sasl.bootstrap.password": "password-of-admin",
    "cluster.ssl.mode": "require",
    "cluster.ssl.principals": "CN=*,OU=brokers",
    "registry.listener": "127.0.0.1:8081",
    "auto.create.topics.enable": "false",
    "memory.bytes": str(2 << 30),
    "journal.file.bytes": str(2 << 20),
    "journal.max.bytes": str(8 << 20),
    "storage.tail.max.bytes": str(4 << 20),
    "offsets.topic.num.partitions": "3",
    "transaction.state.log.num.partitions": "3",
    "log.cleaner.backoff.ms": "2000",
    "remote.storage.upload.interval.ms": "5000",
    "remote.storage.sweep.interval.ms": "5000",
    "group.share.delivery.count.limit": "10",
    "group.share.record.lock.duration.ms": "15000",
    "group.share.max.partition.max.record.locks": "10000",
    "group.share.partition.max.record.locks": "10000",
    "group.streams.min.session.timeout.ms": "15000",
    "group.streams.session.timeout.ms": "15000",
}
TIERED = {"remote.storage.enable": "true", "retention.ms": "-1", "local.retention.ms": "30000"}
COMPACTED = {"cleanup.policy": "compact", "segment.ms": "10000", "min.cleanable.dirty.ratio": "0.1", "delete.retention.ms": "120000"}
TOPICS = {
    EVENTS: TIERED | {"segment.bytes": str(2 << 20), "confluent.value.schema.validation": "true"},
    ON_DISK: COMPACTED,
    IN_TIER: TIERED | COMPACTED,
    TALLIES: TIERED,
}
TABLE_MODES = {EVENTS: "schema", ON_DISK: "raw", IN_TIER: "raw"}


def flags(flag: str, settings: dict[str, str]) -> list[str]:
    return [word for name, value in settings.items() for word in (flag, f"{name}={value}")]


def create_logins(program: pathlib.Path, folder: pathlib.Path, numbers: list[int]) -> None:
    """Writes the machines' certificates and the users' properties. Commands then log in as `admin`."""
    tools.output(program, "security", "init", "--dir", folder / "ca", *map(machines.host, numbers))
    for user in ("admin", "app", "mirror"):
        (folder / f"{user}.properties").write_text(
            f"security.protocol=SASL_SSL\nssl.truststore.type=PEM\nssl.truststore.location={folder}/ca/ca.pem\n"
            "sasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule "
            f'required username="{user}" password="password-of-{user}";\n'
        )
    os.environ.update(AILURUS_COMMAND_CONFIG=f"{folder}/admin.properties", AILURUS_PROFILE="none")


class Site(Fleet):
    """A cluster on the machines with these numbers. Its store is a subfolder of the run's folder."""

    def __init__(self, name: str, numbers: list[int], old: Program, new: Program, shards: int, store: pathlib.Path):
        self.folder = store.parent
        store.mkdir(exist_ok=True)
        settings = SETTINGS | {"remote.storage.url": store.as_uri(), "ssl.truststore.location": f"{self.folder}/ca/ca.pem"}
        wish = clusters.Wish(f"everything-{name}", settings)
        super().__init__(name, clusters.of_ailurus(new.path, wish, list(map(machines.host, numbers)), shards, sys.stdout), old, new)
        self.stopped.update(self.programs)
        self.machines = {id: machines.Machine(number, self._member(id)) for id, number in enumerate(numbers, 1)}
        for id, member in self.cluster.members.items():
            # No clock jumps here, so the brokers do without libfaketime. Linux divides the CPUs
            # among sessions, so the clients cannot starve a broker that has its own.
            member.prefix = ["setsid", *self.machines[id].inside.split()]
            member.configure("listeners", f"SASL_SSL://{member.address}")
            member.configure("ssl.keystore.location", f"{self.folder}/ca/brokers/{member.host}/keystore.pem")

    def _launch(self, id: int) -> None:
        member = self._member(id)
        member.program = self.programs[id].path
        # The previous release does not start with a setting that it lacks.
        member.settings.pop("iceberg.storage.url", None)
        if self.programs[id] == self.new:
            member.configure("iceberg.storage.url", (self.folder / f"tables-{self.name}").as_uri())
        super()._launch(id)

    def _sleep(self, seconds: float) -> None:
        # No kill is planned here, so the brokers need no close watch.
        time.sleep(max(seconds, 0.05))
        self.tend()

    def start_stopped(self) -> None:
        """Starts all brokers that do not run at once, and waits until they are healthy."""
        while self.stopped:
            self._launch(self.stopped.pop())
        self.until_healthy()

    def kill(self, *ids: int) -> None:
        self.tend()
        self.stopped.update(ids)
        for id in ids:
            self._child(id).kill()
        for id in ids:
            self._child(id).wait()

    def signal(self, id: int, number: int) -> None:
        self._child(id).send_signal(number)

    def metric(self, id: int, name: str) -> float:
        """Returns the sum of a metric's series on one broker."""
        lines = (self._get(id, "/metrics") or "").splitlines()
        return sum(float(line.split()[-1]) for line in lines if line.startswith((name + " ", name + "{")))

    def ask_slowly(self, *words: object) -> typing.Any:
        """Runs a command that may read all records."""
        return json.loads(tools.output(self.new.path, *words, "-b", self.cluster.bootstrap, "--format", "json", timeout=PASS_SECONDS))

    def until_reported(self, what: str, words: list[str], holds: Callable[[typing.Any], object], seconds: float = RECOVERY_SECONDS) -> typing.Any:
        """Repeats a command until it succeeds with a report that meets a condition."""

        def check() -> typing.Any:
            ended = self.attempt(*words)
            if ended.code != 0 or not holds(report := json.loads(ended.output)):
                raise checks.NotYet(f"{self.name}: {what}: {' '.join((ended.errors + ended.output).split())}")
            return report

        return checks.eventually(check, seconds, sleep=lambda _: self._sleep(1))

    def until_whole(self) -> None:
        """Waits until the cluster is healthy, and could lose any broker."""
        self.until_reported("the cluster is healthy", ["cluster", "health"], lambda it: it["healthy"] and it["brokers"] == len(self.programs))
        for id in self.programs:
            self.until_safe(id)

    def create_user(self, name: str) -> None:
        self.ask("user", "create", name, "--password-stdin", stdin=f"password-of-{name}")

    def create_content(self) -> None:
        """Creates the users with their rights, the schema and the topics."""
        self.create_user("app")
        self.create_user("mirror")
        own = ["--prefixed", "--topic", "app-", "--group", "app-", "--transactional-id", "app-"]
        self.ask("acl", "add", "--allow", "User:app", "--producer", "--consumer", *own)
        self.ask("acl", "add", "--allow", "User:mirror", "--operation", "read,describe-configs", "--topic", "*")
        self.ask("acl", "add", "--allow", "User:mirror", "--operation", "describe", "--group", "*", "--cluster")
        self.ask("schema", "register", SUBJECT, "-", "--type", "avro", stdin=json.dumps(SCHEMA))
        for topic, settings in TOPICS.items():
            self.ask("topic", "create", topic, "-p", PARTITIONS, "-r", 3, *flags("-c", settings))
        sharing = {"share.auto.offset.reset": "earliest", "share.isolation.level": "read_committed"}
        self.ask("config", "alter", "group", SHARE_GROUP, *flags("--set", sharing))

    def check_logs(self) -> None:
        """Also fails if a replica has lost flushed records, which a repair hides from all readers."""
        super().check_logs()
        for member in self.cluster.members.values():
            checks.require(LOST_RECORDS not in member.log.read_text(errors="replace"), f"{member.log} says `{LOST_RECORDS}`")

    def check_guards(self) -> None:
        """Checks that the schema is served and required, and that a reader may not write."""
        shown = self.ask("schema", "show", SUBJECT)
        checks.require_equal(f"the schema in {self.name}", (shown["id"], json.loads(shown["schema"])), (1, SCHEMA))
        for user, refusal in {"app": "the id of a schema", "mirror": "AUTHORIZATION_FAILED"}.items():
            ended = self.attempt("produce", EVENTS, "--command-config", self.folder / f"{user}.properties", stdin="no schema\n")
            checks.require(ended.code != 0 and refusal in ended.errors + ended.output, f"expected `{refusal}` for {user}, but found {ended}")
