"""Encodes and decodes the data of records without their schema's id, and without a registry."""

import base64
import io
import json
import typing

import fastavro  # type: ignore[import-not-found]
import jsonschema  # type: ignore
import referencing  # type: ignore[import-not-found]
from google.protobuf import (  # type: ignore
    descriptor_pb2,
    descriptor_pool,
    json_format,
    message_factory,
    timestamp_pb2,
)

from .catalog import AVRO, JSON, Reference, Sample


def encode(sample: Sample) -> bytes:
    """Returns the encoded value."""
    if sample.format == JSON:
        return json.dumps(sample.value).encode()
    if sample.format == AVRO:
        buffer = io.BytesIO()
        fastavro.schemaless_writer(buffer, _parse_avro(sample.schema, sample.references), sample.value)
        return buffer.getvalue()
    return bytes(message_of(sample).SerializeToString())


def decode(format: str, schema: str, references: list[Reference], index: list[int], payload: bytes) -> object:
    """Decodes a value with schemas from a registry. Those of Protobuf are descriptors."""
    if format == JSON:
        resources = [(it.name, referencing.Resource.from_contents(json.loads(it.schema))) for it in references]
        jsonschema.validate(json.loads(payload), json.loads(schema), registry=referencing.Registry().with_resources(resources))
        return json.loads(payload)
    if format == AVRO:
        return fastavro.schemaless_reader(io.BytesIO(payload), _parse_avro(schema, references))
    pool = descriptor_pool.DescriptorPool()
    pool.AddSerializedFile(timestamp_pb2.DESCRIPTOR.serialized_pb)
    for part in [*references, Reference("main.proto", schema)]:
        file = descriptor_pb2.FileDescriptorProto.FromString(base64.b64decode(part.schema))
        file.name = part.name
        pool.Add(file)
    message = pool.FindMessageTypeByName(f"{file.package}.{file.message_type[index[0]].name}")
    for position in index[1:]:
        message = message.nested_types[position]
    return value_of(message_factory.GetMessageClass(message).FromString(payload))


def message_of(sample: Sample) -> typing.Any:
    """Returns the value as a message of Protobuf, of a class like those that protoc generates."""
    pool = descriptor_pool.DescriptorPool()
    for descriptor in sample.descriptors:
        pool.AddSerializedFile(base64.b64decode(descriptor))
    return json_format.ParseDict(sample.value, message_factory.GetMessageClass(pool.FindMessageTypeByName(sample.message))())


def value_of(message: typing.Any) -> object:
    """Returns a message of Protobuf in the form of `Sample.value`."""
    return json_format.MessageToDict(message, preserving_proto_field_name=True)


def _parse_avro(schema: str, references: list[Reference]) -> object:
    named: dict[str, object] = {}
    for reference in references:
        fastavro.parse_schema(json.loads(reference.schema), named)
    return fastavro.parse_schema(json.loads(schema), named)
