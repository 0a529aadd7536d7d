"""Iceberg's sink for Kafka Connect, in one worker that writes to a folder."""

import contextlib
import dataclasses
import json
import pathlib
import subprocess
import tempfile
import typing
from collections.abc import Iterator

import subjects
from driver import brokers, observe, tools

from . import orders
from .plan import DEADLINE_SECONDS, LAG_SECONDS, TableBroker, total

SOURCES = pathlib.Path(__file__).parent
JARS, CLASSES = tools.CACHE / "iceberg-sink", tools.CACHE / "iceberg-sink-classes"
LOG = tools.LOGS / "bench-tables-sink.log"
TOPIC, CONTROL_TOPIC = "sunk", "control-iceberg"
#: The worker must stay in its groups while its process is stopped.
SESSION_MS = "240000"
WORKER = {
    "plugin.discovery": "service_load",
    "key.converter": "org.apache.kafka.connect.converters.ByteArrayConverter",
    "value.converter": "OrderConverter",
    "value.converter.schema": json.dumps(orders.SCHEMA),
    "consumer.max.poll.records": "5000",
    "consumer.receive.buffer.bytes": "-1",
    "consumer.session.timeout.ms": SESSION_MS,
    # An idle task notices the start of a commit only at this interval.
    "offset.flush.interval.ms": "500",
}
CONNECTOR = {
    "name": "sink",
    "connector.class": "org.apache.iceberg.connect.IcebergSinkConnector",
    "tasks.max": "1",
    "topics": TOPIC,
    "iceberg.tables": f"kafka.{TOPIC}",
    "iceberg.tables.auto-create-enabled": "true",
    # The broker uses this level of zstd too. The default of 3 takes more time.
    "iceberg.tables.write-props.write.parquet.compression-level": "1",
    "iceberg.catalog.type": "hadoop",
    "iceberg.control.topic": CONTROL_TOPIC,
    "iceberg.control.commit.interval-ms": str(1000 * LAG_SECONDS),
    "iceberg.kafka.session.timeout.ms": SESSION_MS,
    "iceberg.kafka.transaction.timeout.ms": SESSION_MS,
    # Otherwise the task misses the first commit, which then waits for its timeout.
    "iceberg.kafka.auto.offset.reset": "earliest",
}


def install(out: typing.TextIO) -> None:
    """Fetches the jars, and compiles the converter."""
    tools.maven(out, SOURCES, JARS)
    tools.javac(out, [SOURCES / "OrderConverter.java"], JARS, CLASSES)


def name() -> str:
    """Returns the title of the sink's column."""
    [jar] = JARS.glob("iceberg-kafka-connect-[0-9]*.jar")
    return f"Iceberg's sink {jar.stem.removeprefix('iceberg-kafka-connect-')}"


@dataclasses.dataclass(frozen=True)
class Sink:
    """A running worker."""

    process: subprocess.Popen[bytes]
    warehouse: pathlib.Path

    def total(self, name: str) -> int:
        """Returns a total of the table, or 0 before the first commit."""
        versions = {int(file.name[1:].partition(".")[0]): file for file in self.warehouse.glob(f"kafka/{TOPIC}/metadata/v*.metadata.json")}
        return total(json.loads(versions[max(versions)].read_text()), name) if versions else 0

    def wait_for(self, records: int) -> None:
        """Waits until the table has this number of rows."""

        def is_covered() -> bool:
            if self.process.poll() is not None:
                raise tools.Failed(f"the sink has ended; see {LOG}")
            return self.total("records") == records

        observe.until(f"the sink has written {records} rows; see {LOG}", is_covered, DEADLINE_SECONDS, 0.1)


@contextlib.contextmanager
def started(broker: TableBroker, partitions: int) -> Iterator[Sink]:
    """Creates the topics, and runs the worker for the duration of the `with` block."""
    broker.create(TOPIC, partitions, {})
    broker.create(CONTROL_TOPIC, 1, {})
    with tempfile.TemporaryDirectory(prefix="bench-tables-sink-") as scratch, LOG.open("wb") as log:
        folder, address = pathlib.Path(scratch), broker.subject.address
        worker = {"bootstrap.servers": address, "listeners": f"http://127.0.0.1:{brokers.free_port()}", "offset.storage.file.filename": f"{folder}/offsets"}
        connector = {"iceberg.kafka.bootstrap.servers": address, "iceberg.catalog.warehouse": folder.as_uri()}
        files = {folder / "worker.properties": WORKER | worker, folder / "sink.properties": CONNECTOR | connector}
        for file, settings in files.items():
            file.write_text("".join(f"{setting}={value}\n" for setting, value in settings.items()))
        java = ["java", *subjects.Kafka.jvm, "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", f"{CLASSES}:{JARS}/*"]
        command = [*java, "org.apache.kafka.connect.cli.ConnectStandalone", *map(str, files)]
        with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log) as process:
            try:
                yield Sink(process, folder)
            finally:
                process.kill()
