"""Writes random values of interleaved random schemas, and compares the rows of each reader with them."""

import datetime
import json
import math
import typing
import urllib.request
import uuid

from driver.checks import require_equal
from driver.options import Options

from . import readers
from .lake import DEADLINE_SECONDS, Lake, table
from .random_schemas import Avro, Format, JsonSchema, Kind, Protobuf, draw_fields
from .readers import Reader, Row

RECORDS_PER_VERSION = 20
NESTED_FIELDS, DEPTH = 10, 3
UNCHECKED_COLUMNS = ["partition", "timestamp", "key", "headers"]
#: The values that an engine returns in the place of null. pyiceberg does so for a list of structs.
EMPTY_FOR_NULL: dict[type[Reader], list[object]] = {readers.Pyiceberg: [[]], readers.ClickHouse: [[], {}]}


def _register(lake: Lake, subject: str, source: Format, text: str) -> int:
    body, headers = json.dumps({"schemaType": source.name, "schema": text}).encode(), {"Content-Type": "application/json"}
    request = urllib.request.Request(f"{lake.registry_url}/subjects/{subject}/versions", body, headers)
    with urllib.request.urlopen(request, timeout=DEADLINE_SECONDS) as answer:
        return int(json.load(answer)["id"])


def _versions(source: Format) -> list[tuple[dict[str, Kind], dict[str, str]]]:
    """Returns the fields of each version, and the columns that have another name than their field.

    The field `key` is widened, and then becomes a string. `One` and `many` change inside.
    The other fields come, go and change their order.
    """
    pool = [(next(source.names), kind) for kind in source.scalars() + [source.nested(DEPTH) for _ in range(NESTED_FIELDS)]]
    versions = []
    for number, column in enumerate(["value_key", "value_key", "value_key_string"]):
        kinds = source.scalars()
        inner = {"count": kinds[min(number, 1)], f"added{number}": kinds[2]}
        changing = {"key": kinds[number], "One": source.record(inner if number else {}), "many": source.list_of(source.record(inner))}
        versions.append((dict(source.random.sample(pool, len(pool) * 2 // 3)) | changing, {"key": column}))
    return versions


def _produce(lake: Lake, topic: str, source: Format) -> list[Row]:
    """Fills a new topic, and returns the rows that its table must have."""
    lake.create_topic(topic, 1, {"iceberg.mode": "schema"})
    producer, writers = lake.producer(), []
    producer.produce(topic, None)
    rows: list[Row] = [{"offset": 0, "tombstone": True}]
    for number, version in enumerate(_versions(source)):
        text, encoder = source.finish(version[0])
        writers.append((_register(lake, f"{topic}-{number}", source, text), encoder, *version))
        for id, encode, fields, columns in source.random.choices(writers, k=RECORDS_PER_VERSION):
            written, read = draw_fields(fields)
            producer.produce(topic, id.to_bytes(5) + encode(written))
            rows.append({"offset": len(rows), "tombstone": False} | {columns.get(name, name): it for name, it in read.items()})
    require_equal("the unsent records", producer.flush(DEADLINE_SECONDS), 0)
    return rows


def _comparable(value: typing.Any, reader: Reader) -> typing.Any:
    """Leaves null fields out, and removes the differences between the types of engines."""
    if isinstance(value, dict):
        value = {name: it for name, each in value.items() if (it := _comparable(each, reader)) is not None}
    elif isinstance(value, list | tuple):
        value = [_comparable(each, reader) for each in value]
    elif isinstance(value, str | uuid.UUID) or (isinstance(value, float) and math.isnan(value)):
        value = str(value).encode()
    elif isinstance(reader, readers.ClickHouse) and isinstance(value, datetime.datetime):
        # ClickHouse gives each timestamp a zone, and reads a time of day as microseconds.
        value = value.replace(tzinfo=value.tzinfo or datetime.UTC)
    elif isinstance(reader, readers.ClickHouse) and isinstance(value, datetime.time):
        value = ((value.hour * 60 + value.minute) * 60 + value.second) * 10**6 + value.microsecond
    return None if value in EMPTY_FOR_NULL.get(type(reader), []) else value


def _compare(reader: Reader, topic: str, expected: list[Row]) -> None:
    rows = sorted(reader.rows(table(topic)), key=lambda row: row["offset"])
    require_equal(f"the rows of {topic} in {reader.name}", len(rows), len(expected))
    for row, wanted in zip(rows, expected, strict=True):
        for column in sorted((row | wanted).keys() - UNCHECKED_COLUMNS):
            place = f"{column} at offset {row['offset']} of {topic} in {reader.name}"
            require_equal(place, _comparable(row.get(column), reader), _comparable(wanted.get(column), reader))
    # The bounds of older files have the narrow type of this column.
    found = sorted(row["offset"] for row in reader.rows(table(topic), "value_key < 0", '"offset"'))
    require_equal(f"the negative keys of {topic} in {reader.name}", found, [it["offset"] for it in expected if it.get("value_key", 0) < 0])


def check(lake: Lake, options: Options) -> str:
    first = options.draw_seed()
    seeds = range(first, first + (10 if options.full else 1))
    sources = {f"{kind.name.lower()}_seed_{seed}": kind(seed, not options.full) for seed in seeds for kind in (Avro, Protobuf, JsonSchema)}
    expected = {topic: _produce(lake, topic, source) for topic, source in sources.items()}
    engines = readers.light(lake.catalog_url) + ([readers.Spark(lake.catalog_url)] if options.full else [])
    for topic, rows in expected.items():
        lake.wait_covered(topic)
        for reader in engines:
            _compare(reader, topic, rows)
    return f"{len(expected)} tables from seed {first}"
