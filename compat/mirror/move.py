"""The suite `mirror`: a move from three brokers of Apache Kafka to three of Ailurus, with kills."""

import concurrent.futures
import contextlib
import functools
import pathlib
import sys
import tempfile
import typing

from driver import brokers, tools
from driver import cluster as clusters
from driver.checks import require, require_equal
from driver.options import Options

from . import comparison, totals
from .checks import DEADLINE_SECONDS, eventually, eventually_equal, run_steps
from .commands import Operator
from .groups import Group
from .logs import CODECS
from .servers import running
from .side import CLEANING, POLICY_VIOLATION, Partition, Side
from .writers import Writers, repeated

MIRROR = "old"
#: Kafka compacts `cleaned` only before the copy, and it has one replica. Its batches and gaps must
#: therefore be equal on both sides. Each side keeps compacting `compacted`.
TRIMMED, TRANSACTIONAL, COMPACTED, CLEANED = "trimmed", "transactional", "compacted", "cleaned"
#: The topics of the idempotent writers, and of the transactional ones.
WRITTEN = [TRIMMED, COMPACTED], [TRANSACTIONAL, COMPACTED]
TOPICS = dict.fromkeys([TRIMMED, TRANSACTIONAL, COMPACTED, CLEANED], len(CODECS))
TOPICS |= dict.fromkeys([totals.INPUT, totals.OUTPUT, totals.CHANGELOG], totals.PARTITIONS)
COMPACTION = {"cleanup.policy": "compact", "segment.ms": "1000", "min.cleanable.dirty.ratio": "0.01"}
#: With this limit, the first copy is not complete before the first kills.
SLOW_LIMIT = "4KiB"
#: The brokers of Kafka that are killed in turn, and the one with `cleaned`.
VICTIMS, SURVIVOR = (1, 2), 3
FIRST_NEW_PRODUCER = 1 << 40

COMMON = {
    "auto.create.topics.enable": "false",
    "default.replication.factor": "3",
    "group.consumer.heartbeat.interval.ms": "500",
    "group.consumer.min.heartbeat.interval.ms": "500",
    "group.initial.rebalance.delay.ms": "0",
    "log.cleaner.backoff.ms": "500",
    "offsets.topic.num.partitions": "3",
    "offsets.topic.replication.factor": "3",
    "transaction.state.log.num.partitions": "3",
    "transaction.state.log.replication.factor": "3",
}
#: Kafka replaces a killed leader after seconds, and no other leaders change.
KAFKA = {
    "auto.leader.rebalance.enable": "false",
    "broker.heartbeat.interval.ms": "500",
    "broker.session.timeout.ms": "4000",
    "log.cleaner.dedupe.buffer.size": "2097152",
    "log.index.size.max.bytes": "65536",
    "metadata.max.idle.interval.ms": "0",
    "replica.fetch.backoff.ms": "100",
}


class SmallKafka(brokers.Kafka):
    """Apache Kafka that starts quickly."""

    jvm: typing.ClassVar[list[str]] = [*tools.JAVA[1:], "-Xmx256m", "-Xmn96m", "-XX:+UnlockDiagnosticVMOptions", "-XX:-BytecodeVerificationRemote"]


def _format_kafka() -> clusters.Cluster:
    """Returns three brokers of Kafka, whose directories are formatted at the same time."""
    controllers = {id: f"127.0.0.1:{brokers.free_port()}" for id in (1, 2, 3)}

    def format_one(id: int) -> brokers.Process:
        return SmallKafka(clusters.Wish(f"mirror-kafka-{id}", COMMON | KAFKA), sys.stdout, id, controllers)

    with concurrent.futures.ThreadPoolExecutor(len(controllers)) as pool:
        return clusters.Cluster(list(pool.map(format_one, controllers)))


def run(options: Options) -> None:
    """Starts both clusters, and runs all steps."""
    with contextlib.ExitStack() as stack:
        ours = options.cluster("mirror", COMMON)
        kafka = _format_kafka()
        for member in kafka.members.values():
            stack.enter_context(running(member))
        stack.enter_context(clusters.started(ours)).wait_formed()
        for member in kafka.members.values():
            member.wait_ready()
        kafka.wait_formed()
        move = Move(Side("kafka", kafka), Side("ailurus", ours), Operator(options.bin, ours), stack)
        run_steps([move.fill, move.dry_run, move.create])
        with repeated([*move.writers.background_steps(*WRITTEN), move.amounts.write]):
            run_steps([*[move.kill_brokers] * options.rounds, move.verify_in_use])
        run_steps([move.promote, move.compare, move.resume_groups, move.write_again, move.continue_streams])


