"""One run of a scenario at one size: its brokers, and the measurement of its operations."""

import contextlib
import pathlib
import resource
import shutil
import tempfile
import time
import typing
import urllib.request
from collections.abc import Callable, Iterator, Sequence

import probe
import subjects
from driver import brokers, checks, cluster, tools
from samples import MEBIBYTE

from .client import DEADLINE_SECONDS, Client
from .growth import Cost

SHARDS = 2
SETTINGS = {"memory.bytes": str(4 << 30), "auto.create.topics.enable": "false"}
#: The brokers are idle if they take less than this share of a core for this time.
IDLE_SHARE, IDLE_SECONDS = 0.05, 0.2


class Trial(contextlib.ExitStack):
    """The context of a scenario. Its end closes the clients, stops the brokers and removes their files."""

    def __init__(self, name: str, program: pathlib.Path, size: int, log: typing.TextIO) -> None:
        super().__init__()
        self._name, self._program, self._log = name, program, log
        #: The number of things in the job.
        self.size = size
        self.costs: dict[str, Cost] = {}
        #: The resident memory of each broker after its first start.
        self._empty_bytes: dict[brokers.Process, int] = {}

    def names(self, prefix: str) -> list[str]:
        """Returns a name for each thing in the job."""
        return [f"{prefix}-{number}" for number in range(self.size)]

    def folder(self) -> pathlib.Path:
        """Returns a new, empty folder."""
        return pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(prefix="bench-tenfold-")))

    def start(self, settings: dict[str, str] | None = None, count: int = 1) -> Client:
        """Starts a new cluster, and returns a client of its first broker."""
        wish = cluster.Wish(f"bench-tenfold-{self._name}-{len(self._empty_bytes)}", SETTINGS | (settings or {}))
        running = self.enter_context(cluster.started(cluster.of_ailurus(self._program, wish, ["127.0.0.1"] * count, SHARDS, self._log, subjects.Ailurus)))
        running.wait_formed()
        self._empty_bytes |= {it: probe.memory_bytes(_pid(it)) for it in running.members.values()}
        return self.connect(running.members[1])

    def connect(self, broker: brokers.Process) -> Client:
        """Returns a new client."""
        return self.enter_context(contextlib.closing(Client(broker)))

    def restart(self, broker: brokers.Process, *, is_killed: bool = True, loses_disk: bool = False) -> Client:
        """Ends a broker, starts it again, and returns a new client."""
        (broker.kill if is_killed else broker.stop)()
        if loses_disk:
            shutil.rmtree(broker.folder / "data")
        broker.start()

        def answered() -> Client:
            # The socket of a killed broker accepts connections until the kernel has ended its io_uring.
            client = self.connect(broker)
            client.call("ApiVersions", 2)
            return client

        return checks.eventually(answered, DEADLINE_SECONDS, tolerated=(ConnectionError, tools.Failed))

    def command(self, broker: brokers.Process, *words: object) -> None:
        """Runs a command of the program, which must succeed."""
        tools.output(self._program, *words, "--bootstrap", broker.address, "--timeout", DEADLINE_SECONDS, timeout=DEADLINE_SECONDS)

    @contextlib.contextmanager
    def measure(self, operation: str) -> Iterator[None]:
        """Measures the `with` block, and the work that the brokers do afterwards until they are idle."""
        print(f"{time.strftime('%T')} {self._name} of {self.size}: {operation}", file=self._log, flush=True)
        self._wait_idle()
        for broker in self._empty_bytes:
            probe.forget_peak(_pid(broker))
        cpu_before, begun = self._cpu_seconds(), time.monotonic()
        yield
        wall_seconds = time.monotonic() - begun
        self._wait_idle()
        added = sum(probe.memory_bytes(_pid(broker), "VmHWM") - empty for broker, empty in self._empty_bytes.items())
        self.costs[operation] = Cost(self._cpu_seconds() - cpu_before, max(added, 0) / MEBIBYTE, wall_seconds)

    def each[T](self, operation: str, things: Sequence[T], request: Callable[[Sequence[T]], object]) -> None:
        """Measures one request for each thing."""
        with self.measure(f"{operation}, one request each"):
            for thing in things:
                request([thing])

    def bulk[T](self, operation: str, things: Sequence[T], request: Callable[[Sequence[T]], object]) -> None:
        """Measures one request for all things."""
        with self.measure(f"{operation} in bulk"):
            request(things)

    def _cpu_seconds(self) -> float:
        """Returns the CPU time of the running brokers, and of all brokers and commands that have ended."""
        ended = resource.getrusage(resource.RUSAGE_CHILDREN)
        return ended.ru_utime + ended.ru_stime + sum(probe.cpu_seconds(_pid(it)) for it in self._empty_bytes)

    def _wait_idle(self) -> None:
        def is_idle() -> bool:
            before = self._cpu_seconds()
            time.sleep(IDLE_SECONDS)
            return self._cpu_seconds() - before < IDLE_SHARE * IDLE_SECONDS

        checks.until("the brokers are idle", is_idle, DEADLINE_SECONDS)


def wait_drained(broker: brokers.Process) -> None:
    """Waits until the broker has moved all records to segments.

    It does so some seconds after the last write. Without this wait, only a long operation would include that cost.
    """
    assert isinstance(broker, subjects.Ailurus), "a trial starts no other broker"

    def is_drained() -> bool:
        with urllib.request.urlopen(f"http://{broker.host}:{broker.admin_port}/metrics", timeout=DEADLINE_SECONDS) as answer:
            return {float(line.split()[-1]) for line in answer if line.startswith(b"ailurus_tail_bytes{")} == {0}

    checks.until("the records are in segments", is_drained, DEADLINE_SECONDS, sleep=lambda _: time.sleep(2))


def until(what: str, condition: Callable[[], object]) -> None:
    """Waits for work in the background. The checks are rare, because their cost is measured too."""
    checks.until(what, condition, DEADLINE_SECONDS, sleep=lambda _: time.sleep(0.5))


def _pid(broker: brokers.Process) -> int:
    assert broker.child is not None, "the broker was started"
    return broker.child.pid
