"""A producer and a member of a group, with librdkafka, and the check that nothing was lost."""

import collections
import logging
import threading
import time
import typing

from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition  # type: ignore[import-not-found]
from faults.history import Acknowledged, Seen, violations
from faults.implicit import ImplicitAcks

from .control_plane import until

TOPIC, PARTITIONS = "orders", 10


class Traffic:
    """Writes and reads numbered records until `verify` is called."""

    def __init__(self, settings: dict[str, typing.Any]):
        # The addresses of brokers are looked up again and again while their pods are missing.
        self.settings = settings | {"reconnect.backoff.max.ms": 500, "log_level": 2}
        self.settings |= {"socket.connection.setup.timeout.ms": 3000, "topic.metadata.refresh.interval.ms": 2000}
        self.settings |= {"metadata.max.age.ms": 900_000}
        self.acknowledged: dict[int, list[Acknowledged]] = collections.defaultdict(list)
        self.read: dict[int, list[Seen]] = collections.defaultdict(list)
        self.sent, self.stopping = 0, threading.Event()
        self.failures: list[str] = []
        self.acks = ImplicitAcks(printed_level=logging.CRITICAL)
        self.producer = Producer(self.settings | self.acks.settings())
        self.group = Consumer(self.settings | {"group.id": "shop", "auto.offset.reset": "earliest"})
        self.group.subscribe([TOPIC])
        self.thread = threading.Thread(target=self._run, daemon=True)
        self.thread.start()

    def _run(self) -> None:
        while not self.stopping.wait(0.01):
            value = f"1.{self.sent}"
            self.producer.produce(TOPIC, value, partition=self.sent % PARTITIONS, on_delivery=self._delivered)
            self.sent += 1
            self.producer.poll(0)
            self._consume(self.group, self.read)

    def _delivered(self, error: typing.Any, record: typing.Any) -> None:
        if error:
            self.failures.append(str(error))
        else:
            self.acknowledged[record.partition()].append((self.acks.offset(record), record.value().decode()))

    def _consume(self, consumer: typing.Any, into: dict[int, list[Seen]]) -> None:
        for record in consumer.consume(10_000, 0):
            if not record.error():
                into[record.partition()].append((record.offset(), record.value().decode()))
            elif record.error().code() == KafkaError.NOT_COORDINATOR:
                # docs/operations/rolling-restart.md describes this problem of librdkafka.
                consumer.unsubscribe()
                consumer.subscribe([TOPIC])

    def flows(self) -> None:
        """Waits until each partition has acknowledged another record."""
        before = {partition: len(self.acknowledged[partition]) for partition in range(PARTITIONS)}
        until("all partitions take records", lambda: all(len(self.acknowledged[it]) > before[it] for it in before))

    def verify(self) -> int:
        """Stops, compares what the clients saw with the logs, and returns the number of records."""
        self.stopping.set()
        self.thread.join()
        assert self.producer.flush(120) == 0 and not self.failures, f"records were refused: {self.failures[:3]}"
        logs: dict[int, list[Seen]] = collections.defaultdict(list)
        reader = Consumer(self.settings | {"group.id": "shop-check", "enable.auto.commit": False})
        reader.assign([TopicPartition(TOPIC, partition, 0) for partition in range(PARTITIONS)])
        for consumer, into in ((reader, logs), (self.group, self.read)):
            deadline = time.monotonic() + 120
            while (count := sum(len(set(seen)) for seen in into.values())) < self.sent:
                assert time.monotonic() < deadline, f"a consumer has read {count} of {self.sent} records"
                self._consume(consumer, into)
                time.sleep(0.05)
            consumer.close()
        for partition in range(PARTITIONS):
            found = list(violations(logs[partition], self.acknowledged[partition], {"the group": self.read[partition]}))
            assert not found, f"partition {partition}: {found[:3]}"
        return self.sent
