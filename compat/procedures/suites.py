"""The procedures of the manual, with tiered topics in MinIO."""

import typing

from driver import stores, tools
from driver.folders import suite
from driver.options import Options
from driver.suites import SUITE_SECONDS


def prepare(out: typing.TextIO) -> None:
    tools.python(out)
    stores.install_programs(out)


@suite("procedures", "the procedures of the manual keep each record of a tiered topic in MinIO", prepare)
def procedures(options: Options, out: typing.TextIO) -> None:
    options.call(out, "procedures.procedures:main", python=tools.python(out), timeout=2 * SUITE_SECONDS)
