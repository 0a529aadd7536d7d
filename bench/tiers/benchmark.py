"""Measures tiered storage, and writes the table in docs/benchmarks-details.md.

    cargo xtask bench tiered                   all figures but `join` and `objects`, in about three minutes
    cargo xtask bench tiered producers cold    some figures
    cargo xtask bench tiered --quick           tiny sizes: shows that the benchmark works

With --quick or --objects, the table is only printed. The client is franz-go (bench/franz/security).
bench/README.md describes the figures.
"""

import dataclasses

from command import Command
from driver import stores, tools
from folders import BENCH

from . import cold, join, objects, producers, writes
from .plan import CLIENT, QUICK, Plan, Sizes

USUAL = {"producers": producers.measure, "cold": cold.measure, "writes": writes.measure}
FIGURES = USUAL | {"join": join.measure, "objects": objects.measure}


def main(command: Command) -> None:
    command.parser.add_argument("--objects", type=int, nargs=2, metavar=("FEW", "MANY"), help="objects: other numbers than 10,000 and 100,000")
    options = command.parse(FIGURES)
    sizes = QUICK if options.quick else Sizes()
    if options.objects:
        if any(count < 2 * objects.PARTITIONS or count % objects.PARTITIONS for count in options.objects):
            command.parser.error(f"--objects takes multiples of {objects.PARTITIONS} from {2 * objects.PARTITIONS} on")
        sizes = dataclasses.replace(sizes, objects=tuple(options.objects))
    stores.use_test_credentials()
    plan = Plan(command.broker(), sizes, command.log)
    tools.run(command.log, "go", "build", "-o", CLIENT, "./security", cwd=BENCH / "franz")
    command.measure(FIGURES if options.figures else USUAL, plan, is_saved=sizes == Sizes())
