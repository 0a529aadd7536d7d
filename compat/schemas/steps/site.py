"""A cluster whose brokers serve the registry, and plain HTTP requests to one of them."""

import base64
import contextlib
import dataclasses
import http.client
import json
import select
import typing
from collections.abc import Sequence

from driver import brokers
from driver.checks import require
from driver.options import LOOPBACK, Options

from ..suites import DEADLINE_SECONDS

MEDIA_TYPE = "application/vnd.schemaregistry.v1+json"


class Answer(typing.NamedTuple):
    """The HTTP status and the parsed body of a response."""

    status: int
    body: typing.Any


@dataclasses.dataclass(frozen=True)
class Endpoint:
    """The registry of one broker, and the credentials of a user if there are any."""

    address: str
    user: str = ""
    password: str = ""

    @property
    def url(self) -> str:
        return f"http://{self.address}"

    def send(self, method: str, path: str, body: object = None) -> Pending:
        """Sends a request on a new connection, and does not wait for the response."""
        headers = {"Content-Type": MEDIA_TYPE}
        if self.user:
            headers["Authorization"] = "Basic " + base64.b64encode(f"{self.user}:{self.password}".encode()).decode()
        connection = http.client.HTTPConnection(self.address, timeout=DEADLINE_SECONDS)
        connection.request(method, path, None if body is None else json.dumps(body).encode(), headers)
        return Pending(connection)

    def call(self, method: str, path: str, body: object = None) -> Answer:
        """Sends a request, and returns its response."""
        return self.send(method, path, body).receive()

    def ask(self, method: str, path: str, body: object = None) -> typing.Any:
        """Returns the body of a response, which must have the status 200."""
        answer = self.call(method, path, body)
        require(answer.status == 200, f"{method} {self.url}{path} is answered with {answer}")
        return answer.body


@dataclasses.dataclass(frozen=True)
class Pending:
    """A request whose response has not been read."""

    connection: http.client.HTTPConnection

    def is_answered(self, seconds: float) -> bool:
        """Waits at most this long for the beginning of the response, or the end of the connection."""
        return bool(select.select([self.connection.sock], [], [], seconds)[0])

    def receive(self) -> Answer:
        """Waits for the response, and closes the connection."""
        with contextlib.closing(self.connection):
            response = self.connection.getresponse()
            return Answer(response.status, json.loads(response.read()))


class Site:
    """Three brokers with a registry each. They are not started yet."""

    def __init__(self, name: str, settings: dict[str, str], options: Options, hosts: Sequence[str] = LOOPBACK) -> None:
        self.program = options.bin
        self.cluster = options.cluster(name, settings, hosts)
        self.registries: dict[int, Endpoint] = {}
        for id, member in self.cluster.members.items():
            self.registries[id] = Endpoint(f"{member.host}:{brokers.free_port()}")
            member.configure("registry.listener", self.registries[id].address)
            member.configure("proxy.listener", f"{member.host}:{brokers.free_port()}")
