"""The clients that write and read during the faults, and what they have seen."""

import collections
import contextlib
import json
import subprocess
import sys
import threading
import typing

from driver import tools
from history import Seen


class Client:
    """A process that prints the events of Kafka's VerifiableProducer or VerifiableConsumer."""

    def __init__(self, name: str, command: list[object], writes: bool = True, reads: bool = True):
        self.name, self.writes, self.reads = name, writes, reads
        #: By partition.
        self.acknowledged: dict[int, list[Seen]] = collections.defaultdict(list)
        self.read: dict[int, list[Seen]] = collections.defaultdict(list)
        self.errors: list[str] = []
        with (tools.LOGS / f"faults.{name}.log").open("w") as log:
            self.child = subprocess.Popen(list(map(str, command)), stdout=subprocess.PIPE, stderr=log, text=True)
        self.listener = threading.Thread(target=self._listen, daemon=True)
        self.listener.start()

    def _listen(self) -> None:
        # The last line of a killed client may be incomplete.
        for event in (json.loads(line) for line in self.child.stdout if line.startswith("{") and line.endswith("}\n")):
            seen = {"producer_send_success": self.acknowledged, "record_data": self.read}.get(event["name"])
            if seen is not None:
                seen[event["partition"]].append((event["offset"], event["value"]))
            elif event["name"] == "producer_send_error":
                self.errors.append(event["message"])

    def check(self) -> None:
        """Fails if the client has ended, or has given up a record."""
        if self.errors:
            raise tools.Failed(f"{self.name} could not write {len(self.errors)} records: {self.errors[0]}")
        if self.child.poll() is not None:
            raise tools.Failed(f"{self.name} ended with {self.child.returncode}")


def _java(tool: str, bootstrap: str, topic: str, settings: dict[str, object], *words: object) -> list[object]:
    file = tools.CACHE / f"{tool}.properties"
    file.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
    flags = ["-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", f"{tools.CACHE / 'java'}/*"]
    target = ["--bootstrap-server", bootstrap, "--topic", topic, "--command-config", file]
    return ["java", *flags, f"org.apache.kafka.tools.{tool}", *target, *words]


@contextlib.contextmanager
def running(bootstrap: str, topic: str) -> typing.Iterator[list[Client]]:
    """Runs librdkafka, franz-go and Kafka's own verifiable clients during the `with` block."""
    # Unlike the producer that it wraps, VerifiableProducer does not retry by default.
    retrying = {"enable.idempotence": "true", "retries": 2**31 - 1}
    load = ["--throughput", 100, "--max-messages", 720_000, "--value-prefix", 3, "--repeating-keys", 64]
    member = ["--group-id", "java", "--verbose", "--enable-autocommit", "--session-timeout", 10_000]
    clients = [
        Client("librdkafka", [sys.executable, tools.COMPAT / "faults" / "confluent.py", bootstrap, topic]),
        Client("franz-go", [tools.CACHE / "franz-load", bootstrap, topic]),
        Client("java-producer", _java("VerifiableProducer", bootstrap, topic, retrying, *load), reads=False),
        Client("java-consumer", _java("VerifiableConsumer", bootstrap, topic, {}, *member), writes=False),
    ]
    try:
        yield clients
    finally:
        for client in clients:
            client.child.kill()
            client.child.wait()
            client.listener.join()
