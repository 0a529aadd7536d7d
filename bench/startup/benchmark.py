"""Measures how long a Python test waits for its brokers, and prints a table.

    cargo xtask bench startup                  one broker and three, with a release build of this tree
    cargo xtask bench startup --bin PATH       another build

A start lasts from the call of `ailurus.start` until it returns, and a stop until the data is removed.
The data is in TMPDIR. The exit code is 1 if the median of a start misses the goal.
"""

import pathlib
import statistics
import time

import ailurus
from command import Command
from driver.checks import require

GOAL_MS = 200


def main(command: Command) -> None:
    command.parser.add_argument("--repeats", type=int, default=30, help="starts of each size (default 30)")
    options = command.parse()
    program = command.broker()
    print(f"| brokers | start, median | slowest start | goal of {GOAL_MS} ms | stop, median |\n|---|---|---|---|---|")
    medians = []
    for count in (1, 3):
        starts, stops = zip(*(measure(program, count) for _ in range(options.repeats)), strict=True)
        start, stop = statistics.median(starts), statistics.median(stops)
        result = "met" if start <= GOAL_MS else "missed"
        print(f"| {count} | {start:.0f} ms | {max(starts):.0f} ms | {result} | {stop:.0f} ms |", flush=True)
        medians.append(start)
    require(max(medians) <= GOAL_MS, "the median of a start has missed the goal")


def measure(program: pathlib.Path, count: int) -> tuple[float, float]:
    """Returns the milliseconds of one start and of its stop."""
    began = time.perf_counter()
    with ailurus.start(count, program=program):
        ready = time.perf_counter()
    return (ready - began) * 1000, (time.perf_counter() - ready) * 1000
