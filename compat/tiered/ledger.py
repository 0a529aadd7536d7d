"""Producers that note each acknowledged record, and a consumer that compares the log with the notes."""

import concurrent.futures
import contextlib
import dataclasses
import hashlib
import itertools
import threading
import time
import typing
from collections.abc import Callable, Iterator

from confluent_kafka import (  # type: ignore[import-not-found]
    Consumer,
    KafkaError,
    KafkaException,
    Producer,
    TopicPartition,
)
from driver import observe, tools

TOPIC, PARTITIONS = "tiered", range(3)
COMMITTED, UNCOMMITTED = "read_committed", "read_uncommitted"
#: The codec of each producer, and the steps in each of its transactions. 0 stands for none. The long
#: transactions span several segments.
WRITERS = {"none": 0, "gzip": 0, "lz4": 0, "snappy": 1, "zstd": 8}
STEP_RECORDS, STEP_SECONDS = 12, 0.04
DEADLINE_SECONDS = 90
CLIENT = {"log_level": 0, "reconnect.backoff.max.ms": 200, "retry.backoff.ms": 20, "retry.backoff.max.ms": 200}


@dataclasses.dataclass(frozen=True)
class Record:
    """An acknowledged record. Its key is `WRITER:NUMBER`, and its value is a function of the key."""

    offset: int
    key: str
    timestamp: int


def value_of(key: str) -> bytes:
    """Returns 400 bytes that compress to about a half."""
    return hashlib.shake_128(key.encode()).digest(200) * 2


class Ledger:
    """The records that the topic must contain."""

    def __init__(self, bootstrap: str, settings: dict[str, object] | None = None, writers: dict[str, int] = WRITERS) -> None:
        self.settings: dict[str, object] = {**CLIENT, **(settings or {}), "bootstrap.servers": bootstrap}
        self.acknowledged: dict[int, list[Record]] = {partition: [] for partition in PARTITIONS}
        self.aborted: set[str] = set()
        #: The keys of records whose delivery failed. They may exist in an aborted transaction.
        self.unconfirmed: set[str] = set()
        self.writers = [Writer(self, codec, steps) for codec, steps in writers.items()]

    def restart_writers(self, writers: dict[str, int]) -> None:
        """Replaces the producers with new ones, which use the current `settings` and continue the keys."""
        keys = [record.key for records in self.acknowledged.values() for record in records] + list(self.unconfirmed)
        first = 1 + max((int(key.partition(":")[2]) for key in keys), default=-1)
        self.writers = [Writer(self, codec, steps) for codec, steps in writers.items()]
        for writer in self.writers:
            writer.sent = first

    @contextlib.contextmanager
    def writing(self) -> Iterator[None]:
        """Runs all producers before, during and after the `with` block."""
        stop = threading.Event()
        with concurrent.futures.ThreadPoolExecutor(len(self.writers)) as pool:
            running = [pool.submit(writer.run, stop) for writer in self.writers]
            try:
                self.wait_for_progress()
                yield
                self.wait_for_progress()
            finally:
                stop.set()
                for each in running:
                    each.result()

    def wait_for_progress(self) -> None:
        """Waits until each producer has completed two more rounds: a commit and an abort, if it has transactions."""
        goals = [(writer, writer.rounds + 2) for writer in self.writers]
        observe.until("all producers make progress", lambda: all(writer.rounds >= goal for writer, goal in goals))

    def records(self, partition: int, start: int = 0) -> list[Record]:
        """Returns the acknowledged records from `start` on, by offset."""
        return sorted((record for record in self.acknowledged[partition] if record.offset >= start), key=lambda record: record.offset)

    def check(self, starts: dict[int, int], levels: tuple[str, ...] = (COMMITTED, UNCOMMITTED)) -> None:
        """Reads from these offsets to the end, and fails unless exactly the expected records arrive."""
        for level in levels:
            hidden, optional = (self.aborted, set()) if level == COMMITTED else (set(), self.unconfirmed)
            expected = {partition: [it for it in self.records(partition, start) if it.key not in hidden] for partition, start in starts.items()}
            ends = {partition: records[-1].offset + 1 if records else 0 for partition, records in expected.items()}
            for partition, records in self._read(level, starts, ends).items():
                where = f"partition {partition} from offset {starts[partition]} with {level}"
                for wanted, found in itertools.zip_longest(expected[partition], (it for it in records if it.key not in optional)):
                    if wanted != found:
                        raise tools.Failed(f"{where}: expected {wanted}, but read {found}")
                _check_order(where, records)

    def _read(self, level: str, starts: dict[int, int], ends: dict[int, int]) -> dict[int, list[Record]]:
        """Reads each partition until it ends at or after its offset in `ends`. An earlier end is
        possible while the marker of a transaction is on its way.
        """
        settings = {"group.id": "unused", "enable.auto.commit": False, "auto.offset.reset": "error", "check.crcs": True}
        settings |= {"isolation.level": level, "enable.partition.eof": True, "fetch.wait.max.ms": 20, "fetch.error.backoff.ms": 50}
        found: dict[int, list[Record]] = {partition: [] for partition in starts}
        unfinished, deadline = set(starts), time.monotonic() + DEADLINE_SECONDS
        with contextlib.closing(Consumer(self.settings | settings)) as consumer:
            consumer.assign([TopicPartition(TOPIC, partition, start) for partition, start in starts.items()])
            while unfinished:
                if time.monotonic() > deadline:
                    last = {partition: found[partition][-1:] for partition in unfinished}
                    raise tools.Failed(f"a consumer with {level} did not get from {starts} to {ends}; its last records are {last}")
                for message in consumer.consume(1000, 0.02):
                    if not message.error():
                        found[message.partition()].append(_parse(message))
                    elif message.error().code() != KafkaError._PARTITION_EOF:
                        raise tools.Failed(f"a consumer with {level} from {starts} got {message.error()}")
                    elif message.offset() >= ends[message.partition()]:
                        unfinished.discard(message.partition())
        return found


