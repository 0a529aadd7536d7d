"""A user's connections to a cluster. Unlike a client library, it can abandon its work at any step."""

import base64
import contextlib
import dataclasses
import http.client
import json
import struct
import typing
from collections.abc import Callable, Collection

from admin import codec
from admin.clusters import error_codes
from admin.codec import Message
from driver import checks, wire
from driver.cluster import Cluster
from driver.tools import Failed

DEADLINE_SECONDS = 180
PASSWORD = "secret-of-the-test"
#: Errors while a topic or an ACL spreads, a leader or a coordinator changes, a transaction ends, or
#: the session of a group's last member expires.
TEMPORARY = {3, 5, 6, 7, 14, 15, 16, 19, 20, 29, 30, 41, 51, 53, 68, 78, 100}
#: Errors after a session or a transaction has timed out, which a busy machine can cause.
EXPIRED = {22, 25, 47, 90, 110}

#: Finds the broker for a request. Each attempt asks again.
Route = Callable[[], int]


class Expired(Failed):
    """A member or a producer has to begin again."""


def repeat_if_expired(step: Callable[..., None], *arguments: object) -> None:
    """Runs a step until it ends within its session or transaction."""
    checks.eventually(lambda: step(*arguments), DEADLINE_SECONDS, 1, tolerated=(Expired,))


def until[T](what: str, condition: Callable[[], T | None]) -> T:
    """Waits until `condition` returns a true value, and returns this value."""
    return checks.until(what, condition, DEADLINE_SECONDS, 0.5)


@dataclasses.dataclass(frozen=True)
class Partition:
    """A partition of a topic."""

    topic: str
    topic_id: bytes
    index: int


class _Connection(wire.Client):
    def exchange(self, frame: bytes) -> bytes:
        self.socket.sendall(struct.pack(">i", len(frame)) + frame)
        return self._receive(struct.unpack(">i", self._receive(4))[0])


class Client:
    """Opens its connections when it needs them. `home` is the broker for requests without a route."""

    def __init__(self, cluster: Cluster, user: str, client_id: str, home: int) -> None:
        self.cluster, self.user, self.client_id, self.home = cluster, user, client_id, home
        self._connections: dict[int, _Connection] = {}

    def close(self) -> None:
        """Closes all connections."""
        while self._connections:
            self._connections.popitem()[1].close()

    def call(self, name: str, version: int, route: Route | None = None, allowed: Collection[int] = (), /, **body: object) -> Message:
        """Repeats a request while it has temporary errors. Fails on others that are not `allowed`."""
        api = codec.api(name, version)
        frame = api.encode(body, self.client_id.encode())

        def attempt() -> Message:
            response = api.decode(self._connection(route() if route else self.home).exchange(frame))
            if errors := error_codes(response) - {0, *allowed}:
                kind = checks.NotYet if errors <= TEMPORARY else Expired if errors <= EXPIRED else Failed
                raise kind(f"{name} of {self.user} has failed: {response}")
            return response

        return checks.eventually(attempt, DEADLINE_SECONDS, 0.5)

    def describe(self, topic: str) -> Message:
        """Returns the metadata of a topic once all its partitions have leaders."""
        found: Message = self.call("Metadata", 12, topics=[{"name": topic}], allow_auto_topic_creation=False)["topics"][0]
        return found

    def leader(self, partition: Partition) -> Route:
        """Returns the route to the leader of a partition."""
        return lambda: self.describe(partition.topic)["partitions"][partition.index]["leader_id"]

    def coordinator(self, key: str, *, of_transactions: bool = False) -> Route:
        """Returns the route to the coordinator of a group or a transactional id."""
        return lambda: self.call("FindCoordinator", 3, key=key, key_type=int(of_transactions))["node_id"]

    def registry(self, method: str, path: str, body: Message | None = None) -> typing.Any:
        """Sends a request to the schema registry on a new connection, and returns the JSON of the response."""
        address = typing.cast(typing.Any, self.cluster.members[self.home]).settings["registry.listener"]
        login = base64.b64encode(f"{self.user}:{PASSWORD}".encode()).decode()
        headers = {"authorization": f"Basic {login}", "content-type": "application/json"}

        def attempt() -> typing.Any:
            with contextlib.closing(http.client.HTTPConnection(address, timeout=DEADLINE_SECONDS)) as connection:
                connection.request(method, path, json.dumps(body) if body else None, headers)
                response = connection.getresponse()
                # A repeated deletion may find its work done.
                if response.status != 200 and (method, response.status) != ("DELETE", 404):
                    raise (checks.NotYet if response.status >= 500 else Failed)(f"{method} {path} has failed: {response.read()!r}")
                return json.load(response)

        return checks.eventually(attempt, DEADLINE_SECONDS, 0.5)

    def _connection(self, broker: int) -> _Connection:
        if broker not in self._connections:
            connection = _Connection(self.cluster.members[broker].address, DEADLINE_SECONDS)
            try:
                connection.authenticate(self.user, PASSWORD)
            except wire.Broken as refusal:
                # The broker may not know a new user yet.
                connection.close()
                raise checks.NotYet(str(refusal)) from refusal
            self._connections[broker] = connection
        return self._connections[broker]
