"""Encodes requests and decodes responses of any version, from the table in crates/wire/messages.

Unlike a client library, it sends invalid requests unchanged. Tagged fields are skipped, except in
the response to ApiVersions.
"""

import dataclasses
import functools
import pathlib
import re
import struct
import typing

TABLE = pathlib.Path(__file__).resolve().parents[2] / "crates" / "wire" / "messages"
NUMBERS = {"bool": "?", "i8": "b", "i16": "h", "u16": "H", "i32": "i", "i64": "q", "f64": "d", "error": "h"}
API_VERSIONS = 18
NO_ID = bytes(16)
EMPTY: dict[str, object] = {"string": "", "bytes": b"", "uuid": NO_ID, "topic_id": NO_ID}

#: A message, or a structure in it, by the names of its fields.
Message = dict[str, typing.Any]


@dataclasses.dataclass
class Field:
    """A field of one version of a message."""

    name: str
    kind: str
    is_array: bool
    default: object
    #: The fields of the structure, if `kind` names one.
    fields: list[Field]
    is_nullable: bool
    tag: int | None


@dataclasses.dataclass
class Api:
    """One version of an API."""

    key: int
    version: int
    is_flexible: bool
    request: list[Field]
    response: list[Field]

    def encode(self, body: Message, client_id: bytes = b"admin") -> bytes:
        """Returns a request with its header. Fields that this version lacks are left out."""
        header = struct.pack(">hhih", self.key, self.version, 1, len(client_id)) + client_id + b"\0" * self.is_flexible
        return header + self._structure(self.request, body)

    def decode(self, frame: bytes) -> Message:
        """Returns the body of a response."""
        reader = _Reader(frame, self.is_flexible)
        reader.take(4)
        if self.key != API_VERSIONS:
            reader.structure([])
        return reader.structure(self.response)

    def _structure(self, fields: list[Field], values: Message) -> bytes:
        return b"".join(self._field(it, values.get(it.name, it.default)) for it in fields) + b"\0" * self.is_flexible

    def _field(self, field: Field, value: typing.Any) -> bytes:
        if field.is_array:
            return self._length(value, "i") + b"".join(self._value(field, item) for item in value or [])
        if field.fields and field.is_nullable:
            return b"\xff" if value is None else b"\x01" + self._value(field, value)
        return self._value(field, value)

    def _value(self, field: Field, value: typing.Any) -> bytes:
        if field.kind in NUMBERS:
            return struct.pack(">" + NUMBERS[field.kind], value)
        if field.kind in ("string", "bytes"):
            data = value.encode() if isinstance(value, str) else value
            return self._length(data, "h" if field.kind == "string" else "i") + (data or b"")
        return self._structure(field.fields, value) if field.fields else bytes(value)

    def _length(self, value: typing.Sized | None, kind: str) -> bytes:
        length = -1 if value is None else len(value)
        if not self.is_flexible:
            return struct.pack(">" + kind, length)
        rest, out = length + 1, bytearray()
        while rest > 0x7F:
            out.append(rest & 0x7F | 0x80)
            rest >>= 7
        return bytes([*out, rest])


class _Reader:
    def __init__(self, data: bytes, is_flexible: bool):
        self.data, self.at, self.is_flexible = data, 0, is_flexible

    def take(self, count: int) -> bytes:
        self.at += count
        return self.data[self.at - count : self.at]

    def structure(self, fields: list[Field]) -> Message:
        values = {field.name: self._field(field) if field.tag is None else field.default for field in fields}
        for _ in range(self._varint() if self.is_flexible else 0):
            tag, content = self._varint(), _Reader(self.take(self._varint()), True)
            values |= {field.name: content._field(field) for field in fields if field.tag == tag}
        return values

    def _field(self, field: Field) -> object:
        if field.is_array:
            length = self._length("i")
            return None if length < 0 else [self._value(field) for _ in range(length)]
        return None if field.fields and field.is_nullable and self._number("b") < 0 else self._value(field)

    def _value(self, field: Field) -> object:
        if field.kind in NUMBERS:
            return self._number(NUMBERS[field.kind])
        if field.kind == "string":
            return None if (length := self._length("h")) < 0 else self.take(length).decode()
        if field.kind == "bytes":
            return None if (length := self._length("i")) < 0 else self.take(length)
        return self.structure(field.fields) if field.fields else self.take(16)

    def _number(self, kind: str) -> int:
        number: int = struct.unpack(">" + kind, self.take(struct.calcsize(">" + kind)))[0]
        return number

    def _length(self, kind: str) -> int:
        return self._varint() - 1 if self.is_flexible else self._number(kind)

    def _varint(self) -> int:
        number = shift = 0
        while (byte := self.take(1)[0]) > 0x7F:
            number, shift = number | (byte & 0x7F) << shift, shift + 7
        return number | byte << shift


@functools.cache
def api(name: str, version: int) -> Api:
    """Returns a version of the API with this name, such as `CreateTopics`."""
    text = (TABLE / f"{re.sub('(?<=.)(?=[A-Z])', '_', name).lower()}.txt").read_text()
    head, *lines = [line for line in (line.partition("|")[0].rstrip() for line in text.splitlines()) if line]
    facts = dict(word.split("=") for word in head.split()[2:])
    middle = lines.index("response")
    structures: dict[str, list[Field]] = {}
    key = int(facts["key"])
    request = _fields(lines[1:middle], version, structures, with_tagged=False)
    response = _fields(lines[middle + 1 :], version, structures, with_tagged=key == API_VERSIONS)
    return Api(key, version, facts["flexible"] != "none" and version >= int(facts["flexible"]), request, response)


def _fields(lines: list[str], version: int, structures: dict[str, list[Field]], with_tagged: bool) -> list[Field]:
    levels: list[list[Field]] = [[]]
    for line in lines:
        name, declared, *words = line.split()
        kind, depth = declared.partition("?")[0].strip("[]"), (len(line) - len(line.lstrip())) // 2
        kind = "bytes" if kind == "records" else kind
        is_array, fields = declared.startswith("["), structures.setdefault(kind, []) if kind[0].isupper() else []
        default = [] if is_array else EMPTY.get(kind, 0)
        for text in (word[1:] for word in words if word.startswith("=")):
            default = {"null": None, "true": True}[text] if text.isalpha() else int(text, 0)
        tag = next((int(word.removeprefix("tag")) for word in words if word.startswith("tag")), None)
        if (tag is None or with_tagged) and all(_allows(word, version) for word in words):
            levels[depth].append(Field(name, kind, is_array, default, fields, "?" in declared, tag))
        levels[depth + 1 :] = [fields]
    return levels[0]


def _allows(word: str, version: int) -> bool:
    """Returns whether a word of a field's line allows the field in this version."""
    if word.startswith(("=", "tag")) or word == "ignorable":
        return True
    first, dash, last = word.replace("+", "-99").partition("-")
    return int(first or 0) <= version <= int(last if dash else first)
