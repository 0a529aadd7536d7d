"""The sizes of a run, and the broker that its figures share."""

import contextlib
import dataclasses
import json
import pathlib
import time
import typing
from collections.abc import Iterator

import probe
import subjects
from driver import brokers, observe, stores, tools, wire
from driver import cluster as clusters
from registries.plan import Server
from tables import lake
from tiers.plan import create, franz, offset_sum

from . import orders

LAG_SECONDS = 5
WITH_TABLE = {"iceberg.mode": "schema", "iceberg.target.lag.ms": str(1000 * LAG_SECONDS)}
#: The longest wait until a table has all records.
DEADLINE_SECONDS = 300
#: A process is idle if it takes less than this share of a core.
IDLE_SHARE = 0.05


@dataclasses.dataclass(frozen=True)
class Sizes:
    """The sizes of a run. All figures together should take about 400 seconds of CPU time."""

    #: `cost`: the backlogs of each subject, and the records of one.
    repeats: int = 3
    records: int = 250_000
    #: `cost`: the backlogs for the compilers of the JVM, which are not measured.
    warm_ups: int = 2
    #: `delay`, `producers`: the load.
    records_per_second: int = 10_000
    #: `delay`: the measured time.
    delay_seconds: int = 30
    #: `producers`: the windows of each topic, and the length of one.
    windows: int = 5
    window_seconds: float = 7.5
    #: `partitions`: their number, and the records of each.
    partitions: int = 1000
    partition_records: int = 500
    commits: int = 10_000


QUICK = Sizes(repeats=1, records=4000, warm_ups=1, records_per_second=200, delay_seconds=4, windows=1, window_seconds=1, partitions=20, partition_records=50, commits=60)


@dataclasses.dataclass(frozen=True)
class Plan:
    """The input of each figure."""

    program: pathlib.Path
    sizes: Sizes
    log: typing.TextIO


@dataclasses.dataclass(frozen=True)
class TableBroker:
    """A running broker with a folder as its store, the built-in catalog, and the schema of the orders."""

    subject: subjects.Subject
    catalog: Server
    #: The file with the values of the orders.
    values: pathlib.Path
    #: The number of partitions of each topic.
    topics: dict[str, int] = dataclasses.field(default_factory=dict)

    def create(self, topic: str, partitions: int, settings: dict[str, str]) -> None:
        """Creates a topic, and waits for its table if it has one."""
        create(self.subject, topic, partitions, settings)
        self.topics[topic] = partitions
        if "iceberg.mode" in settings:
            self.wait_covered(topic, 0)

    def produce(self, mode: str, topic: str, **flags: object) -> typing.Any:
        """Writes orders with the client of bench/franz/security, and returns its result."""
        return franz(self.subject.process, mode, topic, values=self.values, size=orders.RECORD_BYTES, **flags)

    def batches(self, count: int, records: int) -> list[bytes]:
        """Returns batches with different orders."""
        with self.values.open("rb") as file:
            return [wire.batch_of([wire.record(delta, None, file.read(orders.RECORD_BYTES)) for delta in range(records)]) for _ in range(count)]

    def end(self, topic: str) -> int:
        """Returns the number of records in a topic with up to 126 partitions."""
        return offset_sum(self.subject.process, topic, self.topics[topic], wire.LATEST)

    def metadata(self, topic: str) -> typing.Any:
        """Returns the metadata of a topic's table."""
        with self.catalog.connect() as connection:
            return json.loads(connection.call("GET", f"/v1/namespaces/kafka/tables/{topic}"))["metadata"]

    def wait_covered(self, topic: str, records: int) -> None:
        """Waits until the table has a row for each record."""

        def is_covered() -> bool:
            # The catalog answers with an error until the table exists.
            with contextlib.suppress(tools.Failed):
                return total(self.metadata(topic), "records") == records
            return False

        observe.until(f"the table of {topic} has {records} rows", is_covered, DEADLINE_SECONDS, 0.25)

    def wait_idle(self, seconds: float) -> None:
        """Waits until the broker has been idle for this time."""

        def is_idle() -> bool:
            before = probe.cpu_seconds(self.subject.pid)
            time.sleep(seconds)
            return probe.cpu_seconds(self.subject.pid) - before < IDLE_SHARE * seconds

        observe.until("the broker is idle", is_idle, DEADLINE_SECONDS)

    def duckdb(self) -> typing.Any:
        """Returns a connection of DuckDB, in which the tables are `lake.kafka.TOPIC`."""
        # Only the interpreter inside the namespace has the readers.
        from tables import readers

        return readers.DuckDb(f"http://127.0.0.1:{self.catalog.port}").connection

    def verify(self, topic: str, records: int) -> None:
        """Checks with DuckDB that the table has each record once."""
        found = self.duckdb().sql(f'SELECT count(id), count(DISTINCT ("partition", "offset")) FROM lake.kafka.{topic}').fetchone()
        if set(found) != {records}:
            raise tools.Failed(f"{topic} has {records} records, but DuckDB finds {found} rows and offsets")


def total(metadata: typing.Any, name: str) -> int:
    """Returns a total of a table's current snapshot, or 0 without one."""
    current = [it for it in metadata["snapshots"] if it["snapshot-id"] == metadata.get("current-snapshot-id")]
    return sum(int(it["summary"][f"total-{name}"]) for it in current)


def send(client: wire.Client, topic: str, batch: bytes, partitions: range) -> None:
    """Appends a batch to each of the partitions."""
    if any(codes := client.produce_codes(topic, batch, partitions)):
        raise tools.Failed(f"{topic} refuses records with the errors {set(codes)}")


@contextlib.contextmanager
def one_broker(plan: Plan, name: str, setup: subjects.Setup = subjects.ONE_AND_ONE) -> Iterator[TableBroker]:
    """Runs a broker for the duration of the `with` block."""
    store, registry_port, catalog_port = stores.Folder(), brokers.free_port(), brokers.free_port()
    settings = {"iceberg.storage.url": store.url, "registry.listener": f"127.0.0.1:{registry_port}", "iceberg.listener": f"127.0.0.1:{catalog_port}"}
    process = subjects.Ailurus(plan.program, clusters.Wish(f"bench-tables-{name}", settings | lake.SMALL_INTERNAL_TOPICS), setup.shards, plan.log)
    with stores.started(store), subjects.running("ailurus", [process], setup) as subject:
        registry, values = Server(subject, registry_port), process.folder / "orders"
        registry.wait_for_answer("/subjects")
        with registry.connect() as connection:
            schema_id = connection.register("orders-value", orders.SCHEMA)
        values.write_bytes(orders.values(schema_id, min(orders.DISTINCT, plan.sizes.records)))
        yield TableBroker(subject, Server(subject, catalog_port), values)
