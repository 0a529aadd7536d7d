"""The suites `mirror` and `mirror-old`: mirrors of Apache Kafka, with the programs in compat/mirror."""

import argparse
import pathlib
import typing

from . import tools

SOURCES = tools.COMPAT / "mirror"
ROUNDS, ROUNDS_FULL = 1, 10
SECONDS, SECONDS_PER_ROUND = 600, 120


def prepare(suite: str, out: typing.TextIO) -> None:
    """Installs the source and the clients of a suite."""
    tools.python(out)
    if suite == "mirror-old":
        tools.need_program(out, "kcat", "kcat")
        tools.maven(out, SOURCES / "old_kafka", tools.CACHE / "mirror-old-kafka")
    else:
        jars = tools.CACHE / "mirror-streams"
        tools.maven(out, tools.COMPAT / "oracle", tools.CACHE / "oracle")
        tools.maven(out, SOURCES / "streams", jars)
        tools.javac(out, [SOURCES / "streams" / "Totals.java"], jars, tools.CACHE / "mirror-streams-classes")


def run(suite: str, program: pathlib.Path, options: argparse.Namespace, out: typing.TextIO) -> None:
    """Runs a suite, which starts both clusters."""
    rounds = options.rounds or (ROUNDS_FULL if options.full else ROUNDS)
    words = [suite, "--bin", program, "--shards", options.shards, "--rounds", rounds]
    tools.run(out, tools.python(out), "-u", "-m", "mirror", *words, cwd=tools.COMPAT, timeout=SECONDS + SECONDS_PER_ROUND * rounds)
