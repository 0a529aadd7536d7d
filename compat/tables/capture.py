"""PostgreSQL, and Kafka Connect with the Debezium connector that the manual describes."""

import contextlib
import json
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile
import typing
from collections.abc import Iterator

from driver import tools
from driver.checks import eventually

from . import programs

SOURCES = programs.SOURCES / "connect"
JARS, CLASSES = tools.CACHE / "tables-connect", tools.CACHE / "tables-connect-classes"
MANUAL = tools.ROOT / "docs" / "operations" / "change-data-capture.md"
START_SECONDS = 60
#: The suite has its own network namespace, in which PostgreSQL's usual port is free.
PSQL = ["psql", "--no-psqlrc", "--quiet", "--no-align", "--tuples-only", "--host=127.0.0.1", "--port=5432", "--username=postgres"]


def install(out: typing.TextIO) -> None:
    """Installs the readers, PostgreSQL, Kafka Connect and Debezium."""
    programs.install(out)
    tools.need_program(out, "pg_ctlcluster", "postgresql")
    tools.maven(out, SOURCES, JARS)
    tools.javac(out, [SOURCES / "AvroConverter.java"], JARS, CLASSES)


def sql(statements: str) -> str:
    """Runs statements in one transaction, and returns their output."""
    return tools.output(*PSQL, "--command", statements)


def select(query: str) -> list[dict[str, typing.Any]]:
    """Returns the rows of a query, as PostgreSQL converts them to JSON."""
    return list(json.loads(sql(f"SELECT coalesce(json_agg(found), '[]') FROM ({query}) found")))


@contextlib.contextmanager
def _running(name: str, command: list[str], end: signal.Signals, user: str | None = None) -> Iterator[None]:
    with (tools.LOGS / f"tables-{name}.log").open("w") as log:
        child = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, user=user, cwd="/")
    try:
        yield
    finally:
        child.send_signal(end)
        child.wait()


@contextlib.contextmanager
def database() -> Iterator[None]:
    """Runs an empty PostgreSQL with logical decoding for the duration of the `with` block."""
    server = max(pathlib.Path("/usr/lib/postgresql").glob("*/bin/postgres"))
    settings = ["--wal_level=logical", "--fsync=off", "--timezone=UTC", "--listen_addresses=127.0.0.1", "--unix_socket_directories="]
    with tempfile.TemporaryDirectory(prefix="compat-postgres-") as folder:
        # PostgreSQL refuses to run as root.
        shutil.chown(folder, "postgres")
        create = [str(server.with_name("initdb")), "--auth=trust", "--no-sync", "--no-locale", "--encoding=UTF8", folder]
        subprocess.run(create, check=True, stdout=subprocess.DEVNULL, user="postgres", cwd="/")
        with _running("postgres", [str(server), "-D", folder, *settings], signal.SIGQUIT, "postgres"):
            eventually(lambda: sql("SELECT 1"), START_SECONDS, 0.2, tolerated=(tools.Failed,))
            yield


def _write_properties(path: pathlib.Path, properties: dict[str, str]) -> str:
    path.write_text("".join(f"{name}={value}\n" for name, value in properties.items()))
    return str(path)


@contextlib.contextmanager
def connector(bootstrap: str, registry_url: str, overrides: dict[str, str]) -> Iterator[None]:
    """Runs the manual's connector for the duration of the `with` block."""
    [block] = re.findall(r"```properties\n(.*?)```", MANUAL.read_text(), re.DOTALL)
    settings = dict(line.split("=", 1) for line in block.splitlines() if line)
    converters = {f"{part}.converter": "AvroConverter" for part in ("key", "value")}
    converters |= {f"{name}.schema.registry.url": registry_url for name in converters}
    with tempfile.TemporaryDirectory(prefix="compat-connect-") as folder:
        worker = {
            "bootstrap.servers": bootstrap,
            "listeners": "http://127.0.0.1:8083",
            "offset.storage.file.filename": f"{folder}/offsets",
            "plugin.discovery": "service_load",
        }
        files = [
            _write_properties(pathlib.Path(folder, "worker.properties"), worker | converters),
            _write_properties(pathlib.Path(folder, "connector.properties"), settings | converters | overrides),
        ]
        command = [*tools.JAVA, "-cp", f"{CLASSES}:{JARS}/*", "org.apache.kafka.connect.cli.ConnectStandalone", *files]
        with _running("connect", command, signal.SIGKILL):
            yield
