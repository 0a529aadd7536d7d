"""The programs and sizes of a run."""

import dataclasses
import pathlib
import typing


@dataclasses.dataclass(frozen=True)
class Sizes:
    """The sizes of a run. All figures together must end within five minutes."""

    repeats: int = 3
    #: `pages`: the number of topics, and that of groups.
    topics: int = 10_000
    #: `search`: the records of the topic. They take more than twice the broker's memory.
    records: int = 600_000
    #: `search`: the duration of one window of the producer, and the longest one of a search.
    window_seconds: float = 3
    #: `search`: the producer's windows of each kind. One slow flush can decide the p99 of a window.
    windows: int = 9
    #: `idle`: the number of topics, and that of groups. A broker keeps the lag of at most 400.
    idle_topics: int = 400
    settle_seconds: float = 15
    #: `idle`: a multiple of the intervals of both samplers.
    idle_seconds: float = 30


QUICK = Sizes(repeats=1, topics=20, records=5000, window_seconds=0.3, windows=1, idle_topics=10, settle_seconds=0.5, idle_seconds=1)


@dataclasses.dataclass(frozen=True)
class Plan:
    """The input of each figure."""

    program: pathlib.Path
    #: A build without the console, if the user has named one.
    baseline: pathlib.Path | None
    sizes: Sizes
    log: typing.TextIO
