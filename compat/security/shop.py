"""The application of docs/operations/securing-a-cluster.md, with librdkafka."""

import collections
import contextlib
import itertools
import logging
import threading
import time
import typing

from confluent_kafka import Consumer, KafkaError, Producer

from driver import observe, tools
from history import Seen, violations
from implicit import ImplicitAcks

TOPIC, GROUP, PARTITIONS = "orders", "billing", 3
RECORDS_PER_SECOND = 100
#: librdkafka reports these errors while a broker restarts, and handles them itself.
HARMLESS = {KafkaError._TRANSPORT, KafkaError._ALL_BROKERS_DOWN}


class Shop:
    """An idempotent producer and a member of a group, and the records that they have seen."""

    def __init__(self):
        self._numbers = itertools.count()
        #: By partition.
        self._acknowledged: dict[int, list[Seen]] = collections.defaultdict(list)
        self._read: dict[int, list[Seen]] = collections.defaultdict(list)
        self._errors: list[str] = []
        self._acks = ImplicitAcks(printed_level=logging.CRITICAL)
        #: The longest time that a record has waited for its acknowledgement.
        self.wait_seconds_max = 0.0

    @contextlib.contextmanager
    def running(self, settings: dict[str, str]) -> typing.Iterator[None]:
        """Runs both clients during the `with` block, and then stops them in an orderly way."""
        settings = settings | {"error_cb": self._on_error, "reconnect.backoff.max.ms": 1000, "log_level": 0}
        stop = threading.Event()
        threads = [threading.Thread(target=client, args=(settings, stop), daemon=True) for client in (self._write, self._consume)]
        for thread in threads:
            thread.start()
        try:
            self.await_progress()
            yield
            self.await_progress()
        finally:
            stop.set()
        for thread in threads:
            thread.join()
        self._check()

    def await_progress(self) -> None:
        """Waits until a new record of each partition has been written and read."""
        ends = {partition: len(self._acknowledged[partition]) for partition in range(PARTITIONS)}
        for partition, end in ends.items():
            has_read = lambda: self._check() or any(offset > end for offset, _ in self._read[partition][-1:])
            observe.until(f"the shop writes and reads partition {partition}", has_read)

    def judge(self, log: dict[int, list[Seen]]) -> int:
        """Compares the records of the topic with those that the clients have seen, and returns
        their number.
        """
        for partition in range(PARTITIONS):
            for violation in violations(log[partition], self._acknowledged[partition], {GROUP: self._read[partition]}):
                raise tools.Failed(f"partition {partition}: {violation}")
        stored, sent = sum(map(len, log.values())), next(self._numbers)
        if stored != sent:
            raise tools.Failed(f"{sent} records were sent, and the topic has {stored}")
        return stored

    def _check(self) -> None:
        if self._errors:
            raise tools.Failed(f"the shop got {len(self._errors)} errors, first: {self._errors[0]}")

    def _on_error(self, error: KafkaError) -> None:
        if error.code() not in HARMLESS:
            self._errors.append(str(error))

    def _on_delivery(self, error: KafkaError | None, record: typing.Any) -> None:
        if error:
            return self._errors.append(str(error))
        self._acknowledged[record.partition()].append((self._acks.offset(record), record.value().decode()))
        self.wait_seconds_max = max(self.wait_seconds_max, record.latency())

    def _write(self, settings: dict[str, object], stop: threading.Event) -> None:
        producer = Producer(settings | self._acks.settings())
        while not stop.is_set():
            number = next(self._numbers)
            producer.produce(TOPIC, f"1.{number}", partition=number % PARTITIONS, on_delivery=self._on_delivery)
            producer.poll(0)
            time.sleep(1 / RECORDS_PER_SECOND)
        producer.flush(60)

    def _consume(self, settings: dict[str, object], stop: threading.Event) -> None:
        # After its first start, the consumer must find committed offsets.
        reset = "error" if any(self._read.values()) else "earliest"
        with contextlib.closing(Consumer(settings | {"group.id": GROUP, "auto.offset.reset": reset})) as consumer:
            consumer.subscribe([TOPIC])
            while not stop.is_set():
                for record in consumer.consume(1000, 0.1):
                    if not record.error():
                        self._read[record.partition()].append((record.offset(), record.value().decode()))
                    elif record.error().code() == KafkaError.NOT_COORDINATOR:  # see rolling-restart.md
                        consumer.unsubscribe()
                        consumer.subscribe([TOPIC])
                    else:
                        self._on_error(record.error())
