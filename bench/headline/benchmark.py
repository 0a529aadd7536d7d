"""Measures the ordinary load beside Apache Kafka, and writes docs/benchmarks.md and the README's table.

    cargo xtask bench headline                 all figures, three times: 50 minutes
    cargo xtask bench headline --repeats 1     all figures, once
    cargo xtask bench headline rate capped     some figures; the others keep their rows
    cargo xtask bench headline --report        measures nothing: writes the pages from the raw data
    cargo xtask bench headline --quick         tiny sizes: shows that the benchmark works

With --quick or --ours, the results go to target/headline. The run needs root for control groups, Go,
Java 25, Maven, and 15 GB of disk. bench/README.md describes the figures.
"""

import argparse
import functools
import pathlib
import signal
import sys
import time
from collections.abc import Callable

import parts
import plots
import subjects
from command import Command
from driver import brokers, tools

from . import failover, figures, load, page
from .plan import KAFKA, ONE, OURS, QUICK, THREE, Plan, Sizes
from .results import Results

#: Figures that share warm brokers follow each other.
FIGURES: dict[str, Callable[[Plan], None]] = {
    "rate": figures.rate,
    "latency": figures.latency,
    "caching": figures.caching,
    "backlog": figures.backlog,
    "tools": figures.usual_tools,
    "large": figures.large,
    "wide": figures.wide,
    "three": figures.three,
    "failover": failover.measure,
    "capped": functools.partial(figures.capped, ONE),
    "capped-three": functools.partial(figures.capped, THREE),
    "idle": figures.idle,
    "shards": figures.shards,
}
SCRATCH = tools.TARGET / "headline"


def main(command: Command) -> None:
    command.parser.add_argument("--repeats", type=int, help="default 3; 1 with --quick")
    command.parser.add_argument("--krabka", type=pathlib.Path, metavar="DIR", help="the folder with crabka-broker and crabka-format")
    command.parser.add_argument("--ours", action="store_true", help="leave Apache Kafka out")
    command.parser.add_argument("--report", action="store_true", help="measure nothing")
    options = command.parse(FIGURES)
    SCRATCH.mkdir(parents=True, exist_ok=True)
    plots.install(command.log)
    folder = SCRATCH if options.quick or options.ours else parts.RESULTS
    results = Results(folder / "raw" / "headline.json")
    failures = [] if options.report else _measure(command, options, results)
    print(f"written: {page.write(results, folder)}")
    if failures:
        raise tools.Failed("\n".join([f"some measurements failed; see {command.log.name}", *failures]))


def _measure(command: Command, options: argparse.Namespace, results: Results) -> list[str]:
    """Measures the figures, saves the rows of each one, and returns the failures."""
    krabka = options.krabka and options.krabka.resolve()
    programs = subjects.Programs(command.broker(), None, krabka)
    load.build(command.log)
    brokers.Process.scratch = SCRATCH
    names = [OURS, *([] if options.ours else [KAFKA]), *(["krabka"] if krabka else [])]
    plan = Plan(programs, QUICK if options.quick else Sizes(), names, SCRATCH, command.log)
    repeats = options.repeats or (1 if options.quick else 3)
    if not options.ours:
        tools.maven(command.log, tools.COMPAT / "oracle", tools.CACHE / "oracle")
    origin = {**parts.origin(options), "versions": subjects.versions(programs), "repeats": repeats}
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # unwinds the stack, as Ctrl-C does
    begun = time.monotonic()
    try:
        for name in (name for name in FIGURES if name in (options.figures or FIGURES)):
            print(f"{name}, after {time.monotonic() - begun:.0f} s", flush=True)
            plan.rows = []
            for repeat in range(repeats):
                plan.repeat = repeat
                with plan.attempt(name):
                    FIGURES[name](plan)
                if plan.rows:
                    results.save(name, origin, plan.rows)
    finally:
        plan.stop()
    print(f"The run took {time.monotonic() - begun:.0f} s.")
    return plan.failures
