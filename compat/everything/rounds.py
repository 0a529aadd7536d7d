"""The rounds of faults. In each, a broker fails, another one is far away, and partitions move."""

import collections
import concurrent.futures
import contextlib
import functools
import json
import pathlib
import random
import shutil
import signal
import typing
from collections.abc import Callable, Iterator

from upgrade.fleet import say

from .clients import Load
from .delay import DelayLine
from .sites import (
    EVENTS,
    MIRROR,
    ON_DISK,
    PASS_SECONDS,
    SHARE_GROUP,
    STREAMS_GROUP,
    TOPICS,
    Site,
)

#: The names of the methods that cause faults.
FAULTS = ["kill", "kill_all", "pause", "cut", "full_disk", "lost_disk"]
#: The command that describes the topics whose partitions are moved.
DESCRIBE = ["topic", "describe", *TOPICS, "__consumer_offsets", "__transaction_state"]


class Move(typing.NamedTuple):
    """A partition with its new replicas, of which the first one is to lead."""

    topic: str
    partition: int
    replicas: list[int]

    def command(self) -> list[str]:
        return ["partition", "move", f"{self.topic}:{self.partition}", "--to", ",".join(map(str, self.replicas)), "--yes"]

    def has_ended(self, described: typing.Any) -> bool:
        found = _partitions(described, self.topic)[self.partition]
        return sorted(found["replicas"]) == sorted(found["isr"]) == sorted(self.replicas)


