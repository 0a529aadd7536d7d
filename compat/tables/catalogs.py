"""Tables in the built-in catalog and in Iceberg's reference catalog, with logins, faults and Spark."""

import contextlib
import functools
import os
from collections.abc import Iterator

from driver import stores, tools
from driver.checks import require, require_equal, run_step, until
from driver.options import Options

from . import gateway, lake, readers, reference_catalog

#: The name has each kind of character that a reader may take for something else.
TOPIC = "Shop.new-orders"
RAW = {"iceberg.mode": "raw", "iceberg.partition.by": "partition"}
#: The settings with which Spark alone maintains a table.
UNMAINTAINED = RAW | {"iceberg.maintenance.enable": "false"}


def write(it: lake.Lake, rounds: int = 1) -> None:
    """Writes to both partitions, and waits for the table. Each round needs a commit of its own."""
    producer = it.producer()
    for _ in range(rounds):
        for number in range(20):
            producer.produce(TOPIC, os.urandom(8), partition=number % 2)
        require_equal("the unsent records", producer.flush(lake.DEADLINE_SECONDS), 0)
        it.wait_covered(TOPIC)


def compare(it: lake.Lake, engines: list[readers.Reader], table: str = lake.table(TOPIC)) -> None:
    """Checks that each engine reads what a consumer reads, also with a filter that skips files."""
    records = [(message.partition(), message.offset(), message.value()) for message in it.consume(TOPIC)]
    selected = [record for record in records if record[0] == 1 and record[1] >= 5]
    for engine in engines:
        for where, expected in [(None, records), ('"partition" = 1 AND "offset" >= 5', selected)]:
            rows = sorted((row["partition"], row["offset"], row["value"]) for row in engine.rows(table, where))
            require_equal(f"the rows of {engine.name} where {where}", rows, expected)


def logins(options: Options) -> None:
    """All readers log in at the built-in catalog, and a write is refused."""
    settings = {
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:ANONYMOUS",
        "sasl.bootstrap.user": "ann",
        "sasl.bootstrap.password": "first",
    }
    with lake.started(options, "catalog-logins", settings) as it:
        it.create_topic(TOPIC, 2, RAW)
        it.run("acl", "add", "--allow", "User:ann", "--operation", "read", "--topic", TOPIC)
        write(it)
        for connect in (readers.Pyiceberg, readers.DuckDb, readers.ClickHouse, readers.Spark):
            compare(it, [connect(it.catalog_url, token="ann:first")])
            with refused("401", "the password or the token is wrong"):
                compare(it, [connect(it.catalog_url, token="ann:second")])
        spark = readers.Spark(it.catalog_url)
        require_equal("Spark's tables", [row["tableName"] for row in spark.sql("SHOW TABLES IN lake.kafka")], ["Shop_new-orders"])
        with refused("does not support endpoint"):
            spark.sql("DROP TABLE lake.kafka.`Shop_new-orders`")


@contextlib.contextmanager
def refused(*reasons: str) -> Iterator[None]:
    """Fails unless the block fails for one of the reasons. Each engine has its own exceptions."""
    try:
        yield
    except Exception as error:
        if not any(reason in str(error) for reason in reasons):
            raise
    else:
        raise tools.Failed(f"nothing was refused with {reasons}")


def s3(options: Options) -> None:
    """Readers bring their own credentials for a bucket."""
    store = stores.Minio()
    with stores.started(store), lake.started(options, "catalog-s3", {"iceberg.storage.url": store.url}) as it:
        it.create_topic(TOPIC, 2, RAW)
        write(it, 2)
        access = {"endpoint": f"http://{store.address}", "access-key-id": stores.USER, "secret-access-key": stores.SECRET, "region": "us-east-1"}
        python, duck = readers.Pyiceberg(it.catalog_url, **{f"s3.{name}": value for name, value in access.items()}), readers.DuckDb(it.catalog_url)
        secret = f"KEY_ID '{stores.USER}', SECRET '{stores.SECRET}', ENDPOINT '{store.address}', URL_STYLE 'path', USE_SSL false"
        duck.connection.execute(f"CREATE SECRET (TYPE s3, {secret})")
        compare(it, [python, duck])


def rescue(options: Options) -> None:
    """A rescued broker that has missed commits stops the table, whose rows can all be taken up again."""
    with lake.started(options, "catalog-rescue", brokers=3) as it:
        it.create_topic(TOPIC, 2, RAW)
        write(it)
        python, rescued = readers.Pyiceberg(it.catalog_url), it.cluster.members[1]
        folder = python.catalog.load_table(lake.table(TOPIC)).location()
        rescued.stop()
        write(it)
        for lost in (2, 3):
            it.cluster.members.pop(lost).kill()
        tools.output(*rescued.command(), "--rescue", "--yes")
        it.cluster.start([1])
        wait_for_status(it, f"ailurus table register {TOPIC} {folder}")
        it.run("table", "register", TOPIC, folder)
        require_equal("the rows of the former table", len(python.rows(lake.table(TOPIC))), 40)
        wait_for_status(it, "ahead")
        it.run("table", "drop", TOPIC, "--yes")
        write(it)
        compare(it, [python])


