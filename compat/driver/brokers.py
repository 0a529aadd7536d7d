"""The tested brokers: a new Ailurus process, Apache Kafka from its jars, or a broker that already
runs.
"""

import argparse
import contextlib
import functools
import json
import pathlib
import random
import shutil
import signal
import socket
import subprocess
import tempfile
import threading
import time
import typing

from . import tools

READY_SECONDS = 60
#: Ports that `free_port` has returned. Their brokers may not listen yet.
_PROMISED: set[int] = set()
_PROMISING = threading.Lock()


def choose(options: argparse.Namespace, suite: typing.Any, out: typing.TextIO) -> typing.ContextManager["Broker"]:
    """Runs the broker for this suite for the duration of the `with` block."""
    if options.broker:
        return contextlib.nullcontext(Broker(options.broker))
    if options.oracle:
        broker = Kafka(suite, out)
    else:
        broker = Ailurus(binary(options, out), suite, options.shards, out)
    return kept(broker) if suite.owns_broker else started(broker)


def binary(options: argparse.Namespace, out: typing.TextIO) -> pathlib.Path:
    """Returns the program to test: the one given with --bin, or a release build of this tree."""
    if options.bin:
        return options.bin.resolve()
    manifest = tools.ROOT / "Cargo.toml"
    tools.run(out, "cargo", "build", "--release", "-p", "ailurus", "--manifest-path", manifest, timeout=1800)
    return tools.TARGET / "release" / "ailurus"


class Broker:
    """A running broker with its address."""

    def __init__(self, address: str):
        self.address = address

    @property
    def host(self) -> str:
        return self.address.rsplit(":", 1)[0]

    @property
    def port(self) -> int:
        return int(self.address.rsplit(":", 1)[1])