class Writer:
    """An idempotent producer. If it has transactions, it aborts every second one."""

    def __init__(self, ledger: Ledger, codec: str, transaction_steps: int) -> None:
        self.ledger, self.name, self.transaction_steps = ledger, codec, transaction_steps
        self.sent, self.rounds = 0, 0
        # Only `flush` sends, so a step has one batch per partition. With two, librdkafka would
        # report no offset for the first one if its request failed and the next one succeeded.
        settings = {"enable.idempotence": True, "compression.type": codec, "linger.ms": 5000}
        self.producer = Producer(ledger.settings | settings | ({"transactional.id": codec} if transaction_steps else {}))
        if transaction_steps:
            self.producer.init_transactions(DEADLINE_SECONDS)

    def run(self, stop: threading.Event) -> None:
        """Writes until `stop` is set. Afterwards, the outcome of each record is known."""
        while not stop.is_set():
            if self.transaction_steps:
                self._transact()
            elif not self.ledger.unconfirmed.isdisjoint(self._step()):
                raise tools.Failed(f"the producer {self.name} could not deliver a record")
            self.rounds += 1

    def _transact(self) -> None:
        first = self.sent
        self.producer.begin_transaction()
        try:
            for _ in range(self.transaction_steps):
                self._step()
            if self.rounds % 2 == 0:
                return retry(self.producer.commit_transaction)
        except KafkaException as failure:
            # In a transaction that must be aborted, `produce` fails with _STATE.
            if not failure.args[0].txn_requires_abort() and failure.args[0].code() != KafkaError._STATE:
                raise
        retry(self.producer.abort_transaction)
        self.ledger.aborted.update(self._keys(first))

    def _step(self) -> list[str]:
        """Writes some records to each partition, waits for the outcome, and returns their keys."""
        first = self.sent
        for number in range(first, first + STEP_RECORDS):
            key = f"{self.name}:{number}"
            # Timestamps do not rise with offsets, so that a search by time cannot rely on that.
            timestamp = int(time.time() * 1000) - number * 37 % 200
            self.producer.produce(TOPIC, value_of(key), key, number % len(PARTITIONS), timestamp=timestamp, on_delivery=self._note)
            self.sent += 1
        if self.producer.flush(DEADLINE_SECONDS):
            raise tools.Failed(f"the producer {self.name} got no answer within {DEADLINE_SECONDS} s")
        time.sleep(STEP_SECONDS)
        return self._keys(first)

    def _keys(self, first: int) -> list[str]:
        return [f"{self.name}:{number}" for number in range(first, self.sent)]

    def _note(self, error: object, message: typing.Any) -> None:
        if error:
            print(f"{message.key().decode()} was not delivered: {error}")
            self.ledger.unconfirmed.add(message.key().decode())
        else:
            self.ledger.acknowledged[message.partition()].append(_parse(message))


def retry(call: Callable[[float], None]) -> None:
    """Repeats a call of a transactional producer while its error is retriable."""
    deadline = time.monotonic() + DEADLINE_SECONDS
    while True:
        try:
            return call(DEADLINE_SECONDS)
        except KafkaException as failure:
            if not failure.args[0].retriable() or time.monotonic() > deadline:
                raise


def _parse(message: typing.Any) -> Record:
    record = Record(message.offset(), message.key().decode(), message.timestamp()[1])
    if message.value() != value_of(record.key):
        raise tools.Failed(f"{record} in partition {message.partition()} has a wrong value")
    return record


def _check_order(where: str, records: list[Record]) -> None:
    latest: dict[str, int] = {}
    for record in records:
        writer, number = record.key.split(":")
        if int(number) <= latest.get(writer, -1):
            raise tools.Failed(f"{where}: {record} follows number {latest[writer]} of its producer")
        latest[writer] = int(number)
