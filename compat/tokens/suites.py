"""Delegation tokens with the Java client and Kafka's tool."""

import typing

from driver import tools
from driver.folders import suite
from driver.options import Options
from driver.suites import SUITE_SECONDS


def prepare(out: typing.TextIO) -> None:
    tools.python(out)
    tools.maven(out, tools.COMPAT / "java", tools.CACHE / "java")
    tools.javac(out, [tools.COMPAT / "tokens" / "Tokens.java"], tools.CACHE / "java", tools.CACHE / "tokens-classes")


@suite("tokens", "the Java client and kafka-delegation-tokens get Kafka's answers about delegation tokens", prepare, runs_kafka=True)
def tokens(options: Options, out: typing.TextIO) -> None:
    if options.oracle:
        tools.maven(out, tools.COMPAT / "oracle", tools.CACHE / "oracle")
    options.call(out, "tokens.answers:main", python=tools.python(out), timeout=SUITE_SECONDS)
