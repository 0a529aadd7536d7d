"""Random schemas and values, with the rows that docs/reference/table-columns.md promises for them.

The libraries of the formats encode the values, so that no code is shared with the broker.
"""

import base64
import dataclasses
import datetime
import decimal
import io
import itertools
import json
import math
import random
import typing
import uuid
from collections.abc import Callable

import fastavro  # type: ignore[import-not-found]
from google.protobuf import (  # type: ignore[import-untyped]
    descriptor_pb2,
    descriptor_pool,
    duration_pb2,
    json_format,
    message_factory,
    timestamp_pb2,
    wrappers_pb2,
)

#: A value as the encoder takes it, and as a reader must return it. A reader returns a map as a list of pairs.
Pair = tuple[typing.Any, typing.Any]
Encoder = Callable[[typing.Any], bytes]
TEXTS = ["", "a", "süß 🐼", "\0\n'\"\\", "é" * 70]


@dataclasses.dataclass
class Kind:
    """A type: its part of a schema, and a source of its values."""

    schema: typing.Any
    draw: Callable[[], Pair]


def scalar(schema: typing.Any, draw: Callable[[], typing.Any], written: Callable[[typing.Any], typing.Any] = lambda it: it) -> Kind:
    return Kind(schema, lambda: (written(value := draw()), value))


def draw_fields(fields: dict[str, Kind]) -> Pair:
    pairs = {name: kind.draw() for name, kind in fields.items()}
    return {name: pair[0] for name, pair in pairs.items()}, {name: pair[1] for name, pair in pairs.items()}


class Format:
    """A source of types. `with_times` allows times of day, for which not each engine has a type."""

    name = ""

    def __init__(self, seed: int, with_times: bool) -> None:
        self.random, self.with_times = random.Random(seed), with_times
        self.names = (f"n{number}" for number in itertools.count())

    def scalars(self) -> list[Kind]:
        """Returns each scalar type. The first two are a narrow and a wide integer, and the third is a string."""
        raise NotImplementedError

    def nested(self, depth: int) -> Kind:
        raise NotImplementedError

    def record(self, fields: dict[str, Kind]) -> Kind:
        raise NotImplementedError

    def list_of(self, item: Kind) -> Kind:
        return Kind({"type": "array", "items": item.schema}, lambda: self.draw_list(item))

    def finish(self, fields: dict[str, Kind]) -> tuple[str, Encoder]:
        """Returns the text and the encoder of a schema with these top-level fields."""
        raise NotImplementedError

    def kind(self, depth: int) -> Kind:
        return self.nested(depth - 1) if depth and self.random.random() < 0.6 else self.random.choice(self.scalars())

    def fields(self, depth: int) -> dict[str, Kind]:
        return {next(self.names): self.kind(depth) for _ in range(self.random.randrange(4))}

    def optional(self, schema: typing.Any, kind: Kind) -> Kind:
        return Kind(schema, lambda: (None, None) if self.random.random() < 0.3 else kind.draw())

    def draw_list(self, item: Kind) -> Pair:
        pairs = [item.draw() for _ in range(self.random.randrange(4))]
        return [pair[0] for pair in pairs], [pair[1] for pair in pairs]

    def draw_map(self, value: Kind) -> Pair:
        written, read = draw_fields(dict.fromkeys(self.random.sample(TEXTS, self.random.randrange(4)), value))
        return written, sorted(read.items())

    def between(self, least: int, end: int) -> int:
        return self.random.choice([least, end - 1, 0, self.random.randrange(least, end)])

    def signed(self, bits: int) -> Callable[[], int]:
        return lambda: self.between(-(2 ** (bits - 1)), 2 ** (bits - 1))

    def boolean(self) -> bool:
        return self.random.random() < 0.5

    def real(self) -> float:
        """Returns a number that is exact in 32 bits."""
        return self.random.choice([math.nan, -math.inf, 2.0**100, self.random.randrange(-9999, 9999) / 64])

    def text(self) -> str:
        return self.random.choice(TEXTS)

    def binary(self) -> bytes:
        return self.random.randbytes(self.random.choice([0, 1, 80]))

    def instant(self, unit_micros: int = 1) -> datetime.datetime:
        micros = self.between(-(10**15), 4 * 10**15) // unit_micros * unit_micros
        return datetime.datetime.fromtimestamp(0, datetime.UTC) + datetime.timedelta(microseconds=micros)


