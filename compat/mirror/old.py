"""The suite `mirror-old`: three brokers of Ailurus follow a secured broker of Apache Kafka 2.8."""

import contextlib
import functools
import itertools
import pathlib
import secrets
import tarfile
import tempfile
import time
import urllib.request

from confluent_kafka.admin import NewPartitions  # type: ignore[import-not-found]
from driver import brokers, secure, wire
from driver import cluster as clusters
from driver.checks import require, require_equal
from driver.options import Options

from . import access, comparison
from .access import Acl
from .checks import eventually, eventually_equal, require_same_items, run_steps
from .commands import Operator
from .groups import Group
from .logs import CODECS
from .old_source import OldKafka, ZooKeeper
from .readers import READERS
from .servers import running
from .side import CLEANING, POLICY_VIOLATION, Partition, Side
from .writers import Writer, Writers

MIRROR, TRIAL = "old", "trial"
#: The mirror `old` leaves out the topics whose names begin with `trial-`.
PLAIN, TRANSACTIONAL, CLEANED, BULK = "plain", "transactional", "cleaned", "trial-bulk"
FETCH_BYTES = LIMIT_BYTES = 64 << 10
#: The time for which a paused mirror is watched. It would copy a record within milliseconds.
PAUSED_SECONDS = 2
WRONG_PASSWORD = "invalid credentials"

AILURUS = {
    **secure.AUTHORIZER,
    "super.users": "User:ANONYMOUS",
    "auto.create.topics.enable": "false",
    "group.initial.rebalance.delay.ms": "0",
    "mirror.fetch.bytes": str(FETCH_BYTES),
}


def run(options: Options) -> None:
    """Starts both sides, and runs all steps."""
    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="compat-mirror-old-")))
        authority, zookeeper = secure.Authority(options.bin, folder / "ca"), ZooKeeper()
        kafka = OldKafka(zookeeper, authority)
        ours = options.cluster("mirror-old", AILURUS | {"mirror.secret.key": secrets.token_hex(32)})
        for server in (zookeeper, kafka):
            stack.enter_context(running(server))
            server.wait_ready()
        stack.enter_context(clusters.started(ours)).wait_formed()
        it = Follower(kafka, Side("ailurus", ours), Operator(options.bin, ours), access.Passwords(authority, folder), folder)
        run_steps([it.fill, it.refuse_password, it.create, it.read_gaps, it.follow_topics, it.follow_acls, it.lose_rights])
        run_steps([it.recreate_topic, it.meet_old_format, it.pause, it.limit, it.remove, it.lose_source, it.search_passwords])


