"""Measures two tools of operators, and writes the table in docs/benchmarks-details.md.

    cargo xtask bench operating            all figures, in about eight minutes
    cargo xtask bench operating apply      one figure
    cargo xtask bench operating --quick    tiny sizes: shows that the benchmark works

With --quick, the table is only printed. bench/README.md describes the figures.
"""

from command import Command

from . import applying, stages
from .plan import Plan

FIGURES = {"stages": stages.measure, "apply": applying.measure}


def main(command: Command) -> None:
    options = command.parse(FIGURES)
    command.measure(FIGURES, Plan(command.broker(), options.quick, command.log), is_saved=not options.quick)
