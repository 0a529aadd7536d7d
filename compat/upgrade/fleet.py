"""A cluster whose brokers run either of two programs, and the `kill -9` that may strike it.

There is no thread. Each wait calls `Fleet.tend`, which kills a broker when that is due, and starts
it again like a service manager.
"""

import dataclasses
import datetime
import http.client
import json
import pathlib
import random
import re
import signal
import subprocess
import sys
import tempfile
import time
import typing
import urllib.request
from collections.abc import Callable, Iterable

from driver import brokers, checks, tools
from driver import cluster as clusters

#: The time in which progress is expected. It allows for an overloaded machine.
PATIENCE_SECONDS = 90
#: Matches what a broker logs about a message or a file that it does not understand.
UNREADABLE = re.compile(
    r"panicked|(WARN|ERROR).*(decode|malformed|unreadable|not valid|invalid|damaged|unknown|unsupported"
    r"|(cannot|could not)( be)? (read|load|appl)|read failed|scrubber|refused a change|is offline|replica has stopped)",
    re.IGNORECASE,
)
#: Only release `03f02289` logs these lines. It logs the first when a log leaves its shard during
#: background work, although no write has failed. A real failure has a line of its own, "partition is
#: offline". It logs the second while the registry's records are on their way from the object store.
FALSE_ALARM = re.compile(
    r"(a log could not be cleaned|no checkpoint could be written|deleted records could not be (dropped|erased from a segment)"
    r"|cannot read the timestamps of a segment, so it is kept) .* is offline after a failed write$"
    r"|coordinator state could not be loaded .* failed: Pending$"
)
#: Only release `03f02289` logs such a line: once if an old segment is removed while retention reads
#: it, and in each round of retention if the segment is lost. So only the first one for a file is accepted.
REMOVED_SEGMENT = re.compile(r"cannot read the timestamps of a segment, so it is kept .*=open failed on (\S+): No such file or directory")
#: Both releases give this answer if a log leaves its shard while another broker copies from it. If
#: the log has failed instead, its own broker logs "partition is offline".
SOURCE_HAS_MOVED = "the other replica cannot provide the entries: the log is offline"


@dataclasses.dataclass(frozen=True)
class Program:
    """A build of the broker."""

    name: str
    path: pathlib.Path
    #: The highest format level.
    level: int
    #: The version of the data directory at that level.
    directory: int


@dataclasses.dataclass(frozen=True)
class Kill:
    """A planned `kill -9`. If its victim does not run when it is due, it waits for the victim."""

    #: The id of a broker, or None for the controller.
    victim: int | None
    delay_seconds: float
    down_seconds: float


@dataclasses.dataclass(frozen=True)
class Ended:
    """The result of a command."""

    code: int
    output: str
    errors: str

    def __str__(self) -> str:
        return f"exit code {self.code}: {' '.join((self.errors + self.output).split())[-600:]}"


