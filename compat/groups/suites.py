"""Streams groups and dead-letter queues, with Kafka's own programs and beside Apache Kafka."""

import typing

from driver import embedded, tools
from driver.folders import suite
from driver.options import Options
from driver.suites import SUITE_SECONDS, EmbeddedSuite

SOURCES = tools.COMPAT / "groups"
JARS = tools.CACHE / "groups"
CLASSES = tools.CACHE / "groups-classes"
#: The time limit of a suite in which brokers are killed in turn.
KILLS_SECONDS = 3600
#: The classes that run some of their tests with `group.protocol=streams`.
INTEGRATION_TESTS = [
    "EosIntegrationTest",
    "HandlingSourceTopicDeletionIntegrationTest",
    "IQv2EndpointToPartitionsIntegrationTest",
    "IQv2IntegrationTest",
    "IQv2StoreIntegrationTest",
    "IQv2VersionedStoreIntegrationTest",
    "InternalTopicIntegrationTest",
    "JoinWithIncompleteMetadataIntegrationTest",
    "KStreamRepartitionIntegrationTest",
    "MetricsIntegrationTest",
    "RebalanceProtocolMigrationIntegrationTest",
    "RestoreIntegrationTest",
    "RocksDBMetricsIntegrationTest",
    "SmokeTestDriverIntegrationTest",
    "StandbyTaskCreationIntegrationTest",
    "StreamsUncaughtExceptionHandlerIntegrationTest",
]


def prepare_clients(out: typing.TextIO) -> None:
    tools.maven(out, SOURCES, JARS)
    sources = [*sorted(SOURCES.glob("*.java")), tools.COMPAT / "java" / "Checks.java"]
    tools.javac(out, sources, JARS, CLASSES, "-Xlint:all,-path,-processing,-classfile", "-Werror")


def prepare_oracle(out: typing.TextIO) -> None:
    tools.maven(out, tools.COMPAT / "oracle", tools.CACHE / "oracle")


def prepare_smoke(out: typing.TextIO) -> None:
    tools.python(out)
    tools.maven(out, tools.COMPAT / "streams", tools.CACHE / "streams")


def prepare_eos(out: typing.TextIO) -> None:
    tools.python(out)
    tools.maven(out, SOURCES / "eos", tools.CACHE / "groups-eos")


def seeds(options: Options) -> list[int]:
    """Returns the seeds of the comparison with Apache Kafka."""
    return list(range(300 if options.full else 20)) if options.seed is None else [options.seed]


@suite("streams-groups", "Kafka Streams in a streams group, and a dead-letter queue, while a broker is killed", prepare_clients)
def clients(options: Options, out: typing.TextIO) -> None:
    options.call(out, "groups.clients:main", timeout=2 * SUITE_SECONDS)


@suite("streams-groups-oracle", "seeded requests to streams groups get the same answers as from Apache Kafka", prepare_oracle, runs_kafka=True)
def oracle(options: Options, out: typing.TextIO) -> None:
    options.call(out, "groups.comparison:main", timeout=SUITE_SECONDS + 10 * len(seeds(options)))


@suite("streams-groups-smoke", "the smoke test of Kafka Streams in a streams group while brokers are killed", prepare_smoke)
def smoke(options: Options, out: typing.TextIO) -> None:
    options.call(out, "groups.kills:smoke_test", python=tools.python(out), timeout=KILLS_SECONDS)


@suite("streams-groups-eos", "EosTestDriver of Kafka Streams in a streams group while brokers are killed", prepare_eos)
def eos(options: Options, out: typing.TextIO) -> None:
    options.call(out, "groups.kills:eos_test", python=tools.python(out), timeout=KILLS_SECONDS)


integration = EmbeddedSuite(
    "streams-groups-tests",
    "the integration tests of Kafka Streams that use streams groups",
    family=embedded.Family(embedded.STREAMS.jar, INTEGRATION_TESTS),
)
