"""Tiered topics with real object stores, with faults, and beside Apache Kafka."""

import dataclasses
import typing

from driver import stores, suites, tools
from driver.folders import suite
from driver.options import Options
from driver.suites import SUITE_SECONDS


def call_with_stores(function: str, options: Options, out: typing.TextIO) -> None:
    """Installs the selected stores, and calls a function with their names in `only`."""
    names = options.only or ["file", *(["minio", "seaweedfs", "azurite"] if options.full else [])]
    if names != ["file"]:
        stores.install(out)
    dataclasses.replace(options, only=names).call(out, function, python=tools.python(out), timeout=SUITE_SECONDS * len(names))


@suite("tiered", "a tiered topic while leaders are killed and replicas move; --full: MinIO, SeaweedFS and Azurite too", tools.python)
def tiered(options: Options, out: typing.TextIO) -> None:
    call_with_stores("tiered.both_tiers:main", options, out)


@suite("tiered-restore", "a lost cluster is restored from its object store; --full: MinIO, SeaweedFS and Azurite too", tools.python)
def tiered_restore(options: Options, out: typing.TextIO) -> None:
    call_with_stores("tiered.restore:main", options, out)


def prepare_kafka(out: typing.TextIO) -> None:
    tools.maven(out, tools.COMPAT / "oracle", tools.CACHE / "oracle")
    tools.maven(out, tools.COMPAT / "tiered" / "oracle", tools.CACHE / "tiered-oracle")


@suite("tiered-oracle", "tiered topics have the same offsets and error codes as in Apache Kafka", prepare_kafka, runs_kafka=True)
def tiered_oracle(options: Options, out: typing.TextIO) -> None:
    options.call(out, "tiered.beside_kafka:main", timeout=2 * SUITE_SECONDS)


class TieredFaultsSuite(suites.FaultsSuite):
    """The faults of `FaultsSuite` with a topic whose records are in MinIO."""

    rounds, rounds_full = 12, 120
    flags = ("--tiered",)

    def prepare(self, out: typing.TextIO) -> None:
        super().prepare(out)
        stores.install(out)


TIERED_FAULTS = TieredFaultsSuite("tiered-faults", "the suite `faults` with a tiered topic in MinIO (Linux, as root)")
