"""The client processes and the proxy, which all append to one history."""

import dataclasses
import json
import pathlib
import subprocess
import sys

from driver import tools
from history import History

PARTITIONS = 6
#: The groups of the copiers, named after their protocols.
GROUPS = ["classic", "consumer"]
PROGRAMS = {"franz": [tools.CACHE / "franz-torn"], "librdkafka": [sys.executable, tools.COMPAT / "torn" / "confluent.py"]}


@dataclasses.dataclass(frozen=True)
class Job:
    """The task of a worker."""

    #: A `writer` fills the source, a `copier` copies the source to the sink, a `reader` reads both.
    role: str
    client: str
    #: The version of the transaction protocol (KIP-890).
    protocol: int = 1
    group: str = ""
    #: Whether a producer of version 1 keeps its epoch after a request has timed out. In that protocol
    #: a late EndTxn looks like one of the next transaction, which Apache Kafka tears (KAFKA-17754).
    keeps_epoch: bool = False
    partitions: int = PARTITIONS
    abort_rate: float = 0.2
    #: The mean time for which a transaction stays open.
    pace_ms: int = 800
    request_ms: int = 1500
    session_ms: int = 6000
    transaction_ms: int = 8000

    @property
    def name(self) -> str:
        """The name of the worker, which is also its transactional id."""
        return f"{self.group or self.role}-{self.client}-v{self.protocol}"


JOBS = [
    Job("writer", "franz", 2),
    Job("writer", "franz"),
    Job("writer", "librdkafka"),
    Job("copier", "franz", 2, "classic"),
    Job("copier", "librdkafka", 1, "classic"),
    Job("copier", "franz", 2, "consumer"),
    Job("copier", "franz", 1, "consumer"),
    Job("reader", "franz"),
    Job("reader", "librdkafka"),
]


class Workers:
    """One process for each job, and the proxy."""

    def __init__(self, name: str, routes: dict[str, str], has_proxy: bool = True):
        """`routes` has the address of the broker behind each address that the workers use."""
        self.bootstrap = ",".join(routes)
        self.history = History()
        self.path = tools.LOGS / f"{name}.history"
        self.current: dict[Job, subprocess.Popen[bytes]] = {}
        #: The names of the current processes.
        self.names: dict[Job, str] = {}
        self.errors = tools.LOGS / f"{name}.workers.log"
        self._children: list[subprocess.Popen[bytes]] = []
        self.path.write_text("")
        self.errors.write_text("")
        self._position = 0
        self._proxy = self._spawn([tools.CACHE / "franz-proxy", *map("=".join, routes.items())]) if has_proxy else None

    def start(self, job: Job) -> None:
        """Starts a process for the job. An earlier process becomes a zombie, and is not restarted."""
        self.names[job] = f"{job.name}#{len(self._children)}"
        own = {"name": job.name, "process": self.names[job], "bootstrap": self.bootstrap}
        self.current[job] = self._spawn([*PROGRAMS[job.client], json.dumps(dataclasses.asdict(job) | own)])

    def tend(self) -> None:
        """Restarts the workers that have ended, and reads the new events."""
        if self._proxy is not None and self._proxy.poll() is not None:
            raise tools.Failed(f"the proxy ended with {self._proxy.returncode}; see {self.errors}")
        for job, child in list(self.current.items()):
            if (child.poll() or 0) > 0:
                raise tools.Failed(f"{job.name} ended with {child.returncode}; see {self.errors}")
            if child.returncode is not None:
                self.start(job)
        with self.path.open("rb") as file:
            file.seek(self._position)
            # The last line may still be incomplete.
            for line in file.read().split(b"\n")[:-1]:
                self._position += len(line) + 1
                self.history.add(_parse(line))

    def kill_producers(self) -> None:
        """Kills all processes that write. Their transactions stay open."""
        self.current = {job: child for job, child in self.current.items() if job.role == "reader"}
        _kill([child for child in self._children if child not in (self._proxy, *self.current.values())])

    def close(self) -> None:
        _kill(self._children)

    def _spawn(self, command: list[str | pathlib.Path]) -> subprocess.Popen[bytes]:
        with self.path.open("ab") as history, self.errors.open("ab") as errors:
            self._children.append(subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=history, stderr=errors))
        return self._children[-1]


def _parse(line: bytes) -> dict:
    """SIGKILL can cut a write short, so that the line begins with a part of another event. The
    killed process has not acted on that event. An event contains no nested object.
    """
    return json.loads(line[line.rindex(b"{") :])


def _kill(children: list[subprocess.Popen[bytes]]) -> None:
    for child in children:
        child.kill()
    for child in children:
        child.wait()
