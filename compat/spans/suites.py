"""The spans of slow and sampled requests, as the OpenTelemetry Collector receives them."""

import typing

from driver import tools
from driver.folders import suite
from driver.options import Options
from driver.suites import SUITE_SECONDS

RECEIVER = tools.CACHE / "span-receiver"


def prepare(out: typing.TextIO) -> None:
    tools.python(out)
    tools.need_program(out, "go", "golang")
    tools.run(out, "go", "build", "-o", RECEIVER, ".", cwd=tools.COMPAT / "spans" / "receiver")


@suite("spans", "the OTLP receiver of the OpenTelemetry Collector gets slow and sampled requests, also after an outage", prepare)
def spans(options: Options, out: typing.TextIO) -> None:
    options.call(out, "spans.export:main", python=tools.python(out), timeout=SUITE_SECONDS)
