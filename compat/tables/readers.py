"""The engines that read a table through a REST catalog, behind one interface.

Names in conditions and lists of columns are quoted with `"`. All engines return their rows through
Arrow, so equal values have equal Python types. Only ClickHouse differs: see its class.
"""

import importlib.resources
import itertools
import os
import site
import tempfile
import typing

import duckdb  # type: ignore[import-not-found]
import pyarrow  # type: ignore[import-not-found]
from pyiceberg.catalog import load_catalog  # type: ignore[import-not-found]

from . import programs

Row = dict[str, typing.Any]
#: The folder for the files of engines, which is removed when the process ends.
_SCRATCH = tempfile.TemporaryDirectory(prefix="compat-readers-")


class Reader:
    """An engine that is connected to a catalog."""

    @property
    def name(self) -> str:
        return type(self).__name__

    def rows(self, table: str, where: str | None = None, columns: str = "*") -> list[Row]:
        """Returns the rows of the current snapshot of `NAMESPACE.NAME`, in any order."""
        raise NotImplementedError


def _select(table: str, where: str | None, columns: str) -> str:
    return f"SELECT {columns} FROM {table}" + (f" WHERE {where}" if where else "")


def _quoted(table: str) -> str:
    return "lake." + ".".join(f'"{part}"' for part in table.split(".", 1))


class Pyiceberg(Reader):
    """Iceberg's library for Python."""

    def __init__(self, url: str, **properties: str) -> None:
        self.catalog = load_catalog("lake", type="rest", uri=url, **properties)

    def rows(self, table: str, where: str | None = None, columns: str = "*") -> list[Row]:
        fields = tuple(column.strip(' "') for column in columns.split(","))
        return list(self.catalog.load_table(table).scan(where or "true", fields).to_arrow().to_pylist())


def duckdb_extensions() -> list[str]:
    """Returns the files of DuckDB's extensions."""
    packages = {name: importlib.resources.files(f"duckdb_extension_{name}") for name in programs.DUCKDB_EXTENSIONS}
    return [f"{package}/extensions/v{duckdb.__version__}/{name}.duckdb_extension" for name, package in packages.items()]


def duckdb_connection() -> typing.Any:
    """Returns an empty database whose extensions are installed from files."""
    connection = duckdb.connect(config={"extension_directory": _SCRATCH.name, "autoinstall_known_extensions": False})
    for file in duckdb_extensions():
        connection.install_extension(file)
    connection.execute("SET TimeZone = 'UTC'")
    return connection


class DuckDb(Reader):
    """DuckDB with its extension for Iceberg."""

    def __init__(self, url: str, token: str | None = None) -> None:
        self.connection = duckdb_connection()
        login = f"TOKEN '{token}'" if token else "AUTHORIZATION_TYPE 'none'"
        self.connection.execute(f"ATTACH '' AS lake (TYPE iceberg, ENDPOINT '{url}', {login})")

    def rows(self, table: str, where: str | None = None, columns: str = "*") -> list[Row]:
        return list(self.connection.sql(_select(_quoted(table), where, columns)).to_arrow_table().to_pylist())


def clickhouse_session() -> typing.Any:
    """Returns a session of the embedded ClickHouse. All sessions of a process share their databases."""
    from chdb import session  # type: ignore[import-not-found]  # The import takes a second.

    # ClickHouse reads only files below its working directory.
    os.chdir(tempfile.gettempdir())
    return session.Session()


class ClickHouse(Reader):
    """ClickHouse. Its strings are bytes, and it reads a missing list, map or struct as an empty one."""

    _numbers = itertools.count()

    def __init__(self, url: str, token: str | None = None) -> None:
        self.session, self.database = clickhouse_session(), f"lake{next(self._numbers)}"
        self.session.query("SET allow_database_iceberg = 1, output_format_arrow_string_as_string = 0, session_timezone = 'UTC'")
        settings = "catalog_type = 'rest', warehouse = 'lake', vended_credentials = false"
        settings += f", auth_header = 'Authorization: Bearer {token}'" if token else ""
        self.session.query(f"CREATE DATABASE {self.database} ENGINE = DataLakeCatalog('{url}/v1') SETTINGS {settings}")
        # At its exit, ClickHouse asks the catalog of each attached database, and waits long for one that has stopped.
        self.session.query(f"DETACH DATABASE {self.database}")

    def rows(self, table: str, where: str | None = None, columns: str = "*") -> list[Row]:
        # ClickHouse does not accept a zone in the literal of a time.
        where = where and where.replace("+00:00'", "'")
        self.session.query(f"ATTACH DATABASE {self.database}")
        try:
            result = self.session.query(_select(f'{self.database}."{table}"', where, columns), "Arrow").bytes()
        finally:
            self.session.query(f"DETACH DATABASE {self.database}")
        return list(pyarrow.ipc.open_file(result).read_all().to_pylist()) if result else []


def spark_session(settings: dict[str, str]) -> typing.Any:
    """Returns a session of a local Spark, which `programs.install_with_spark` has installed."""
    site.addsitedir(str(next(programs.SPARK_VENV.glob("lib/*/site-packages"))))
    from pyspark.sql import SparkSession  # type: ignore[import-not-found]

    os.environ.update(SPARK_LOCAL_IP="127.0.0.1", SPARK_LOCAL_HOSTNAME="localhost")
    local = {
        "spark.driver.extraClassPath": f"{programs.SPARK_JARS}/*",
        # Arrow needs Netty to use `Unsafe`. On Java 25, Spark's and Iceberg's copies of Netty need this permission.
        "spark.driver.extraJavaOptions": "-XX:+UseSerialGC -XX:TieredStopAtLevel=1 --sun-misc-unsafe-memory-access=allow",
        "spark.ui.enabled": "false",
        "spark.sql.ansi.doubleQuotedIdentifiers": "true",
        "spark.sql.extensions": "org.apache.iceberg.spark.extensions.IcebergSparkSessionExtensions",
        "spark.sql.session.timeZone": "UTC",
        "spark.sql.shuffle.partitions": "1",
        "spark.sql.warehouse.dir": f"{_SCRATCH.name}/spark",
    }
    session = SparkSession.builder.master("local[1]").config(map=local).getOrCreate().newSession()
    for name, value in settings.items():
        session.conf.set(name, value)
    return session


class Spark(Reader):
    """Spark with Iceberg's Java library. Its catalog is called `lake`."""

    def __init__(self, url: str, token: str | None = None) -> None:
        catalog = {"": "org.apache.iceberg.spark.SparkCatalog", ".type": "rest", ".uri": url, ".cache-enabled": "false"}
        catalog |= {".token": token} if token else {}
        self.session = spark_session({f"spark.sql.catalog.lake{name}": value for name, value in catalog.items()})

    def sql(self, statement: str) -> list[Row]:
        """Runs a statement, and returns its rows."""
        return list(self.session.sql(statement).toArrow().to_pylist())

    def rows(self, table: str, where: str | None = None, columns: str = "*") -> list[Row]:
        return self.sql(_select(_quoted(table), where, columns))


def light(url: str) -> list[Reader]:
    """Returns the readers that need no JVM."""
    return [Pyiceberg(url), DuckDb(url), ClickHouse(url)]
