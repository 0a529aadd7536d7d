"""Sends the same seeded administrative requests to three brokers of Apache Kafka and of Ailurus.

Both clusters need the settings of driver/admin.py. The suite ends at the first difference that
known.py does not have. Its output has the requests up to there.
"""

import argparse
import random
import sys
import typing

import known
import moves
import patterns
import sequence
import values
from clusters import BROKER, GROUP, SUBSCRIPTION, TOPIC, Failed, Request, Target
from codec import Message
from pair import Pair

STEPS = 150
MOVES = 8
EXPRESSIONS = 700
SUBSCRIPTIONS = 8
SINGLE_VALUES = 150
PARTS = ["values", "sequences", "patterns", "moves"]
#: A resource of each type. It has no settings of its own.
SAMPLES = {TOPIC: "sample", BROKER: "1", GROUP: "sample", SUBSCRIPTION: "sample"}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    for flag in ("--kafka", "--ailurus"):
        parser.add_argument(flag, nargs=3, required=True, metavar="HOST:PORT=PID", help="the brokers 1, 2 and 3")
    parser.add_argument("--seeds", type=int, nargs="+", required=True)
    parser.add_argument("--only", nargs="+", choices=PARTS, default=PARTS)
    parser.add_argument("--prefix", default="s", help="the beginning of new names; change it to use the clusters again")
    options = parser.parse_args()
    if missing := known.undocumented():
        raise Failed(f"docs/protocol.md has no row for: {missing}")
    clusters = {"Kafka": options.kafka, "Ailurus": options.ailurus}
    pair = Pair(*(Target(name, [it.partition("=")[0] for it in brokers]) for name, brokers in clusters.items()))
    settings = common_settings(pair)
    seeds: dict[str, list[int]] = {part: options.seeds if part in options.only else [] for part in PARTS}

    for_seeds("values", seeds, lambda seed: compare_values(pair, settings, seed))
    for_seeds("sequences", seeds, lambda seed: sequence.Sequence(pair, settings, seed, f"{options.prefix}{seed}-").run(STEPS))
    pair.prefix = options.prefix
    if seeds["patterns"]:
        patterns.prepare(pair)
        refused, matched = map(sum, zip(*for_seeds("patterns", seeds, lambda seed: patterns.compare(pair, seed, EXPRESSIONS, SUBSCRIPTIONS))))
        print(f"result: {EXPRESSIONS * len(options.seeds)} regular expressions; {refused} are refused, and {matched} match a name")
    if seeds["moves"]:
        with moves.paused(pair, [[int(it.partition("=")[2]) for it in brokers] for brokers in clusters.values()]) as absent:
            for_seeds("moves", seeds, lambda seed: moves.compare(pair, absent, seed, MOVES))
    apis, codes = (set(column) for column in zip(*pair.seen))
    print(f"result: {len(options.seeds)} seeds, {pair.sent} requests of {len(apis)} APIs, {len(codes - {0})} error codes, no unknown difference")


T = typing.TypeVar("T")


def for_seeds(part: str, seeds: dict[str, list[int]], run: typing.Callable[[int], T]) -> list[T]:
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


if __name__ == "__main__":
    try:
        main()
    except Failed as failure:
        sys.exit(str(failure))