class Rounds:
    """Causes faults, and counts them."""

    def __init__(self, source: Site, mirror: Site, load: Load, seed: int):
        self._source, self._mirror, self._load = source, mirror, load
        self._line, self.random = DelayLine(source.folder / "switch"), random.Random(seed)
        self.counts: collections.Counter[str] = collections.Counter()
        self._positions: collections.Counter[str] = collections.Counter()

    def play(self, fault: str) -> None:
        """Plays one round. Each writer must continue while the fault lasts."""
        has_tables = "streams" in self._load.clients
        with self._keeping_tombstones() if has_tables and fault == "full_disk" else contextlib.nullcontext():
            self._play(fault)

    @contextlib.contextmanager
    def _keeping_tombstones(self) -> Iterator[None]:
        """Keeps the tombstones that a full disk releases to compaction, until the table has them."""
        source, setting = self._source, "delete.retention.ms"
        source.ask("topic", "alter", ON_DISK, "--set", f"{setting}={2 * PASS_SECONDS * 1000}")
        yield
        described = source.until_reported(f"{ON_DISK} has its ends", DESCRIBE, lambda it: None not in _ends(it))

        def has_reached(status: typing.Any) -> bool:
            covered = _covered(status)
            return all(covered.get(partition, 0) >= end for partition, end in enumerate(_ends(described)))

        source.until_reported(f"the table of {ON_DISK} reaches {_ends(described)}", ["table", "describe", ON_DISK], has_reached, PASS_SECONDS)
        source.ask("topic", "alter", ON_DISK, "--set", f"{setting}={TOPICS[ON_DISK][setting]}")

    def _play(self, fault: str) -> None:
        source = self._source
        described = source.until_reported("the events have a leader", DESCRIBE, _leaders)
        # The leader of a partition of the events has a part in most features.
        victim = self.random.choice(_leaders(described))
        others = [id for id in source.programs if id != victim]
        distant, near = self.random.sample(others, 2)
        say(f"{fault} of broker {victim}, delay of broker {distant}, after {self._load.ledger().acknowledged_events} events")
        # The fault interrupts the early moves. The late ones take replicas away from the failed broker.
        topics = self.random.sample(described, len(described))
        early = [move for topic in topics[::2] for move in self._plan_move(topic, self.random.sample(list(source.programs), 3))]
        late = [move for topic in topics[1::2] for move in self._plan_move(topic, self.random.sample(others, 3))]
        with self._line.behind(distant, source.cluster.members[distant]):
            self._begin(early, near)
            with getattr(self, fault)(victim):
                say(f"the fault has begun after {early}")
                self._load.until_written()
                self._begin(late, near)
            say(f"the fault has ended after {late}")
        source.until_reported("the moves end", DESCRIBE, lambda found: all(move.has_ended(found) for move in early + late))
        source.ask("partition", "release", topics[0]["topic"])
        source.until_whole()
        source.check_guards()
        self._until_readers_advance()
        for site in (source, self._mirror):
            site.check_logs()
        self.counts.update({fault: 1, "delay": 1, "move": len(early + late)})

    def _until_readers_advance(self) -> None:
        """Waits for progress since the last round, so that no feature sleeps through the faults."""
        self._until_grown(self._mirror, ["mirror", "status", MIRROR], lambda status: status["total"]["copied_records"])
        self._until_grown(self._source, ["group", "describe", SHARE_GROUP], _committed)
        if "streams" in self._load.clients:
            self._until_grown(self._source, ["group", "describe", STREAMS_GROUP], _committed)
            self._until_grown(self._source, ["table", "describe", EVENTS], lambda status: status["rows"] or 0)

    def _until_grown(self, site: Site, words: list[str], position: Callable[[typing.Any], int]) -> None:
        name = " ".join(words)
        before = self._positions[name]
        self._positions[name] = position(site.until_reported(f"`{name}` shows progress", words, lambda it: position(it) > before))

    def _plan_move(self, topic: typing.Any, replicas: list[int]) -> list[Move]:
        """Returns the move of a random partition that lacks one of these replicas, if there is one."""
        moves = [Move(topic["topic"], each["partition"], replicas) for each in topic["partitions"] if set(replicas) - set(each["replicas"])]
        return self.random.sample(moves, min(1, len(moves)))

    def _begin(self, moves: list[Move], through: int) -> None:
        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(lambda move: self._source.ask(*move.command(), through=through), moves))

    @contextlib.contextmanager
    def kill(self, id: int) -> Iterator[None]:
        """Kills the mirror's broker and Kafka Streams, too."""
        self._source.kill(id)
        self._mirror.kill(1)
        if streams := self._load.clients.get("streams"):
            streams.kill_and_restart()
        self._mirror.start_stopped()
        yield
        self._source.start_stopped()

    @contextlib.contextmanager
    def kill_all(self, _: int) -> Iterator[None]:
        self._source.kill(*self._source.running)
        self._source.start_stopped()
        yield

    @contextlib.contextmanager
    def pause(self, id: int) -> Iterator[None]:
        self._source.signal(id, signal.SIGSTOP)
        yield
        self._source.signal(id, signal.SIGCONT)

    @contextlib.contextmanager
    def cut(self, id: int) -> Iterator[None]:
        """The broker still reaches the clients and both stores."""
        with self._source.machines[id].dropping(self.random.choice([["input"], ["output"], ["input", "output"]])):
            yield

    @contextlib.contextmanager
    def full_disk(self, id: int) -> Iterator[None]:
        full_shards = functools.partial(self._source.metric, id, "ailurus_disk_full")
        with self._source.machines[id].full_disk():
            self._source.until(f"broker {id} reports a full disk", lambda: full_shards() > 0, 0.5)
            yield

    @contextlib.contextmanager
    def lost_disk(self, id: int) -> Iterator[None]:
        self._source.kill(id)
        shutil.rmtree(self._source.directory(id))
        self._source.start_stopped()
        yield


def _partitions(described: typing.Any, topic: str) -> typing.Any:
    return next(each["partitions"] for each in described if each["topic"] == topic)


def _leaders(described: typing.Any) -> list[int]:
    return [each["leader"] for each in _partitions(described, EVENTS) if each["leader"] in each["replicas"]]


def _ends(described: typing.Any) -> list[typing.Any]:
    return [each["end"] for each in _partitions(described, ON_DISK)]


def _covered(status: typing.Any) -> dict[int, int]:
    """Returns the first offset that a table lacks, for each partition that it has begun."""
    if not status["metadata_location"]:
        return {}
    metadata = json.loads(pathlib.Path(status["metadata_location"].removeprefix("file://")).read_bytes())
    current = next(each for each in metadata["snapshots"] if each["snapshot-id"] == metadata["current-snapshot-id"])
    positions = json.loads(current["summary"]["ailurus.progress"])["partitions"]
    return {partition: position[0] for partition, position in enumerate(positions) if position}


def _committed(described: typing.Any) -> int:
    return sum(each["committed"] or 0 for each in described[0]["partitions"])
