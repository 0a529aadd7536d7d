"""The schemas and values that the clients write.

Each writer has its own namespace. A reader therefore gets schemas that only another client has
registered, in that client's spelling. The descriptors of Protobuf are written out beside the texts,
so that no code of the broker takes part in making them.
"""

import base64
import dataclasses
import enum
import json
import typing

from google.protobuf import descriptor_pb2, text_format, timestamp_pb2  # type: ignore

AVRO, PROTOBUF, JSON = "AVRO", "PROTOBUF", "JSON"
FORMATS = (AVRO, PROTOBUF, JSON)


class Revision(enum.Enum):
    """A stage in the evolution of the order."""

    FIRST = enum.auto()
    #: Adds the optional field `note`.
    COMPATIBLE = enum.auto()
    #: Also changes `id` from a number to a text.
    INCOMPATIBLE = enum.auto()


@dataclasses.dataclass(frozen=True)
class Reference:
    """A schema to which another one refers. Its subject is its name, as Protobuf's serializers choose it."""

    name: str
    schema: str


@dataclasses.dataclass(frozen=True)
class Sample:
    """A value with its schema."""

    format: str
    schema: str
    references: list[Reference]
    value: dict[str, typing.Any]
    #: Protobuf: the descriptors in base64. Each follows those that it imports, and the last is `schema`.
    descriptors: list[str] = dataclasses.field(default_factory=list)
    #: Protobuf: the full name of the value's message, and its position in the file.
    message: str = ""
    index: list[int] = dataclasses.field(default_factory=list)


def order(format: str, namespace: str, revision: Revision) -> Sample:
    """Returns an order, whose schema refers to that of a customer."""
    value: dict[str, typing.Any] = {"id": 7, "customer": {"name": f"Zoë of {namespace}"}, "tags": ["new", revision.name]}
    if revision != Revision.FIRST:
        value["note"] = "ring twice"
    if revision == Revision.INCOMPATIBLE:
        value["id"] = "seven"
    return {AVRO: _avro_order, PROTOBUF: _protobuf_order, JSON: _json_order}[format](namespace, value)


def _avro_order(namespace: str, value: dict[str, typing.Any]) -> Sample:
    customer = {"type": "record", "name": "Customer", "namespace": namespace, "fields": [{"name": "name", "type": "string"}]}
    fields = [
        {"name": "id", "type": "int" if isinstance(value["id"], int) else "string"},
        {"name": "customer", "type": f"{namespace}.Customer"},
        {"name": "tags", "type": {"type": "array", "items": "string"}},
        *([{"name": "note", "type": "string", "default": ""}] if "note" in value else []),
    ]
    schema = {"type": "record", "name": "Order", "namespace": namespace, "fields": fields}
    return Sample(AVRO, json.dumps(schema), [Reference(f"{namespace}.Customer", json.dumps(customer))], value)


def _json_order(namespace: str, value: dict[str, typing.Any]) -> Sample:
    # Only a closed object can get a property in a backward compatible way.
    closed = {"$schema": "http://json-schema.org/draft-07/schema#", "type": "object", "additionalProperties": False}
    name = f"{namespace}-customer.json"
    customer = closed | {"$id": name, "properties": {"name": {"type": "string"}}, "required": ["name"]}
    properties = {
        "id": {"type": "integer" if isinstance(value["id"], int) else "string"},
        "customer": {"$ref": name},
        "tags": {"type": "array", "items": {"type": "string"}},
        **({"note": {"type": "string"}} if "note" in value else {}),
    }
    schema = closed | {"title": f"{namespace}.Order", "properties": properties, "required": ["id", "customer"]}
    return Sample(JSON, json.dumps(schema), [Reference(name, json.dumps(customer))], value)