def hosted(options: Options, url: str, external: dict[str, str], login: str) -> None:
    """The broker logs in, creates nested namespaces, and repeats no commit whose reply is lost."""
    with gateway.started(url, login) as server:
        settings = external | server.settings | {"iceberg.catalog.namespace": f"hosted.{login}"}
        table = f"hosted.{login}." + ("shop_new_orders" if login == "sigv4" else "Shop_new-orders")
        with lake.started(options, f"catalog-{login}", settings) as it:
            it.create_topic(TOPIC, 2, RAW)
            server.losses.extend([0, 504, 409])
            write(it, 4)
            require(not server.losses, "some replies were not lost")
            if login == "oauth":
                server.tokens.clear()
                write(it)
            else:
                require_equal("the refused requests", server.refusals, 0)
            compare(it, [readers.Pyiceberg(url)], table)


def untrusted(options: Options, url: str, external: dict[str, str]) -> None:
    """The status explains a certificate of an unknown authority, and a wrong secret."""
    with gateway.started(url, "oauth") as server:
        for setting, value, reason in [("ssl.ca.location", "", "certificate"), ("oauth.client.secret", "wrong", "invalid_client")]:
            with lake.started(options, "catalog-untrusted", external | server.settings | {f"iceberg.catalog.{setting}": value}) as it:
                it.create_topic(TOPIC, 2, RAW)
                wait_for_status(it, reason)


def wait_for_status(it: lake.Lake, text: str) -> None:
    until(f"the status says {text}", lambda: text in str(it.describe(TOPIC)), lake.DEADLINE_SECONDS, 0.5)


def maintained_by_spark(options: Options, url: str, external: dict[str, str]) -> None:
    """The catalog chooses the folder. Spark rewrites the table, and expires all of the broker's snapshots."""
    with lake.started(options, "catalog-spark", external | {"iceberg.catalog.chooses.location": "true"}) as it:
        it.create_topic(TOPIC, 2, UNMAINTAINED)
        write(it, 2)
        compare(it, readers.light(url))
        spark, python, name = readers.Spark(url), readers.Pyiceberg(url), "kafka.`Shop_new-orders`"
        load = functools.partial(python.catalog.load_table, lake.table(TOPIC))
        written = load()
        require("/chosen/" in written.location(), "the broker has chosen the folder")
        spark.sql(f"CALL lake.system.rewrite_data_files(table => '{name}', options => map('rewrite-all', 'true'))")
        spark.sql(f"CALL lake.system.rewrite_manifests('{name}')")
        spark.sql(f"CALL lake.system.expire_snapshots('{name}', TIMESTAMP '2999-01-01 00:00:00')")
        require(not any(load().snapshot_by_id(own.snapshot_id) for own in written.snapshots()), "Spark has kept snapshots of the broker")
        write(it)
        earlier = load().current_snapshot().snapshot_id
        write(it)
        # Spark spells its local files `file:/`, which ClickHouse cannot read.
        compare(it, [spark, python, readers.DuckDb(url)])

        spark.sql(f"CALL lake.system.rollback_to_snapshot('{name}', {earlier})")
        write(it)
        compare(it, [spark, python])

        it.run("topic", "alter", TOPIC, "--set", "iceberg.mode=none")
        before = load()
        it.run("table", "drop", TOPIC, "--yes")
        it.run("table", "register", TOPIC, before.metadata_location)
        it.run("topic", "alter", TOPIC, "--set", "iceberg.mode=raw")
        write(it)
        require_equal("the table", load().metadata.table_uuid, before.metadata.table_uuid)
        compare(it, [python])


def main(options: Options) -> None:
    lake.isolate()
    for step in (logins, s3, rescue):
        if not options.only or step.__name__ in options.only:
            run_step(step.__name__, functools.partial(step, options))
    # MinIO would refuse the token, so only the remaining steps get it.
    os.environ["AWS_SESSION_TOKEN"] = gateway.SESSION_TOKEN
    store = stores.Folder()
    with stores.started(store), reference_catalog.started(store.folder / "chosen") as url:
        given = (options, url, {"iceberg.storage.url": store.url, "iceberg.catalog.url": url})
        steps = {login: functools.partial(hosted, *given, login) for login in gateway.LOGINS}
        steps |= {"untrusted": functools.partial(untrusted, *given), "spark": functools.partial(maintained_by_spark, *given)}
        for name, run in steps.items():
            if not options.only or name in options.only:
                run_step(name, run)
