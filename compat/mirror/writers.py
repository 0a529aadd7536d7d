"""Producers of librdkafka for all codecs. The codec with the number `n` writes to partition `n`."""

import concurrent.futures
import contextlib
import functools
import hashlib
import threading
import typing
from collections.abc import Callable, Iterator, Sequence

from confluent_kafka import KafkaException, Producer  # type: ignore[import-not-found]
from driver.checks import require

from .checks import DEADLINE_SECONDS
from .logs import CODECS
from .side import Partition, Record, Side, record_of

BATCH_RECORDS = 10
#: Half of the records of a batch have one of these few keys, so compaction leaves gaps in batches.
REPEATED_KEYS = 7
#: Of so many steps, one has only repeated keys, so compaction also removes whole batches.
REPEAT_PERIOD = 4
ABORT_PERIOD = 3
TOMBSTONE_PERIOD = 13
PAUSE_SECONDS = 1


class Writer:
    """A producer for one partition of several topics. Each step writes one batch to each topic.

    A transactional writer has one transaction for each step, and aborts some of them.
    """

    def __init__(self, side: Side, codec: str, is_transactional: bool) -> None:
        self.partition = CODECS.index(codec)
        self._name = f"{codec}-{'transactional' if is_transactional else 'idempotent'}"
        self._is_transactional, self._steps = is_transactional, 0
        # Only `flush` sends a batch.
        own = {"compression.type": codec, "enable.idempotence": True, "linger.ms": 10_000}
        own |= {"transactional.id": self._name, "transaction.timeout.ms": 600_000} if is_transactional else {}
        self._producer = Producer(side.settings | own)
        #: The acknowledged records that consumers with `read_committed` must get.
        self.committed: list[tuple[Partition, Record]] = []
        self._reports: list[tuple[typing.Any, typing.Any]] = []
        if is_transactional:
            self._producer.init_transactions(DEADLINE_SECONDS)

    def step(self, topics: Sequence[str]) -> None:
        """Writes a batch to each topic, and ends the transaction. Fails if a record is refused."""
        self.begin(topics)
        if self._is_transactional and self._steps % ABORT_PERIOD == 2:
            self._producer.abort_transaction(DEADLINE_SECONDS)
            return
        if self._is_transactional:
            self._producer.commit_transaction(DEADLINE_SECONDS)
        self.committed += [(Partition(it.topic(), it.partition()), record_of(it)) for _, it in self._reports]

    def begin(self, topics: Sequence[str]) -> None:
        """Writes a batch to each topic, and leaves the transaction open."""
        self._steps += 1
        self._reports.clear()
        if self._is_transactional:
            self._producer.begin_transaction()
        for topic in topics:
            for number in range(self._steps * BATCH_RECORDS, (self._steps + 1) * BATCH_RECORDS):
                key, value = self._content(number)
                headers = [("number", str(number))]
                self._producer.produce(topic, value, key, self.partition, headers=headers, on_delivery=lambda *it: self._reports.append(it))
        require(self._producer.flush(DEADLINE_SECONDS) == 0, f"the records of {self._name} are not acknowledged")
        if errors := [error for error, _ in self._reports if error is not None]:
            raise KafkaException(errors[0])

    def step_despite_faults(self, topics: Sequence[str]) -> None:
        """Like `step`, but aborts a transaction that the death of a broker has spoiled."""
        try:
            self.step(topics)
        except KafkaException as failure:
            if not self._is_transactional or failure.args[0].fatal():
                raise
            print(f"{self._name} aborts after {failure}")
            self._producer.abort_transaction(DEADLINE_SECONDS)

    def _content(self, number: int) -> tuple[str, bytes | None]:
        is_repeated = number % 2 == 0 or self._steps % REPEAT_PERIOD == 1
        key = f"repeated-{number % REPEATED_KEYS}" if is_repeated else f"{self._name}-{number}"
        # librdkafka compresses a batch only if it shrinks.
        value = hashlib.shake_128(f"{self._name}-{number}".encode()).hexdigest(40).encode() * 3
        return key, None if number % TOMBSTONE_PERIOD == 0 else value


class Writers:
    """An idempotent and a transactional writer for each codec."""

    def __init__(self, side: Side) -> None:
        with concurrent.futures.ThreadPoolExecutor(len(CODECS)) as pool:
            self._pairs = list(pool.map(lambda codec: (Writer(side, codec, False), Writer(side, codec, True)), CODECS))

    def write(self, steps: int, plain: Sequence[str], transactional: Sequence[str]) -> None:
        """Lets the idempotent writers write to the topics `plain`, and the others to `transactional`."""

        def write_pair(pair: tuple[Writer, Writer]) -> None:
            for _ in range(steps):
                pair[0].step(plain)
                pair[1].step(transactional)

        with concurrent.futures.ThreadPoolExecutor(len(CODECS)) as pool:
            list(pool.map(write_pair, self._pairs))

    def background_steps(self, plain: Sequence[str], transactional: Sequence[str]) -> list[Callable[[], None]]:
        """Returns a step of each writer for `repeated`."""
        pairs = [(writer, topics) for pair in self._pairs for writer, topics in zip(pair, (plain, transactional))]
        return [functools.partial(writer.step_despite_faults, topics) for writer, topics in pairs]

    def committed(self, partition: Partition) -> list[Record]:
        """Returns the records that these writers have committed to a partition, in order."""
        return sorted(record for writer in self._pairs[partition.number] for place, record in writer.committed if place == partition)


@contextlib.contextmanager
def repeated(steps: list[Callable[[], None]]) -> Iterator[None]:
    """Repeats each step in its own thread for the duration of the `with` block."""
    is_ending = threading.Event()

    def repeat(step: Callable[[], None]) -> None:
        while not is_ending.wait(PAUSE_SECONDS):
            step()

    with concurrent.futures.ThreadPoolExecutor(len(steps)) as pool:
        threads = [pool.submit(repeat, step) for step in steps]
        try:
            yield
        finally:
            is_ending.set()
    for thread in threads:
        thread.result()
