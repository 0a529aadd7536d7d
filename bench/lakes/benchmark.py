"""Measures Iceberg tables, and writes the table in docs/benchmarks-details.md.

    cargo xtask bench tables                  all figures, in about ten minutes
    cargo xtask bench tables cost delay       some figures
    cargo xtask bench tables --quick          tiny sizes: shows that the benchmark works

With --quick, the table is only printed. The figures run in a network namespace with only loopback,
which needs root. bench/README.md describes them.
"""

import os
import pathlib
import sys

from command import Command
from driver import tools
from folders import BENCH
from samples import AILURUS
from tables import lake, programs
from tiers.plan import CLIENT

from . import commits, cost, delay, partitions, producers, sink
from .plan import QUICK, Plan, Sizes

FIGURES = {"cost": cost.measure, "delay": delay.measure, "producers": producers.measure, "partitions": partitions.measure, "commits": commits.measure}


def main(command: Command) -> None:
    """Installs the tools, and continues in the namespace, with the interpreter that has the readers."""
    command.parse(FIGURES)
    program = command.broker()
    tools.run(command.log, "go", "build", "-o", CLIENT, "./security", cwd=BENCH / "franz")
    programs.install(command.log)
    sink.install(command.log)
    command.log.flush()
    path = os.pathsep.join(map(str, [BENCH, BENCH / "compare", tools.COMPAT]))
    words = [*programs.ISOLATED, str(programs.PYTHON), "-P", "-m", __name__, str(program), *sys.argv[1:]]
    os.execvpe(words[0], words, os.environ | {"PYTHONPATH": path})


def _measure(program: str, name: str, *arguments: str) -> None:
    lake.isolate()
    with (tools.LOGS / f"bench-{name}.log").open("a") as log:
        command = Command(name, __doc__, list(arguments), log)
        is_quick = command.parse(FIGURES).quick
        plan = Plan(pathlib.Path(program), QUICK if is_quick else Sizes(), log)
        command.measure(FIGURES, plan, is_saved=not is_quick, subjects=[AILURUS, sink.name()])


if __name__ == "__main__":
    try:
        _measure(*sys.argv[1:])
    except tools.Failed as failure:
        sys.exit(f"error: {failure}")
