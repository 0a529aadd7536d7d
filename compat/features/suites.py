"""The same changes of features for Apache Kafka and Ailurus."""

import typing

from driver import tools
from driver.folders import suite
from driver.options import Options
from driver.suites import SUITE_SECONDS


def prepare(out: typing.TextIO) -> None:
    tools.python(out)
    tools.maven(out, tools.COMPAT / "oracle", tools.CACHE / "oracle")
    tools.maven(out, tools.COMPAT / "java", tools.CACHE / "java")
    lints = ["-Xlint:all,-path,-processing,-classfile", "-Werror"]
    tools.javac(out, [tools.COMPAT / "features" / "Clients.java"], tools.CACHE / "java", tools.CACHE / "features-classes", *lints)


@suite("features", "UpdateFeatures, ApiVersions and kafka-features get the same answers as from Apache Kafka", prepare, runs_kafka=True)
def features(options: Options, out: typing.TextIO) -> None:
    options.call(out, "features.features:main", python=tools.python(out), timeout=SUITE_SECONDS)