class Process(Broker):
    """A broker that is a child of this process."""

    #: The folder for data directories. By default, the folder for temporary files.
    scratch: typing.ClassVar[pathlib.Path | None] = None

    def __init__(self, name: str, ports: int = 1):
        super().__init__(f"127.0.0.1:{free_port(ports)}")
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix=f"compat-{name}-", dir=self.scratch))
        #: Words before the command that select a CPU or a cgroup. They must not create another
        #: process.
        self.prefix: list[str] = []
        self.log = tools.LOGS / f"{name}.broker.log"
        self.log.unlink(missing_ok=True)
        self.child: subprocess.Popen[bytes] | None = None

    def command(self, shards: object = None) -> list[str]:
        """Returns the command that starts the broker, with this number of shards if the broker has
        shards.
        """
        raise NotImplementedError

    def configure(self, name: str, value: str) -> None:
        """Changes a setting for the next start."""
        raise NotImplementedError

    def start(self) -> None:
        """Starts the process without waiting until it serves."""
        with self.log.open("ab") as log:
            self.child = subprocess.Popen([*self.prefix, *self.command()], stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def wait_ready(self) -> None:
        """Waits until a connection is accepted."""
        deadline = time.monotonic() + READY_SECONDS
        while time.monotonic() < deadline:
            if self.child.poll() is not None:
                raise tools.Failed(f"the broker ended with {self.child.returncode} at its start; see {self.log}")
            with contextlib.suppress(OSError), socket.create_connection((self.host, self.port), 1):
                return
            time.sleep(0.005)
        raise tools.Failed(f"the broker did not listen within {READY_SECONDS} s; see {self.log}")

    def kill(self) -> None:
        """Kills the process with SIGKILL."""
        self.child.kill()
        self.child.wait()

    def stop(self) -> None:
        """Stops the process with SIGTERM. Fails if it does not end in time, or ends with an error.
        """
        code = self.child.poll()
        if code is not None:
            raise tools.Failed(f"the broker ended by itself with {code}; see {self.log}")
        self.child.send_signal(signal.SIGTERM)
        try:
            code = self.child.wait(self.STOP_SECONDS)
        except subprocess.TimeoutExpired:
            self.kill()
            raise tools.Failed(f"the broker did not stop within {self.STOP_SECONDS} s of SIGTERM") from None
        if code not in self.GOOD_ENDS:
            raise tools.Failed(f"the broker ended with {code} after SIGTERM; see {self.log}")

    GOOD_ENDS = (0,)
    #: Maximum duration of an orderly shutdown in seconds.
    STOP_SECONDS = 30


@functools.cache
def _without_http(program: pathlib.Path) -> list[str]:
    """Returns the flags that turn off the registry and the proxy, whose usual ports the brokers of
    several suites would share. Older releases have neither.
    """
    has_both = "--proxy-addr" in tools.output(program, "start", "--help")
    return ["--registry-addr", "off", "--proxy-addr", "off"] if has_both else []


class Ailurus(Process):
    """The broker of this repository."""

    mode: typing.ClassVar[str] = "dev"

    def __init__(self, program: pathlib.Path, suite: typing.Any, shards: int | None, out: typing.TextIO):
        # In shard-direct mode, each shard has its own port, beginning with that of the broker. The
        # port after them is for the admin server.
        direct = suite.settings.get("shard.direct") == "true"
        listeners = max(shards or 1, *getattr(suite, "shards", ()), 1) if direct else 1
        super().__init__(suite.name, listeners + 1)
        self.program = program
        self.shards = shards
        self.settings = suite.settings
        self.admin_port = self.port + listeners

    def command(self, shards: object = None) -> list[str]:
        settings = [word for name, value in self.settings.items() for word in ("--set", f"{name}={value}")]
        shards = self.shards if shards is None else shards
        return [
            str(self.program),
            "start",
            *("--mode", self.mode),
            *("--data-dir", str(self.folder / "data")),
            *(() if "listeners" in self.settings else ("--kafka-addr", self.address)),
            *("--admin-addr", f"{self.host}:{self.admin_port}"),
            # A suite turns them on with its settings, which override these flags.
            *(_without_http(self.program) if self.mode == "dev" else ()),
            *(() if shards is None else ("--shards", str(shards))),
            *settings,
        ]

    def configure(self, name: str, value: str) -> None:
        self.settings = self.settings | {name: value}

    def ask(self, *words: object) -> typing.Any:
        """Runs an `ailurus` command against this broker, and returns its parsed output."""
        return json.loads(tools.output(self.program, *words, "--bootstrap", self.address, "--format", "json"))


class Prepared(Process):
    """A broker whose command, address and log were chosen by the suite that started this script.
    `{shards}` in the command stands for the attribute `shards`.
    """

    def __init__(self, words: list[str], address: str, log: pathlib.Path):
        # The suite owns the port, the folder and the log, so `Process` must not create them.
        Broker.__init__(self, address)
        self.words, self.log, self.shards = words, log, 1
        self.prefix, self.child = [], None

    def command(self, shards: object = None) -> list[str]:
        return [word.format(shards=self.shards if shards is None else shards) for word in self.words]


class Kafka(Process):
    """Apache Kafka with KRaft. `controllers` has the addresses of all voters, if there are several.
    """

    # The JVM exits with 128 + SIGTERM after an orderly shutdown.
    GOOD_ENDS = (0, 143)
    # With 10,000 partitions, a minute is not enough.
    STOP_SECONDS = 180
    #: Settings for a small broker, which is sufficient for the suites.
    jvm: typing.ClassVar[list[str]] = ["-Xmx1g", "-XX:+UseSerialGC"]
    #: Levels of features that differ from the defaults, as `NAME=LEVEL`.
    features: typing.ClassVar[list[str]] = []

    def __init__(self, suite: typing.Any, out: typing.TextIO, id: int = 1, controllers: dict[int, str] | None = None):
        super().__init__(suite.name)
        self.id, self.controllers = id, controllers or {id: f"127.0.0.1:{free_port()}"}
        jars = tools.CACHE / "oracle"
        self.java = ["java", *self.jvm, "-cp", f"{jars}/*"]
        self.properties = self.folder / "server.properties"
        try:
            tools.maven(out, tools.COMPAT / "oracle", jars)
            self.properties.write_text(self._properties(suite.settings))
            cluster = "MkU3OEVBNTcwNTJENDM2Qk"
            features = [word for feature in self.features for word in ("--feature", feature)]
            tools.run(out, *self.java, "kafka.tools.StorageTool", "format", "-t", cluster, "-c", self.properties, *features)
        except BaseException:  # the caller does not know the folder yet, so it must be removed here
            shutil.rmtree(self.folder, ignore_errors=True)
            raise

    def command(self, shards: object = None) -> list[str]:
        return [*self.java, "kafka.Kafka", str(self.properties)]

    def configure(self, name: str, value: str) -> None:
        with self.properties.open("a") as file:  # the last line for a name counts
            file.write(f"{name}={value}\n")

    def _properties(self, settings: dict[str, str]) -> str:
        controller = self.controllers[self.id]
        values = {
            "process.roles": "broker,controller",
            "node.id": str(self.id),
            "controller.quorum.voters": ",".join(f"{id}@{address}" for id, address in self.controllers.items()),
            "listeners": f"PLAINTEXT://{self.address},CONTROLLER://{controller}",
            "advertised.listeners": f"PLAINTEXT://{self.address}",
            "controller.listener.names": "CONTROLLER",
            "log.dirs": str(self.folder / "data"),
            "offsets.topic.replication.factor": "1",
            "offsets.topic.num.partitions": "4",
            "transaction.state.log.replication.factor": "1",
            "transaction.state.log.min.isr": "1",
            "share.coordinator.state.topic.replication.factor": "1",
            "share.coordinator.state.topic.min.isr": "1",
            "group.initial.rebalance.delay.ms": "0",
            **settings,
        }
        return "".join(f"{name}={value}\n" for name, value in values.items())


@contextlib.contextmanager
def kept(broker: Process) -> typing.Iterator[Process]:
    """Yields a broker for a suite that starts and kills it itself. The broker's files are kept if
    the suite fails.
    """
    yield broker
    shutil.rmtree(broker.folder, ignore_errors=True)


@contextlib.contextmanager
def started(broker: Process) -> typing.Iterator[Process]:
    """Runs the broker for the duration of the `with` block. Its files are kept if the suite fails.
    """
    try:
        broker.start()
        broker.wait_ready()
        yield broker
        broker.stop()
        shutil.rmtree(broker.folder, ignore_errors=True)
    except BaseException as failure:
        died = broker.child is not None and broker.child.poll() is not None
        if broker.child is not None and not died:
            broker.kill()
        if died and isinstance(failure, tools.Failed) and "broker" not in str(failure):
            raise tools.Failed(f"{failure}; the broker had ended with {broker.child.returncode}, see {broker.log}") from failure
        raise


def free_port(count: int = 1) -> int:
    """Returns a port that is free together with the `count - 1` ports after it.

    The port is below the range from which the kernel chooses ports for connections. Otherwise a
    client could get the port while a killed broker is restarting. The client could even connect to
    itself.
    """
    while True:
        first = random.randrange(20_000, 32_000)
        with _PROMISING, contextlib.suppress(OSError):
            if not _PROMISED.isdisjoint(range(first, first + count)):
                continue
            for port in range(first, first + count):
                with socket.socket() as probe:
                    probe.bind(("127.0.0.1", port))
            _PROMISED.update(range(first, first + count))
            return first
