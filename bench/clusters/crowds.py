"""The failover with tens of thousands of topics, groups and connections at once."""

import argparse
import concurrent.futures
import contextlib
import functools
import resource
import struct
import time
from collections.abc import Callable, Iterable, Iterator, Sequence

from driver import observe, tools, wire
from driver.cluster import Cluster
from driver.wire import _array, _string

from .load import Line
from .many_partitions import RECOVERY_SECONDS_MAX, seconds_text, seconds_until

TOPICS, GROUPS, CONNECTIONS = 50_000, 50_000, 20_000
#: The topics that are deleted at the end, each with a request of its own.
DELETED = 1000
#: The topics in one request that creates them, and the requests that are sent before one is answered.
AT_ONCE = 1000
FAILOVER_SECONDS_GOAL = 15
OFFSET_COMMIT, OFFSET_FETCH, FIND_COORDINATOR, DELETE_TOPICS = (8, 2), (9, 2), (10, 0), (20, 1)
OFFSET = 7
#: The records that `write` adds to a topic. They are more than `OFFSET`, so that its group lags.
RECORDS = 10
#: The connections that this process keeps open until it ends.
HELD: list[wire.Client] = []


class CrowdClient(wire.Client):
    """A connection for requests about many topics and groups."""

    def create_topics(self, names: Sequence[str], replicas: int = 3) -> None:
        entries = [_string(name) + struct.pack(">ih", 1, replicas) + _array([]) + _array([]) for name in names]
        answer = self._call(wire.CREATE_TOPICS, _array(entries) + struct.pack(">ib", RECOVERY_SECONDS_MAX * 1000, 0))
        answer.take("i")
        for _ in range(answer.take("i")):
            name, code, message = answer.text(), answer.take("h"), answer.text()
            if code:
                raise tools.Failed(f"{name} is refused with the error {code}: {message}")

    def delete_topic(self, name: str) -> None:
        answer = self._call(DELETE_TOPICS, _array([_string(name)]) + struct.pack(">i", RECOVERY_SECONDS_MAX * 1000))
        answer.skip(8)
        if (found := (answer.text(), answer.take("h"))) != (name, 0):
            raise tools.Failed(f"the deletion of {name} is answered with {found}")

    def all_leaders(self) -> list[int]:
        """Returns the leader of each partition of each topic, or -1 for one without a leader."""
        answer = self._call(wire.METADATA, struct.pack(">ib", -1, 0))
        answer.take("i")
        for _ in range(answer.take("i")):
            answer.skip(4)
            answer.string()
            answer.skip(4)
            answer.string()
        answer.string()
        answer.skip(4)
        leaders = []
        for _ in range(answer.take("i")):
            answer.skip(2)
            answer.string()
            answer.skip(1)
            for _ in range(answer.take("i")):
                answer.skip(6)
                leaders.append(answer.take("i"))
                answer.skip(4 * answer.take("i"))
                answer.skip(4 * answer.take("i"))
        return leaders

    def write(self, numbers: Sequence[int]) -> list[int]:
        """Writes one batch to each of these topics. Returns those for which this broker refuses."""
        batch = wire.batch_of([wire.record(delta, None, b"record") for delta in range(RECORDS)])
        partitions = _array([struct.pack(">ii", 0, len(batch)) + batch])
        refused = []
        for part in parts(numbers):
            topics = _array([_string(f"t{number}") + partitions for number in part])
            answer = self._call(wire.PRODUCE, _string(None) + struct.pack(">hi", -1, 30_000) + topics)
            for _ in range(answer.take("i")):
                name = answer.text()
                answer.skip(8)
                if answer.take("h"):
                    refused.append(int(name.removeprefix("t")))
                answer.skip(24)
        return refused

    def has_coordinator(self, group: str) -> bool:
        return self._call(FIND_COORDINATOR, _string(group)).take("h") == 0

    def commit(self, numbers: Sequence[int]) -> list[int]:
        """Commits an offset for each of these groups. Returns those for which this broker refuses."""
        member = struct.pack(">i", -1) + _string("") + struct.pack(">q", -1)
        offsets = _array([struct.pack(">iq", 0, OFFSET) + _string("")])
        bodies = (_string(f"g{number}") + member + _array([_string(f"t{number % TOPICS}") + offsets]) for number in numbers)
        return [number for number, answer in zip(numbers, self._pipeline(OFFSET_COMMIT, bodies), strict=True) if answer.data[-2:] != bytes(2)]

    def lacking_offset(self, numbers: Sequence[int]) -> list[int]:
        """Returns those of the groups whose offset this broker does not return."""
        bodies = (_string(f"g{number}") + _array([_string(f"t{number % TOPICS}") + _array([bytes(4)])]) for number in numbers)
        end = struct.pack(">q", OFFSET) + _string("") + bytes(4)
        return [number for number, answer in zip(numbers, self._pipeline(OFFSET_FETCH, bodies), strict=True) if not answer.data.endswith(end)]

    def _pipeline(self, api: tuple[int, int], bodies: Iterable[bytes]) -> Iterator[wire.Answer]:
        requests = [struct.pack(">hhi", *api, 0) + _string("bench") + body for body in bodies]
        for part in parts(requests):
            self.socket.sendall(b"".join(struct.pack(">i", len(request)) + request for request in part))
            for _ in part:
                yield wire.Answer(self._receive(struct.unpack(">i", self._receive(4))[0]))


