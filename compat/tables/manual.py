"""Runs the commands of docs/operations/tables.md, and the lines that `ailurus table connect` prints."""

import contextlib
import io
import os
import pathlib
import re
import shlex
import tempfile
from collections.abc import Callable

from driver import cluster, secure, stores, tools
from driver.checks import eventually, require, until
from driver.options import Options
from tutorial.terminal import Terminal, expect

from . import programs, readers
from .lake import DEADLINE_SECONDS, Lake, started

PAGE = tools.ROOT / "docs" / "operations" / "tables.md"
TOPIC, VALUE = "Shop.new-orders", "the-only-value"


def _duckdb(lines: str) -> str:
    with readers.duckdb_connection() as connection:
        return str(connection.execute(lines).fetchall())


def _pyiceberg(lines: str) -> str:
    with contextlib.redirect_stdout(io.StringIO()) as output:
        exec(lines, {})  # noqa: S102 (these lines are the subject of the test)
    return output.getvalue()


def _clickhouse(lines: str) -> str:
    with readers.clickhouse_session() as session:
        try:
            return str(session.query(lines))
        finally:
            session.query("DROP DATABASE IF EXISTS lake")


def _spark(lines: str) -> str:
    """Runs the settings and the query of `spark-sql`. Its packages must be the installed ones."""
    _, _, packages, *settings, _, query = shlex.split(lines.replace("\\\n", ""))
    for _, name, version in (package.split(":") for package in packages.split(",")):
        require((programs.SPARK_JARS / f"{name}-{version}.jar").exists(), f"{name} {version} is not installed")
    return str(readers.spark_session(dict(setting.split("=", 1) for setting in settings[1::2])).sql(query).collect())


def _engines(options: Options) -> dict[str, Callable[[str], str]]:
    """Returns for each value of `--reader` a function that runs its lines, and returns their output."""
    return {"duckdb": _duckdb, "pyiceberg": _pyiceberg, "clickhouse": _clickhouse} | ({"spark": _spark} if options.full else {})


def _install(program: pathlib.Path, home: pathlib.Path) -> str:
    """Prepares a home in which DuckDB downloads nothing, and returns the commands that enter it."""
    (home / "ailurus").symlink_to(program)
    (home / ".duckdbrc").write_text("SET autoinstall_known_extensions = false;\n")
    enter = f"cd {home}; export HOME={home} PATH={home}:{programs.PYTHON.parent}:{shlex.quote(os.defpath)}; set -o pipefail\n"
    Terminal(enter + "duckdb -c " + shlex.quote("".join(f"INSTALL '{file}';" for file in readers.duckdb_extensions()))).wait()
    return enter


def follow_page(options: Options) -> None:
    """Follows the first section of the page in a new home directory."""
    section = PAGE.read_text().split("\n## ")[1]
    first, more, shown = re.findall(r"^```\w+\n(.*?)^```", section, re.MULTILINE | re.DOTALL)
    start, produce, query = first.replace("\\\n", "").splitlines()
    create, status = more.splitlines()
    with tempfile.TemporaryDirectory(prefix="compat-home-") as home:
        enter = _install(options.bin, pathlib.Path(home))
        broker = Terminal(enter + start)
        until("the broker prints the catalog's address", lambda: ":8181" in broker.read(), DEADLINE_SECONDS)
        require("0 rows" in Terminal(enter + query).wait(), "the new table is not empty")
        Terminal(enter + produce).wait()
        until("DuckDB shows the record", lambda: "hello" in Terminal(enter + query).wait(), DEADLINE_SECONDS, 2)
        Terminal(enter + create).wait()
        eventually(lambda: expect(Terminal(enter + status).wait(), shown, any_numbers=True), DEADLINE_SECONDS, 1)
        for name, run in _engines(options).items():
            output = run(Terminal(f"{enter}ailurus table connect clicks --reader {name}").wait())
            require("hello" in output, f"{name} shows {output}")
        broker.interrupt()


def _fill(lake: Lake) -> None:
    lake.create_topic(TOPIC, 1, {"iceberg.mode": "raw"})
    with lake.producer() as producer:
        producer.produce(TOPIC, VALUE)
        producer.flush(DEADLINE_SECONDS)
    lake.wait_covered(TOPIC)


def _failure(run: Callable[[str], str], lines: str) -> str:
    """Returns the error of lines that must fail."""
    try:
        output = run(lines)
    except Exception as failure:  # noqa: BLE001 (each engine has its own exceptions)
        return f"{type(failure).__name__}: {failure}"
    raise tools.Failed(f"these lines show {output}: {lines}")


def connect_with_rights(options: Options) -> None:
    """Reads a table as a user who may read its topic, and fails to as other users."""
    admin = {"sasl.bootstrap.user": "admin", "sasl.bootstrap.password": "admin-secret", "super.users": "User:admin"}
    store = stores.Folder()
    lake = Lake(options, "tables-rights", secure.AUTHORIZER | admin, 1, store.folder)
    lake.cluster.members[1].configure("listeners", f"SASL_PLAINTEXT://{lake.bootstrap}")
    lake.login = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-256"}
    lake.login |= {"sasl.username": "admin", "sasl.password": "admin-secret"}
    with stores.started(store), cluster.started(lake.cluster):
        for user, operation in [("reader", "read"), ("writer", "write")]:
            lake.run("user", "create", user, "--password-stdin", text=f"{user}-secret")
            lake.run("acl", "add", "--allow", f"User:{user}", "--topic", TOPIC, "--operation", operation)
        _fill(lake)
        for name, run in _engines(options).items():
            lines = lake.run("table", "connect", TOPIC, "--reader", name)
            output = run(lines.replace("USER:PASSWORD", "reader:reader-secret"))
            require(VALUE in output, f"{name} shows {output}")
            for token, refusal in [("writer:writer-secret", "403|Forbidden"), ("reader:wrong", "401|Unauthorized|NotAuthorized")]:
                failure = _failure(run, lines.replace("USER:PASSWORD", token))
                require(re.search(refusal, failure), f"{name} fails as {token} with {failure}")


def connect_to_bucket(options: Options) -> None:
    """Reads a table in MinIO."""
    store = stores.Minio()
    with stores.started(store), started(options, "tables-s3", {"iceberg.storage.url": store.url}) as lake:
        _fill(lake)
        for name, run in _engines(options).items():
            lines = lake.run("table", "connect", TOPIC, "--reader", name)
            output = run(lines.replace("YOUR_KEY", stores.USER).replace("YOUR_SECRET", stores.SECRET))
            require(VALUE in output, f"{name} shows {output}")
