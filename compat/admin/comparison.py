"""Sends the same seeded administrative requests to three brokers of Apache Kafka and of Ailurus.

The suite ends at the first difference that known.py does not have. Its output has the requests up
to there.
"""

import random
import sys
import typing

from driver import cluster
from driver.options import Options
from driver.tools import Failed

from . import known, moves, patterns, sequence, servers, suites, values
from .clusters import BROKER, GROUP, SUBSCRIPTION, TOPIC, Request, Target
from .codec import Message
from .pair import Pair

STEPS = 150
MOVES = 8
EXPRESSIONS = 700
SUBSCRIPTIONS = 8
SINGLE_VALUES = 150
#: The beginning of the names that the suite creates.
PREFIX = "s"
PARTS = ["values", "sequences", "patterns", "moves"]
#: A resource of each type. It has no settings of its own.
SAMPLES = {TOPIC: "sample", BROKER: "1", GROUP: "sample", SUBSCRIPTION: "sample"}


def main(options: Options) -> None:
    parts = options.select(PARTS)
    if missing := known.undocumented():
        raise Failed(f"docs/protocol.md has no row for: {missing}")
    wish = cluster.Wish("admin-kafka", servers.COMMON | servers.KAFKA)
    with (
        cluster.started(cluster.of_kafka(wish, 3, sys.stdout, servers.SmallKafka)) as kafka,
        cluster.started(options.cluster("admin", servers.COMMON | servers.AILURUS)) as ours,
    ):
        kafka.wait_formed()
        ours.wait_formed()
        compare({"Kafka": kafka, "Ailurus": ours}, parts, suites.seeds(options))


def compare(clusters: dict[str, cluster.Cluster], parts: list[str], all_seeds: list[int]) -> None:
    """Runs some parts with two running clusters."""
    pair = Pair(*(Target(name, [member.address for member in each.members.values()]) for name, each in clusters.items()))
    settings = common_settings(pair)
    seeds = {part: all_seeds if part in parts else [] for part in PARTS}

    for_seeds("values", seeds, lambda seed: compare_values(pair, settings, seed))
    for_seeds("sequences", seeds, lambda seed: sequence.Sequence(pair, settings, seed, f"{PREFIX}{seed}-").run(STEPS))
    pair.prefix = PREFIX
    if seeds["patterns"]:
        patterns.prepare(pair)
        refused, matched = map(sum, zip(*for_seeds("patterns", seeds, lambda seed: patterns.compare(pair, seed, EXPRESSIONS, SUBSCRIPTIONS))))
        print(f"result: {EXPRESSIONS * len(all_seeds)} regular expressions; {refused} are refused, and {matched} match a name")
    if seeds["moves"]:
        with moves.paused(pair, [[member.child.pid for member in each.members.values() if member.child] for each in clusters.values()]) as absent:
            for_seeds("moves", seeds, lambda seed: moves.compare(pair, absent, seed, MOVES))
    apis, codes = (set(column) for column in zip(*pair.seen))
    print(f"result: {len(all_seeds)} seeds, {pair.sent} requests of {len(apis)} APIs, {len(codes - {0})} error codes, no unknown difference")


def for_seeds[T](part: str, seeds: dict[str, list[int]], run: typing.Callable[[int], T]) -> list[T]:
    """Runs a part with each of its seeds. A failure says how it can be repeated."""
    results = []
    for seed in seeds[part]:
        print(f"== {part}, seed {seed}")
        try:
            results.append(run(seed))
        except Failed as failure:
            raise Failed(f"{failure}\nrepeat it with: compat/run admin --only {part} --seed {seed}") from failure
    return results


def common_settings(pair: Pair) -> values.Values:
    """Compares the defaults, and returns the settings that both clusters have."""
    pair.send(Request("CreateTopics", 7, {"topics": [{"name": SAMPLES[TOPIC], "num_partitions": 1, "replication_factor": 1}]}, 1))
    described: dict[int, list[Message]] = {}
    for kind, name in SAMPLES.items():
        ours = {it["name"] for it in pair.ailurus.settings(kind, name)}
        # Of a broker's settings, only the defaults of topics mean the same in both.
        defaults = {it["name"] for entry in described.get(TOPIC, []) for it in entry["synonyms"]} | set(values.HARMLESS)
        described[kind] = [it for it in pair.kafka.settings(kind, name) if it["name"] in ours and (kind != BROKER or it["name"] in defaults)]
    pair.broker_settings = {it["name"] for it in described[BROKER]} | set(values.HARMLESS)
    resources = [{"resource_type": kind, "resource_name": name, "configuration_keys": None} for kind, name in SAMPLES.items()]
    pair.send(Request("DescribeConfigs", 4, {"resources": resources, "include_synonyms": True}, 1))
    return values.Values(described)


def compare_values(pair: Pair, settings: values.Values, seed: int) -> None:
    """Validates single values, so that no other fault of a request hides their result."""
    every = [(kind, name, value) for kind in SAMPLES for name in sorted(settings.types[kind]) for value in settings.all(kind, name)]
    for kind, name, value in random.Random(seed).sample(every, SINGLE_VALUES):
        resource = {"resource_type": kind, "resource_name": SAMPLES[kind], "configs": [{"name": name, "value": value}]}
        if not known.avoids(request := Request("IncrementalAlterConfigs", 1, {"resources": [resource], "validate_only": True}, 1)):
            pair.send(request)
