"""Measures the console, and writes the table in docs/benchmarks-details.md.

    cargo xtask bench console --baseline PATH     all figures, in about four minutes
    cargo xtask bench console pages search        some figures
    cargo xtask bench console --quick             tiny sizes: shows that the benchmark works

With --quick, the table is only printed. The client of `search` is franz-go (bench/franz/security).
bench/README.md describes the figures.
"""

from command import Command, program

from . import idle, pages, search
from .plan import QUICK, Plan, Sizes

FIGURES = {"pages": pages.measure, "search": search.measure, "idle": idle.measure}


def main(command: Command) -> None:
    command.parser.add_argument("--baseline", type=program, help="idle: a release build of a commit without the console")
    options = command.parse(FIGURES)
    plan = Plan(command.broker(), options.baseline, QUICK if options.quick else Sizes(), command.log)
    command.measure(FIGURES, plan, is_saved=not options.quick)
