"""The sizes of a run, and the broker and the HTTP client that its figures share."""

import contextlib
import dataclasses
import json
import os
import pathlib
import socket
import typing
from collections.abc import Iterator

import subjects
from driver import brokers, observe, tools
from driver import cluster as clusters

SETUP = subjects.ONE_AND_ONE
SETTINGS = {"registry.memory.bytes": str(128 << 20)}
TIMEOUT_SECONDS = 60


@dataclasses.dataclass(frozen=True)
class Sizes:
    """The sizes of a run. All figures together must end within three minutes."""

    #: `schemas`: the registered schemas, the lookups of one window, the windows of each kind, and the restarts.
    schemas: int = 100_000
    lookups: int = 10_000
    windows: int = 5
    starts: int = 5
    #: `validation`: the requests of one turn, with 1 MB each, and the turns of each topic.
    requests: int = 10
    turns: int = 300


QUICK = Sizes(schemas=300, lookups=200, windows=1, starts=1, requests=3, turns=2)


@dataclasses.dataclass(frozen=True)
class Plan:
    """The input of each figure."""

    program: pathlib.Path
    sizes: Sizes
    log: typing.TextIO


class Unavailable(tools.Failed):
    """The registry has answered with 503, as it does while its broker starts."""


class Connection:
    """A connection to a registry that stays open. `http.client` would take longer than the broker."""

    def __init__(self, port: int) -> None:
        self._socket = socket.create_connection(("127.0.0.1", port), TIMEOUT_SECONDS)
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._reader = self._socket.makefile("rb")

    def close(self) -> None:
        self._reader.close()
        self._socket.close()

    def call(self, method: str, path: str, body: str = "") -> bytes:
        """Returns the body of the response. Raises `Failed` unless its status is 200."""
        content = f"Content-Type: application/json\r\nContent-Length: {len(body)}\r\n" if body else ""
        self._socket.sendall(f"{method} {path} HTTP/1.1\r\nHost: 127.0.0.1\r\n{content}\r\n{body}".encode())
        status, length = self._reader.readline(), 0
        while line := self._reader.readline().strip().lower():
            if line.startswith(b"content-length:"):
                length = int(line.partition(b":")[2])
        answer = self._reader.read(length)
        if not status.startswith(b"HTTP/1.1 200"):
            kind = Unavailable if status.startswith(b"HTTP/1.1 503") else tools.Failed
            raise kind(f"{method} {path} is answered with {status!r}: {answer[:300]!r}")
        return answer

    def register(self, subject: str, schema: object) -> int:
        """Registers a schema of Avro, and returns its id."""
        return int(json.loads(self.call("POST", f"/subjects/{subject}/versions", json.dumps({"schema": json.dumps(schema)})))["id"])


@dataclasses.dataclass(frozen=True)
class Server:
    """A running broker, and the port of its registry."""

    subject: subjects.Subject
    port: int

    def connect(self) -> contextlib.closing[Connection]:
        """Opens a connection."""
        return contextlib.closing(Connection(self.port))

    def wait_for_answer(self, path: str) -> None:
        """Repeats a GET until the broker listens and serves it."""

        def is_answered() -> bool:
            with contextlib.suppress(ConnectionRefusedError, Unavailable), self.connect() as connection:
                return bool(connection.call("GET", path))
            return False

        observe.until(f"the registry answers {path}", is_answered, interval=0.005)


@contextlib.contextmanager
def one_broker(plan: Plan, name: str) -> Iterator[Server]:
    """Runs a broker for the duration of the `with` block. This process, its client, moves to the other CPU."""
    port, cpus = brokers.free_port(), os.sched_getaffinity(0)
    wish = clusters.Wish(f"bench-registry-{name}", SETTINGS | {"registry.listener": f"127.0.0.1:{port}"})
    with subjects.running("ailurus", [subjects.Ailurus(plan.program, wish, SETUP.shards, plan.log)], SETUP) as subject:
        os.sched_setaffinity(0, SETUP.load_cpus)
        try:
            server = Server(subject, port)
            server.wait_for_answer("/subjects")
            yield server
        finally:
            os.sched_setaffinity(0, cpus)