def crowded_failover(cluster: Cluster, _options: argparse.Namespace) -> Iterator[Line]:
    """Fills the cluster, kills and restarts a broker, and deletes topics."""
    observe.create(cluster, "t0", 1)
    with contextlib.ExitStack() as opened:

        def connect(id: int) -> CrowdClient:
            return opened.enter_context(contextlib.closing(CrowdClient(cluster.members[id].address, RECOVERY_SECONDS_MAX)))

        def connect_many(count: int, ids: Sequence[int]) -> None:
            """Uses a process for each broker, because one process may not have so many sockets."""
            holders = {id: opened.enter_context(concurrent.futures.ProcessPoolExecutor(1)) for id in ids}
            for done in [holder.submit(_hold, cluster.members[id].address, count // len(ids)) for id, holder in holders.items()]:
                done.result()

        clients = {id: connect(id) for id in cluster.members}
        yield _timed(f"create {TOPICS:,} topics x 3", lambda: _create_topics(clients[1]))
        observe.until("groups have a coordinator", lambda: clients[1].has_coordinator("g0"))
        yield _timed(f"commit an offset for each of {GROUPS:,} groups", lambda: until_none_is_left(clients, CrowdClient.commit, range(GROUPS)))
        yield _timed(f"open {CONNECTIONS:,} connections, and ask for one topic on each", lambda: connect_many(CONNECTIONS, list(clients)))

        begun, killed = time.monotonic(), max(clients)
        cluster.members[killed].kill()
        del clients[killed]
        connect_many(CONNECTIONS // len(cluster.members), list(clients))
        if seconds_until(functools.partial(_all_led, clients)) is None:
            raise tools.Failed("not every topic has a leader")
        until_none_is_left(clients, CrowdClient.lacking_offset, range(GROUPS))
        seconds = time.monotonic() - begun
        what = "SIGKILL of a broker then, until its clients are connected again, all topics are led and all offsets are read"
        yield Line(what, seconds_text(seconds), f"<= {FAILOVER_SECONDS_GOAL} s", seconds <= FAILOVER_SECONDS_GOAL)
        cluster.start([killed])
        whole = seconds_until(lambda: observe.is_whole(cluster, "t0"), interval=1)
        yield Line("restart of that broker, until all replicas are in sync", seconds_text(whole))
        yield _timed(f"delete {DELETED:,} of the topics, one after the other", lambda: _delete_topics(clients[1]))


def parts[T](items: Sequence[T]) -> Iterator[Sequence[T]]:
    """Cuts the items into parts of `AT_ONCE`."""
    return (items[at : at + AT_ONCE] for at in range(0, len(items), AT_ONCE))


def _hold(address: str, count: int) -> None:
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    for number in range(count):
        HELD.append(wire.Client(address, RECOVERY_SECONDS_MAX))
        HELD[-1].leaders(f"t{number}")


def _create_topics(client: CrowdClient) -> None:
    for numbers in parts(range(1, TOPICS)):
        client.create_topics([f"t{number}" for number in numbers])


def _delete_topics(client: CrowdClient) -> None:
    for number in range(DELETED):
        client.delete_topic(f"t{number}")


def _all_led(clients: dict[int, CrowdClient]) -> bool:
    return all(len(leaders := client.all_leaders()) >= TOPICS and set(leaders) <= clients.keys() for client in clients.values())


def until_none_is_left(clients: dict[int, CrowdClient], ask: Callable[[CrowdClient, Sequence[int]], list[int]], numbers: Sequence[int]) -> None:
    """Asks each broker in turn for the groups or topics that no other one has served."""

    def is_done() -> bool:
        nonlocal numbers
        for client in clients.values():
            numbers = ask(client, numbers)
        return not numbers

    if seconds_until(is_done) is None:
        raise tools.Failed(f"{len(numbers):,} groups or topics are not served")


def _timed(what: str, action: Callable[[], None]) -> Line:
    begun = time.monotonic()
    action()
    return Line(what, seconds_text(time.monotonic() - begun))
