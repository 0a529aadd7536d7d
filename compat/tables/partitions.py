"""Partitions a table by each transform and by many types, and lets the readers skip files by the values."""

import datetime
import decimal
import io
import json
import tempfile
import typing

import fastavro  # type: ignore[import-not-found]
from driver.checks import require, require_equal
from driver.options import Options

from . import readers
from .exactly_once import EPOCH, Filters, compare
from .lake import DEADLINE_SECONDS, Lake, table
from .readers import Row

TOPIC = "partitions"
#: With this many commits, the brokers merge manifests.
COMMITS = 10
TYPES: dict[str, typing.Any] = {
    "id": "long",
    "flag": "boolean",
    "name": "string",
    "price": {"type": "bytes", "logicalType": "decimal", "precision": 20, "scale": 2},
    "born": {"type": "int", "logicalType": "date"},
    "due": {"type": "int", "logicalType": "date"},
    "seen": {"type": "long", "logicalType": "timestamp-micros"},
}
SCHEMA = {"type": "record", "name": "Row", "fields": [{"name": name, "type": ["null", kind]} for name, kind in TYPES.items()]}
PARTITIONING = (
    "truncate(3, id), bucket(7, id), flag, truncate(2, name), bucket(7, name), price, bucket(7, price), "
    "born, month(born), year(due), bucket(7, due), hour(seen), bucket(7, seen)"
)


def _values(number: int) -> Row:
    """Returns values on both sides of zero and of 1970, or nulls for 0."""
    day = EPOCH.date() + datetime.timedelta(days=200 * number)
    seen = EPOCH + datetime.timedelta(minutes=50 * number)
    values = [number, number > 0, f"ä{number % COMMITS}/ü", decimal.Decimal("1.29") * number, day, day, seen]
    return dict(zip(TYPES, values, strict=True)) if number else dict.fromkeys(TYPES)


def _equal_to(column: str, number: int) -> Filters:
    value = _values(number)[column]
    text = value.isoformat() if isinstance(value, datetime.date) else value
    return {f"{column} = {text!r}" if isinstance(text, str) else f"{column} = {text}": lambda row: row[column] == value}


def check(lake: Lake, options: Options) -> None:
    """Commits one row at a time, and looks rows up by each column."""
    with tempfile.NamedTemporaryFile("w", suffix=".avsc") as file:
        json.dump(SCHEMA, file)
        file.flush()
        header = b"\0" + int(lake.ask("schema", "register", TOPIC, file.name)["id"]).to_bytes(4)
    lake.create_topic(TOPIC, 1, {"iceberg.mode": "schema", "iceberg.partition.by": PARTITIONING, "iceberg.target.lag.ms": "100"})
    producer, expected = lake.producer(), []
    for offset in range(COMMITS):
        values, body = _values(offset - COMMITS // 2), io.BytesIO()
        fastavro.schemaless_writer(body, SCHEMA, values)
        producer.produce(TOPIC, header + body.getvalue())
        require_equal("the unsent records", producer.flush(DEADLINE_SECONDS), 0)
        lake.wait_covered(TOPIC)
        expected.append({"partition": 0, "offset": offset} | values)
    loaded = readers.Pyiceberg(lake.catalog_url).catalog.load_table(table(TOPIC))
    manifests = loaded.current_snapshot().manifests(loaded.io)
    require(len(manifests) < COMMITS and all(it.partitions for it in manifests), "the manifests are not merged, or not partitioned")
    filters: Filters = {"id IS NULL": lambda row: row["id"] is None}
    for column in TYPES:
        filters |= _equal_to(column, -1) | _equal_to(column, 4)
    compare(lake, options, table(TOPIC), expected, filters)
