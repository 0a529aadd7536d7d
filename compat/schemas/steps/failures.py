"""The step in which threads register and delete schemas at all brokers while the leader of `_schemas` fails."""

import concurrent.futures
import contextlib
import http.client
import itertools
import random
import signal
import threading
import time
import typing
from collections.abc import Callable, Iterator

from driver import cluster as clusters
from driver import observe, wire
from driver.checks import require, require_equal
from driver.options import LOOPBACK, Options
from faults import machines

from ..suites import DEADLINE_SECONDS
from .history import History, Registration, label_of, schema_of
from .site import Answer, Site

TOPIC = "_schemas"
SETTINGS = {"registry.memory.bytes": str(64 << 20)}
THREADS = 4
#: The pause of a thread between two turns, which leaves the processor to the brokers.
PAUSE_SECONDS = 0.02
#: The turns that must begin and end before, during and after each fault.
TURNS = 12
#: The time that an isolated leader gets for a wrong answer.
ISOLATED_SECONDS = 0.3
PAGE = 1000
#: The only error that a fault may cause. The request may still have had its effect.
UNAVAILABLE = 503
#: Confluent's error codes for a subject that does not exist, and for one that is hidden already.
SUBJECT_NOT_FOUND, SUBJECT_SOFT_DELETED = 40401, 40404


class Load:
    """Threads that use all brokers which are not known to be faulty."""

    def __init__(self, site: Site) -> None:
        self.site, self.history = site, History()
        #: The broker that the threads avoid. It is set after the fault has begun.
        self.faulty: int | None = None
        self._numbers = itertools.count()
        #: The numbers of the turns that have ended.
        self._finished: list[int] = []
        self._stopping = threading.Event()
        self._threads: list[concurrent.futures.Future[None]] = []

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        """Runs the threads for the duration of the `with` block."""
        with concurrent.futures.ThreadPoolExecutor(THREADS) as pool:
            self._threads = [pool.submit(self._work) for _ in range(THREADS)]
            try:
                yield
            finally:
                self._stopping.set()
        for thread in self._threads:
            thread.result()

    def until_progress(self) -> None:
        """Waits until `TURNS` new turns have ended."""
        first = next(self._numbers)

        def has_progress() -> bool:
            for thread in self._threads:
                if thread.done():
                    thread.result()
            return sum(number > first for number in self._finished) >= TURNS

        observe.until("the registry confirms schemas", has_progress, interval=0.02)

    def register(self, subject: str, label: str) -> Registration:
        """Registers a schema, and reads it at once at each broker."""
        return self.confirm(subject, label, self._call_any("POST", f"/subjects/{subject}/versions", schema_of(label)))

    def confirm(self, subject: str, label: str, answer: Answer) -> Registration:
        """Records the answer to a registration, and reads the schema at each broker."""
        require(answer.status == 200, f"the registration of {label} in {subject} is answered with {answer}")
        registration = Registration(subject, label, answer.body["id"])
        self.history.note_id(label, registration.id)
        self.history.confirmed.add(registration)
        for broker in random.sample(list(self.site.registries), len(self.site.registries)):
            if found := self._call(broker, "GET", f"/schemas/ids/{registration.id}"):
                require(found.status == 200 and label_of(found.body) == label, f"broker {broker} answers {found} for {registration}")
            if found := self._call(broker, "POST", f"/subjects/{subject}", schema_of(label)):
                require(found.status == 200 and found.body["id"] == registration.id, f"broker {broker} answers {found} for {registration}")
                self.history.note_version(registration, found.body["version"])
        return registration

    def delete(self, registration: Registration) -> None:
        """Deletes a subject permanently, and checks that each broker has lost its only schema."""
        # An attempt without an answer may have had its effect.
        for query, done in (("", SUBJECT_SOFT_DELETED), ("?permanent=true", SUBJECT_NOT_FOUND)):
            answer = self._call_any("DELETE", f"/subjects/{registration.subject}{query}")
            require(answer.status == 200 or answer.body["error_code"] == done, f"the deletion{query} of {registration} is answered with {answer}")
        self.history.deleted.add(registration)
        for broker in self.site.registries:
            if found := self._call(broker, "GET", f"/schemas/ids/{registration.id}"):
                require(found.status == 404, f"broker {broker} answers {found} for the deleted {registration}")

    def list_versions(self, broker: int) -> list[typing.Any]:
        """Returns all versions of all subjects."""
        listing: list[typing.Any] = []
        while True:
            page = self._call(broker, "GET", f"/schemas?deleted=true&offset={len(listing)}&limit={PAGE}")
            require(page is not None and page.status == 200, f"broker {broker} lists the schemas with {page}")
            if not page or not page.body:
                return listing
            listing += page.body

    def _work(self) -> None:
        while not self._stopping.wait(PAUSE_SECONDS):
            number = next(self._numbers)
            # Turns with neighbouring numbers run at the same time.
            shared = number // (2 * THREADS)
            match random.randrange(4):
                case 0:
                    self.register(f"versions-{shared}", f"distinct_{number}")
                case 1:
                    self.register(f"versions-{shared}", f"equal_{shared}")
                case 2:
                    self.register(f"own-{number}", f"equal_{shared}")
                case _:
                    # No second attempt, because the first one could then take effect after the deletion.
                    subject, label = f"doomed-{number}", f"doomed_{number}"
                    answer = self._attempt(self._choose(), "POST", f"/subjects/{subject}/versions", schema_of(label))
                    if answer is None:
                        continue
                    self.delete(self.confirm(subject, label, answer))
            self._finished.append(number)

    def _choose(self) -> int:
        return random.choice([id for id in self.site.registries if id != self.faulty])

    def _call_any(self, method: str, path: str, body: object = None) -> Answer:
        """Repeats a request at random brokers until it has a result."""
        answer = observe.until(f"{method} {path} has a result", lambda: self._attempt(self._choose(), method, path, body), DEADLINE_SECONDS)
        assert answer is not None, "`until` returns a true value"
        return answer

    def _call(self, broker: int, method: str, path: str, body: object = None) -> Answer | None:
        """Repeats a request at one broker until it has a result. Returns None if the broker is faulty."""
        what = f"{method} {path} has a result at broker {broker}"
        answer = observe.until(what, lambda: broker == self.faulty or self._attempt(broker, method, path, body), DEADLINE_SECONDS)
        return answer if isinstance(answer, Answer) else None

    def _attempt(self, broker: int, method: str, path: str, body: object) -> Answer | None:
        """Sends a request once. Returns None if its result is unknown."""
        with contextlib.suppress(OSError, http.client.HTTPException):
            pending, deadline = self.site.registries[broker].send(method, path, body), time.monotonic() + DEADLINE_SECONDS
            with contextlib.closing(pending.connection):
                while broker != self.faulty:
                    require(time.monotonic() < deadline, f"broker {broker} does not answer {method} {path}")
                    if pending.is_answered(PAUSE_SECONDS):
                        answer = pending.receive()
                        return None if answer.status == UNAVAILABLE else answer
        return None


