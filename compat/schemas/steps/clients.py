"""The four clients of the registry, behind one interface.

A client turns a value into the bytes of a record, and back. It remembers nothing between two calls,
so each call asks the registry.
"""

import base64
import contextlib
import dataclasses
import json
import os
import pathlib
import subprocess
import typing
from collections.abc import Iterator

from confluent_kafka import schema_registry, serialization  # type: ignore[import-not-found]
from confluent_kafka.schema_registry import avro, json_schema, protobuf  # type: ignore[import-not-found]
from driver.checks import require

from .. import suites
from . import payloads
from .catalog import AVRO, JSON, PROTOBUF, Reference, Sample
from .site import Endpoint

#: The header that has the GUID of a value's schema.
HEADER = "__value_schema_id"


@dataclasses.dataclass(frozen=True)
class Record:
    """The value of a record, and the value of `HEADER` if it has one."""

    value: bytes | None
    header: bytes | None = None


class Refused(Exception):
    """The registry has answered a client with an error."""

    def __init__(self, status: int, message: str) -> None:
        super().__init__(f"status {status}: {message}")
        self.status = status


class Client:
    """A library that applications use with a registry."""

    #: The name is also the namespace of the client's schemas.
    name: str
    #: Whether the client can put a GUID into `HEADER`, and read it from there.
    has_headers = True
    #: Whether the client writes the position of a message of Protobuf, as the wire format demands.
    has_indexes = True

    def write(self, registry: Endpoint, topic: str, sample: Sample, in_header: bool = False) -> Record:
        """Registers the sample's schemas for the values of a topic, and serializes the sample."""
        raise NotImplementedError

    def read(self, registry: Endpoint, topic: str, like: Sample, record: Record) -> object:
        """Deserializes a record. `like` gives its format, and for Protobuf the reader's class."""
        raise NotImplementedError


class ConfluentPython(Client):
    """confluent-kafka for Python."""

    name = "python"

    def __init__(self) -> None:
        # A new client would load all trusted certificates, which takes longer than its requests.
        self._clients: dict[Endpoint, typing.Any] = {}

    def write(self, registry: Endpoint, topic: str, sample: Sample, in_header: bool = False) -> Record:
        headers: dict[str, bytes] = {}
        context = serialization.SerializationContext(topic, serialization.MessageField.VALUE, headers)
        settings = {"schema.id.serializer": schema_registry.header_schema_id_serializer} if in_header else {}
        with self._connect(registry) as client:
            if sample.format == PROTOBUF:
                message = payloads.message_of(sample)
                return Record(protobuf.ProtobufSerializer(type(message), client, settings)(message, context), headers.get(HEADER))
            references = []
            for reference in sample.references:
                part = schema_registry.Schema(reference.schema, sample.format)
                client.register_schema(reference.name, part)
                references.append(schema_registry.SchemaReference(reference.name, reference.name, client.lookup_schema(reference.name, part).version))
            schema = schema_registry.Schema(sample.schema, sample.format, references)
            kind = avro.AvroSerializer if sample.format == AVRO else json_schema.JSONSerializer
            return Record(kind(schema_registry_client=client, schema_str=schema, conf=settings)(sample.value, context), headers.get(HEADER))

    def read(self, registry: Endpoint, topic: str, like: Sample, record: Record) -> object:
        context = serialization.SerializationContext(topic, serialization.MessageField.VALUE, {HEADER: record.header} if record.header else {})
        with self._connect(registry) as client:
            if like.format == AVRO:
                return avro.AvroDeserializer(client)(record.value, context)
            if like.format == JSON:
                return json_schema.JSONDeserializer(None, schema_registry_client=client)(record.value, context)
            deserializer = protobuf.ProtobufDeserializer(type(payloads.message_of(like)), schema_registry_client=client)
            return payloads.value_of(deserializer(record.value, context))

    @contextlib.contextmanager
    def _connect(self, registry: Endpoint) -> Iterator[typing.Any]:
        if registry not in self._clients:
            credentials = {"basic.auth.user.info": f"{registry.user}:{registry.password}"} if registry.user else {}
            self._clients[registry] = schema_registry.SchemaRegistryClient({"url": registry.url, "max.retries": 0, **credentials})
        self._clients[registry].clear_caches()
        try:
            yield self._clients[registry]
        except schema_registry.SchemaRegistryError as error:
            raise Refused(error.http_status_code, str(error)) from error


