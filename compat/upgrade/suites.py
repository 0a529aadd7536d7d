"""The previous release is upgraded under the load of the suite `torn`."""

import dataclasses
import sys
import typing

from driver import suites, tools
from driver.folders import suite
from driver.options import Options
from driver.suites import SUITE_SECONDS

from . import releases


@suite("upgrade", "the previous release is upgraded, restored and finalized under transactions, also with kill -9", suites.ALL["torn"].prepare)
def upgrade(options: Options, out: typing.TextIO) -> None:
    tools.run(out, sys.executable, "-m", "unittest", "upgrade.test_upgrade", cwd=tools.COMPAT)
    tools.run(out, "go", "test", "./torn", cwd=tools.COMPAT / "franz")
    previous = options.previous or releases.build(tools.ROOT, releases.previous(tools.ROOT), tools.CACHE, out)
    options = dataclasses.replace(options.with_rounds(1, 10), previous=previous)
    seconds = 3 * SUITE_SECONDS * (options.rounds + 1)
    options.call(out, "upgrade.upgrade:main", python=tools.python(out), folders=[tools.COMPAT / "torn"], timeout=seconds)
