"""Seeded random schemas with references. Many are invalid; the oracles say which."""

import dataclasses
import json
import random
import typing

Json = typing.Any


@dataclasses.dataclass(frozen=True)
class Sample:
    """A schema. Its references are in the order of their names, and each may use the earlier ones."""

    format: str
    text: str
    references: dict[str, str]


class Dice(random.Random):
    def chance(self, probability: float) -> bool:
        return self.random() < probability

    def some(self, items: list[typing.Any], most: int) -> list[typing.Any]:
        return self.sample(items, self.randint(0, min(most, len(items))))


AVRO_PRIMITIVES: list[Json] = ["null", "boolean", "int", "long", "double", "string", "bytes", {"type": "int", "logicalType": "date"}]
AVRO_DEFAULTS: list[Json] = [None, True, 1, 1 << 40, 1.5, "", "A", [], [1], {}, {"a": 1}]


class AvroSamples:
    """Types that are defined in references, used by name, and repeated."""

    def __init__(self, dice: Dice) -> None:
        self.dice = dice
        self.defined: dict[str, Json] = {}

    def sample(self) -> Sample:
        references = {f"r{at}": json.dumps(self.named(2)) for at in range(self.dice.randint(0, 3))}
        root = self.dice.choice([self.named, self.named, self.any])(2)
        return Sample("AVRO", json.dumps(root), references)

    def any(self, depth: int) -> Json:
        dice = self.dice
        if self.defined and dice.chance(0.35):
            name = dice.choice(list(self.defined))
            return self.defined[name] if self.defined[name] and dice.chance(0.15) else name
        if depth == 0 or dice.chance(0.4):
            return dice.choice(AVRO_PRIMITIVES)
        inner = self.any(depth - 1)
        return dice.choice([{"type": "array", "items": inner}, {"type": "map", "values": inner}, ["null", inner]]) if dice.chance(0.7) else self.named(depth)

    def named(self, depth: int) -> Json:
        dice = self.dice
        name = f"{dice.choice(['a', 'a.b', 'db_1.dbo'])}.{dice.choice(['T', 'Größe', '_x'])}{len(self.defined)}"
        self.defined[name] = None
        kinds: list[Json] = [{"type": "enum", "symbols": ["A"]}, {"type": "fixed", "size": 1}]
        definition = dice.choice(kinds) if dice.chance(0.3) else {"type": "record", "fields": [self.field(it, depth) for it in dice.some(["a", "b", "c"], 3)]}
        self.defined[name] = {"name": name, **definition, **dict(dice.some([("doc", "Text."), ("connect.name", name), ("aliases", ["Old"])], 1))}
        return self.defined[name]

    def field(self, name: str, depth: int) -> Json:
        return {"name": name, "type": self.any(depth - 1)} | ({"default": self.dice.choice(AVRO_DEFAULTS)} if self.dice.chance(0.2) else {})


JSON_PATTERNS = [r"^\p{Alnum}+$", r"^[\p{Upper}\d]*$", r"\P{Punct}", r"^\Qa.\E", r"\A\p{IsLatin}++\z", r"^[\w-.]+$", r"(?i)^A\h?", r"^\p{L}\@?\e?$", r"[a-z&&[^b]]"]
JSON_KEYWORDS: dict[str, list[Json]] = {
    "type": ["string", "integer", "object", "array", ["string", "null"], ["string", "string"]],
    "required": [[], ["a"], ["a", "a"], True],
    "enum": [["a", "a"], ["a1", 1], [None]],
    "examples": ["x", ["x"]],
    "minLength": [-1, 2, "2"],
    "maxItems": [0, 1],
    "maximum": [1, "1"],
    "pattern": JSON_PATTERNS,
    "dependencies": [{"a": []}, {"a": ["b", "b"]}],
    "$comment": [1],
    "deprecated": ["yes"],
}
#: The values on which the registry and everit must agree.
JSON_VALUES: list[Json] = [None, 1, 2, "a", "a1", "A ", "a.b", "é", "!", [], [1, "a"], {}, {"a": "a"}, {"a": 2, "b": None}]


def json_sample(dice: Dice) -> Sample:
    """Schemas with the harmless faults that people and generators make."""

    def schema(depth: int, targets: list[str]) -> Json:
        keywords = {key: dice.choice(JSON_KEYWORDS[key]) for key in dice.some(list(JSON_KEYWORDS), 2)}
        if targets and dice.chance(0.25):
            return keywords | {"$ref": dice.choice(targets)}
        if depth > 0:
            key = dice.choice(["properties", "items", "allOf", "anyOf", "oneOf", "not"])
            inner = [schema(depth - 1, targets) for _ in range(dice.randint(0 if key.endswith("Of") else 1, 2))]
            keywords[key] = dict(zip("ab", inner, strict=False)) if key == "properties" else inner if key.endswith("Of") else inner[0]
        return keywords | ({"type": dice.choice(JSON_KEYWORDS["type"])} if dice.chance(0.4) else {})

    references = {"https://shop.example/common.json": json.dumps(schema(1, []))} if dice.chance(0.5) else {}
    root = schema(2, [*references, "#/definitions/used"]) | {"definitions": {"used": schema(1, []), "unused": {"type": "any", "$ref": "gone.json"}}}
    return Sample("JSON", json.dumps(root), references)


