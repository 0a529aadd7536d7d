"""Clients and tools that depend on details of a cluster's behaviour."""

import typing

from driver import tools
from driver.folders import suite
from driver.options import Options
from driver.suites import SUITE_SECONDS


def prepare_tools(out: typing.TextIO) -> None:
    tools.python(out)
    tools.maven(out, tools.COMPAT / "java", tools.CACHE / "java")


@suite("lost-coordinator", "transactional producers of librdkafka continue when the coordinator of their group has gone", tools.python)
def lost_coordinator(options: Options, out: typing.TextIO) -> None:
    options.call(out, "interop.coordinators:main", python=tools.python(out), timeout=SUITE_SECONDS)


@suite("stranded-consumer", "a consumer of librdkafka continues after its leader has moved away and back (Linux)", tools.python)
def stranded_consumer(options: Options, out: typing.TextIO) -> None:
    options.call(out, "interop.stranded:main", python=tools.python(out), timeout=SUITE_SECONDS)


@suite("replica-tools", "Kafka's tools compare replicas, and generate, execute and verify a plan with shard.direct", prepare_tools)
def replica_tools(options: Options, out: typing.TextIO) -> None:
    options.call(out, "interop.replicas:main", python=tools.python(out), timeout=SUITE_SECONDS)
