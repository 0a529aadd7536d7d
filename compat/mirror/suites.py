"""Mirrors of Apache Kafka 4.4 and 2.8."""

import typing

from driver import tools
from driver.folders import suite
from driver.options import Options

SOURCES = tools.COMPAT / "mirror"
ROUNDS, ROUNDS_FULL = 1, 10
SECONDS, SECONDS_PER_ROUND = 600, 120


def call(function: str, options: Options, out: typing.TextIO) -> None:
    options = options.with_rounds(ROUNDS, ROUNDS_FULL)
    options.call(out, function, python=tools.python(out), timeout=SECONDS + SECONDS_PER_ROUND * options.rounds)


def prepare(out: typing.TextIO) -> None:
    jars = tools.CACHE / "mirror-streams"
    tools.python(out)
    tools.maven(out, tools.COMPAT / "oracle", tools.CACHE / "oracle")
    tools.maven(out, SOURCES / "streams", jars)
    tools.javac(out, [SOURCES / "streams" / "Totals.java"], jars, tools.CACHE / "mirror-streams-classes")


@suite("mirror", "topics, groups and Kafka Streams move from Apache Kafka while brokers of both sides are killed", prepare)
def mirror(options: Options, out: typing.TextIO) -> None:
    call("mirror.move:run", options, out)


def prepare_old(out: typing.TextIO) -> None:
    tools.python(out)
    tools.need_program(out, "kcat", "kcat")
    tools.maven(out, SOURCES / "old_kafka", tools.CACHE / "mirror-old-kafka")


@suite("mirror-old", "a mirror of Kafka 2.8 with TLS, SCRAM and ACLs follows changes and faults, and loses its source", prepare_old)
def mirror_old(options: Options, out: typing.TextIO) -> None:
    call("mirror.old:run", options, out)
