"""Compares the rows of each reader with the records of a `read_committed` consumer."""

import datetime
import functools
import io
import itertools
import json
import random
import tempfile
import time
import typing
from collections.abc import Callable

import confluent_kafka as kafka  # type: ignore[import-not-found]
import fastavro  # type: ignore[import-not-found]
from driver.checks import require, require_equal, until
from driver.options import Options

from . import readers
from .lake import DEADLINE_SECONDS, Lake, rejected_table, table
from .readers import Reader, Row

#: Conditions in SQL, each with its meaning in Python.
Filters = dict[str, Callable[[Row], bool]]

EPOCH = datetime.datetime.fromtimestamp(0, datetime.UTC)
#: The times of records are within a day of this midnight, so they fall into three days.
MIDNIGHT = datetime.datetime(2024, 2, 29, tzinfo=datetime.UTC)
TIME_FILTERS: Filters = {
    f""""timestamp" >= '{MIDNIGHT.isoformat()}'""": lambda row: row["timestamp"] >= MIDNIGHT,
    f""""timestamp" < '{MIDNIGHT.isoformat()}'""": lambda row: row["timestamp"] < MIDNIGHT,
    '"partition" = 1 AND "offset" >= 20': lambda row: row["partition"] == 1 and row["offset"] >= 20,
}
#: Bounds of strings are shortened, so they cannot tell the notes apart.
NOTE = "é" * 70
ORDER_FIELDS = {"id": "long", "region": ["null", "string"], "price": "double", "note": "string"}
ORDER_FILTERS: Filters = TIME_FILTERS | {
    "region = 'süd/ost'": lambda row: row["region"] == "süd/ost",
    "region IS NULL": lambda row: row["region"] is None,
    "id = -3": lambda row: row["id"] == -3,
    "price < -5.5": lambda row: row["price"] < -5.5,
    f"note > '{NOTE}3'": lambda row: row["note"] > f"{NOTE}3",
}


@functools.cache
def _readers(url: str, with_spark: bool) -> list[Reader]:
    return readers.light(url) + ([readers.Spark(url)] if with_spark else [])


def _comparable(value: typing.Any) -> typing.Any:
    """Turns strings into bytes, because ClickHouse has one type for both."""
    if isinstance(value, dict):
        return {name: _comparable(each) for name, each in value.items()}
    if isinstance(value, list):
        return [_comparable(each) for each in value]
    return value.encode() if isinstance(value, str) else value


def compare(lake: Lake, options: Options, name: str, expected: list[Row], filters: Filters) -> None:
    """Checks that each reader returns these rows, and the right ones with each filter."""
    columns = ", ".join(f'"{column}"' for column in expected[0])
    for where in [None, *filters]:
        wanted = [row for row in expected if where is None or filters[where](row)]
        require(where is None or 0 < len(wanted) < len(expected), f"{where} selects {len(wanted)} rows, which proves nothing")
        for reader in _readers(lake.catalog_url, options.full):
            found = sorted(reader.rows(name, where, columns), key=lambda row: (row["partition"], row["offset"]))
            for row, record in itertools.zip_longest(_comparable(found), _comparable(wanted)):
                if row != record:
                    require_equal(f"a row of {name} in {reader.name}, with the filter {where}", row, record)


def _fixed_columns(message: typing.Any) -> Row:
    return {
        "partition": message.partition(),
        "offset": message.offset(),
        "timestamp": EPOCH + datetime.timedelta(milliseconds=message.timestamp()[1]),
        "key": message.key(),
        "headers": [{"key": key, "value": value} for key, value in message.headers() or []],
    }


def _raw_row(message: typing.Any) -> Row:
    return _fixed_columns(message) | {"value": message.value()}


def _schema(fields: dict[str, typing.Any]) -> dict[str, object]:
    return {"type": "record", "name": "Order", "fields": [{"name": name, "type": type} for name, type in fields.items()]}


def _order_row(message: typing.Any) -> Row:
    return _fixed_columns(message) | dict(fastavro.schemaless_reader(io.BytesIO(message.value()[5:]), _schema(ORDER_FIELDS)))


def _register(lake: Lake, subject: str) -> int:
    """Registers the schema of orders with an id of its own."""
    with tempfile.NamedTemporaryFile("w", suffix=".avsc") as file:
        json.dump(_schema(ORDER_FIELDS) | {"namespace": subject}, file)
        file.flush()
        return int(lake.ask("schema", "register", subject, file.name)["id"])


def _order(schema_id: int, number: int) -> bytes:
    order = {"id": number % 11 - 5, "region": [None, "süd/ost"][number % 2], "price": number % 23 - 11.0, "note": f"{NOTE}{number % 7}"}
    body = io.BytesIO()
    fastavro.schemaless_writer(body, _schema(ORDER_FIELDS), order)
    return b"\0" + schema_id.to_bytes(4) + body.getvalue()


def _send(producer: typing.Any, topic: str, values: typing.Iterable[bytes | None]) -> None:
    """Writes to three partitions, with empty, missing and binary keys and headers."""
    for number, value in enumerate(values):
        timestamp = int(MIDNIGHT.timestamp()) * 1000 + [-86_400_000, -1, 0, 1, 86_400_000][number % 5]
        key, headers = [None, b"", b"\xff\0", b"key"][number % 4], [("h", b"\xfe"), ("h", None)][: number % 7]
        producer.produce(topic, value, key, partition=number % 3, timestamp=timestamp, headers=headers)
    require_equal("the unsent records", producer.flush(DEADLINE_SECONDS), 0)