class Avro(Format):
    name = "AVRO"

    def scalars(self) -> list[Kind]:
        def logical(stored: str, name: str, **more: int) -> dict[str, object]:
            return {"type": stored, "logicalType": name, **more}

        precision = self.random.randint(1, 38)
        scale = self.random.randint(0, precision)
        return [
            scalar("int", self.signed(32)),
            scalar("long", self.signed(64)),
            scalar("string", self.text),
            scalar("boolean", self.boolean),
            scalar("float", self.real),
            scalar("double", self.real),
            scalar("bytes", self.binary),
            scalar({"type": "fixed", "name": next(self.names), "size": 3}, lambda: self.random.randbytes(3)),
            scalar({"type": "enum", "name": next(self.names), "symbols": list("ABC")}, lambda: self.random.choice("ABC")),
            scalar(
                logical("bytes", "decimal", precision=precision, scale=scale),
                lambda: decimal.Decimal(f"{self.between(1 - 10**precision, 10**precision)}e-{scale}"),
            ),
            scalar(logical("string", "uuid"), lambda: uuid.UUID(bytes=self.random.randbytes(16))),
            scalar(logical("int", "date"), lambda: self.instant().date()),
            scalar(logical("long", "timestamp-millis"), lambda: self.instant(1000)),
            scalar(logical("long", "timestamp-micros"), self.instant),
            scalar(logical("long", "local-timestamp-micros"), lambda: self.instant().replace(tzinfo=None)),
            *([scalar(logical("long", "time-micros"), lambda: self.instant().time())] if self.with_times else []),
        ]

    def nested(self, depth: int) -> Kind:
        inner = self.kind(depth)
        match self.random.randrange(5):
            case 0:
                return self.list_of(inner)
            case 1:
                return Kind({"type": "map", "values": inner.schema}, lambda: self.draw_map(inner))
            case 2 if not isinstance(inner.schema, list):
                return self.optional(self.random.sample(["null", inner.schema], 2), inner)
            case 3:
                return self._union(self.record(self.fields(depth)))
        return self.record(self.fields(depth))

    def record(self, fields: dict[str, Kind]) -> Kind:
        declared = [{"name": name, "type": kind.schema} for name, kind in fields.items()]
        return Kind({"type": "record", "name": next(self.names), "fields": declared}, lambda: draw_fields(fields))

    def _union(self, record: Kind) -> Kind:
        branches = {kind.schema: kind for kind in self.scalars()[1:3]} | {record.schema["name"]: record}

        def draw() -> Pair:
            name = self.random.choice(list(branches))
            written, read = branches[name].draw()
            return written, {name: read}

        return self.optional([*(kind.schema for kind in branches.values()), "null"], Kind(None, draw))

    def finish(self, fields: dict[str, Kind]) -> tuple[str, Encoder]:
        schema = self.record(fields).schema
        parsed = fastavro.parse_schema(schema)

        def encode(value: object) -> bytes:
            out = io.BytesIO()
            fastavro.schemaless_writer(out, parsed, value)
            return out.getvalue()

        return json.dumps(schema), encode


