"""Kafka's TransactionalMessageCopier copies a topic while copiers and brokers are killed.

The copiers abort a third of their transactions on purpose. The input contains aborted transactions
too. The output must equal the committed input, partition by partition and in order.
"""

import argparse
import contextlib
import itertools
import pathlib
import re
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent))

from driver import observe, scenarios, tools, transactions  # noqa: E402
from driver.cluster import Cluster  # noqa: E402

#: There is one copier for each partition.
PARTITIONS = 2
#: Records for each partition before each kill. The copiers are usually still busy with them then.
RECORDS_PER_KILL = 200
#: With the copier's batches of 512 bytes, a transaction has several batches in flight.
RECORDS_PER_TRANSACTION, VALUE_BYTES = 20, 100
#: Each round kills one copier and one broker.
ROUNDS, ROUNDS_FULL = 3, 30
#: Long enough for the other brokers to elect new leaders.
DOWN_SECONDS = 2


class Input:
    """The topic that is copied.

    A copier ends when it has copied as many records as its input had offsets. The markers and the
    aborted records also have offsets, so a copier with input to copy runs until it is stopped.
    """

    def __init__(self, cluster: Cluster):
        self._producer = transactions.producer(cluster, "input")
        self.committed: list[list[str]] = [[] for _ in range(PARTITIONS)]

    def extend(self) -> None:
        """Writes an aborted transaction and a committed one."""
        self._write([["aborted"]] * PARTITIONS)
        self._producer.abort_transaction(transactions.CALL_SECONDS)
        first = len(self.committed[0])
        numbers = range(first, first + RECORDS_PER_KILL)
        added = [[f"{partition}:{number}".ljust(VALUE_BYTES) for number in numbers] for partition in range(PARTITIONS)]
        self._write(added)
        self._producer.commit_transaction(transactions.CALL_SECONDS)
        self.committed = [old + new for old, new in zip(self.committed, added)]

    def _write(self, partitions: list[list[str]]) -> None:
        self._producer.begin_transaction()
        for partition, values in enumerate(partitions):
            for value in values:
                self._producer.produce("input", value, partition=partition)
        self._producer.flush(transactions.CALL_SECONDS)


def start_copier(cluster: Cluster, partition: int, in_group: bool) -> scenarios.Program:
    words = ["--broker-list", cluster.bootstrap, "--input-topic", "input", "--output-topic", "output", "--input-partition", partition]
    words += ["--consumer-group", "copiers", "--transactional-id", f"copier-{partition}", "--transaction-size", RECORDS_PER_TRANSACTION]
    words += ["--enable-random-aborts", *(["--group-mode", "--use-group-metadata"] if in_group else [])]
    name = f"copier.{'group' if in_group else 'assigned'}.copier-{partition}"
    return scenarios.Program(name, "java", "org.apache.kafka.tools.TransactionalMessageCopier", *words)


def restart_if_finished(copier: scenarios.Program) -> None:
    """A member of a group ends if it gets no partition with records to copy."""
    if copier.has_finished():
        copier.start()


class Progress:
    """Notices the commits of a copier, and keeps it running. Each run counts from zero."""

    def __init__(self, copier: scenarios.Program):
        self._copier, self._count = copier, 0
        self.has_advanced()

    def has_advanced(self) -> bool:
        """Returns whether the copier has committed since the last call."""
        has_finished = self._copier.has_finished()
        count = int(["0", *re.findall(r'"totalProcessed":(\d+),', self._copier.output())][-1])
        previous, self._count = self._count, 0 if has_finished else count
        if has_finished:
            self._copier.start()
        return count > previous


def make_busy(source: Input, copiers: list[scenarios.Program]) -> None:
    """Adds input, and waits until a copier commits."""
    watched = [Progress(copier) for copier in copiers]
    source.extend()
    observe.until("a copier commits", lambda: any(progress.has_advanced() for progress in watched), interval=0.01)


def compare(who: str, found: list[list[str]], expected: list[list[str]]) -> None:
    for partition in range(PARTITIONS):
        for position, (value, wanted) in enumerate(itertools.zip_longest(found[partition], expected[partition], fillvalue="nothing")):
            if value != wanted:
                raise tools.Failed(f"{who} found {value.strip()} instead of {wanted.strip()} as record {position} of partition {partition}")


def copy(cluster: Cluster, options: argparse.Namespace, in_group: bool) -> str:
    for topic in ("input", "output"):
        scenarios.create(cluster, topic, PARTITIONS)
    source, rounds = Input(cluster), ROUNDS_FULL if options.full else ROUNDS
    source.extend()
    with contextlib.ExitStack() as stack:
        reader = stack.enter_context(transactions.Reader(cluster, "output"))
        copiers = [stack.enter_context(start_copier(cluster, partition, in_group)) for partition in range(PARTITIONS)]
        for turn in range(rounds):
            make_busy(source, copiers)
            scenarios.kill_broker(cluster, turn, "output", DOWN_SECONDS if len(cluster.members) > 1 else 0)
            victim = turn % PARTITIONS
            make_busy(source, copiers if in_group else [copiers[victim]])
            copiers[victim].kill()
            if not in_group:
                # This copier asks for stable offsets before it fences its predecessor. It would
                # wait until the open transaction has timed out.
                transactions.producer(cluster, f"copier-{victim}")
            copiers[victim].start()

        def is_complete() -> bool:
            for copier in copiers:
                restart_if_finished(copier)
            return all(len(found) >= len(wanted) for found, wanted in zip(reader.values(), source.committed))

        try:
            observe.until("all records are copied", is_complete, 30 * rounds, 0.2)
        except tools.Failed as failure:
            print(failure)  # The comparison names the first record that is missing.
            compare("the concurrent reader", reader.values(), source.committed)
            raise
        for partition, copier in enumerate(copiers):
            copier.kill()
            transactions.producer(cluster, f"copier-{partition}")
        compare("the concurrent reader", reader.finish(), source.committed)
    compare("a later reader", transactions.read_committed(cluster, "output"), source.committed)
    return f"{sum(map(len, source.committed))} records copied once and in order, {rounds} kills of brokers and {rounds} of copiers"


if __name__ == "__main__":
    tools.run(sys.stdout, sys.executable, "-m", "unittest", "discover", pathlib.Path(__file__).parent)
    scenarios.main(
        "copier",
        {
            "assigned": lambda cluster, options: copy(cluster, options, in_group=False),
            "group": lambda cluster, options: copy(cluster, options, in_group=True),
        },
    )