def _transact(producer: typing.Any, topic: str, values: typing.Iterable[bytes | None], commits: bool) -> None:
    producer.begin_transaction()
    _send(producer, topic, values)
    try:
        (producer.commit_transaction if commits else producer.abort_transaction)(DEADLINE_SECONDS)
    except kafka.KafkaException as failure:
        require(failure.args[0].txn_requires_abort(), f"a transaction fails: {failure}")
        producer.abort_transaction(DEADLINE_SECONDS)


def backfill(lake: Lake, options: Options) -> str:
    """Turns a table on for a topic whose first records, with aborted ones, are only in the tier."""
    topic, chance = "old.page-views", random.Random(0)
    tiered = {"remote.storage.enable": "true", "retention.ms": "-1", "local.retention.bytes": "1", "segment.bytes": "16384"}
    lake.create_topic(topic, 3, tiered)
    producer = lake.producer({"transactional.id": topic, "compression.type": "zstd"})
    producer.init_transactions(DEADLINE_SECONDS)
    for number in range(9):
        _transact(producer, topic, [None, b"", *(chance.randbytes(1000) for _ in range(98))], commits=number % 3 != 1)

    def has_left_the_disks() -> bool:
        return all(it["tiers"] and it["tiers"]["local_start"] > 100 for it in lake.ask("topic", "describe", topic)[0]["partitions"])

    until("the first three transactions are only in the tier", has_left_the_disks, DEADLINE_SECONDS, 0.5)
    lake.run("topic", "alter", topic, "--set", "iceberg.mode=raw", "--set", "iceberg.partition.by=hour(timestamp)")
    _transact(producer, topic, [b"new"] * 10, commits=True)
    require_equal("the rows in the status", lake.wait_covered(topic)["rows"], 610)
    compare(lake, options, table(topic), list(map(_raw_row, lake.consume(topic))), TIME_FILTERS)
    return "610 rows"


def bad_records(lake: Lake, options: Options) -> None:
    """Rejects records that cannot be decoded, and converts one again after its schema is registered."""
    topic = "mixed"
    lake.create_topic(topic, 3, {"iceberg.mode": "schema", "retention.ms": "-1"})
    schema_id = _register(lake, "known")
    broken, early = [b"", b"text", _order(schema_id, 1)[:-3]], _order(schema_id + 1, 2)
    _send(lake.producer(), topic, [_order(schema_id, 3), *broken, early, *(_order(schema_id, number) for number in range(5))])
    messages = lake.consume(topic)

    def check(rejected: list[bytes]) -> None:
        expected = {"rows": len(messages) - len(rejected), "rejected_records": len(rejected), "retrying": False}
        until(f"the status has {expected}", lambda: expected.items() <= lake.describe(topic).items(), DEADLINE_SECONDS, 0.3)
        compare(lake, options, table(topic), [_order_row(it) for it in messages if it.value() not in rejected], {})
        compare(lake, options, rejected_table(topic), [_raw_row(it) for it in messages if it.value() in rejected], {})

    check([*broken, early])
    reasons = {row["value"]: row["reason"] for row in readers.Pyiceberg(lake.catalog_url).rows(rejected_table(topic))}
    require(all(reasons.values()) and str(schema_id + 1) in reasons[early], f"the reasons are {reasons}")
    require_equal("the id of the next schema", _register(lake, "late"), schema_id + 1)
    lake.run("table", "retry", topic)
    check(broken)


def transactions_and_kills(lake: Lake, options: Options) -> str:
    """Kills the broker of the committer while transactions are committed and aborted."""
    topic, schema_id = "orders", _register(lake, "orders")
    lake.create_topic(topic, 3, {"iceberg.mode": "schema", "iceberg.partition.by": "day(timestamp),region,bucket(2,id)", "retention.ms": "-1"})
    producer = lake.producer({"transactional.id": topic, "log_level": 0})
    producer.init_transactions(DEADLINE_SECONDS)
    numbers, kills = itertools.count(), options.with_rounds(1, 10).rounds

    def write() -> None:
        for commits in (False, True):
            _transact(producer, topic, [_order(schema_id, next(numbers)) for _ in range(60)], commits)

    def write_until_the_table_grows() -> None:
        rows = len(lake.consume(topic))

        def has_grown() -> bool:
            write()
            return bool((lake.describe(topic)["rows"] or 0) > rows)

        until("the table gets new rows", has_grown, DEADLINE_SECONDS, sleep=lambda _: time.sleep(0.3))

    write_until_the_table_grows()
    for _ in range(kills):
        write()
        committer = until("a leader", lambda: lake.ask("topic", "describe", topic)[0]["partitions"][0]["leader"], DEADLINE_SECONDS)
        lake.cluster.members[committer].kill()
        write_until_the_table_grows()
        lake.cluster.start([committer])
        lake.cluster.wait_formed()
    status, expected = lake.wait_covered(topic), list(map(_order_row, lake.consume(topic)))
    require_equal("the rows in the status", status["rows"], len(expected))
    compare(lake, options, table(topic), expected, ORDER_FILTERS)
    return f"{len(expected)} rows of {next(numbers)} records; kills: {kills}"