class Protobuf(Format):
    """The schema of a kind is a field's descriptor. `message` and `map` have the fields of its message or entry."""

    name = "PROTOBUF"

    def scalars(self) -> list[Kind]:
        def plain(name: str) -> dict[str, str]:
            return {"type": f"TYPE_{name.upper()}"}

        def known(name: str) -> dict[str, str]:
            return plain("message") | {"type_name": f".google.protobuf.{name}"}

        return [
            scalar(plain("int32"), self.signed(32)),
            scalar(plain("int64"), self.signed(64)),
            scalar(plain("string"), self.text),
            *(scalar(plain(f"{name}{bits}"), self.signed(bits)) for name in ("sint", "sfixed") for bits in (32, 64)),
            *(scalar(plain(name), lambda: self.between(0, 2**32)) for name in ("uint32", "fixed32")),
            *(scalar(plain(name), lambda: self.between(0, 2**64)) for name in ("uint64", "fixed64")),
            *(scalar(plain(name), self.real, json.dumps) for name in ("float", "double")),
            scalar(plain("bool"), self.boolean),
            scalar(plain("bytes"), self.binary, lambda it: base64.b64encode(it).decode()),
            scalar(plain("enum") | {"type_name": ".Letter"}, lambda: self.random.choice("ABC")),
            scalar(known("Timestamp"), self.instant, lambda it: it.isoformat()),
            scalar(known("Duration"), self.signed(40), lambda it: f"{it / 1e6:.6f}s"),
            scalar(known("StringValue"), self.text),
        ]

    def nested(self, depth: int) -> Kind:
        inner = self.record(self.fields(depth)) if self.boolean() else self.kind(0)
        match self.random.randrange(3):
            case 0:
                return self.list_of(inner)
            case 1:
                return Kind({"map": {"key": self.scalars()[2], "value": inner}, "label": "LABEL_REPEATED"}, lambda: self.draw_map(inner))
        return self.optional(inner.schema | {"proto3_optional": True}, inner)

    def record(self, fields: dict[str, Kind]) -> Kind:
        return Kind({"message": fields}, lambda: draw_fields(fields))

    def list_of(self, item: Kind) -> Kind:
        return Kind(item.schema | {"label": "LABEL_REPEATED"}, lambda: self.draw_list(item))

    def _declare(self, file: typing.Any, message: typing.Any, fields: dict[str, Kind]) -> None:
        for number, (name, kind) in enumerate(fields.items(), 1):
            declared = {"label": "LABEL_OPTIONAL"} | kind.schema
            if "map" in declared:
                entry = message.nested_type.add(name=f"{name.capitalize()}Entry", options={"map_entry": True})
                self._declare(file, entry, declared.pop("map"))
                declared |= {"type": "TYPE_MESSAGE", "type_name": f".{message.name}.{entry.name}"}
            elif "message" in declared:
                inner = file.message_type.add(name=next(self.names))
                self._declare(file, inner, declared.pop("message"))
                declared |= {"type": "TYPE_MESSAGE", "type_name": f".{inner.name}"}
            if "proto3_optional" in declared:
                declared["oneof_index"] = len(message.oneof_decl)
                message.oneof_decl.add(name=f"_{name}")
            message.field.add(name=name, number=number, **declared)

    def finish(self, fields: dict[str, Kind]) -> tuple[str, Encoder]:
        pool, file = descriptor_pool.DescriptorPool(), descriptor_pb2.FileDescriptorProto(name="random.proto", syntax="proto3")
        for module in (duration_pb2, timestamp_pb2, wrappers_pb2):
            file.dependency.append(pool.AddSerializedFile(module.DESCRIPTOR.serialized_pb).name)
        file.enum_type.add(name="Letter", value=[{"name": name, "number": number} for number, name in enumerate("ABC")])
        self._declare(file, file.message_type.add(name="Root"), fields)
        root = message_factory.GetMessageClass(pool.AddSerializedFile(file.SerializeToString()).message_types_by_name["Root"])
        # The zero names the first message of the file.
        return base64.b64encode(file.SerializeToString()).decode(), lambda it: b"\0" + json_format.ParseDict(it, root()).SerializeToString()


class JsonSchema(Format):
    name = "JSON"

    def scalars(self) -> list[Kind]:
        zone = datetime.timezone(datetime.timedelta(minutes=-210))
        return [
            *(scalar({"type": "integer"}, self.signed(bits)) for bits in (32, 64)),
            scalar({"type": "string"}, self.text),
            scalar({"type": "boolean"}, self.boolean),
            scalar({"type": "number"}, lambda: self.random.uniform(-1, 1) * 10.0 ** self.between(-300, 300)),
            scalar({"enum": list("ABC")}, lambda: self.random.choice("ABC")),
            scalar({"type": "string", "format": "date-time"}, self.instant, lambda it: it.astimezone(zone).isoformat()),
            scalar({"type": "string", "format": "date"}, lambda: self.instant().date(), str),
            scalar({"type": ["string", "array"]}, lambda: self.random.choice(['"a"', '[1,{"b":null}]']), json.loads),
        ]

    def nested(self, depth: int) -> Kind:
        inner = self.kind(depth)
        match self.random.randrange(4):
            case 0:
                return self.list_of(inner)
            case 1:
                return Kind({"type": "object", "additionalProperties": inner.schema}, lambda: self.draw_map(inner))
            case 2:
                return self.optional({"anyOf": [{"type": "null"}, inner.schema]}, inner)
        return self.record(self.fields(depth))

    def record(self, fields: dict[str, Kind]) -> Kind:
        properties, is_open = {name: kind.schema for name, kind in fields.items()}, bool(fields) and self.boolean()
        return Kind({"type": "object", "properties": properties, "additionalProperties": is_open}, lambda: draw_fields(fields))

    def finish(self, fields: dict[str, Kind]) -> tuple[str, Encoder]:
        return json.dumps(self.record(fields).schema), lambda it: json.dumps(it).encode()
