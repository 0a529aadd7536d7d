"""The load generators: librdkafka's rdkafka_performance, and ailurus-load.

The first one measures throughput and CPU time. ailurus-load measures latency, because it sends each
record when it is due, not when the previous one was acknowledged. All clients have the same
settings for all brokers: acks=all, no compression, linger 1 ms.
"""

import dataclasses
import json
import os
import pathlib
import re
import selectors
import shutil
import signal
import subprocess
import threading
import time
import typing

from driver import tools

LINGER_MS = 1
RECORD_BYTES = 1024
FOLDER = tools.CACHE / "rdkafka-performance"
LOAD_MANIFEST = tools.ROOT / "bench" / "load" / "Cargo.toml"
#: Maximum time for a few GB at full speed. The slowest subject needs a tenth of it.
FLOOD_SECONDS_MAX = 300
#: Maximum time for reading what is left when the producer has ended.
READ_SECONDS_MAX = 30


class Child:
    """A child process whose output is read. It is ended by its process id at the end of the `with`
    block.
    """

    def __init__(self, words: list[str], log: typing.TextIO, cwd: pathlib.Path | None = None):
        print("$", " ".join(words), file=log, flush=True)
        self.name = next((pathlib.Path(word).name for word in words if "/" in word), words[0])
        self.log = log
        self.lines: list[str] = []
        pipes = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        self.process = subprocess.Popen(words, cwd=cwd, **pipes, start_new_session=True)

    def __enter__(self) -> "Child":
        return self

    def __exit__(self, *_: object) -> None:
        if self.process.poll() is None:
            self.process.kill()
        self.process.wait()
        self.process.stdout.close()

    def signal(self, number: int) -> None:
        if self.process.poll() is None:
            self.process.send_signal(number)

    def read(self, seconds: float) -> typing.Iterator[str]:
        """Yields the lines of the output until it ends. Raises `Failed` if that takes longer than
        `seconds`.
        """
        deadline = time.monotonic() + seconds
        descriptor = self.process.stdout.fileno()
        pending = b""
        with selectors.DefaultSelector() as selector:
            selector.register(descriptor, selectors.EVENT_READ)
            while True:
                left = deadline - time.monotonic()
                if left <= 0 or not selector.select(left):
                    raise tools.Failed(f"{self.name} took longer than {seconds:.0f} s")
                chunk = os.read(descriptor, 1 << 16)
                if not chunk:
                    return
                *whole, pending = (pending + chunk).split(b"\n")
                for line in whole:
                    text = line.decode(errors="replace").rstrip()
                    print(f"  {text}", file=self.log, flush=True)
                    self.lines.append(text)
                    yield text

    def finish(self, seconds: float, good: tuple[int, ...] = (0,)) -> list[str]:
        """Waits until the process has ended successfully, and returns all lines of its output."""
        for _ in self.read(seconds):
            pass
        code = self.process.wait()
        if code not in good:
            raise tools.Failed(f"{self.name} ended with {code}: {' / '.join(self.lines[-3:])}")
        return self.lines


class Background:
    """Reads the output of a child process in a thread, so that its pipe never fills."""

    def __init__(self, child: Child, seconds: float):
        self.child = child
        self.failure: tools.Failed | None = None
        self.thread = threading.Thread(target=self._read, args=(seconds,), daemon=True)
        self.thread.start()

    def _read(self, seconds: float) -> None:
        try:
            for _ in self.child.read(seconds):
                pass
        except (tools.Failed, OSError, ValueError) as failure:
            self.failure = failure if isinstance(failure, tools.Failed) else tools.Failed(str(failure))

    def done(self) -> bool:
        return not self.thread.is_alive()

    def finish(self) -> list[str]:
        self.thread.join()
        if self.failure:
            raise self.failure
        return self.child.lines


# Building the clients -----------------------------------------------------------------------------


