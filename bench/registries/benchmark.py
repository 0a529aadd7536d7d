"""Measures the schema registry, and writes the table in docs/benchmarks-details.md.

    cargo xtask bench registry              all figures, in less than three minutes
    cargo xtask bench registry validation   some figures
    cargo xtask bench registry --quick      tiny sizes: shows that the benchmark works

With --quick, the table is only printed. bench/README.md describes the figures.
"""

from command import Command

from . import schemas, validation
from .plan import QUICK, Plan, Sizes

FIGURES = {"schemas": schemas.measure, "validation": validation.measure}


def main(command: Command) -> None:
    options = command.parse(FIGURES)
    plan = Plan(command.broker(), QUICK if options.quick else Sizes(), command.log)
    command.measure(FIGURES, plan, is_saved=not options.quick)
