"""`cargo install --git` of the last commit, outside the checkout."""

import typing

from driver import tools
from driver.folders import suite
from driver.options import Options

#: The time for a release build on a slow machine.
BUILD_SECONDS = 3600


@suite("install", "cargo install --git of the last commit, and a broker from there (--full: a release build)")
def install(options: Options, out: typing.TextIO) -> None:
    options.call(out, "install.cargo_install:main", python=tools.python(out), timeout=BUILD_SECONDS)