class Follower:
    """The steps of the suite, in their order. After each one, the mirror is complete again."""

    def __init__(self, kafka: OldKafka, target: Side, operator: Operator, passwords: access.Passwords, folder: pathlib.Path) -> None:
        self.source, self.target, self.operator = Side("kafka", clusters.Cluster([kafka])), target, operator
        self._kafka, self._passwords, self._folder = kafka, passwords, folder
        eventually(lambda: access.add_acls(self.source, access.MIRROR_RIGHTS))
        self._credentials = passwords.replace(self.source)
        for topic in (PLAIN, TRANSACTIONAL):
            self.source.create(topic, len(CODECS))
        self._writers = Writers(self.source)
        self._group = Group("readers", "classic", self.source.partitions(PLAIN, TRANSACTIONAL))

    def fill(self) -> None:
        """Gives the source gaps, aborted transactions, log starts inside batches, and a group."""
        self.source.create(CLEANED, len(CODECS), CLEANING)
        self.source.create(BULK, 1)
        self._writers.write(10, [PLAIN, CLEANED], [TRANSACTIONAL, CLEANED])
        self.source.end_compaction(CLEANED)
        self.source.trim_inside_batch(self.source.partitions(PLAIN, TRANSACTIONAL))
        self._group.advance(self.source, 25)

    def refuse_password(self) -> None:
        """A wrong password creates no mirror."""
        self.operator.require_refusal(WRONG_PASSWORD, "create", MIRROR, *self._from(self._passwords.make_wrong()), "-vv")
        require_equal("the mirrors", self.operator.mirror("status"), [])

    def create(self) -> str:
        """The documented rights suffice for a dry run with sizes, the copy and `verify`."""
        words = ["create", MIRROR, *self._from(self._credentials), "--exclude", "trial-*"]
        plan = self.operator.mirror(*words, "--dry-run")
        require_equal("the topics of the dry run", {it["topic"] for it in plan["topics"]}, {PLAIN, TRANSACTIONAL, CLEANED})
        require_equal("the groups and ACLs of the dry run", (plan["groups"], plan["acls"]), (1, len(access.MIRROR_RIGHTS)))
        require(plan["needed_bytes"], f"the dry run lacks sizes: {plan}")
        self.operator.mirror(*words, "-vv")
        self._group.wait_until_copied(self.target)
        return f"{self._compare_all()} batches are equal"

    def read_gaps(self) -> str:
        """Each client reads the copy from its start, from a gap between batches, and from one in a batch."""
        for partition, originals in self.source.read(self.source.partitions(CLEANED)).items():
            batches, offsets = self.source.batches(partition), {record.offset for record in originals}
            between = [one.last + 1 for one, other in itertools.pairwise(batches) if one.last + 1 < other.first]
            inside = [offset for it in batches if it.records for offset in range(it.first + 1, it.last + 1) if offset not in offsets]
            for start, (client, read) in itertools.product((0, between[-1], inside[0]), READERS.items()):
                expected = [record for record in originals if record.offset >= start]
                require_same_items(f"{client} with {partition} from offset {start}", read(self.target, partition, start), expected)
        return f"{', '.join(READERS)} read over the gaps in all codecs"

    def follow_topics(self) -> None:
        """A new topic, its further partitions and settings, log starts and commits follow."""
        topic = "later"
        self.source.create(topic, 1, {"retention.ms": "86400000"})
        self._write(topic, 3)
        eventually_equal("retention.ms", lambda: self.target.setting(topic, "retention.ms"), "86400000")
        self.source.admin.create_partitions([NewPartitions(topic, len(CODECS))])[topic].result()
        self.source.configure(topic, "max.message.bytes", "2000000")
        self.source.configure(topic, "retention.ms", None)
        for name in ("max.message.bytes", "retention.ms"):
            eventually_equal(name, functools.partial(self.target.setting, topic, name), self.source.setting(topic, name))
        self._write(topic, 3)
        self.source.trim_inside_batch(self.source.partitions(topic, PLAIN))
        self._group.advance(self.source, 5)
        self._group.wait_until_copied(self.target)
        self._compare_all()

    def follow_acls(self) -> None:
        """ACLs appear and disappear with those of the source. An ACL of the target stays."""
        own = {Acl("local", "READ", "TOPIC", PLAIN)}
        kept = {Acl("ann", "READ", "GROUP", "readers"), Acl("ann", "WRITE", "TRANSACTIONAL_ID", "pay-", "PREFIXED")}
        removed = {Acl("ann", "READ", "TOPIC", PLAIN), Acl("bob", "ALL", "TOPIC", "trans", "PREFIXED", "DENY")}
        access.add_acls(self.target, own)
        access.add_acls(self.source, kept | removed)
        eventually_equal("the ACLs", lambda: access.list_acls(self.target), access.MIRROR_RIGHTS | own | kept | removed)
        access.remove_acls(self.source, removed)
        eventually_equal("the ACLs", lambda: access.list_acls(self.target), access.MIRROR_RIGHTS | own | kept)

    def lose_rights(self) -> None:
        """A denied topic stops alone, and a changed password stops all. Both continue after the repair."""
        denial = {Acl(access.USER, "READ", "TOPIC", PLAIN, permission="DENY")}
        access.add_acls(self.source, denial)
        self._wait_until_stopped(PLAIN, "denies the right")
        access.remove_acls(self.source, denial)
        self._compare_all()
        self._credentials = self._passwords.replace(self.source)
        eventually_equal("the stopped topics", lambda: set(self.operator.faults(MIRROR)), self._mirrored_topics())
        self._wait_for_health(WRONG_PASSWORD)
        self._writers.write(1, [PLAIN], [TRANSACTIONAL])
        self.operator.mirror("alter", MIRROR, *self._from(self._credentials))
        # The brokers must also find the new password on their disks.
        for member in self.target.cluster.members.values():
            member.kill()
        self.target.cluster.start(self.target.cluster.members)
        self._compare_all()

    def recreate_topic(self) -> None:
        """The copy keeps the records of a replaced topic, although the new one has more. Deleting
        the copy makes room for the new topic.
        """
        first = Partition("replaced", 0)
        self.source.create(first.topic, 1)
        self._write(first.topic, 2)
        self._compare_all()
        batches = self.source.batches(first)
        self.source.delete(first.topic)
        eventually(lambda: self.source.create(first.topic, 1))
        self._write(first.topic, 5)
        self._wait_until_stopped(first.topic, "has created it again")
        require_same_items(f"the batches of {first}", self.target.batches(first), batches)
        self.operator.require_refusal("the source has deleted the topic", "verify", MIRROR)
        self.target.delete(first.topic)
        self._compare_all()

    def meet_old_format(self) -> None:
        """The copy of a topic stops at the first record in the format of Kafka 0.10, and says so."""
        first = Partition("ancient", 0)
        self.source.create(first.topic, 1)
        self._write(first.topic, 2)
        batches = self.source.batches(first)
        self.source.configure(first.topic, "message.format.version", "0.10.2")
        plan = self.operator.run("mirror", "create", TRIAL, *self._from(self._credentials), "--topics", first.topic, "--dry-run")
        require("message.format.version is 0.10" in plan.stdout, f"the dry run does not name the format: {plan}")
        require_equal("the error of a write in the old format", self.source.try_write(first), 0)
        self._wait_until_stopped(first.topic, f"offset {batches[-1].last + 1} has the message format of Kafka before 0.11")
        require_same_items(f"the batches of {first}", self.target.batches(first), batches)
        self.operator.require_refusal("is stopped", "promote", MIRROR)
        self.operator.mirror("alter", MIRROR, "--exclude", f"trial-*,{first.topic}")
        self.target.delete(first.topic)
        self.source.delete(first.topic)
        self._compare_all()

    def pause(self) -> None:
        """A paused mirror copies nothing and cannot be promoted."""
        self.operator.mirror("pause", MIRROR)
        self.operator.require_refusal("paused", "promote", MIRROR)
        # A fetch that was under way may still store its response.
        time.sleep(PAUSED_SECONDS)
        bounds = {partition: self.target.bounds(partition) for partition in self.target.partitions(PLAIN, TRANSACTIONAL)}
        self._writers.write(2, [PLAIN], [TRANSACTIONAL])
        time.sleep(PAUSED_SECONDS)
        require_equal("the bounds in a paused mirror", {partition: self.target.bounds(partition) for partition in bounds}, bounds)
        self.operator.mirror("resume", MIRROR)
        self._compare_all()

    def limit(self) -> None:
        """A second mirror stays within its limit, and completes without it."""
        bulk, batch = Partition(BULK, 0), wire.batch(bytes(16 << 10))
        with contextlib.closing(wire.Client(self._kafka.address)) as client:
            require(all(client.produce(BULK, batch, [0]) for _ in range(500)), "the source refuses a batch")
        begun = time.monotonic()
        self.operator.mirror("create", TRIAL, *self._from(self._credentials), "--topics", BULK, "--limit", LIMIT_BYTES)
        eventually(lambda: require(self.target.bounds(bulk).end * len(batch) > 5 * LIMIT_BYTES, "the limited copy does not advance"))
        copied, seconds = self.target.bounds(bulk).end * len(batch), time.monotonic() - begun
        # A fetch is charged after its response, and unused bandwidth is saved for a moment.
        require(copied <= LIMIT_BYTES * seconds + 2 * FETCH_BYTES, f"{copied} bytes in {seconds:.1f} s exceed the limit")
        self.operator.mirror("alter", TRIAL, "--limit", "none")
        comparison.compare_batches(self.source, self.target, [bulk])

    def remove(self) -> None:
        """The topics of a removed mirror are deleted, or keep their records and become writable."""
        bulk = Partition(BULK, 0)
        self.operator.mirror("remove", TRIAL, "--delete-topics", "--yes")
        eventually(lambda: require(BULK not in self.target.topics(), f"{BULK} is not deleted"))
        self.operator.mirror("create", TRIAL, *self._from(self._credentials), "--topics", BULK)
        comparison.compare_batches(self.source, self.target, [bulk])
        require_equal("the error of a write to the mirror", self.target.try_write(bulk), POLICY_VIOLATION)
        self.operator.mirror("remove", TRIAL, "--yes")
        eventually_equal("the error of a write after the removal", lambda: self.target.try_write(bulk), 0)
        require_same_items(f"the batches of {bulk}", self.target.batches(bulk)[:-1], self.source.batches(bulk))
        require_equal("the mirrors", [it["mirror"] for it in self.operator.mirror("status")], [MIRROR])
        self._compare_all()

    def lose_source(self) -> None:
        """After `promote --now`, an open transaction is aborted, and the records behind it can be read."""
        first, partitions = Partition(TRANSACTIONAL, 0), self.source.partitions(PLAIN, TRANSACTIONAL)
        committed = self.source.read(partitions)
        lost, behind = Writer(self.source, CODECS[0], True), Writer(self.source, CODECS[0], False)
        lost.begin([TRANSACTIONAL])
        behind.step([TRANSACTIONAL])
        comparison.wait_for_same_bounds(self.source, self.target, partitions)
        require_same_items(f"the stable records of {first}", self.target.read([first])[first], committed[first])
        self.operator.require_refusal("open transaction", "promote", MIRROR, "--quiet", "100ms", "--wait", "3s")
        self._kafka.kill()
        eventually_equal("the stopped topics", lambda: set(self.operator.faults(MIRROR)), set(self.target.topics()) - {BULK})
        self.operator.require_refusal("--now", "promote", MIRROR, "--wait", "3s")
        report = self.operator.mirror("promote", MIRROR, "--now", "--yes")
        (row,) = [it for it in report["topics"] if it["topic"] == TRANSACTIONAL]
        require(row["missing"] == 0 and "open transactions are aborted: 1" in row["remark"], f"the promotion reports {report}")
        self.target.wait_until_stable(first)
        committed[first] += [record for _, record in behind.committed]
        writers = Writers(self.target)
        writers.write(3, [PLAIN], [TRANSACTIONAL])
        for partition in partitions:
            self.target.wait_until_stable(partition)
        for partition, records in self.target.read(partitions).items():
            require_same_items(f"the records of {partition}", records, committed[partition] + writers.committed(partition))
        self._group.advance(self.target, 2)

    def search_passwords(self) -> str:
        """No password is in the output of a command, a support bundle, the metrics, a log or a data directory."""
        members = [member for member in self.target.cluster.members.values() if isinstance(member, brokers.Ailurus)]
        admins, bundle = [f"{member.host}:{member.admin_port}" for member in members], self._folder / "bundle.tar.gz"
        for words in (["mirror", "status", "--partitions"], ["bundle", "--output", str(bundle), "--admin-addr", ",".join(admins)]):
            ended = self.operator.run(*words)
            require(ended.returncode == 0, f"a command fails: {ended}")
        self._passwords.require_absent("the output of a command", "".join(self.operator.transcript).encode())
        with tarfile.open(bundle) as archive:
            for entry in archive:
                if content := archive.extractfile(entry):
                    self._passwords.require_absent(f"{entry.name} of the support bundle", content.read())
        for admin in admins:
            with urllib.request.urlopen(f"http://{admin}/metrics") as metrics:
                self._passwords.require_absent("the metrics", metrics.read())
        files = [file for member in members for file in (member.log, *member.folder.rglob("*")) if file.is_file()]
        for file in files:
            with contextlib.suppress(FileNotFoundError):
                self._passwords.require_absent(file, file.read_bytes())
        return f"no password is in {len(self.operator.transcript)} outputs and {len(files)} files"

    def _from(self, credentials: pathlib.Path) -> list[object]:
        return ["--from", self._kafka.secure_address, "--from-config", credentials]

    def _write(self, topic: str, batches: int) -> None:
        """Writes to each partition with a new producer."""
        for partition in self.source.partitions(topic):
            writer = Writer(self.source, CODECS[partition.number], False)
            for _ in range(batches):
                writer.step([topic])

    def _mirrored_topics(self) -> set[str]:
        return set(self.source.topics()) - {BULK}

    def _compare_all(self) -> int:
        """Waits until the mirror is complete, compares all its topics, and returns the number of batches."""
        topics = self._mirrored_topics()
        batches = comparison.compare_batches(self.source, self.target, self.source.partitions(*sorted(topics)))
        self.operator.wait_until_sound(MIRROR)
        eventually_equal("the lag", lambda: self.operator.mirror("status", MIRROR)["total"]["lag_records"], 0)
        self.operator.verify(MIRROR, topics)
        return batches

    def _wait_until_stopped(self, topic: str, reason: str) -> None:
        """Waits until the status and the health name a reason for one topic. Another topic must go on."""

        def check() -> None:
            faults = self.operator.faults(MIRROR)
            require(set(faults) == {topic} and reason in faults[topic], f"only {topic} must stop, with `{reason}`, but the faults are {faults}")

        eventually(check)
        self._wait_for_health(reason)
        self._writers.write(1, [PLAIN], [TRANSACTIONAL])
        comparison.wait_for_same_bounds(self.source, self.target, self.source.partitions(TRANSACTIONAL))

    def _wait_for_health(self, reason: str) -> None:
        def check() -> None:
            health = self.operator.run("cluster", "health", "--format", "json")
            require(reason in health.stdout, f"the health does not name `{reason}`: {health}")

        eventually(check)
