"""The subjects: Ailurus, Apache Kafka, Krabka and the null broker, each as one process or as a
cluster, with the CPUs and the memory of a set-up.

There are two classes of durability. `flushed` records are flushed before they are acknowledged.
`cached` records are acknowledged from memory and flushed later. For Ailurus and Kafka, the settings
of a topic determine its class. The null broker gets its class at the start. Krabka has only `cached`.
"""

import collections
import contextlib
import dataclasses
import json
import os
import pathlib
import random
import shutil
import subprocess
import typing

from driver import brokers, cgroup, cluster as clusters, disks, tools
from driver.cluster import Cluster, Wish

import probe

D, R = "flushed", "cached"
#: Other names of the classes, which arguments and raw data may use.
CLASS_ALIASES = {"D": D, "R": R, "d": D, "r": R}
#: The settings of topics, by subject and class.
TOPIC_SETTINGS: dict[str, dict[str, dict[str, str]]] = {
    "ailurus": {D: {}, R: {"write.caching": "true"}},
    "kafka": {D: {"flush.messages": "1"}, R: {}},
    "krabka": {R: {}},
    "null": {D: {}, R: {}},
}
#: The peers of Ailurus in each class.
PEERS = {D: ("kafka",), R: ("kafka", "krabka")}
GIBIBYTE = 1 << 30


@dataclasses.dataclass(frozen=True)
class Setup:
    """The CPUs of the broker and of the load generators. An empty set means all CPUs."""

    name: str
    shards: int
    broker_cpus: frozenset[int]
    load_cpus: frozenset[int]
    #: The limit of each broker, including its page cache.
    memory_bytes: int = 2 * GIBIBYTE
    brokers: int = 1
    #: Whether the writes of each broker can be capped; see `Subject.throttles`.
    has_throttles: bool = False

    def broker_prefix(self) -> list[str]:
        """Returns the words before a command that starts a broker."""
        return _taskset(self.broker_cpus)

    def load_prefix(self) -> list[str]:
        """Returns the words before a command that starts a load generator."""
        return _taskset(self.load_cpus)


ONE_AND_ONE = Setup("1+1", 1, frozenset({0}), frozenset({1}))
TWO_SHARED = Setup("2 shared", 2, frozenset(), frozenset())
THREE_BROKERS = Setup("3 brokers", 1, frozenset(), frozenset(), brokers=3)


def _taskset(cpus: frozenset[int]) -> list[str]:
    return ["taskset", "-c", ",".join(map(str, sorted(cpus)))] if cpus else []


class Ailurus(brokers.Ailurus):
    """Ailurus in production mode, not in the mode for developers."""

    mode = "production"


