"""The goals, and their values in the results."""

import dataclasses

from .results import Results

CAP_MB_PER_S = 125
PARTITIONS = ("12 partitions", "100 partitions", "1,000 partitions")
TOOLS = ("kcat", "kafka-producer-perf-test")


@dataclasses.dataclass(frozen=True)
class Goal:
    """A limit that must hold in each of several cases."""

    what: str
    limit: float
    is_minimum: bool
    #: The value in each case. None if it was not measured.
    values: list[float | None]

    def worst(self) -> float | None:
        """Returns the least favorable value, or None unless all cases were measured."""
        known = [value for value in self.values if value is not None]
        if len(known) < len(self.values):
            return None
        return min(known) if self.is_minimum else max(known)

    def is_reached(self) -> bool | None:
        """Returns None unless all cases were measured."""
        if (worst := self.worst()) is None:
            return None
        return worst >= self.limit if self.is_minimum else worst <= self.limit


def _ratio(value: float | None, base: float | None) -> float | None:
    return value / base if value is not None and base else None


def of(results: Results) -> list[Goal]:
    """Returns all goals."""

    def ours(figure: str, case: str, key: str) -> float | None:
        return results.median(figure, case, "ailurus", key)

    def to_kafka(figure: str, cases: tuple[str, ...], key: str) -> list[float | None]:
        return [_ratio(ours(figure, case, key), results.median(figure, case, "kafka", key)) for case in cases]

    def to_target(figure: str, case: str, replicas: int) -> float | None:
        kafka, fio = results.median(figure, case, "kafka", "mb_per_s"), results.median("rate", "the disk", "fio", "mb_per_s")
        return _ratio(ours(figure, case, "mb_per_s"), min(1.2 * kafka, 0.85 * fio / replicas) if kafka and fio else None)

    def main(figure: str, cases: tuple[str, ...], capped: str, setup: str, replicas: int) -> list[Goal]:
        shares = [_ratio(ours(capped, setup, f"mb_per_s_{partitions}"), CAP_MB_PER_S) for partitions in (12, 100)]
        delays = [_ratio(ours(capped, setup, key), ours(capped, setup, "usual_p99_ms")) for key in ("new_p99_ms", "deleted_p99_ms", "erasing_p99_ms")]
        return [
            Goal(f"{setup}: rate / target", 1, True, [to_target(figure, case, replicas) for case in cases]),
            Goal(f"{setup}: CPU / Kafka's", 0.5, False, to_kafka(figure, cases, "cpu_s_per_gb")),
            Goal(f"{setup}: disk bytes per byte", 1.25, False, [ours(figure, case, "disk_per_byte") for case in cases]),
            Goal(f"{setup}: capped rate / cap", 0.85, True, shares),
            Goal(f"{setup}: capped p99 / usual p99", 1.5, False, delays),
        ]

    behind = "1 GB behind"
    many, few = (ours("shards", f"20 MB/s, {count} shards", "cpu_s_per_gb") for count in (32, 2))
    return [
        *main("rate", PARTITIONS, "capped", "one broker", 1),
        *main("three", ("100 partitions",), "capped-three", "three brokers", 3),
        Goal("tools: rate / Kafka's", 1.2, True, to_kafka("tools", TOOLS, "mb_per_s")),
        Goal("tools: CPU / Kafka's", 0.5, False, to_kafka("tools", TOOLS, "cpu_s_per_gb")),
        Goal("`write.caching`: rate / Kafka's", 1.3, True, to_kafka("caching", ("a burst with `write.caching`",), "mb_per_s")),
        Goal("backlog: rate / Kafka's", 1, True, to_kafka("backlog", (behind,), "mb_per_s")),
        Goal("backlog: CPU / Kafka's", 1, False, to_kafka("backlog", (behind,), "cpu_s_per_gb")),
        # The device's counter includes the reads of other programs.
        Goal("backlog: MB from the disk", 1, False, [ours("backlog", behind, "disk_read_mb")]),
        Goal("32 shards: idle CPU, %", 2, False, [ours("idle", "idle, 32 shards, 2,000 partitions x 3", "idle_percent")]),
        Goal("32 shards: CPU / that of 2", 1.3, False, [_ratio(many, few)]),
    ]