class Move:
    """The steps of the suite, in their order. Creating it starts the clients of the source."""

    def __init__(self, source: Side, target: Side, operator: Operator, stack: contextlib.ExitStack) -> None:
        self.source, self.target, self.operator, self._stack = source, target, operator, stack
        self._folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="compat-mirror-")))
        settings = {totals.INPUT: None, totals.OUTPUT: None, TRIMMED: None, TRANSACTIONAL: None, COMPACTED: COMPACTION}
        with concurrent.futures.ThreadPoolExecutor(len(settings)) as pool:
            list(pool.map(lambda topic: source.create(topic, TOPICS[topic], settings[topic]), settings))
        # After the kill of a broker, Kafka can answer EndTxn with UNKNOWN_SERVER_ERROR.
        self._application = stack.enter_context(totals.start(source, self._folder, "replace-thread"))
        source.create(CLEANED, TOPICS[CLEANED], CLEANING, only_on=SURVIVOR)
        self.writers, self.amounts = Writers(source), totals.Amounts(source)
        read = source.partitions(TRIMMED, TRANSACTIONAL, CLEANED)
        self._groups = [Group(f"{protocol}-group", protocol, read) for protocol in ("classic", "consumer")]
        self._kills = 0
        #: The brokers of Kafka that do not run.
        self._dead: list[int] = []
        #: The end of each partition at the promotion.
        self._ends: dict[Partition, int] = {}

    def fill(self) -> None:
        """Gives the source gaps, aborted transactions, log starts inside batches, and groups."""
        self.amounts.write()
        self.writers.write(6, [*WRITTEN[0], CLEANED], [*WRITTEN[1], CLEANED])
        self.source.end_compaction(CLEANED)
        self.source.trim_inside_batch(self.source.partitions(TRIMMED, TRANSACTIONAL))
        self._advance_groups(self.source, 15)
        self.amounts.wait_until_processed(self._application)

    def dry_run(self) -> None:
        """A dry run lists the topics, the groups and the space, and changes nothing."""
        plan = self.operator.mirror("create", MIRROR, "--from", self.source.cluster.bootstrap, "--topics", "*", "--dry-run")
        require_equal("the topics of the dry run", {it["topic"]: it["partitions"] for it in plan["topics"]}, TOPICS)
        require_equal("the groups of the dry run", plan["groups"], len(self._groups) + 1)
        require(all(it["bytes"] for it in plan["topics"]) and plan["needed_bytes"], f"the dry run lacks sizes: {plan}")
        require_equal("the mirrors after a dry run", self.operator.mirror("status"), [])
        require_equal("the topics after a dry run", self.target.topics(), {})

    def create(self) -> None:
        """The copy begins slowly, and clients cannot write to it."""
        self.operator.mirror("create", MIRROR, "--from", self.source.cluster.bootstrap, "--topics", "*", "--limit", SLOW_LIMIT)
        eventually_equal("the copied topics", self.target.topics, TOPICS)
        eventually(lambda: require(self.operator.mirror("status", MIRROR)["total"]["copied_records"], "nothing is copied"))
        probed = Partition(TRIMMED, 0)
        self.target.bounds(probed)
        require_equal("the error of a write to the mirror", self.target.try_write(probed), POLICY_VIOLATION)

    def kill_brokers(self) -> None:
        """Kills a broker on each side, and then all brokers of the target. The copy goes on.

        The broker of Kafka returns only for the next round, so it is missing at the promotion.
        """
        for id in self._dead:
            self.source.cluster.members[id].start()
        self.source.wait_until_in_sync()
        self._dead = [VICTIMS[self._kills % len(VICTIMS)]]
        self._kills += 1
        own = eventually(lambda: self.target.leader(Partition(TRANSACTIONAL, self._kills % len(CODECS))))
        print(f"killing broker {self._dead[0]} of Kafka and broker {own} of Ailurus")
        self.source.cluster.members[self._dead[0]].kill()
        self.target.cluster.members[own].kill()
        eventually(lambda: self.operator.mirror("alter", MIRROR, "--limit", "none"))
        self._wait_for_new_records()
        for member in self.target.cluster.members.values():
            member.kill()
        self.target.cluster.start(self.target.cluster.members)
        self._wait_for_new_records()
        self.target.wait_until_in_sync()

    def verify_in_use(self) -> None:
        """Log starts and committed offsets follow, and `verify` passes while clients write."""
        self._advance_groups(self.source, 5)
        for partition, start in self.source.trim_inside_batch(self.source.partitions(TRIMMED)).items():
            eventually_equal(f"the log start of {partition}", functools.partial(self._start_of_copy, partition), start)
        for group in self._groups:
            group.wait_until_copied(self.target)
        for partition in self.source.partitions(COMPACTED):
            self.source.wait_for_gaps(partition)
        self.operator.wait_until_sound(MIRROR)
        self.operator.verify(MIRROR, set(TOPICS))

    def promote(self) -> None:
        """Stops the clients, and promotes. The promotion itself must copy the last records and commits."""
        self.amounts.wait_until_processed(self._application)
        self._application.stop()
        # The application must find these amounts in the copy.
        self.amounts.write()
        self.writers.write(1, *WRITTEN)
        self._advance_groups(self.source, 3)
        report = self.operator.mirror("promote", MIRROR, "--quiet", "500ms", "--wait", f"{DEADLINE_SECONDS}s")
        require_equal("the promoted topics", {it["topic"] for it in report["topics"]}, set(TOPICS))
        self._ends = {partition: self.source.bounds(partition).end for partition in self.source.partitions(*TOPICS)}
        require_equal("the ends after the promotion", {it: self.target.bounds(it).end for it in self._ends}, self._ends)
        for group in self._groups:
            group.require_copied(self.target)

    def compare(self) -> str:
        """Compares both sides, and checks that they contain the cases that the suite is about."""
        exact = self.source.partitions(TRIMMED, TRANSACTIONAL, CLEANED, totals.INPUT, totals.OUTPUT)
        batches = comparison.compare_batches(self.source, self.target, exact)
        keys = comparison.compare_by_key(self.source, self.target, self.source.partitions(COMPACTED, totals.CHANGELOG))
        for partition in self.source.partitions(TRIMMED, TRANSACTIONAL, COMPACTED, CLEANED):
            copies, codec = self.target.batches(partition), CODECS[partition.number]
            require(any(batch.codec == codec for batch in copies), f"{partition} has no batch with the codec {codec}")
            if partition.topic in (TRIMMED, TRANSACTIONAL):
                require(copies[0].first < self._start_of_copy(partition), f"{partition} does not start inside a batch")
        self.operator.verify(MIRROR, set(TOPICS))
        return f"{batches} batches are equal, and the last records of {keys} keys; rounds of kills: {self._kills}"

    def resume_groups(self) -> None:
        """Each group gets the record after its last commit on the source."""
        self._application = self._stack.enter_context(totals.start(self.target, self._folder, "exit"))
        self._advance_groups(self.target, 2)

    def write_again(self) -> None:
        """New producers with the former transactional ids append to the copy, and lose nothing."""
        writers, partitions = Writers(self.target), self.target.partitions(TRIMMED, TRANSACTIONAL)
        writers.write(3, [TRIMMED], [TRANSACTIONAL])
        for partition in partitions:
            self.target.wait_until_stable(partition)
        for partition, records in self.target.read(partitions).items():
            end, written = self._ends[partition], writers.committed(partition)
            require_equal(f"the new records of {partition}", [record for record in records if record.offset >= end], written)
            require_equal(f"the first new offset of {partition}", written[0].offset, end)
            batches = self.target.batches(partition)
            producers = {batch.producer for batch in batches if batch.first >= end}
            require(min(producers) >= FIRST_NEW_PRODUCER, f"the new producers of {partition} have the ids {producers}")
            epochs = [batch.leader_epoch for batch in batches]
            require_equal(f"the leader epochs of {partition}", epochs, sorted(epochs))

    def continue_streams(self) -> str:
        """The application restores its store from the copy, and adds each amount once."""
        self.amounts.move_to(self.target)
        self.amounts.write()
        self.amounts.wait_until_processed(self._application)
        for partition in self.target.partitions(totals.OUTPUT):
            self.target.wait_until_stable(partition)
        self.amounts.check_sums()
        return f"all {self.amounts.count} sums of Kafka Streams are exact"

    def _advance_groups(self, side: Side, count: int) -> None:
        with concurrent.futures.ThreadPoolExecutor(len(self._groups)) as pool:
            list(pool.map(lambda group: group.advance(side, count), self._groups))

    def _start_of_copy(self, partition: Partition) -> int:
        return self.target.bounds(partition).start

    def _wait_for_new_records(self) -> None:
        """Waits until each partition has copied a record that the source does not have yet."""
        ends = {partition: self.source.bounds(partition).end for partition in self.source.partitions(TRIMMED, TRANSACTIONAL, COMPACTED)}

        def check(partition: Partition) -> None:
            require(self.target.bounds(partition).end > ends[partition], f"the copy of {partition} does not pass offset {ends[partition]}")

        for partition in ends:
            eventually(functools.partial(check, partition))
