"""The variables of Kafka's images, and the name server of a broker's machine."""

import typing

from driver import tools
from driver.folders import suite
from driver.options import Options


def prepare(out: typing.TextIO) -> None:
    tools.need_program(out, "ip", "iproute2")
    tools.need_program(out, "openssl", "openssl")


@suite("environments", "the variables of Compose files for Kafka's images, with a client (Linux, as root)", prepare)
def environments(options: Options, out: typing.TextIO) -> None:
    options.call(out, "environments.all_environments:main", python=tools.python(out), timeout=600)


@suite("name-server", "a start distinguishes a failed name server from a wrong host name (Linux, as root)", prepare)
def name_server(options: Options, out: typing.TextIO) -> None:
    options.call(out, "environments.name_server:main", prefix=["unshare", "--net", "--mount"], timeout=600)
