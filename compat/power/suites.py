"""Power cuts on ext4 and XFS."""

import dataclasses
import multiprocessing.pool
import sys
import typing

from driver import tools
from driver.checks import require
from driver.folders import suite
from driver.options import Options
from driver.suites import SUITE_SECONDS

from .sites import SETUPS

SHORT = ["controls", "flushes", "starts", "ext4-direct-1", "xfs-buffered-3"]
#: A setup mostly waits for mounts, elections and its paced clients.
STEPS_AT_ONCE = 3
#: The mounts, and with them the loop devices, end with their step or with `compat/run`.
ISOLATED = ["setpriv", "--pdeathsig=KILL", "unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]


def prepare(out: typing.TextIO) -> None:
    for program, package in {"ip": "iproute2", "mkfs.ext4": "e2fsprogs", "mkfs.xfs": "xfsprogs"}.items():
        tools.need_program(out, program, package)
    tools.python(out)


@suite("power", "power cuts on ext4 and XFS lose nothing that was acknowledged (Linux, as root)", prepare)
def power(options: Options, out: typing.TextIO) -> None:
    tools.run(out, sys.executable, "-m", "unittest", "power.test_promises", cwd=tools.COMPAT)
    options = dataclasses.replace(options.with_rounds(4, 8), seed=options.draw_seed())
    print(f"result: seed {options.seed}", file=out, flush=True)
    names = options.select(["controls", "flushes", "starts", *SETUPS]) if options.full or options.only else SHORT

    def failure_of(name: str) -> str | None:
        step = dataclasses.replace(options, only=[name])
        try:
            step.call(out, "power.steps:main", python=tools.python(out), prefix=ISOLATED, timeout=SUITE_SECONDS * options.rounds)
        except tools.Failed as failure:
            return f"{name}: {failure}"
        return None

    with multiprocessing.pool.ThreadPool(STEPS_AT_ONCE) as pool:
        failures = list(filter(None, pool.imap(failure_of, names)))
    require(not failures, "; ".join(failures))
