"""Measures mirrors beside MirrorMaker 2, and writes the table in docs/benchmarks-details.md.

    cargo xtask bench mirror                 all figures, in about four minutes
    cargo xtask bench mirror lag promotion   some figures
    cargo xtask bench mirror --quick         tiny sizes: shows that the benchmark works

With --quick or --brokers, the table is only printed. The source is Apache Kafka, and the client is
franz-go (bench/franz/mirror). bench/README.md describes the figures.
"""

import dataclasses

import subjects
from command import Command
from driver import tools
from folders import BENCH

from . import backlog, copiers, lag, promotion
from .plan import CLIENT, QUICK, Plan, Sizes, source

FIGURES = {"uncompressed": backlog.uncompressed, "lz4": backlog.lz4, "lag": lag.measure, "promotion": promotion.measure}


def main(command: Command) -> None:
    command.parser.add_argument("--brokers", type=int, choices=(1, 3), default=1, help="the brokers and replicas of a target; `promotion` always has 3")
    options = command.parse(FIGURES)
    sizes = dataclasses.replace(QUICK if options.quick else Sizes(), brokers=options.brokers)
    program = command.broker()
    tools.run(command.log, "go", "build", "-o", CLIENT, "./mirror", cwd=BENCH / "franz")
    tools.maven(command.log, BENCH / "mirrors", copiers.JARS)
    with source(sizes, command.log) as kafka:
        versions = f"{subjects.kafka_version()}, MirrorMaker {copiers.mirror_maker_version()}"
        columns = [copiers.Mirror.name, copiers.MirrorMaker.name]
        command.measure(FIGURES, Plan(program, sizes, kafka, command.log), is_saved=sizes == Sizes(), subjects=columns, kafka=versions)
