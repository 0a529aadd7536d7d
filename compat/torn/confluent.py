"""The workers that use librdkafka. The only argument is the JSON of a `workers.Job`.

A worker prints the events of `history.py`. It ends after an error, and is then started again.
"""

import contextlib
import faulthandler
import itertools
import json
import os
import random
import signal
import sys
import time
import types
import typing

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, Message, Producer, TopicPartition

JOB = types.SimpleNamespace(**json.loads(sys.argv[1]))
SETTINGS = {
    "bootstrap.servers": JOB.bootstrap,
    "client.id": f"torn-{JOB.name}",
    "socket.timeout.ms": JOB.request_ms,
    "reconnect.backoff.max.ms": 1000,
    "enable.metrics.push": False,
    "log_level": 2,
}
COPIES_MAX = 200
#: A worker whose client blocks for longer prints its stack and ends, long after its transaction.
BLOCKED_SECONDS_MAX = 3 * JOB.transaction_ms // 1000
#: The key of all records. It makes them large enough to fill several segments in a long run.
PADDING = bytes(200)

#: A topic, a partition and a value.
Record = tuple[str, int, str]


class Restart(Exception):
    """The worker cannot safely continue with its producer."""


def write() -> None:
    """Writes transactions to random partitions of the source."""
    producer = initialize()
    for name in names():
        records = [("source", random.randrange(JOB.partitions), f"{name}/{index}") for index in range(random.randint(2, 8))]
        transact(producer, name, records, lambda: None)


def copy() -> None:
    """Copies the source to the sink as a member of a group, with its offsets in the transactions."""
    producer = initialize()
    with contextlib.closing(Member()) as member:
        for name in names():
            inputs = member.take()
            records = [("sink", each.partition(), f"{name}/{index} {each.value().decode()}") for index, each in enumerate(inputs)]
            if not transact(producer, name, records, lambda: member.send_offsets(producer)):
                member.rewind()


def read() -> None:
    """Reads both topics with read_committed."""
    consumer = new_consumer({"group.id": "reader", "auto.offset.reset": "error"})
    consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING) for topic in ("source", "sink") for partition in range(JOB.partitions)])
    while True:
        found = filter(is_record, consumer.consume(1000, JOB.pace_ms / 4000))
        if seen := [(f"{each.topic()}-{each.partition()}", each.offset(), each.value().decode()) for each in found]:
            say(event="read", process=JOB.process, records=seen)


class Member:
    """A member of a classic group, and the records of its current transaction."""

    def __init__(self) -> None:
        session = {"session.timeout.ms": JOB.session_ms, "heartbeat.interval.ms": JOB.session_ms // 8}
        self.consumer = new_consumer({"group.id": JOB.group, "auto.offset.reset": "earliest", "partition.assignment.strategy": "range", **session})
        self.inputs: list[Message] = []
        self.generation = None
        self.consumer.subscribe(["source"], on_assign=self._on_assign, on_revoke=lambda *_: self.inputs.clear())

    def _on_assign(self, *_: object) -> None:
        # Asked later, a member that was removed would name no generation, which no broker can fence.
        self.generation = self.consumer.consumer_group_metadata()

    def take(self) -> list[Message]:
        """Waits for the records of the next transaction, which are all of one generation."""
        self.inputs.clear()
        while len(self.inputs) < COPIES_MAX:
            signal.alarm(BLOCKED_SECONDS_MAX)
            found = self.consumer.poll(0 if self.inputs else 1)
            if found is None and self.inputs:
                break
            # After some errors, librdkafka does not repeat an OffsetFetch (its issue 5586).
            if found is not None and found.error():
                raise Restart(found.error())
            if found is not None:
                self.inputs.append(found)
        return self.inputs

    def send_offsets(self, producer: Producer) -> None:
        ends = {each.partition(): each.offset() + 1 for each in self.inputs}
        offsets = [TopicPartition("source", partition, end) for partition, end in ends.items()]
        producer.send_offsets_to_transaction(offsets, self.generation)

    def rewind(self) -> None:
        for partition, first in {each.partition(): each.offset() for each in reversed(self.inputs)}.items():
            self.consumer.seek(TopicPartition("source", partition, first))

    def close(self) -> None:
        self.consumer.close()


def initialize() -> Producer:
    # Records wait for `flush`, so a step has one batch per partition. With two, librdkafka would
    # report no offset for the first one if its request failed and the next one succeeded.
    batching = {"linger.ms": JOB.transaction_ms - 1}
    producer = Producer(SETTINGS | batching | {"transactional.id": JOB.name, "transaction.timeout.ms": JOB.transaction_ms})
    say(event="start", process=JOB.process, id=JOB.name, group=JOB.group)
    producer.init_transactions()
    say(event="ready", process=JOB.process)
    return producer


def transact(producer: Producer, name: str, records: list[Record], send_offsets: typing.Callable[[], None]) -> bool:
    """Writes the records in two steps, so that a late request can fall between them. Returns whether
    the transaction was committed.
    """
    signal.alarm(BLOCKED_SECONDS_MAX)
    producer.begin_transaction()
    say(event="begin", process=JOB.process, transaction=name, records=[(f"{topic}-{partition}", value) for topic, partition, value in records])
    middle = len(records) // 2
    offsets = produce(producer, records[:middle]) + produce(producer, records[middle:])
    began = time.monotonic()
    send_offsets()  # also before an abort, which must discard them
    commit = random.random() >= JOB.abort_rate
    if commit:
        say(event="commit", transaction=name, offsets=offsets)
        producer.commit_transaction()
    else:
        producer.abort_transaction()
    say(event="end", transaction=name, committed=commit)
    if not JOB.keeps_epoch and time.monotonic() - began >= JOB.request_ms / 2000:
        raise Restart("a request may still be on its way, so the next transaction needs a new epoch")
    return commit


def produce(producer: Producer, records: list[Record]) -> list[int]:
    """Returns the offsets at which the records were acknowledged."""
    reports: list[Message] = []
    for topic, partition, value in records:
        producer.produce(topic, value, PADDING, partition, on_delivery=lambda _, report: reports.append(report))
    producer.flush()
    for report in reports:
        if report.error():
            raise Restart(report.error())
    time.sleep(random.uniform(0, JOB.pace_ms / 1000))
    offsets = {report.value().decode(): report.offset() for report in reports}
    return [offsets[value] for _, _, value in records]


def new_consumer(settings: dict[str, object]) -> Consumer:
    fetching = {"isolation.level": "read_committed", "enable.auto.commit": False, "fetch.wait.max.ms": JOB.pace_ms // 2}
    return Consumer(SETTINGS | fetching | settings)


def is_record(message: Message) -> bool:
    """Logs an error. The client recovers from errors by itself."""
    if message.error():
        log(message.error())
    return not message.error()


def names() -> typing.Iterator[str]:
    return (f"{JOB.process}/{number}" for number in itertools.count())


def say(**event: object) -> None:
    """Appends an event to the history with a single write."""
    os.write(sys.stdout.fileno(), f"{json.dumps(event)}\n".encode())


def log(text: object) -> None:
    print(JOB.process, time.strftime("%Y/%m/%d %H:%M:%S"), text, file=sys.stderr)


if __name__ == "__main__":
    faulthandler.register(signal.SIGALRM, chain=True)
    try:
        {"writer": write, "copier": copy, "reader": read}[JOB.role]()
    # After a fatal error, the client raises it in a callback, which Python reports as a SystemError.
    except (KafkaException, Restart, SystemError) as error:
        log(error.__cause__ or error)
        os._exit(0)  # the destructor of the producer would wait for its requests
