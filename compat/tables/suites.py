"""Iceberg tables, as real engines read them."""

import typing

from driver import stores, tools
from driver.folders import suite
from driver.options import Options
from driver.suites import SUITE_SECONDS

from . import capture, gateway, programs, reference_catalog


@suite("tables", "pyiceberg, DuckDB and ClickHouse read what a consumer reads; --full: Spark too (Linux, as root)", programs.install)
def tables(options: Options, out: typing.TextIO) -> None:
    tools.need_program(out, "promtool", "prometheus")
    if options.full:
        programs.install_with_spark(out)
        stores.install_programs(out)
    programs.call(options, out, "tables.steps:main", SUITE_SECONDS * (4 if options.full else 2))


@suite("tables-debezium", "tables of compacted topics equal those of PostgreSQL, also after kills (Linux, as root)", capture.install)
def tables_debezium(options: Options, out: typing.TextIO) -> None:
    programs.call(options, out, "tables.debezium:main", SUITE_SECONDS * 4)


@suite("tables-catalogs", "logins, S3, a rescue, and Iceberg's reference catalog with Spark as maintainer (Linux, as root)", programs.install_with_spark)
def tables_catalogs(options: Options, out: typing.TextIO) -> None:
    gateway.install(out)
    stores.install_programs(out)
    reference_catalog.install(out)
    programs.call(options, out, "tables.catalogs:main", SUITE_SECONDS * 6)
