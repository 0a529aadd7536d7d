"""A cluster that receives the requests, of Apache Kafka or of Ailurus."""

import dataclasses
import socket
import struct
import typing

from driver import checks
from driver.tools import Failed

from . import codec
from .codec import Message

DEADLINE_SECONDS = 60
TOPIC, BROKER, LOGGER, SUBSCRIPTION, GROUP = 2, 4, 8, 16, 32
#: COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE and NOT_COORDINATOR
NO_COORDINATOR = {14, 15, 16}
#: The subscription whose changes show how far a broker has followed the controller.
MARKER = "marker"


@dataclasses.dataclass(frozen=True)
class IdOf:
    """Stands for the id that a topic has in each cluster, or for an unknown id."""

    topic: str


@dataclasses.dataclass
class Request:
    """A request with its destination."""

    api: str
    version: int
    body: Message
    #: A broker, or the group whose coordinator gets the request.
    to: int | str


def until[T](what: str, attempt: typing.Callable[[], T | None]) -> T:
    """Repeats `attempt` until it returns a true value, and returns this value."""
    return checks.until(what, attempt, DEADLINE_SECONDS, 0.2)


def error_codes(value: object) -> set[int]:
    """Returns the error codes at all levels of a response, including 0."""
    if isinstance(value, dict):
        return {value.get("error_code", 0)} | error_codes(list(value.values()))
    return set().union(*map(error_codes, value)) if isinstance(value, list) else set()


class Target:
    """Connections to the brokers 1, 2 and 3 of a cluster."""

    def __init__(self, name: str, addresses: list[str]):
        self.name = name
        self.sockets = {id: _connect(address) for id, address in enumerate(addresses, 1)}
        #: The brokers that are not paused.
        self.running = list(self.sockets)
        self.marks = 0

    def send(self, request: Request) -> Message:
        """Returns the response to a request. Waits for the coordinator if it needs one."""
        body = self._with_ids(request.body)
        if isinstance(request.to, int):
            return self.call(request.api, request.version, request.to, **body)
        return self.at_coordinator(request.api, request.version, request.to, 0, body)

    def call(self, name: str, version: int, broker: int | None = None, /, **body: object) -> Message:
        """Returns the response of `broker`, by default of the first one that runs."""
        api, connection = codec.api(name, version), self.sockets[broker or self.running[0]]
        frame = api.encode(body)
        try:
            connection.sendall(struct.pack(">i", len(frame)) + frame)
            return api.decode(_receive(connection, struct.unpack(">i", _receive(connection, 4))[0]))
        except OSError as error:
            raise Failed(f"{self.name} has not answered {name} v{version} {body}: {error}") from error

    def at_coordinator(self, name: str, version: int, key: str, key_type: int, body: Message) -> Message:
        """Returns the response of the coordinator of a group (type 0) or transactional id (type 1)."""

        def attempt() -> Message | None:
            found = self.call("FindCoordinator", 3, key=key, key_type=key_type)
            response = found if found["error_code"] else self.call(name, version, found["node_id"], **body)
            return None if error_codes(response) & NO_COORDINATOR else response

        return until(f"{self.name} has a coordinator for {key!r}", attempt)

    def topics(self, broker: int | None = None) -> dict[str, Message]:
        """Returns the metadata of all topics except the internal ones."""
        return {it["name"]: it for it in self.call("Metadata", 12, broker, topics=None)["topics"] if not it["is_internal"]}

    def settings(self, kind: int, name: str, keys: list[str] | None = None, broker: int | None = None) -> list[Message]:
        """Returns the described settings of a resource."""
        resource = {"resource_type": kind, "resource_name": name, "configuration_keys": keys}
        broker = int(name) if kind == BROKER and name else broker
        found: list[Message] = self.call("DescribeConfigs", 4, broker, resources=[resource], include_synonyms=True)["results"][0]["configs"]
        return found

    def moves(self) -> list[Message]:
        """Returns the topics with reassignments in progress."""
        found: list[Message] = self.call("ListPartitionReassignments", 0)["topics"]
        return found

    def catch_up(self) -> None:
        """Waits until all running brokers have applied the changes so far.

        Brokers apply changes in order. Kafka describes a change before its coordinators and dynamic
        settings have it, so only the second mark proves that these have everything before the first.
        """
        self._mark()
        self._mark()

    def _mark(self) -> None:
        self.marks += 1
        value = str(1000 + self.marks)
        resource = {"resource_type": SUBSCRIPTION, "resource_name": MARKER, "configs": [{"name": "interval.ms", "value": value}]}
        until(f"{self.name} accepts a change", lambda: error_codes(self.call("AlterConfigs", 2, resources=[resource])) == {0})
        behind = list(self.running)

        def have_it() -> bool:
            behind[:] = [id for id in behind if self.settings(SUBSCRIPTION, MARKER, ["interval.ms"], id)[0]["value"] != value]
            return not behind

        until(f"the brokers of {self.name} have a change", have_it)

    def _with_ids(self, value: typing.Any) -> typing.Any:
        if isinstance(value, IdOf):
            return self.topics().get(value.topic, {"topic_id": value.topic.encode().rjust(16, b"?")[-16:]})["topic_id"]
        if isinstance(value, dict):
            return {name: self._with_ids(item) for name, item in value.items()}
        return [self._with_ids(item) for item in value] if isinstance(value, list) else value


def _connect(address: str) -> socket.socket:
    host, _, port = address.rpartition(":")
    connection = socket.create_connection((host, int(port)), DEADLINE_SECONDS)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return connection


def _receive(connection: socket.socket, count: int) -> bytes:
    data = bytearray()
    while len(data) < count:
        if not (part := connection.recv(count - len(data))):
            raise ConnectionError("the connection was closed")
        data += part
    return bytes(data)