class Kafka(brokers.Kafka):
    """Kafka with the JVM flags of its own scripts."""

    jvm = [
        *("-Xmx1G", "-Xms1G", "-server", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20"),
        *("-XX:InitiatingHeapOccupancyPercent=35", "-XX:+ExplicitGCInvokesConcurrent", "-Djava.awt.headless=true"),
    ]


class Krabka(brokers.Process):
    """Krabka with its default settings, as broker and controller. `hosts` has the addresses of all
    brokers by their ids.
    """

    #: The port of a controller cannot be chosen, so each broker needs its own address.
    CONTROLLER_PORT = 9093
    CLUSTER_ID = "00000000-0000-4000-8000-000000000016"
    BROKER, FORMAT = "crabka-broker", "crabka-format"

    def __init__(self, programs: pathlib.Path, id: int, hosts: dict[int, str], out: typing.TextIO):
        super().__init__(f"bench-krabka-{id}")
        self.programs, self.id, self.hosts, self.out = programs, id, hosts, out
        self.address = f"{hosts[id]}:{self.port}"
        self.identity = ["--log-dir", str(self.folder / "data"), "--cluster-id", self.CLUSTER_ID]
        self.config = self.folder / "broker.toml"

    def start(self) -> None:
        voters = [f"{id}@{host}:{self.CONTROLLER_PORT}" for id, host in self.hosts.items()]
        listener = f'name = "PLAIN", bind_addr = "{self.address}", advertised = "{self.address}", protocol = "Plaintext"'
        lines = [f"controller_quorum_voters = {json.dumps(voters)}", 'inter_broker_listener_name = "PLAIN"', f"listeners = [{{ {listener} }}]"]
        self.config.write_text("\n".join(lines))
        tools.run(self.out, self.programs / self.FORMAT, *self.identity, "--node-id", self.id)
        super().start()

    def command(self, shards: object = None) -> list[str]:
        internal_topics = ("offsets-topic", "transaction-state", "share-state")
        return [
            # By default, Krabka logs each request, which no other subject does.
            *("env", "RUST_LOG=warn", f"KRABKA_HOST={self.host}", str(self.programs / self.BROKER)),
            *("--config-file", str(self.config), "--broker-id", str(self.id), *self.identity),
            *("--metrics-listen-addr", "none"),
            *(f"--{topic}-replication-factor={len(self.hosts)}" for topic in internal_topics),
        ]

    def stop(self) -> None:
        """Kills the process, because the last brokers of a cluster would wait for a controller."""
        self.kill()


class Null(brokers.Process):
    """The null broker of bench/null, which shows the limit of this machine."""

    #: The null broker stores nothing that an orderly shutdown could save.
    GOOD_ENDS = (0, -15, 143)

    def __init__(self, program: pathlib.Path, klass: str, shards: int):
        super().__init__(f"null-{klass.lower()}")
        self.program, self.klass, self.shards = program, klass, shards

    def command(self, shards: object = None) -> list[str]:
        file = str(self.folder / "ring")
        # Memory for consumers that fall behind. They would wait for records that are no longer in
        # memory.
        options = ["--class", self.klass.lower(), "--file", file, "--shards", str(self.shards), "--memory-mib", "1280"]
        return [str(self.program), "--listen", self.address, *options]


@dataclasses.dataclass
class Subject:
    """A running broker, or a running cluster with a memory group for each broker."""

    name: str
    processes: list[brokers.Process]
    setup: Setup
    groups: list[cgroup.Group]
    #: One for each broker, if the set-up has them.
    throttles: list[disks.Throttle] = dataclasses.field(default_factory=list)

    @property
    def process(self) -> brokers.Process:
        """The first broker."""
        return self.processes[0]

    @property
    def address(self) -> str:
        return self.process.address

    @property
    def pid(self) -> int:
        return self.process.child.pid

    @property
    def pids(self) -> list[int]:
        return [process.child.pid for process in self.processes]

    def memory(self) -> dict[str, int]:
        """Returns the memory of all brokers together in MiB, as numbers for a row."""
        return {
            "peak_resident_mib": sum(probe.memory_bytes(pid, "VmHWM") for pid in self.pids) >> 20,
            "page_cache_mib": sum(group.cache_bytes() for group in self.groups) >> 20,
            "peak_group_mib": sum(group.peak_bytes() for group in self.groups) >> 20,
        }

    def topic_settings(self, klass: str) -> dict[str, str]:
        """Returns the settings with which this broker creates a topic of this class."""
        return TOPIC_SETTINGS[self.name.partition("-")[0]][klass]

    def counters(self) -> dict[str, float]:
        """Returns the counters of Ailurus, summed over its brokers. Other subjects have none."""
        sums: collections.Counter[str] = collections.Counter()
        for process in self.processes:
            if isinstance(process, brokers.Ailurus):
                sums.update(probe.counters(f"127.0.0.1:{process.admin_port}"))
        return sums


@dataclasses.dataclass
class Programs:
    """The programs to start. `None` for a program that does not exist."""

    ailurus: pathlib.Path
    null: pathlib.Path | None
    #: The folder with the two programs of Krabka.
    krabka: pathlib.Path | None = None


def make(name: str, klass: str, setup: Setup, programs: Programs, settings: dict[str, str], out: typing.TextIO) -> list[brokers.Process]:
    """Returns the brokers of a subject, not started yet. `settings` are settings of Kafka's or
    Ailurus's brokers.
    """
    wish = Wish(f"bench-{name}", settings)
    if name == "null":
        return [Null(programs.null, klass, setup.shards)]
    if name == "krabka":
        network = f"127.0.{random.randrange(1, 255)}"
        hosts = {id: f"{network}.{id}" for id in range(1, setup.brokers + 1)}
        return [Krabka(programs.krabka, id, hosts, out) for id in hosts]
    if setup.brokers == 1:
        return [Kafka(wish, out) if name == "kafka" else Ailurus(programs.ailurus, wish, setup.shards, out)]
    if name == "kafka":
        return list(clusters.of_kafka(wish, setup.brokers, out, Kafka).members.values())
    return list(clusters.of_ailurus(programs.ailurus, wish, ["127.0.0.1"] * setup.brokers, setup.shards, out, Ailurus).members.values())


@contextlib.contextmanager
def made(name: str, klass: str, setup: Setup, programs: Programs, settings: dict[str, str], out: typing.TextIO) -> typing.Iterator[list[brokers.Process]]:
    """Like `make`, for the duration of the `with` block. Afterwards the files of the brokers are
    deleted.
    """
    processes = make(name, klass, setup, programs, settings, out)
    try:
        yield processes
    finally:
        for process in processes:
            shutil.rmtree(process.folder, ignore_errors=True)


@contextlib.contextmanager
def running(name: str, processes: list[brokers.Process], setup: Setup) -> typing.Iterator[Subject]:
    """Runs the brokers in their set-up for the duration of the `with` block. Afterwards, the
    processes and their control groups are removed in any case.
    """
    with contextlib.ExitStack() as stack:
        groups = [stack.enter_context(cgroup.held(process.folder.name, setup.memory_bytes)) for process in processes]
        throttles = []
        for process, group in zip(processes, groups):
            process.prefix = [*group.prefix, *setup.broker_prefix()]
            if setup.has_throttles:
                throttles.append(stack.enter_context(disks.throttle(group, disks.Device.below(process.folder))))
                process.prefix = [*throttles[-1].group.prefix, *process.prefix]
        cluster = stack.enter_context(clusters.started(Cluster(processes)))
        if len(processes) > 1:
            cluster.wait_formed()
        yield Subject(name, processes, setup, groups, throttles)


def flush_disk() -> None:
    """Writes all cached data to the disk, so that the write-back of earlier data is not measured.
    """
    os.sync()


def kafka_version() -> str:
    """Returns the version of Apache Kafka's jars."""
    jars = (tools.CACHE / "oracle").glob("kafka-clients-*.jar")
    return ", ".join(sorted(jar.stem.removeprefix("kafka-clients-") for jar in jars))


def versions(programs: Programs) -> dict[str, str]:
    """Returns the versions of the subjects for the report."""
    said = subprocess.run([str(programs.ailurus), "--version"], capture_output=True, text=True, timeout=10).stdout.split()
    java = subprocess.run(["java", "-version"], capture_output=True, text=True, timeout=30).stderr.split('"')
    krabka = {"krabka": tools.output(programs.krabka / Krabka.BROKER, "--version").split()[-1]} if programs.krabka else {}
    return {"ailurus": said[1] if len(said) > 1 else "?", "kafka": kafka_version(), **krabka, "java": java[1] if len(java) > 1 else "?"}