PROTO_OPTIONS = """syntax = "proto2"; package opt; import "google/protobuf/descriptor.proto";
message Rule { optional string id = 1; repeated int32 n = 2; optional Rule inner = 3; optional double d = 4; }
extend google.protobuf.FieldOptions { optional Rule rule = 50000; optional string id = 50001; }
extend google.protobuf.MessageOptions { repeated Rule rules = 50000; }
"""
PROTO_FIELD_OPTIONS = [
    "deprecated = true", "debug_redact = true", 'json_name = "other"', "(opt.id) = 'a' \"\\x41\\101\\u00e9\"", "(opt.rule).inner.d = -inf",
    "(.opt.rule) = { id: 'a' n: [1, -2] inner < d: 1.5f >; }", "(opt.rule).n = 0x10, (opt.rule).n = 010", "(buf.validate.field).required = true",
    "(buf.validate.field).cel = { id: 'a', expression: \"this > 0 ? '' : 'no'\" }", "retention = RETENTION_SOURCE",
]  # fmt: skip
PROTO_FEATURES = ["field_presence = IMPLICIT", "field_presence = LEGACY_REQUIRED", "message_encoding = DELIMITED", "repeated_field_encoding = EXPANDED"]
PROTO_DEFAULTS = {"int32": "-0x7", "uint64": "18446744073709551615", "double": "-.5e3", "float": "inf", "bool": "true", "string": "'é\\n'", "bytes": "'\\377\\0'"}
PROTO_NAMES = ["id", "user_id", "userid", "userId", "_a", "rule", "map", "stream", "Item", "opt", "shop"]
PROTO_TYPES = ["Item", "Line", "shop", "max", "Order"]


class ProtoSamples:
    """Files in each syntax, with options from imports, and with names that hide each other."""

    def __init__(self, dice: Dice, validate: str) -> None:
        self.dice, self.validate = dice, validate
        self.syntax = ""
        self.types = ["google.protobuf.Timestamp"]

    def sample(self) -> Sample:
        references = {"buf/validate/validate.proto": self.validate, "common/options.proto": PROTO_OPTIONS}
        for name in self.dice.some(["shop/types.proto"], 1):
            references[name] = self.file(self.dice.choice(["shop", "shop.base", "base"]), list(references))
        text = self.file(self.dice.choice(["shop", "shop.v1", "db.shop"]), list(references))
        if "buf.validate" not in text + references.get("shop/types.proto", ""):
            references.pop("buf/validate/validate.proto")
        return Sample("PROTOBUF", text, references)

    def file(self, package: str, imports: list[str]) -> str:
        dice = self.dice
        self.syntax = dice.choice(["proto2", "proto3", "proto3", "2023", "2024"])
        head = f'syntax = "{self.syntax}";' if self.syntax.startswith("proto") else f'edition = "{self.syntax}"; option features.json_format = LEGACY_BEST_EFFORT;'
        head += " option features.enforce_naming_style = STYLE_LEGACY; option features.default_symbol_visibility = EXPORT_ALL;" * (self.syntax == "2024")
        names = dice.sample(PROTO_TYPES, dice.randint(1, 2))
        body = " ".join(self.message(package, name, 1) for name in names)
        body += f" service S {{ rpc {names[0]}(stream .{package}.{names[0]}) returns (.{package}.{names[-1]}) {{}}; }}" * dice.chance(0.2)
        used = [it for it in imports if "validate" not in it or "buf.validate" in body] + ["google/protobuf/timestamp.proto"]
        return f"{head} package {package}; " + "".join(f"import '{it}'; " for it in used) + body

    def message(self, scope: str, name: str, depth: int) -> str:
        dice, full_name = self.dice, f"{scope}.{name}"
        self.types.append(f".{full_name}")
        parts = [self.message(full_name, it, depth - 1) for it in dice.some(PROTO_TYPES, depth)]
        if dice.chance(0.3):
            self.types.append(f".{full_name}.Kind")
            parts.append("enum Kind { option allow_alias = true; A = 0; B = 0; C = -1; reserved 5 to max; };")
        parts += [self.field(it, number + 1) for number, it in enumerate(dice.some(PROTO_NAMES, 4))]
        extras = ["reserved 100, 200 to 300;", "option (opt.rules) = { id: 'm' }; option (opt.rules) = {};", "option deprecated = true;"]
        extras += ["reserved 'old', \"older\";" if self.syntax.startswith("proto") else "reserved old, older;"]
        extras += ["extensions 1000, 2000 to max;"] * (self.syntax != "proto3")
        parts += dice.some(extras, 2)
        dice.shuffle(parts)
        return f"message {name} {{ {' '.join(parts)} }}"

    def field(self, name: str, number: int) -> str:
        dice = self.dice
        kind = dice.choice([*PROTO_DEFAULTS, *self.types, *self.types])
        options = dice.some(PROTO_FIELD_OPTIONS, 1) if dice.chance(0.4) else []
        if self.syntax.startswith("20") and dice.chance(0.15):
            options.append("features." + dice.choice(PROTO_FEATURES))
        labels = {"proto2": ["optional", "required", "repeated"], "proto3": ["", "optional", "repeated"]}.get(self.syntax, ["", "", "repeated"])
        label, form = dice.choice(labels), dice.choice(["map", "oneof", "group", "", "", "", ""])
        if kind in PROTO_DEFAULTS and self.syntax != "proto3" and label != "repeated" and form != "map" and dice.chance(0.4):
            options.append(f"default = {PROTO_DEFAULTS[kind]}")
        tail = f"{name} = {number}" + (f" [{', '.join(options)}]" if options else "")
        if form == "group" and self.syntax == "proto2":
            return f"{label} group G{number} = {number} {{ optional {kind} g = 1; }}"
        return {"map": f"map<string, {kind}> {tail};", "oneof": f"oneof o{number} {{ {kind} {tail}; }}"}.get(form, f"{label} {kind} {tail};")
