"""The two copiers, a mirror and MirrorMaker 2. Each copies the same topic to its own target.

A copier is paused except during its turn, so that the two never compete for the machine.
"""

import abc
import contextlib
import dataclasses
import pathlib
import signal
import subprocess
import tempfile
import typing
from collections.abc import Iterator

import probe
import subjects
from driver import cluster as clusters
from driver import observe, tools
from samples import AILURUS

from .plan import (
    PARTITIONS,
    Plan,
    connected,
    ends,
    franz,
    jvm_flags,
    mirror_command,
    target,
)

JARS = tools.CACHE / "mirror-maker"
LOG = tools.LOGS / "bench-mirror-maker.log"
#: MirrorMaker's settings that are the same in all figures.
TUNING = {
    "clusters": "source,target",
    "source->target.enabled": "true",
    "replication.policy.class": "org.apache.kafka.connect.mirror.IdentityReplicationPolicy",
    "tasks.max": "2",
    # MirrorMaker copies only records, so it has less to do than the mirror. Its log therefore
    # reports that the connector for checkpoints cannot run.
    "emit.heartbeats.enabled": "false",
    "emit.checkpoints.enabled": "false",
    "emit.offset-syncs.enabled": "false",
    "sync.topic.acls.enabled": "false",
    "sync.topic.configs.enabled": "false",
    "source.consumer.max.poll.records": "5000",
    "source.consumer.receive.buffer.bytes": "-1",
    "target.producer.acks": "all",
    "target.producer.enable.idempotence": "true",
    "target.producer.max.in.flight.requests.per.connection": "5",
    "target.producer.batch.size": str(512 << 10),
    "target.producer.max.request.size": str(4 << 20),
    "target.producer.linger.ms": "5",
    "target.producer.send.buffer.bytes": "-1",
    # The worker must stay in its group while its process is stopped.
    "target.session.timeout.ms": "120000",
}


@dataclasses.dataclass
class Copier(abc.ABC):
    """A running copy of one topic."""

    name: typing.ClassVar[str]
    plan: Plan
    topic: str
    target: subjects.Subject

    @abc.abstractmethod
    def pause(self) -> None:
        """Stops copying."""

    @abc.abstractmethod
    def resume(self) -> None:
        """Continues copying."""

    def own_cpu_seconds(self) -> float:
        """Returns the CPU time so far outside the target's brokers."""
        return 0

    def broker_cpu_seconds(self) -> float:
        """Returns the CPU time so far of the target's brokers."""
        return sum(map(probe.cpu_seconds, self.target.pids))

    @property
    def cluster(self) -> clusters.Cluster:
        return clusters.Cluster(self.target.processes)

    def wait_complete(self) -> list[int]:
        """Waits until each partition ends where the source ends, and returns these offsets."""
        with connected(self.plan.source) as source, connected(self.cluster) as copy:
            wanted = ends(source, self.topic)
            observe.until(f"{self.name} has copied {self.topic}; see {tools.LOGS}", lambda: ends(copy, self.topic) == wanted)
        return wanted


class Mirror(Copier):
    """A mirror with the default settings."""

    name = AILURUS

    def pause(self) -> None:
        mirror_command(self.plan, self.target, "pause", self.topic)

    def resume(self) -> None:
        mirror_command(self.plan, self.target, "resume", self.topic)


@dataclasses.dataclass
class MirrorMaker(Copier):
    """A dedicated process of MirrorMaker 2. A signal pauses it, because a restart would discard its compiled code."""

    name = "MirrorMaker 2"
    process: subprocess.Popen[bytes]

    def pause(self) -> None:
        self.process.send_signal(signal.SIGSTOP)

    def resume(self) -> None:
        self.process.send_signal(signal.SIGCONT)

    def own_cpu_seconds(self) -> float:
        return probe.cpu_seconds(self.process.pid)


def mirror_maker_version() -> str:
    """Returns the version of MirrorMaker's jar."""
    [jar] = JARS.glob("connect-mirror-[0-9]*.jar")
    return jar.stem.removeprefix("connect-mirror-")


@contextlib.contextmanager
def both(plan: Plan, topic: str, codec: str) -> Iterator[list[Copier]]:
    """Creates a topic on the source. Yields both copiers, paused after their first record in each partition."""
    observe.create(plan.source, topic, PARTITIONS, replicas=1)
    franz("write", topic, [0] * PARTITIONS, source=plan.source.address, codec=codec, records=PARTITIONS)
    with (
        target(plan, "ours", plan.sizes.brokers) as ours,
        target(plan, "theirs", plan.sizes.brokers) as theirs,
        _mirror_maker(plan, _settings(plan, topic, codec, theirs)) as process,
    ):
        mirror_command(plan, ours, "create", topic, "--from", plan.source.address, "--topics", topic)
        copiers = [Mirror(plan, topic, ours), MirrorMaker(plan, topic, theirs, process)]
        for copier in copiers:
            copier.wait_complete()
            copier.pause()
        yield copiers


def _settings(plan: Plan, topic: str, codec: str, subject: subjects.Subject) -> dict[str, str]:
    internal_topics = ("config.storage.", "offset.storage.", "status.storage.", "heartbeats.topic.")
    factors = {f"{kind}replication.factor": str(plan.sizes.brokers) for kind in ("", *internal_topics)}
    addresses = {"source.bootstrap.servers": plan.source.address, "target.bootstrap.servers": subject.address}
    return TUNING | factors | addresses | {"topics": topic, "target.producer.compression.type": codec}


@contextlib.contextmanager
def _mirror_maker(plan: Plan, settings: dict[str, str]) -> Iterator[subprocess.Popen[bytes]]:
    with tempfile.TemporaryDirectory(prefix="bench-mirror-maker-") as folder, LOG.open("wb") as log:
        file = pathlib.Path(folder) / "mirror-maker.properties"
        file.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
        java = ["java", *jvm_flags(plan.sizes), "-cp", f"{JARS}/*"]
        command = [*java, "org.apache.kafka.connect.mirror.MirrorMaker", str(file), "--clusters", "target"]
        with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log) as process:
            try:
                yield process
            finally:
                process.kill()
