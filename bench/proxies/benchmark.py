"""Measures the HTTP proxy, and writes the table in docs/benchmarks-details.md.

    cargo xtask bench proxy            the figure, in about a minute
    cargo xtask bench proxy --quick    tiny sizes: shows that the benchmark works

With --quick, the table is only printed. The native client is franz-go (bench/franz/security).
bench/README.md describes the figure.
"""

from command import Command
from driver import tools
from folders import BENCH
from tiers.plan import CLIENT

from . import batches


def main(command: Command) -> None:
    options = command.parse(["batches"])
    program = command.broker()
    tools.run(command.log, "go", "build", "-o", CLIENT, "./security", cwd=BENCH / "franz")
    figures = {"batches": lambda sizes: batches.measure(program, sizes, command.log)}
    command.measure(figures, batches.QUICK if options.quick else batches.Sizes(), is_saved=not options.quick)
