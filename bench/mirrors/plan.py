"""The sizes of a run, and the source, targets and clients that its figures share."""

import contextlib
import dataclasses
import json
import pathlib
import typing
from collections.abc import Iterator

import probe
import subjects
import summaries
from driver import brokers, tools, wire
from driver import cluster as clusters
from samples import AILURUS, MEBIBYTE

CLIENT = tools.CACHE / "franz-mirror"
MEMORY_BYTES = 256 * MEBIBYTE
RECORD_BYTES = 1000
#: The partitions of a topic that both copiers copy.
PARTITIONS = 8


@dataclasses.dataclass(frozen=True)
class Sizes:
    """The sizes of a run. All figures together should end within four minutes."""

    repeats: int = 3
    #: The brokers of a target, except in `promotion`. Each has a replica of every partition.
    brokers: int = 1
    #: The heap of Kafka, and that of MirrorMaker.
    heap: str = "1G"
    #: `uncompressed`, `lz4`: the records of one backlog.
    records: int = 400_000
    #: `lag`: the load, and the measured time of one window.
    records_per_second: int = 5000
    window_seconds: int = 3
    #: `promotion`: the topics, and the partitions of each.
    topics: int = 10
    partitions: int = 100


QUICK = Sizes(repeats=1, heap="384M", records=10_000, records_per_second=200, window_seconds=1, topics=2, partitions=10)


@dataclasses.dataclass(frozen=True)
class Plan:
    """The input of each figure."""

    program: pathlib.Path
    sizes: Sizes
    source: clusters.Cluster
    log: typing.TextIO


def jvm_flags(sizes: Sizes) -> list[str]:
    """Returns the flags of Kafka's own scripts, with the heap of this run."""
    return [f"-Xmx{sizes.heap}", f"-Xms{sizes.heap}", *(flag for flag in subjects.Kafka.jvm if not flag.startswith("-Xm"))]


def source(sizes: Sizes, log: typing.TextIO) -> contextlib.AbstractContextManager[clusters.Cluster]:
    """Runs one broker of Apache Kafka for the duration of the `with` block."""

    class Source(brokers.Kafka):
        jvm = jvm_flags(sizes)

    return clusters.started(clusters.of_kafka(clusters.Wish("bench-mirror-source", {}), 1, log, Source))


@contextlib.contextmanager
def target(plan: Plan, name: str, count: int) -> Iterator[subjects.Subject]:
    """Runs a cluster of Ailurus for the duration of the `with` block. Its brokers may use all CPUs."""
    setup = dataclasses.replace(subjects.THREE_BROKERS, name="target", memory_bytes=MEMORY_BYTES, brokers=count)
    wish = clusters.Wish(f"bench-mirror-{name}", {"default.replication.factor": str(count)})
    cluster = clusters.of_ailurus(plan.program, wish, ["127.0.0.1"] * count, setup.shards, plan.log, subjects.Ailurus)
    with subjects.running("ailurus", list(cluster.members.values()), setup) as subject:
        yield subject


def mirror_command(plan: Plan, subject: subjects.Subject, *words: str) -> None:
    """Runs `ailurus mirror` against a target."""
    tools.output(plan.program, "mirror", *words, "--bootstrap", subject.address)


def franz(mode: str, topic: str, starts: list[int], **flags: object) -> typing.Any:
    """Runs the client of bench/franz/mirror on the records from the offsets `starts` on, and returns its result."""
    words = [f"-{name}={value}" for name, value in flags.items()]
    return json.loads(tools.output(CLIENT, mode, f"-topic={topic}", f"-starts={json.dumps(starts)}", *words))


@contextlib.contextmanager
def connected(cluster: clusters.Cluster) -> Iterator[list[wire.Client]]:
    """Yields a connection to each broker, in the order of their ids."""
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(contextlib.closing(wire.Client(member.address))) for member in cluster.members.values()]


def ends(clients: list[wire.Client], topic: str, partitions: int = PARTITIONS) -> list[int]:
    """Returns the offset up to which each partition is readable, or -1 if no broker serves it."""
    answers = [client.list_offsets(topic, partitions, wire.LATEST) for client in clients]
    return [max(answer.get(partition, -1) for answer in answers) for partition in range(partitions)]


def peak_bytes(subject: subjects.Subject) -> int:
    """Returns the highest peak of the resident memory among the brokers."""
    return max(probe.memory_bytes(pid, "VmHWM") for pid in subject.pids)


def memory_row(peaks: dict[str, int]) -> summaries.Row:
    """Returns the row for the peak of each copier's target. The goal is that of the mirror."""
    measured = {name: f"{peak / MEBIBYTE:.0f} MiB" for name, peak in peaks.items()}
    return summaries.Row("peak of a target broker's resident memory", measured, f"<= {MEMORY_BYTES // MEBIBYTE} MiB", peaks[AILURUS] <= MEMORY_BYTES)