def _protobuf_order(namespace: str, value: dict[str, typing.Any]) -> Sample:
    name, id_type = f"{namespace}/customer.proto", "int32" if isinstance(value["id"], int) else "string"
    head = f'syntax = "proto3";\npackage {namespace};\n'
    customer = head + "message Customer { string name = 1; }\n"
    fields = f"{id_type} id = 1; Customer customer = 2; repeated string tags = 3;" + (" string note = 4;" if "note" in value else "")
    schema = head + f'import "{name}";\nmessage Order {{ {fields} }}\n'
    customer_file = f'name: "{name}" message_type {{ name: "Customer" {_field("name", 1, "string")} }}'
    order_file = f"""name: "{namespace}/order.proto" dependency: "{name}" message_type {{
        name: "Order"
        {_field("id", 1, id_type)}
        {_field("customer", 2, "message", f".{namespace}.Customer")}
        {_field("tags", 3, "string", label="repeated")}
        {_field("note", 4, "string") if "note" in value else ""}
    }}"""
    descriptors = [_descriptor(namespace, customer_file), _descriptor(namespace, order_file)]
    return Sample(PROTOBUF, schema, [Reference(name, customer)], value, descriptors, f"{namespace}.Order", [0])


def parcel(namespace: str) -> Sample:
    """Returns a nested message of Protobuf, with the constructs whose descriptors differ most from their text."""
    schema = f"""// Comments and the layout are not part of a descriptor.
        syntax = "proto3";
        package {namespace};
        import "google/protobuf/timestamp.proto";
        option java_multiple_files = true;
        enum State {{ PACKED = 0; SENT = 1; }}
        message Label {{ string text = 1; }}
        message Shipment {{
          message Parcel {{
            map<string, int32> item_counts = 1;
            oneof target {{ string street = 2; Label locker = 3; }}
            optional int32 grams = 4;
            google.protobuf.Timestamp sent_at = 5;
            State state = 6 [deprecated = true];
            reserved 8 to 9;
          }}
        }}"""
    file = f"""name: "{namespace}/parcel.proto" dependency: "google/protobuf/timestamp.proto"
        options {{ java_multiple_files: true }}
        enum_type {{ name: "State" value {{ name: "PACKED" number: 0 }} value {{ name: "SENT" number: 1 }} }}
        message_type {{ name: "Label" {_field("text", 1, "string")} }}
        message_type {{ name: "Shipment" nested_type {{
            name: "Parcel"
            {_field("item_counts", 1, "message", f".{namespace}.Shipment.Parcel.ItemCountsEntry", label="repeated")}
            {_field("street", 2, "string", more="oneof_index: 0")}
            {_field("locker", 3, "message", f".{namespace}.Label", more="oneof_index: 0")}
            {_field("grams", 4, "int32", more="oneof_index: 1 proto3_optional: true")}
            {_field("sent_at", 5, "message", ".google.protobuf.Timestamp")}
            {_field("state", 6, "enum", f".{namespace}.State", more="options { deprecated: true }")}
            nested_type {{ name: "ItemCountsEntry" {_field("key", 1, "string")} {_field("value", 2, "int32")} options {{ map_entry: true }} }}
            oneof_decl {{ name: "target" }}
            oneof_decl {{ name: "_grams" }}
            reserved_range {{ start: 8 end: 10 }}
        }} }}"""
    value = {"item_counts": {"cup": 2}, "locker": {"text": "B4"}, "grams": 0, "sent_at": "2026-01-02T03:04:05Z", "state": "SENT"}
    descriptors = [base64.b64encode(timestamp_pb2.DESCRIPTOR.serialized_pb).decode(), _descriptor(namespace, file)]
    return Sample(PROTOBUF, schema, [], value, descriptors, f"{namespace}.Shipment.Parcel", [1, 0])


def _field(name: str, number: int, type: str, type_name: str = "", label: str = "optional", more: str = "") -> str:
    named = f'type_name: "{type_name}"' if type_name else ""
    return f'field {{ name: "{name}" number: {number} label: LABEL_{label.upper()} type: TYPE_{type.upper()} {named} {more} }}'


def _descriptor(package: str, text: str) -> str:
    file = text_format.Parse(f'syntax: "proto3" package: "{package}" {text}', descriptor_pb2.FileDescriptorProto())
    return base64.b64encode(file.SerializeToString()).decode()
