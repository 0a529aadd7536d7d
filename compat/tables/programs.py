"""Installs the readers of tables, and runs checks where they can reach nothing but loopback."""

import typing

from driver import tools
from driver.options import Options

SOURCES = tools.COMPAT / "tables"
VENV = tools.CACHE / "tables-venv"
PYTHON = VENV / "bin" / "python"
SPARK_VENV, SPARK_JARS = tools.CACHE / "tables-spark-venv", tools.CACHE / "tables-spark"
#: DuckDB would download these. PyPI has copies, whose signatures DuckDB checks when it loads them.
DUCKDB_EXTENSIONS = ["avro", "httpfs", "iceberg"]
#: DuckDB loads only the extensions of its own version, so this is the latest one that has these copies.
DUCKDB_VERSION = "2.0.0"
PACKAGES = [
    "pyiceberg[pyarrow,pyiceberg-core]==0.12.0",
    f"duckdb=={DUCKDB_VERSION}",
    f"duckdb-cli=={DUCKDB_VERSION}",
    *(f"duckdb-extension-{name}=={DUCKDB_VERSION}" for name in DUCKDB_EXTENSIONS),
    # DuckDB needs this package for times with a zone.
    "pytz",
    "chdb==4.6.0",
    "confluent-kafka[json,protobuf]==2.16.2",
    "fastavro<2",
]
#: Spark must have the minor version of Iceberg's runtime in spark/pom.xml.
SPARK_PACKAGES = ["pyspark==4.1.4"]
#: In these namespaces all ports are free, and every process ends with the suite.
ISOLATED = ["unshare", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]


def install(out: typing.TextIO) -> None:
    """Installs pyiceberg, DuckDB, chdb and a Kafka client."""
    tools.need_program(out, "ip", "iproute2")
    tools.light_venv(out, VENV, PACKAGES)


def install_with_spark(out: typing.TextIO) -> None:
    """Installs Spark with Iceberg's runtime, too."""
    install(out)
    tools.light_venv(out, SPARK_VENV, SPARK_PACKAGES)
    tools.maven(out, SOURCES / "spark", SPARK_JARS)


def call(options: Options, out: typing.TextIO, function: str, seconds: float) -> None:
    """Calls `module:function` in a network namespace. The function begins with `lake.isolate()`."""
    # Compiling the readers' modules takes seconds, so their bytecode is kept in any environment.
    cache = str(VENV / "bytecode")
    options.call(out, function, python=PYTHON, prefix=ISOLATED, timeout=seconds, PYTHONDONTWRITEBYTECODE="", PYTHONPYCACHEPREFIX=cache)