class Rounds:
    """The faults. Each method gets the id of the broker that leads `TOPIC`."""

    def __init__(self, load: Load, hosts: dict[int, machines.Machine]) -> None:
        self._load, self._hosts, self._cluster = load, hosts, load.site.cluster
        self._numbers = itertools.count()

    def kill(self, leader: int) -> None:
        """Kills the leader, and starts it again when the others work without it."""
        self._cluster.members[leader].kill()
        self._load.faulty = leader
        self._load.until_progress()
        self._cluster.start([leader])

    def pause(self, leader: int) -> None:
        """Stops the leader with SIGSTOP until the others work without it."""
        child = self._cluster.members[leader].child
        assert child is not None, "the broker runs"
        with contextlib.ExitStack() as fault:
            child.send_signal(signal.SIGSTOP)
            fault.callback(child.send_signal, signal.SIGCONT)
            self._ask_former_leader(leader, fault.close)

    def cut(self, leader: int) -> None:
        """Cuts the leader from the other brokers, in one direction or both. Clients still reach it."""
        with contextlib.ExitStack() as fault:
            fault.enter_context(self._hosts[leader].dropping(random.choice([["input"], ["output"], ["input", "output"]])))
            self._ask_former_leader(leader, fault.close)

    def _ask_former_leader(self, leader: int, heal: Callable[[], None]) -> None:
        """Sends requests to a leader that has been replaced, and ends its fault only after that."""
        load, number = self._load, next(self._numbers)
        load.faulty = leader
        load.until_progress()
        missed, registry = load.register(f"missed-{number}", f"missed_{number}"), load.site.registries[leader]
        reading = registry.send("GET", f"/schemas/ids/{missed.id}")
        writing = registry.send("POST", f"/subjects/late-{number}/versions", schema_of(f"late_{number}"))
        reading.is_answered(ISOLATED_SECONDS)
        heal()
        if (read := reading.receive()).status != UNAVAILABLE:
            require(read.status == 200 and label_of(read.body) == missed.label, f"the former leader answers {read} for {missed}")
        if (written := writing.receive()).status != UNAVAILABLE:
            load.confirm(f"late-{number}", f"late_{number}", written)

    def play(self, count: int) -> None:
        """Plays `count` rounds, with the faults in turn."""
        faults = [self.kill, self.pause, *([self.cut] if self._hosts else [])]
        self._load.until_progress()
        for number, fault in zip(range(1, count + 1), itertools.cycle(faults)):
            observe.until("all replicas are in sync", lambda: observe.is_whole(self._cluster, TOPIC))
            leader = observe.until(f"{TOPIC} has a leader", self._find_leader)
            print(f"{time.strftime('%H:%M:%S')} round {number}: {fault.__name__}, broker {leader}")
            fault(leader)
            self._load.faulty = None
            self._load.until_progress()

    def _find_leader(self) -> int:
        """Returns the leader on which all brokers agree, or 0."""
        leaders = set()
        for member in self._cluster.members.values():
            with contextlib.closing(wire.Client(member.address)) as client:
                leaders.update(client.leaders(TOPIC))
        return max(0, leaders.pop()) if len(leaders) == 1 else 0


def check(options: Options) -> str:
    """Plays the rounds with a new cluster. At the end, all brokers are killed, and must still have everything."""
    site = Site("schemas-faults", SETTINGS, options, [machines.host(id) for id in (1, 2, 3)] if options.full else LOOPBACK)
    load, members = Load(site), site.cluster.members
    with contextlib.ExitStack() as stack:
        hosts = {id: machines.Machine(id, member) for id, member in members.items() if options.full}
        for machine in hosts.values():
            stack.callback(machine.remove)
        stack.enter_context(clusters.started(site.cluster))
        site.cluster.wait_formed()
        with load.running():
            Rounds(load, hosts).play(options.rounds)
        # After this deletion, no stored schema has the highest id that was given.
        load.delete(load.register("last", "last"))
        for member in members.values():
            member.kill()
        site.cluster.start(members)
        load.register("restarted", "restarted")
        listings = [load.list_versions(broker) for broker in members]
        for listing in listings:
            load.history.check_listing(listing)
            require_equal("the number of versions at another broker", len(listing), len(listings[0]))
    return f"{options.rounds} rounds, {len(load.history.confirmed)} registrations, {len(load.history.deleted)} deletions"
