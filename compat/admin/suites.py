"""The same administrative requests for Apache Kafka and Ailurus."""

import typing

from driver import tools
from driver.folders import suite
from driver.options import Options
from driver.suites import SUITE_SECONDS


def prepare(out: typing.TextIO) -> None:
    tools.maven(out, tools.COMPAT / "oracle", tools.CACHE / "oracle")


def seeds(options: Options) -> list[int]:
    """Returns the seeds with which each part runs."""
    return list(range(100 if options.full else 2)) if options.seed is None else [options.seed]


@suite("admin", "seeded administrative requests and regular expressions get the same answers as from Apache Kafka", prepare, runs_kafka=True)
def admin(options: Options, out: typing.TextIO) -> None:
    options.call(out, "admin.comparison:main", timeout=3 * SUITE_SECONDS + 60 * len(seeds(options)))
