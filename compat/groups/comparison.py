"""Sends the same requests to one broker of Apache Kafka and one of Ailurus, and compares the answers."""

import sys
import typing

from admin import servers
from admin.clusters import Target, error_codes
from driver import brokers, checks, cluster
from driver.options import Options

from . import answers, cases, known, suites
from .answers import Answer
from .sequence import Sequence

STEPS = 40
#: Settings of both brokers. No session ends during a run, and no assignment is delayed.
SETTINGS = servers.COMMON | {
    "default.replication.factor": "1",
    "group.streams.assignment.interval.ms": "0",
    "group.streams.initial.rebalance.delay.ms": "0",
    "group.streams.max.session.timeout.ms": "900000",
    "group.streams.max.size": "4",
    "group.streams.session.timeout.ms": "600000",
    "offsets.topic.num.partitions": "1",
    "offsets.topic.replication.factor": "1",
}


def main(options: Options) -> None:
    checks.require_equal("the known differences without a row in the manual", known.undocumented(), [])
    wish = cluster.Wish("streams-groups-kafka", SETTINGS | servers.KAFKA)
    with (
        cluster.started(cluster.of_kafka(wish, 1, sys.stdout, servers.SmallKafka)) as kafka,
        brokers.started(brokers.Ailurus(options.bin, cluster.Wish("streams-groups-oracle", SETTINGS), options.shards, sys.stdout)) as ours,
    ):
        compare(Target("Kafka", [kafka.address]), Target("Ailurus", [ours.address]), suites.seeds(options))


def compare(kafka: Target, ours: Target, seeds: list[int]) -> None:
    """Prints each case that differs, and the first difference of each seed. Fails if there are any."""
    cases.prepare(kafka)
    cases.prepare(ours)
    settings = cases.settings_of(kafka)
    seen, own = ([*cases.try_settings(it, settings), *cases.try_topologies(it)] for it in (kafka, ours))
    failures = [text for _, text in unexplained(seen, own)]
    for seed in seeds:
        expected, own = (Sequence(it, seed).run(STEPS) for it in (kafka, ours))
        seen += expected
        if first := next(unexplained(expected, own), None):
            print(f"== the requests of seed {seed}", *(it for it in own[: first[0] + 1] if it.request), sep="\n")
            failures.append(f"--seed {seed}: {first[1]}")
    checks.require(not failures, "\n  ".join(["the answers of Kafka and Ailurus differ", *failures]))
    codes = error_codes([it.content for it in seen]) - {0}
    print(f"result: {len(settings)} settings, {len(seeds)} seeds, {len(seen)} answers, {len(codes)} error codes, no unknown difference")


def unexplained(expected: list[Answer], found: list[Answer]) -> typing.Iterator[tuple[int, str]]:
    """Yields the differences that are not intended, with the numbers of their answers."""
    for number, (one, other) in enumerate(zip(expected, found, strict=True)):
        differences = answers.differences(one.subject, one.content, other.content)
        yield from ((number, it) for it in differences if not known.explains(it))