class Fleet:
    """The brokers of a cluster, with the program that each of them runs."""

    def __init__(self, name: str, cluster: clusters.Cluster, old: Program, new: Program):
        self.name, self.cluster, self.old, self.new = name, cluster, old, new
        self.programs = dict.fromkeys(cluster.members, old)
        #: Brokers that were told to stop.
        self.stopped: set[int] = set()
        #: The victim of each kill so far.
        self.victims: list[int] = []
        #: The kill that has not happened yet, and the time at which it is due.
        self._planned: tuple[Kill, float] | None = None
        #: The times at which killed brokers are started again.
        self._revivals: dict[int, float] = {}

    @property
    def running(self) -> list[int]:
        """The brokers that should run. A killed broker is among them."""
        return [id for id in self.programs if id not in self.stopped]

    def using(self, program: Program) -> list[int]:
        """Returns the brokers that were last started with this program."""
        return [id for id, each in self.programs.items() if each == program]

    def directory(self, id: int) -> pathlib.Path:
        return self._member(id).folder / "data"

    def directory_version(self, id: int) -> int:
        return int((self.directory(id) / "ailurus.version").read_text())

    def add(self) -> int:
        """Configures another broker with an empty directory, and returns its id."""
        return clusters.add_ailurus(self.cluster, self.name, sys.stdout)

    def start(self, id: int, program: Program) -> None:
        """Starts a broker, and waits until it is healthy."""
        say(f"starting broker {id} with the {program.name} program")
        self.programs[id], self._member(id).program = program, program.path
        self.stopped.discard(id)
        self._launch(id)
        self.until(f"broker {id} is healthy", lambda: self._get(id, "/healthz") is not None)

    def start_in_vain(self, id: int, program: Program) -> Ended:
        """Starts a broker that must end by itself. Its output does not go to the broker's log."""
        self._member(id).program = program.path
        ended = self._run(self._member(id).command(), "")
        say(f"broker {id} with the {program.name} program: {ended}")
        return ended

    def until_safe(self, id: int) -> None:
        self.until(f"broker {id} is safe to restart", lambda: self._get(id, "/safe-to-restart") is not None)

    def stop(self, id: int) -> None:
        """Stops a broker with SIGTERM. Only a planned kill may prevent its clean end."""
        say(f"stopping broker {id}")
        child, kills = self._child(id), len(self.victims)
        self.stopped.add(id)
        child.terminate()
        self.until(f"broker {id} stops", lambda: child.poll() is not None, 0.01)
        was_killed = child.returncode == -signal.SIGKILL and id in self.victims[kills:]
        if child.returncode != 0 and not was_killed:
            raise tools.Failed(f"broker {id} ended with {child.returncode} after SIGTERM; see {self._member(id).log}")

    def plan(self, kill: Kill | None) -> None:
        """Begins the delay of a kill."""
        if kill is not None:
            self._planned = kill, time.monotonic() + kill.delay_seconds

    def until_healthy(self) -> None:
        """Waits until a planned kill is over, and all brokers that should run are healthy."""
        self.until("the killed broker runs again", lambda: self._planned is None and not self._revivals)
        self.until("the brokers are healthy", lambda: all(self._get(id, "/healthz") is not None for id in self.running))

    def controller(self) -> int | None:
        """Returns the broker that reports itself as the controller, if there is one."""
        gauge = "\nkafka_controller_kafkacontroller_activecontrollercount 1\n"
        return next((id for id in self.programs if gauge in (self._get(id, "/metrics") or "")), None)

    def attempt(self, *words: object, through: int | None = None, stdin: str = "") -> Ended:
        """Runs a command of the new program through one broker, by default a random one."""
        address = self._member(through or random.choice(self.running)).address
        return self._run([str(self.new.path), *map(str, words), "--bootstrap", address, "--format", "json"], stdin)

    def ask(self, *words: object, through: int | None = None, stdin: str = "") -> typing.Any:
        """Runs a command that must succeed, and returns its parsed output."""
        through = through or random.choice(self.running)
        ended = self.attempt(*words, through=through, stdin=stdin)
        if ended.code != 0:
            raise tools.Failed(f"`{' '.join(map(str, words))}` through broker {through} ended with {ended}")
        return json.loads(ended.output)

    def until_equal(self, what: str, observe: Callable[[], object], expected: object) -> None:
        """Waits until `observe` returns the expected value."""

        def check() -> None:
            if (found := observe()) != expected:
                raise checks.NotYet(f"{what}: expected {expected}, found {found}")

        checks.eventually(check, PATIENCE_SECONDS, 0.2, sleep=self._sleep)

    def until(self, what: str, condition: Callable[[], bool], interval: float = 0.05) -> None:
        checks.until(what, condition, PATIENCE_SECONDS, interval, sleep=self._sleep)

    def tend(self) -> None:
        """Kills and starts brokers when that is due. Fails if a broker has ended by itself."""
        if self._planned is not None and time.monotonic() >= self._planned[1]:
            self._try_kill(self._planned[0])
        for id in self.running:
            if id not in self._revivals:
                if (code := self._child(id).poll()) is not None:
                    raise tools.Failed(f"broker {id} ended by itself with {code}; see {self._member(id).log}")
            elif time.monotonic() >= self._revivals[id]:
                del self._revivals[id]
                self._launch(id)

    def check_logs(self) -> None:
        """Fails if a broker has logged that it does not understand something."""
        for id in self.programs:
            log = self._member(id).log
            if lines := unreadable(log.read_text(errors="replace").splitlines()):
                raise tools.Failed(f"broker {id} has logged `{lines[0]}`; see {log}")

    def _try_kill(self, kill: Kill) -> None:
        id = kill.victim or self.controller()
        if id is None or self._child(id).poll() is not None:
            return
        child = self._child(id)
        child.kill()
        if child.wait() != -signal.SIGKILL:
            return  # it had just stopped
        say(f"killed broker {id}{', the controller' if kill.victim is None else ''}{' while it stopped' if id in self.stopped else ''}")
        self._planned = None
        self.victims.append(id)
        if id not in self.stopped:
            self._revivals[id] = time.monotonic() + kill.down_seconds

    def _launch(self, id: int) -> None:
        with self._member(id).log.open("a") as log:
            print(f"--- the {self.programs[id].name} program ---", file=log)
        self._member(id).start()

    def _run(self, command: list[str], stdin: str) -> Ended:
        with tempfile.TemporaryFile("w+") as given, tempfile.TemporaryFile("w+") as output, tempfile.TemporaryFile("w+") as errors:
            given.write(stdin)
            given.seek(0)
            child = subprocess.Popen(command, stdin=given, stdout=output, stderr=errors)
            try:
                self.until(f"`{' '.join(command)}` ends", lambda: child.poll() is not None, 0.005)
            finally:
                child.kill()
                child.wait()
            output.seek(0)
            errors.seek(0)
            return Ended(child.returncode, output.read(), errors.read())

    def _sleep(self, seconds: float) -> None:
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline:
            time.sleep(0.005)
            self.tend()

    def _get(self, id: int, path: str) -> str | None:
        """Returns a page of a broker's admin port, or None if the status is not 200."""
        member = self._member(id)
        try:
            with urllib.request.urlopen(f"http://{member.host}:{member.admin_port}{path}", timeout=5) as page:
                return str(page.read().decode())
        except (OSError, http.client.HTTPException):
            return None

    def _member(self, id: int) -> brokers.Ailurus:
        return typing.cast(brokers.Ailurus, self.cluster.members[id])

    def _child(self, id: int) -> subprocess.Popen[bytes]:
        child = self._member(id).child
        assert child is not None, "the broker has been started"
        return child


def unreadable(lines: Iterable[str]) -> list[str]:
    """Returns the lines of a broker's log that report something that it does not understand."""
    complaints: list[str] = []
    removed: set[str] = set()
    for line in lines:
        if (segment := REMOVED_SEGMENT.search(line)) and segment[1] not in removed:
            removed.add(segment[1])
        elif UNREADABLE.search(line.removesuffix(SOURCE_HAS_MOVED)) and not FALSE_ALARM.search(line):
            complaints.append(line)
    return complaints


def say(text: str) -> None:
    """Prints a line with the time in the form of the brokers' logs."""
    print(f"{datetime.datetime.now(datetime.UTC):%H:%M:%S.%f} {text}")
