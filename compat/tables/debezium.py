"""Debezium copies two tables of PostgreSQL to compacted topics, whose tables must equal them."""

import concurrent.futures
import datetime
import decimal
import random
import typing

from driver.checks import NotYet, eventually, require_equal, run_step, until
from driver.options import Options

from . import capture, lake, readers

ROWS = 2000
#: The topic of `customers` has Debezium's envelopes, and Connect creates it. The topic of `orders`
#: has unwrapped rows, and its table is partitioned by a column that updates change.
TABLES = ["customers", "orders"]
OVERRIDES = {
    "topic.creation.default.iceberg.target.lag.ms": "1000",
    "transforms": "unwrap",
    "transforms.unwrap.type": "io.debezium.transforms.ExtractNewRecordState",
    "transforms.unwrap.predicate": "orders",
    "predicates": "orders",
    "predicates.orders.type": "org.apache.kafka.connect.transforms.predicates.TopicNameMatches",
    "predicates.orders.pattern": ".*orders",
    # The registry is down while its broker is.
    "errors.retry.timeout": "-1",
    "errors.retry.delay.max.ms": "1000",
}
COLUMNS = "id bigint PRIMARY KEY, region text NOT NULL, note text, amount numeric(12, 2), paid boolean, due date, seen timestamp"
#: Functions that convert PostgreSQL's JSON to the values that the readers return.
PARSERS: dict[str, typing.Callable[[str], object]] = {
    "amount": decimal.Decimal,
    "due": datetime.date.fromisoformat,
    "seen": datetime.datetime.fromisoformat,
}


def topic(table: str) -> str:
    return f"shop.public.{table}"


def on_both(statements: str) -> None:
    """Runs statements for each table, whose name replaces `{}`."""
    capture.sql(";".join(statements.replace("{}", table) for table in TABLES))


def insert(first: int, last: int) -> str:
    values = "n, 'r' || n % 3, 'größe ' || n, n * 1.01, n % 2 = 0, date '2026-01-01' + n, clock_timestamp()"
    return f"INSERT INTO {{}} SELECT {values} FROM generate_series({first}, {last}) n ON CONFLICT DO NOTHING"


def change(draw: random.Random, transactions: int) -> None:
    """Updates and deletes rows, changes a primary key, and inserts new rows and deleted ones."""
    for _ in range(transactions):
        first = draw.randrange(ROWS)
        statements = [
            f"UPDATE {{}} SET amount = amount - 7.77, seen = clock_timestamp() WHERE id % 50 = {draw.randrange(50)}",
            f"UPDATE {{}} SET region = 'r{draw.randrange(3)}', note = NULL WHERE id % 70 = {draw.randrange(70)}",
            f"UPDATE {{}} SET id = -nextval('moved') WHERE id = {draw.randrange(ROWS)}",
            f"DELETE FROM {{}} WHERE id % 90 = {draw.randrange(90)}",
            insert(first, first + 100),
        ]
        draw.shuffle(statements)
        on_both(";".join(statements))


def database_rows(table: str, where: str) -> list[readers.Row]:
    rows = capture.select(f"SELECT * FROM {table} WHERE {where} ORDER BY id")
    return [row | {name: parse(str(row[name])) for name, parse in PARSERS.items()} for row in rows]


def comparable(value: object) -> object:
    """Removes the differences of ClickHouse, whose strings are bytes and whose times have a zone."""
    if isinstance(value, datetime.datetime):
        return value.replace(tzinfo=None)
    return value.decode() if isinstance(value, bytes) else value


def compare(reader: readers.Reader, table: str, where: str) -> None:
    expected = database_rows(table, where)
    rows = sorted(reader.rows(lake.table(topic(table)), where), key=lambda row: row["id"] or 0)
    found = [{name: comparable(row.get(name)) for name in expected[0]} for row in rows]
    if found != expected:
        first = next((pair for pair in zip(found, expected) if pair[0] != pair[1]), None)
        raise NotYet(f"{reader.name} reads {len(found)} of {len(expected)} rows of {table} where {where}; first difference: {first}")


def wait_equal(it: lake.Lake) -> str:
    """Waits until one reader finds the database's rows. All readers must then find them."""
    engines = readers.light(it.catalog_url)

    def check() -> None:
        for table in TABLES:
            it.wait_covered(topic(table))
            compare(engines[0], table, "true")

    eventually(check, 2 * lake.DEADLINE_SECONDS, 1)
    for table in TABLES:
        for reader in engines:
            for where in ("true", "region = 'r1' AND id > 500"):
                compare(reader, table, where)
        require_equal(f"the rejected records of {table}", engines[0].rows(lake.rejected_table(topic(table))), [])
    return f"{sum(len(database_rows(table, 'true')) for table in TABLES)} rows are equal in {len(engines)} readers"


def snapshot(it: lake.Lake, _: random.Random) -> None:
    until("Connect creates its topic", lambda: topic("customers") in it.run("topic", "list"), 3 * lake.DEADLINE_SECONDS, 1)


def changes(_: lake.Lake, draw: random.Random) -> None:
    change(draw, 10)


def new_column(_: lake.Lake, draw: random.Random) -> None:
    on_both("ALTER TABLE {} ADD COLUMN stars integer")
    on_both("UPDATE {} SET stars = id % 5 WHERE id % 4 = 0")
    change(draw, 3)


def killed_broker(it: lake.Lake, draw: random.Random) -> None:
    """Kills the broker while the database changes and the tables lag behind."""
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        for _ in range(3):
            change(draw, draw.randrange(3, 12))
            changing = pool.submit(change, draw, 5)
            it.cluster.members[1].kill()
            it.cluster.start([1])
            changing.result()
            it.wait_covered(topic("orders"))


def main(options: Options) -> None:
    lake.isolate()
    seed = options.draw_seed()
    print(f"seed {seed}")
    draw = random.Random(seed)
    with capture.database(), lake.started(options, "tables-debezium") as it:
        capture.sql("CREATE SEQUENCE moved")
        on_both(f"CREATE TABLE {{}} ({COLUMNS}); ALTER TABLE {{}} REPLICA IDENTITY FULL; {insert(1, ROWS)}")
        it.create_topic(topic("orders"), 3, {"cleanup.policy": "compact", "iceberg.mode": "schema", "iceberg.partition.by": "region"})
        with capture.connector(it.bootstrap, it.registry_url, OVERRIDES):
            for step in (snapshot, changes, new_column, killed_broker):
                step(it, draw)
                run_step(step.__name__, lambda: wait_equal(it))