def build_rdkafka_performance(log: typing.TextIO) -> pathlib.Path:
    """Compiles rdkafka_performance from the source in the package rdkafka-sys, in the version that
    bench/load uses.
    """
    for program in ("make", "gcc"):
        tools.need_program(log, program, program)
    tools.run(log, "cargo", "fetch", "--locked", "--manifest-path", LOAD_MANIFEST)
    command = ["cargo", "metadata", "--locked", "--format-version", "1", "--manifest-path", str(LOAD_MANIFEST)]
    metadata = json.loads(subprocess.run(command, check=True, capture_output=True, timeout=300).stdout)
    package = next(package for package in metadata["packages"] if package["name"] == "rdkafka-sys")
    source = pathlib.Path(package["manifest_path"]).parent / "librdkafka"

    def make() -> None:
        shutil.copytree(source, FOLDER)
        (FOLDER / "configure").chmod(0o755)
        plain = ["--disable-gssapi", "--disable-curl", "--disable-ssl", "--disable-zstd", "--disable-lz4-ext"]
        tools.run(log, "./configure", *plain, cwd=FOLDER)
        tools.run(log, "make", "-j2", "-C", "src", "librdkafka.a", cwd=FOLDER, timeout=1800)
        tools.run(log, "make", "-C", "examples", "rdkafka_performance", cwd=FOLDER)

    tools.once(log, FOLDER, package["version"], make)
    return FOLDER / "examples" / "rdkafka_performance"


def build_crate(log: typing.TextIO, manifest: pathlib.Path, program: str) -> pathlib.Path:
    """Builds a program of bench/ in the same target folder, with the profile that is named after its folder."""
    profile = manifest.parent.name
    target = {"CARGO_TARGET_DIR": str(tools.TARGET)}
    tools.run(log, "cargo", "build", "--locked", "--profile", profile, "--manifest-path", manifest, timeout=1800, **target)
    return tools.TARGET / profile / program


# Running the clients ------------------------------------------------------------------------------


@dataclasses.dataclass
class Clients:
    """Starts the load generators on their CPUs."""

    load: pathlib.Path
    performance: pathlib.Path
    scratch: pathlib.Path
    log: typing.TextIO
    #: Words before each command; see `Setup.load_prefix`.
    prefix: list[str] = dataclasses.field(default_factory=list)

    def versions(self) -> dict[str, str]:
        """Returns the versions of the clients for the report."""
        header = (FOLDER / "src" / "rdkafka.h").read_text()
        number = int(re.search(r"#define RD_KAFKA_VERSION\s+0x([0-9a-f]{8})", header)[1], 16)
        return {"librdkafka": ".".join(str(number >> shift & 0xFF) for shift in (24, 16, 8))}

    def child(self, *words: object) -> Child:
        return Child([*self.prefix, *map(str, words)], self.log)

    def create(self, address: str, topic: str, partitions: int, settings: dict[str, str], seconds: float = 60, count: int | None = None, replicas: int = 1) -> None:
        """Creates a topic, or `count` topics with numbered names, and waits until they exist."""
        options = [word for name, value in settings.items() for word in ("--set", f"{name}={value}")]
        words = ["create", "--brokers", address, "--topic", topic, "--partitions", partitions, "--replicas", replicas, *options]
        if count is not None:
            words += ["--count", count]
        with self.child(self.load, *words) as child:
            child.finish(seconds)

    def run(
        self,
        address: str,
        topic: str,
        shape: "Shape",
        begin: typing.Callable[[], None] = lambda: None,
        end: typing.Callable[[], None] = lambda: None,
    ) -> dict[str, typing.Any]:
        """Runs ailurus-load and returns its report. `begin` and `end` are called when its measured
        window begins and ends.
        """
        report = self.scratch / "load.json"
        report.unlink(missing_ok=True)
        words = ["run", "--brokers", address, "--topic", topic, *shape.words(), "--marks", "--out", report]
        with self.child(self.load, *words) as child:
            for line in child.read(shape.seconds_max()):
                if line.startswith("window begins"):
                    begin()
                elif line.startswith("window ends"):
                    end()
            if child.process.wait() != 0:
                raise tools.Failed(f"ailurus-load ended with {child.process.returncode}: {' / '.join(child.lines[-3:])}")
        rejected = sum("Protocol parse failure" in line for line in child.lines)
        return {**json.loads(report.read_text()), "rejected_responses": rejected}

    def produce(self, address: str, topic: str, records: int, size: int = RECORD_BYTES, linger_ms: int = LINGER_MS) -> Child:
        """Starts rdkafka_performance as a producer that writes to random partitions, as fast as
        possible.
        """
        options = ["-X", "acks=all", "-X", f"linger.ms={linger_ms}", "-z", "none"]
        words = ["-P", "-t", topic, "-b", address, "-s", size, "-c", records, "-i", 1000, "-q"]
        return self.child(self.performance, *words, *options)

    def consume(self, address: str, topic: str, partitions: int, records: int, start: str = "beginning") -> Child:
        """Starts rdkafka_performance as a consumer of all partitions, without a group."""
        chosen = [word for partition in range(partitions) for word in ("-p", str(partition))]
        words = ["-C", "-t", topic, "-b", address, "-c", records, "-o", start, "-i", 1000, "-q", *chosen]
        return self.child(self.performance, *words)

    def fill(self, address: str, topic: str, records: int) -> dict[str, float]:
        """Produces records as fast as possible, and returns the producer's counts."""
        with self.produce(address, topic, records) as producer:
            return performance_counts(producer.finish(FLOOD_SECONDS_MAX))

    def pass_through(self, address: str, topic: str, partitions: int, records: int) -> dict[str, float]:
        """Like `fill`, while a second instance consumes. Raises `Failed` if it misses records."""
        with self.consume(address, topic, partitions, records) as consumer:
            background = Background(consumer, 2 * FLOOD_SECONDS_MAX)
            produced = self.fill(address, topic, records)
            consumed_to_end(consumer, background, READ_SECONDS_MAX)
            consumed = performance_counts(background.finish())
        if consumed["bytes"] < 0.999 * produced["bytes"]:
            raise tools.Failed(f"{consumed['bytes']:,} bytes were consumed of {produced['bytes']:,}")
        return produced


