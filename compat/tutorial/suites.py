"""The tutorial, with the ports that it names."""

import typing

from driver import tools
from driver.folders import suite
from driver.options import Options
from driver.suites import SUITE_SECONDS

#: The brokers meet no others in these namespaces, and end with the suite.
ISOLATED = ["unshare", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]


def prepare(out: typing.TextIO) -> None:
    tools.need_program(out, "ip", "iproute2")
    tools.python(out)


@suite("tutorial", "the commands of docs/tutorial.md show what the page says (Linux, as root)", prepare)
def tutorial(options: Options, out: typing.TextIO) -> None:
    options.call(out, "tutorial.steps:main", python=tools.python(out), prefix=ISOLATED, timeout=SUITE_SECONDS)
