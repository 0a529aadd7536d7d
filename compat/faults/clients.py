"""The clients that write and read while a cluster fails or changes, and what they have seen."""

import collections
import contextlib
import dataclasses
import json
import subprocess
import sys
import threading
import typing

from confluent_kafka import Consumer, TopicPartition

from driver import observe, tools
from history import Acknowledged, Seen, violations

KINDS = ["librdkafka", "franz-go", "java"]


class Client:
    """A process that prints the events of Kafka's VerifiableProducer or VerifiableConsumer."""

    def __init__(self, name: str, command: list[object], writes: bool = True, reads: bool = True):
        self.name, self.writes, self.reads = name, writes, reads
        #: By partition.
        self.acknowledged: dict[int, list[Acknowledged]] = collections.defaultdict(list)
        self.read: dict[int, list[Seen]] = collections.defaultdict(list)
        self.errors: list[str] = []
        #: Errors that the consumer has returned to the application.
        self.read_errors: list[str] = []
        with (tools.LOGS / f"{name}.log").open("w") as log:
            self.child = subprocess.Popen(list(map(str, command)), stdout=subprocess.PIPE, stderr=log, text=True)
        self.listener = threading.Thread(target=self._listen, daemon=True)
        self.listener.start()

    def _listen(self) -> None:
        # The last line of a killed client may be incomplete.
        for event in (json.loads(line) for line in self.child.stdout if line.startswith("{") and line.endswith("}\n")):
            if event["name"] == "producer_send_success":
                self.acknowledged[event["partition"]].append((event["offset"], event["value"]))
            elif event["name"] == "record_data":
                self.read[event["partition"]].append((event["offset"], event["value"]))
            elif event["name"] == "producer_send_error":
                self.errors.append(event["message"])
            elif event["name"] == "consumer_error":
                self.read_errors.append(event["message"])

    def last_offset(self, partition: int) -> int:
        """Returns the offset of the last acknowledgement that has one."""
        return next(offset for offset, _ in reversed(self.acknowledged[partition]) if offset is not None)

    def check(self) -> None:
        """Fails if the client has ended, or has given up a record."""
        if self.errors:
            raise tools.Failed(f"{self.name} could not write {len(self.errors)} records: {self.errors[0]}")
        if self.child.poll() is not None:
            raise tools.Failed(f"{self.name} ended with {self.child.returncode}")


@dataclasses.dataclass
class Load:
    """The clients of one topic. The names of their logs begin with `name`."""

    name: str
    bootstrap: str
    topic: str
    #: Records per second of each producer.
    per_second: int = 100
    #: Time after which the clients notice new partitions. The default is that of the clients.
    metadata_age_ms: int = 300_000
    clients: list[Client] = dataclasses.field(default_factory=list)

    def start(self, kind: str) -> None:
        """Starts the producer and the consumer of one of `KINDS`."""
        if kind == "java":
            return self._start_java()
        programs = {"librdkafka": [sys.executable, tools.COMPAT / "faults" / "confluent.py"], "franz-go": [tools.CACHE / "franz-load"]}
        words = [self.bootstrap, self.topic, self.per_second, self.metadata_age_ms]
        self.clients.append(Client(f"{self.name}.{kind}", programs[kind] + words))

    def until_written(self, partitions: int) -> None:
        """Waits until each producer has written to each partition: more records than the few whose
        acknowledgements may have been on their way.
        """
        writers = [client for client in self.clients if client.writes]
        before = {(client, partition): len(client.acknowledged[partition]) for client in writers for partition in range(partitions)}
        for (client, partition), count in before.items():
            has_written = lambda: client.check() or len(client.acknowledged[partition]) > count + 3
            observe.until(f"{client.name} writes to partition {partition}", has_written)

    def until_read(self, partitions: int) -> None:
        """Waits until each consumer has read everything that was acknowledged so far."""
        writers = [client for client in self.clients if client.writes]
        lasts = [max(client.last_offset(partition) for client in writers) for partition in range(partitions)]
        for partition, last in enumerate(lasts):
            for client in (client for client in self.clients if client.reads):
                has_read = lambda: client.check() or any(offset >= last for offset, _ in client.read[partition][-1:])
                observe.until(f"{client.name} reads partition {partition}", has_read)

    def judge(self, partitions: int) -> int:
        """Compares the logs with the records that the ended clients have seen. Returns the number
        of records.
        """
        logs = self._read_logs(partitions)
        for partition, log in enumerate(logs):
            acknowledged = [seen for client in self.clients for seen in client.acknowledged[partition]]
            for violation in violations(log, acknowledged, {client.name: client.read[partition] for client in self.clients}):
                raise tools.Failed(f"partition {partition}: {violation}")
        return sum(map(len, logs))

    def _read_logs(self, partitions: int) -> list[list[Seen]]:
        starts = [TopicPartition(self.topic, partition, 0) for partition in range(partitions)]
        logs: list[list[Seen]] = [[] for _ in starts]

        def has_all() -> bool:
            for record in (record for record in consumer.consume(100_000, 0.1) if not record.error()):
                logs[record.partition()].append((record.offset(), record.value().decode()))
            return all(log and log[-1][0] >= end - 1 for log, end in zip(logs, ends))

        settings = {"bootstrap.servers": self.bootstrap, "group.id": "judge", "enable.auto.commit": False, "log_level": 0}
        with contextlib.closing(Consumer(settings)) as consumer:
            ends = [observe.until("the end of the log", lambda: consumer.get_watermark_offsets(start, 5))[1] for start in starts]
            consumer.assign(starts)
            observe.until("the logs are read", has_all, 90 * partitions)
        return logs

    def _start_java(self) -> None:
        # Unlike the producer that it wraps, VerifiableProducer does not retry by default.
        retrying = {"enable.idempotence": "true", "retries": 2**31 - 1}
        load = ["--throughput", self.per_second, "--max-messages", 720_000, "--value-prefix", 3, "--repeating-keys", 1000]
        member = ["--group-id", "java", "--verbose", "--enable-autocommit", "--session-timeout", 10_000]
        self.clients.append(Client(f"{self.name}.java-producer", self._java("VerifiableProducer", retrying) + load, reads=False))
        self.clients.append(Client(f"{self.name}.java-consumer", self._java("VerifiableConsumer", {}) + member, writes=False))

    def _java(self, tool: str, settings: dict[str, object]) -> list[object]:
        file = tools.LOGS / f"{self.name}.{tool}.properties"
        settings = settings | {"metadata.max.age.ms": self.metadata_age_ms}
        file.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
        return [*tools.kafka_tool(tool), "--bootstrap-server", self.bootstrap, "--topic", self.topic, "--command-config", file]


@contextlib.contextmanager
def running(load: Load, kinds: list[str]) -> typing.Iterator[Load]:
    """Runs clients of these kinds during the `with` block."""
    try:
        for kind in kinds:
            load.start(kind)
        yield load
    finally:
        for client in load.clients:
            client.child.kill()
            client.child.wait()
            client.listener.join()
