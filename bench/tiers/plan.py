"""The sizes of a run, and the store, brokers and clients that its figures share."""

import contextlib
import dataclasses
import json
import pathlib
import sys
import typing
from collections.abc import Iterator

import subjects
from driver import brokers, observe, stores, tools, wire
from driver import cluster as clusters

CLIENT = tools.CACHE / "franz-security"
SETUP = subjects.ONE_AND_ONE
RECORD_BYTES = 1000
DELAY_SECONDS = 0.03
TIERED = {"remote.storage.enable": "true"}
#: Added to `TIERED` for a topic whose records leave the disk soon after their upload.
NOT_LOCAL = {"local.retention.bytes": "1", "segment.bytes": str(8 << 20)}
#: With these settings of a broker, the end of a log need not wait a minute for its upload.
PROMPT = {"remote.storage.upload.interval.ms": "1000", "log.retention.check.interval.ms": "500"}


@dataclasses.dataclass(frozen=True)
class Sizes:
    """The sizes of a run. All figures but `join` and `objects` together must end within four minutes."""

    repeats: int = 3
    #: `producers`, `cold`: the records of one measurement, twice the memory of the broker in `cold`.
    records: int = 500_000
    #: The windows of each kind in which a producer's latency is measured.
    windows: int = 5
    window_seconds: float = 2
    #: `writes`: the number of partitions.
    partitions: int = 1000
    #: `writes`: the upload interval, which is also the measured time. A full run has the default.
    interval_seconds: int = 60
    #: `join`: the records of each topic.
    moved_records: int = 10_000_000
    #: `objects`: the objects of the two brokers, and the starts of each.
    objects: tuple[int, int] = (10_000, 100_000)
    starts: int = 7


QUICK = Sizes(repeats=1, records=30_000, windows=1, window_seconds=0.3, partitions=20, interval_seconds=4, moved_records=60_000, objects=(200, 400), starts=1)


@dataclasses.dataclass(frozen=True)
class Plan:
    """The input of each figure."""

    program: pathlib.Path
    sizes: Sizes
    log: typing.TextIO


class SlowStore(stores.S3Server):
    """The server of mock.py, on the CPU of the clients."""

    @property
    def url(self) -> str:
        return f"{super().url}&disable_bulk_delete=true"

    def command(self) -> list[str]:
        return [*SETUP.load_prefix(), sys.executable, str(pathlib.Path(__file__).with_name("mock.py")), self.port, str(DELAY_SECONDS)]

    def writes(self) -> int:
        """Returns the number of objects that were written so far."""
        return int(self.send("GET", "/writes", {}))


@contextlib.contextmanager
def one_broker(plan: Plan, name: str, settings: dict[str, str], setup: subjects.Setup = SETUP) -> Iterator[subjects.Subject]:
    """Runs a broker for the duration of the `with` block."""
    broker = subjects.Ailurus(plan.program, clusters.Wish(f"bench-tiered-{name}", settings), setup.shards, plan.log)
    with subjects.running("ailurus", [broker], setup) as subject:
        yield subject


def create(subject: subjects.Subject, topic: str, partitions: int, settings: dict[str, str]) -> None:
    """Creates a topic with one replica."""
    observe.create(clusters.Cluster(subject.processes), topic, partitions, settings, replicas=1)


def franz(broker: brokers.Broker, mode: str, topic: str, **flags: object) -> typing.Any:
    """Runs the client of bench/franz/security, and returns its result."""
    words = [f"-{name}={value}" for name, value in flags.items()]
    return json.loads(tools.output(*SETUP.load_prefix(), CLIENT, mode, f"-broker={broker.address}", f"-topic={topic}", *words))


def offset_sum(broker: brokers.Broker, topic: str, partitions: int, timestamp: int) -> int:
    """Returns the sum of the offsets that ListOffsets finds in the partitions that the broker leads."""
    with contextlib.closing(wire.Client(broker.address)) as client:
        return sum(max(0, offset) for offset in client.list_offsets(topic, partitions, timestamp).values())


def wait_uploaded(broker: brokers.Broker, topic: str, partitions: int) -> None:
    """Waits until the store has all records of a topic."""
    end = offset_sum(broker, topic, partitions, wire.LATEST)
    observe.until(f"{topic} is uploaded", lambda: offset_sum(broker, topic, partitions, wire.EARLIEST_PENDING) == end)


def wait_not_local(broker: brokers.Broker, topic: str, partitions: int) -> None:
    """Waits until a topic with the settings `NOT_LOCAL` has at most a segment per partition on the disk."""
    wait_uploaded(broker, topic, partitions)
    start = offset_sum(broker, topic, partitions, wire.LATEST) - partitions * int(NOT_LOCAL["segment.bytes"]) // RECORD_BYTES
    observe.until(f"{topic} has left the disk", lambda: offset_sum(broker, topic, partitions, wire.EARLIEST_LOCAL) >= start)
