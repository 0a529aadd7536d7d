"""The program that is measured, and its clusters."""

import dataclasses
import pathlib
import typing

import subjects
from driver import cluster as clusters


@dataclasses.dataclass(frozen=True)
class Plan:
    """The choices of one run."""

    program: pathlib.Path
    is_quick: bool
    log: typing.TextIO

    def cluster(self, brokers: int, settings: dict[str, str]) -> typing.ContextManager[clusters.Cluster]:
        """Runs new brokers with two shards each."""
        wish = clusters.Wish("bench-operating", {"memory.bytes": str(512 << 20)} | settings)
        return clusters.started(clusters.of_ailurus(self.program, wish, ["127.0.0.1"] * brokers, 2, self.log, subjects.Ailurus))