class Program:
    """A process that answers each line of JSON with one. An answer with `status` is a refusal by the registry."""

    def __init__(self, *command: object, **variables: str) -> None:
        self._child = subprocess.Popen(list(map(str, command)), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=os.environ | variables)

    def call(self, registry: Endpoint, **request: object) -> typing.Any:
        """Sends a request that concerns this registry, and returns the answer."""
        assert self._child.stdin and self._child.stdout, "both are pipes"
        print(json.dumps({"url": registry.url, "user": registry.user, "password": registry.password, **request}), file=self._child.stdin, flush=True)
        line = self._child.stdout.readline()
        require(bool(line), f"{self._child.args!r} has ended during the request {request}")
        answer = json.loads(line)
        if "status" in answer:
            raise Refused(answer["status"], answer["message"])
        return answer

    def close(self) -> None:
        """Ends the process."""
        self._child.kill()
        self._child.communicate()


class NodeClient(Client):
    """A library in clients.js."""

    def __init__(self, program: Program) -> None:
        self._program = program

    def write(self, registry: Endpoint, topic: str, sample: Sample, in_header: bool = False) -> Record:
        return _record_of(self._program.call(registry, client=self.name, action="write", topic=topic, inHeader=in_header, **dataclasses.asdict(sample)))

    def read(self, registry: Endpoint, topic: str, like: Sample, record: Record) -> object:
        return self._program.call(registry, client=self.name, action="read", topic=topic, format=like.format, **_fields_of(record))["value"]


class ConfluentNode(NodeClient):
    """`@confluentinc/schemaregistry`."""

    name = "node"


class KafkaJs(NodeClient):
    """`@kafkajs/confluent-schema-registry`."""

    name = "kafkajs"
    has_headers = False
    has_indexes = False


class Franz(Client):
    """franz-go's `pkg/sr`. It has no codecs, so `payloads` decodes with the schemas that it has fetched."""

    name = "franz"

    def __init__(self, program: Program) -> None:
        self._program = program

    def write(self, registry: Endpoint, topic: str, sample: Sample, in_header: bool = False) -> Record:
        payload = base64.b64encode(payloads.encode(sample)).decode()
        return _record_of(self._program.call(registry, action="write", topic=topic, inHeader=in_header, payload=payload, **dataclasses.asdict(sample)))

    def read(self, registry: Endpoint, topic: str, like: Sample, record: Record) -> object:
        found = self._program.call(registry, action="read", format=like.format, **_fields_of(record))
        references = [Reference(**reference) for reference in found["references"] or []]
        return payloads.decode(found["format"], found["schema"], references, found["index"], base64.b64decode(found["payload"]))


def _fields_of(record: Record) -> dict[str, str | None]:
    return {name: None if data is None else base64.b64encode(data).decode() for name, data in (("data", record.value), ("header", record.header))}


def _record_of(fields: dict[str, str]) -> Record:
    return Record(base64.b64decode(fields["data"]), base64.b64decode(fields["header"]) if fields.get("header") else None)


@contextlib.contextmanager
def running() -> Iterator[list[Client]]:
    """Yields all clients. The first one is `ConfluentPython`."""
    script, modules = pathlib.Path(__file__).with_name("clients.js"), str(suites.MODULES / "node_modules")
    with contextlib.closing(Program("node", script, suites.CONFLUENT_MODULE, NODE_PATH=modules)) as node, contextlib.closing(Program(suites.FRANZ)) as go:
        yield [ConfluentPython(), ConfluentNode(node), KafkaJs(node), Franz(go)]
