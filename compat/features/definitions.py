"""Reads the layouts of messages from Kafka's jar and from crates/wire/messages, in the same form."""

import dataclasses
import json
import pathlib
import re
import typing
import zipfile

from admin.codec import TABLE, Message

#: Tags from this number on belong to Ailurus.
OWN_TAG_MIN = 10_000
VERSION_MAX = 2**15 - 1
#: Kafka's names for the types of the table, where they differ.
TYPES = {"i8": "int8", "i16": "int16", "u16": "uint16", "i32": "int32", "i64": "int64", "f64": "float64", "error": "int16", "topic_id": "uuid"}


@dataclasses.dataclass
class Field:
    """A field in all versions."""

    name: str
    #: The type in Kafka's notation, such as `[]int32`. The names of structures are left out.
    kind: str
    versions: range
    nullable: range
    tag: int | None
    default: str
    is_ignorable: bool
    fields: list[Field]


@dataclasses.dataclass
class Definition:
    """An API in all versions."""

    key: int
    versions: range
    flexible: range
    request: list[Field]
    response: list[Field]
    is_for_brokers: bool = True
    is_latest_unstable: bool = False

    def layout(self, version: int) -> list[str]:
        """Returns all facts that decide about the bytes of a version, with a line for each field."""
        head = f"key {self.key}{', flexible' * (version in self.flexible)}"
        return [head, *_layout("request", self.request, version, self.versions), *_layout("response", self.response, version, self.versions)]


def _layout(path: str, fields: list[Field], version: int, outer: range) -> typing.Iterator[str]:
    for it in sorted((it for it in fields if version in it.versions), key=lambda it: -1 if it.tag is None else it.tag):
        versions = range(max(it.versions.start, outer.start), min(it.versions.stop, outer.stop))
        facts = {
            "nullable": version in it.nullable,
            f"tag {it.tag}": it.tag is not None,
            f"default {it.default}": it.default not in ("", "0", "false"),
            # This has no effect on a field that all versions of its structure have.
            "ignorable": it.is_ignorable and versions != outer,
        }
        yield ", ".join([f"{path}.{it.name}: {it.kind}", *(fact for fact, holds in facts.items() if holds)])
        yield from _layout(f"{path}.{it.name}", it.fields, version, versions)


def of_jar(path: pathlib.Path) -> dict[str, Definition]:
    """Returns the APIs that the jar of kafka-clients defines, by name."""
    with zipfile.ZipFile(path) as jar:
        texts = [jar.read(name).decode() for name in jar.namelist() if re.fullmatch(r"common/message/\w+\.json", name)]
    messages = [json.loads(re.sub(r"(?m)^\s*//.*", "", text)) for text in texts]
    responses = {it["apiKey"]: it for it in messages if it["type"] == "response"}
    return {
        it["name"].removesuffix("Request"): Definition(
            it["apiKey"],
            _versions(it["validVersions"]),
            _versions(it["flexibleVersions"]),
            _kafka_fields(it, it),
            _kafka_fields(responses[it["apiKey"]], responses[it["apiKey"]]),
            is_for_brokers="broker" in it["listeners"],
            is_latest_unstable=it.get("latestVersionUnstable", False),
        )
        for it in messages
        if it["type"] == "request" and it["validVersions"] != "none"
    }


def _kafka_fields(structure: Message, message: Message) -> list[Field]:
    common = {it["name"]: it for it in message.get("commonStructs", [])}
    return [
        Field(
            re.sub(r"(?<=[a-z\d])(?=[A-Z])", "_", it["name"]).lower(),
            re.sub(r"[A-Z]\w*", "struct", it["type"]),
            _versions(it.get("versions") or it["taggedVersions"]),
            _versions(it.get("nullableVersions", "none")),
            int(it["tag"]) if "tag" in it else None,
            _default(json.dumps(it.get("default", "")).strip('"')),
            str(it.get("ignorable")).lower() == "true",
            _kafka_fields(common.get(it["type"].removeprefix("[]"), it), message),
        )
        for it in structure.get("fields", [])
    ]


def of_table() -> dict[str, Definition]:
    """Returns the APIs of the table by name, without the APIs and fields that only Ailurus has."""
    found = {}
    for path in sorted(set(TABLE.glob("*.txt")) - {TABLE / "glossary.txt"}):
        head, *lines = filter(None, (line.partition("|")[0].rstrip() for line in path.read_text().splitlines()))
        _, name, *words = head.split()
        facts, middle = dict(word.split("=") for word in words), lines.index("response")
        if "private" not in facts:
            structures: dict[str, list[Field]] = {}
            request, response = (_table_fields(part, structures) for part in (lines[1:middle], lines[middle + 1 :]))
            found[name] = Definition(int(facts["key"]), _versions(facts["versions"]), _versions(facts["flexible"] + "+"), request, response)
    return found


def _table_fields(lines: list[str], structures: dict[str, list[Field]]) -> list[Field]:
    levels: list[list[Field]] = [[]]
    for line in lines:
        name, declared, *words = line.split()
        declared, mark, nullable = declared.partition("?")
        element, depth = declared.strip("[]"), (len(line) - len(line.lstrip())) // 2
        field = Field(
            name,
            "[]" * declared.count("[") + ("struct" if element[0].isupper() else TYPES.get(element, element)),
            _versions(next((word for word in words if re.match(r"-?\d", word)), "0+")),
            _versions((nullable or "0+") if mark else "none"),
            next((int(word.removeprefix("tag")) for word in words if word.startswith("tag")), None),
            _default(next((word[1:] for word in words if word.startswith("=")), "")),
            "ignorable" in words,
            structures.setdefault(element, []),
        )
        if field.tag is None or field.tag < OWN_TAG_MIN:
            levels[depth].append(field)
        levels[depth + 1 :] = [field.fields]
    return levels[0]


def _default(text: str) -> str:
    return str(int(text, 16)) if text.startswith("0x") else text


def _versions(text: str) -> range:
    """Reads `3+`, `3-12`, `-12`, `7` or `none`."""
    if text.startswith("none"):
        return range(0)
    first, dash, last = text.replace("+", f"-{VERSION_MAX}").partition("-")
    return range(int(first or 0), int(last if dash else first) + 1)
