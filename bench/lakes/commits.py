"""The manifests and the small files of a table after many commits."""

import collections
import contextlib
import time
import typing
from collections.abc import Iterator

import probe
import summaries
from driver import tools, wire
from samples import row

from .plan import (
    DEADLINE_SECONDS,
    LAG_SECONDS,
    WITH_TABLE,
    Plan,
    TableBroker,
    one_broker,
    send,
)

TOPIC, PARTITIONS = "trickle", 2
#: The least value of the setting.
LAG_MS = 10
SETTINGS = WITH_TABLE | {"iceberg.target.lag.ms": str(LAG_MS), "iceberg.partition.by": "partition"}
MANIFESTS_MAX, SMALL_FILES_MAX = 100, 10
#: The requests between two looks at the table.
REQUESTS = 100


def measure(plan: Plan) -> Iterator[summaries.Row]:
    """Writes single records until the table has enough commits. All its files are small."""
    # Only the interpreter inside the namespace has the readers.
    from tables import readers

    with one_broker(plan, "commits") as broker:
        broker.create(TOPIC, PARTITIONS, SETTINGS)
        _trickle(broker, plan.sizes.commits)
        broker.wait_covered(TOPIC, broker.end(TOPIC))
        table = readers.Pyiceberg(f"http://127.0.0.1:{broker.catalog.port}").catalog.load_table(f"kafka.{TOPIC}")
        commits, seconds = table.metadata.last_sequence_number, probe.cpu_seconds(broker.subject.pid)
        manifests = len(table.current_snapshot().manifests(table.io))
        files_at_once = _most_files(table)
        broker.wait_idle(seconds=LAG_SECONDS)
        files = _most_files(table.refresh())
        broker.verify(TOPIC, broker.end(TOPIC))
    yield row(f"manifests after {commits:,} commits", str(manifests), f"<= {MANIFESTS_MAX}", manifests <= MANIFESTS_MAX)
    yield row("small files in a table partition, right after the last record", str(files_at_once))
    yield row("small files in a table partition, when the broker is idle", str(files), f"<= {SMALL_FILES_MAX}", files <= SMALL_FILES_MAX)
    yield row("CPU per commit", f"{1000 * seconds / commits:.1f} ms")


def _most_files(table: typing.Any) -> int:
    return max(collections.Counter(task.file.partition[0] for task in table.scan().plan_files()).values())


def _trickle(broker: TableBroker, wanted: int) -> None:
    batches, commits, advanced_at = broker.batches(REQUESTS, 1), 0, time.monotonic()
    with contextlib.closing(wire.Client(broker.subject.address)) as client:
        while commits < wanted:
            for batch in batches:
                send(client, TOPIC, batch, range(PARTITIONS))
                time.sleep(LAG_MS / 1000)
            if (latest := broker.metadata(TOPIC)["last-sequence-number"]) > commits:
                commits, advanced_at = latest, time.monotonic()
            elif time.monotonic() - advanced_at > DEADLINE_SECONDS:
                raise tools.Failed(f"the table stays at {commits} commits")
