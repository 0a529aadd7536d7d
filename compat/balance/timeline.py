"""The placement of a topic with one replica over time."""

import collections
import itertools
import time
import typing


class Place(typing.NamedTuple):
    broker: int
    shard: int


class Placement(typing.NamedTuple):
    """The state of the cluster at one moment."""

    #: The number of active shards of each running broker.
    shards: dict[int, int]
    #: The place of each partition's leader.
    places: list[Place]

    def active(self) -> list[Place]:
        return [Place(broker, shard) for broker, count in self.shards.items() for shard in range(count)]

    def is_even(self) -> bool:
        """Returns whether only active shards have partitions, and the numbers of partitions are at
        most one apart between these shards, and between brokers of the same size.
        """
        of_shards = [self.places.count(place) for place in self.active()]
        by_size = collections.defaultdict(list)
        for broker, size in self.shards.items():
            by_size[size].append(sum(place.broker == broker for place in self.places))
        return sum(of_shards) == len(self.places) and all(max(counts) - min(counts) <= 1 for counts in [of_shards, *by_size.values()])


class Timeline:
    """The steps of a round and the observed placements, with the seconds since the first step."""

    def __init__(self) -> None:
        self.steps: list[tuple[float, str]] = []
        self.placements: list[tuple[float, Placement]] = []
        #: The time of the latest step or observation.
        self.end = 0.0
        self._begun: float | None = None

    def begin(self, step: str) -> None:
        self.steps.append((self._advance(), step))

    def note(self, placement: Placement) -> None:
        now = self._advance()
        if not self.placements or self.placements[-1][1] != placement:
            self.placements.append((now, placement))

    def table(self) -> str:
        """Returns a line for each step and for each change of the placement."""
        show = lambda it: " ".join(f"{broker}/{shard}" if broker in it.shards else " - " for broker, shard in it.places)
        runs = itertools.groupby(self.placements, lambda entry: show(entry[1]))
        rows = sorted(self.steps + [(next(entries)[0], f"    {text}") for text, entries in runs])
        head = "seconds  step, and broker/shard of the partitions 0, 1, 2, ...\n" if rows else ""
        return head + "".join(f"{at:7.1f}  {text}\n" for at, text in rows)

    def _advance(self) -> float:
        self._begun = self._begun or time.monotonic()
        self.end = time.monotonic() - self._begun
        return self.end
