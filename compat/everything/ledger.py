"""The writers' account of their records, and its comparison with the content of a place.

Events have ids, and are written in *lots*. A transaction has one lot. The *fingerprint*
of a lot is the sum of `amount(id) * (offset + 1)`, with the offsets that the brokers have
acknowledged. compat/franz/everything/records.go builds the records by the same rules.
"""

import collections
import json
import typing
from collections.abc import Mapping

from driver.checks import require

WRITERS, PARTITIONS = 4, 6
#: The events of lot `n` have consecutive ids from `n * LOT_IDS` on.
LOT_IDS = 20_000
#: One in so many events also updates a key of both compacted topics.
UPDATE_STRIDE = 25
AMOUNT_MODULUS = 1_000_003


class Tally(typing.NamedTuple):
    """The events of one lot in one place."""

    events: int
    fingerprint: int


class Ledger:
    """The outcome of each lot: acknowledged, aborted, failed before its commit, or unknown."""

    def __init__(self) -> None:
        self._lots: dict[int, tuple[str, Tally]] = {}
        self._incomplete = ""
        self.outcomes: collections.Counter[str] = collections.Counter()
        #: The number of acknowledged lots of each writer.
        self.progress = [0] * WRITERS
        self.acknowledged_events = 0

    def extend(self, text: str) -> None:
        """Adds further output of the writers, which may end within a line."""
        *lines, self._incomplete = (self._incomplete + text).split("\n")
        for lot, outcome, events, fingerprint in map(json.loads, lines):
            self._lots[lot] = outcome, Tally(events, fingerprint)
            self.outcomes[outcome] += 1
            if outcome == "acknowledged":
                self.progress[lot % WRITERS] += 1
                self.acknowledged_events += events

    def committed(self, witness: Mapping[int, Tally]) -> dict[int, Tally]:
        """Returns the lots that each place must have. The witness decides only the unknown outcomes."""
        return {
            lot: tally
            for lot, (outcome, tally) in self._lots.items()
            if outcome == "acknowledged" or (outcome == "unknown" and lot in witness)
        }


def latest_values(committed: Mapping[int, Tally]) -> dict[str, str]:
    """Returns the content of a compacted topic.

    A key belongs to one writer, and to a span of 128 lots. So the last value or the tombstone of
    most keys is old, and no later record can hide its loss.
    """
    values = {f"end/{partition}": "end" for partition in range(PARTITIONS)}
    for lot in sorted(committed):
        for id in range(lot * LOT_IDS, lot * LOT_IDS + committed[lot].events, UPDATE_STRIDE):
            amount = id * id % AMOUNT_MODULUS + 1
            key = f"{lot % WRITERS}/{lot // 128}/{amount % 256}"
            if amount % 7:
                values[key] = str(id)
            else:
                values.pop(key, None)
    return values


def of_reader(output: typing.Any) -> dict[int, Tally]:
    """Returns the tallies that a reader of events has printed."""
    return {int(lot): Tally(each["count"], each["fingerprint"]) for lot, each in output["lots"].items()}


def of_streams(values: Mapping[str, str]) -> dict[int, Tally]:
    """Adds up the output of Kafka Streams, which has a key for each lot and partition."""
    tallies: dict[int, Tally] = {}
    for key, value in values.items():
        lot, (events, fingerprint) = int(key) // PARTITIONS, map(int, value.split())
        before = tallies.get(lot, Tally(0, 0))
        tallies[lot] = Tally(before.events + events, before.fingerprint + fingerprint)
    return tallies


def compare[K: (int, str)](place: str, found: Mapping[K, object], expected: Mapping[K, object]) -> None:
    """Fails unless a place has exactly the expected lots or keys."""
    wrong = sorted(key for key in found.keys() | expected.keys() if found.get(key) != expected.get(key))
    examples = "; ".join(f"{key} is {found.get(key)} instead of {expected.get(key)}" for key in wrong[:10])
    require(not wrong, f"{place} differs in {len(wrong)} of {len(expected)} entries: {examples}")