@dataclasses.dataclass(frozen=True)
class Shape:
    """The parameters of ailurus-load. `rate` is the number of records per second of all producers
    together; 0 means as fast as possible.
    """

    partitions: int
    producers: int = 0
    consumers: int = 0
    rate: float = 0
    size: int = RECORD_BYTES
    warmup: float = 2
    duration: float = 10
    keyed: bool = False
    #: Number of topics with numbered names, which the producers use in turn. `None` means a single
    #: topic with the given name.
    topics: int | None = None

    def words(self) -> list[str]:
        settings = ["--set", f"linger.ms={LINGER_MS}"]
        numbers = {
            "partitions": self.partitions,
            "producers": self.producers,
            "consumers": self.consumers,
            "rate": round(self.rate),
            "size": self.size,
            "warmup": f"{self.warmup:g}",
            "duration": f"{self.duration:g}",
        }
        pairs = [word for name, value in numbers.items() for word in (f"--{name}", str(value))]
        topics = ["--topics", str(self.topics)] if self.topics else []
        return [*pairs, *topics, *(["--keyed"] if self.keyed else []), "--acks", "all", *settings]

    def seconds_max(self) -> float:
        """Returns the time limit in seconds. The drain after the window takes at most 10 s; the
        rest is a reserve.
        """
        return self.warmup + self.duration + 60


def performance_counts(lines: list[str]) -> dict[str, float]:
    """Returns the records, bytes and seconds in the last summary that rdkafka_performance has
    printed. Raises `Failed` if records were not delivered.
    """
    for line in reversed(lines):
        found = re.search(r"%\s+(\d+) messages (?:produced )?\((\d+) bytes\).* in (\d+)ms", line)
        if found and re.search(r" [1-9]\d* failed\)", line):
            raise tools.Failed(f"records were not delivered: {line}")
        if found:
            return {"records": int(found[1]), "bytes": int(found[2]), "seconds": int(found[3]) / 1000}
    return {"records": 0, "bytes": 0, "seconds": 0}


def consumed_to_end(consumer: Child, background: Background, seconds: float) -> None:
    """Waits up to `seconds` for a consumer to reach its number of records. Then makes it print a
    summary and end.
    """
    deadline = time.monotonic() + seconds
    while not background.done() and time.monotonic() < deadline:
        time.sleep(0.02)
    consumer.signal(signal.SIGINT)
