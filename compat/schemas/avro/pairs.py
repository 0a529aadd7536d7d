"""Generates pairs of valid Avro schemas, of which one is a mutation of the other.

A schema is a graph of `Type`s. Names come from small sets, so that they often collide across
namespaces and with aliases.
"""

import copy
import dataclasses
import json
import random
import typing

PRIMITIVES = ["null", "boolean", "int", "long", "float", "double", "bytes", "string"]
NAMED = ["record", "enum", "fixed"]
NAMESPACES = ["shop", "shop.old", "bank"]
TYPE_NAMES = ["A", "B", "C", "D", "E", "Map"]
FIELD_NAMES = ["a", "b", "c", "d", "e", "f"]
SYMBOLS = ["W", "X", "Y", "Z"]
LOGICAL_TYPES = {"int": "date", "long": "timestamp-millis", "string": "uuid", "bytes": "unheard-of"}
DEFAULTS: list[object] = [None, 0, "NaN", True, [], {"z": 1, "a": 2}]


@dataclasses.dataclass(eq=False)
class Field:
    name: str
    type: Type
    attributes: dict[str, typing.Any]


@dataclasses.dataclass(eq=False)
class Type:
    kind: str
    full_name: str = ""
    #: The items of an array, the values of a map, or the branches of a union.
    parts: list[Type] = dataclasses.field(default_factory=list)
    fields: list[Field] = dataclasses.field(default_factory=list)
    attributes: dict[str, typing.Any] = dataclasses.field(default_factory=dict)


def reachable(root: Type) -> list[Type]:
    """Returns each type of a schema once."""
    found = [root]
    for each in found:
        for inner in [*each.parts, *(field.type for field in each.fields)]:
            if inner not in found:
                found.append(inner)
    return found


def is_valid(root: Type) -> bool:
    """Returns whether all names are unique, and all unions and enums are allowed."""

    def unique(names: list[str]) -> bool:
        return len(set(names)) == len(names)

    def allowed(each: Type) -> bool:
        tags = [part.full_name or part.kind for part in each.parts] if each.kind == "union" else []
        has_symbol = each.kind != "enum" or each.attributes.get("default") in [None, *each.attributes["symbols"]]
        return unique(tags) and "union" not in tags and unique([field.name for field in each.fields]) and has_symbol

    types = reachable(root)
    return unique([each.full_name for each in types if each.full_name]) and all(map(allowed, types))


class Generator:
    """Makes schemas and mutations from one seed."""

    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        #: The named types of the current schema, to which new types may refer.
        self.named: list[Type] = []

    def pair(self) -> tuple[str, str]:
        """Returns the texts of a reader's and a writer's schema."""
        while True:
            self.named = []
            first = self.new_type(4, self.random.choice(["record", "record", "record", "union", None]))
            second = copy.deepcopy(first)
            for _ in range(self.random.randint(1, 3)):
                self.mutate(second)
            if is_valid(first) and is_valid(second):
                reader, writer = self.random.sample([first, second], 2)
                return json.dumps(self.render(reader, "", [])), json.dumps(self.render(writer, "", []))

    def new_type(self, depth: int, kind: str | None = None) -> Type:
        if kind is None and self.named and self.chance(0.15):
            return self.random.choice(self.named)
        nesting = ["record", "record", "union", "union", "union", "array", "map"] if depth > 0 else []
        new = Type(kind or self.random.choice([*PRIMITIVES, "enum", "fixed", *nesting]))
        if new.kind in NAMED:
            new.full_name = self.full_name()
            self.named.append(new)
        if new.kind == "record":
            new.fields = [self.new_field(name, depth - 1) for name in self.some(FIELD_NAMES, 0, 4)]
        elif new.kind in ("union", "array", "map"):
            new.parts = [self.new_type(depth - 1) for _ in range(self.random.randint(1, 3) if new.kind == "union" else 1)]
        self.decorate(new)
        return new

    def decorate(self, each: Type) -> None:
        """Chooses the attributes of a type anew."""
        each.attributes = {"connect.parameters": {"z": "1", "a": "2"}} if self.chance(0.1) else {}
        if each.kind == "enum":
            each.attributes["symbols"] = self.some(SYMBOLS, 1, 4)
            each.attributes |= {"default": each.attributes["symbols"][0]} if self.chance(0.3) else {}
        elif each.kind == "fixed":
            each.attributes["size"] = self.random.choice([4, 4, 4, 16])
        elif each.kind in LOGICAL_TYPES and self.chance(0.2):
            each.attributes["logicalType"] = LOGICAL_TYPES[each.kind]
        if each.kind in NAMED and self.chance(0.2):
            each.attributes |= {"aliases": [self.full_name(), self.random.choice(TYPE_NAMES)], "doc": 'A "type".'}

    def new_field(self, name: str, depth: int) -> Field:
        choices = {
            "default": self.random.choice(DEFAULTS),
            "aliases": self.some(FIELD_NAMES, 1, 2),
            "order": self.random.choice(["ascending", "descending", "ignore"]),
            "doc": "A field.",
        }
        chances = {"default": 0.5, "aliases": 0.05, "order": 0.1, "doc": 0.1}
        return Field(name, self.new_type(depth), {key: value for key, value in choices.items() if self.chance(chances[key])})

    def mutate(self, root: Type) -> None:
        types = reachable(root)
        self.named = [each for each in types if each.full_name]
        each = self.random.choice(types)
        if each.full_name and self.chance(0.3):
            each.attributes |= {"aliases": [each.full_name]} if self.chance(0.5) else {}
            each.full_name = self.full_name()
        elif each.kind == "record":
            self.mutate_fields(each.fields)
        elif each.kind == "union" and self.chance(0.7):
            each.parts = self.random.sample([*each.parts, self.new_type(1)], len(each.parts) + self.random.randint(0, 1))
        elif each.parts:
            each.parts[0] = self.wrapped(each.parts[0])
        else:
            each.kind = self.random.choice(PRIMITIVES) if each.kind in PRIMITIVES else each.kind
            self.decorate(each)

    def mutate_fields(self, fields: list[Field]) -> None:
        change = self.random.choice(["add", "remove", "rename", "retype", "shuffle"]) if fields else "add"
        if change == "add":
            fields.append(self.new_field(self.random.choice(FIELD_NAMES), 1))
        elif change == "remove":
            fields.remove(self.random.choice(fields))
        elif change == "rename":
            field = self.random.choice(fields)
            field.attributes |= {"aliases": [field.name]} if self.chance(0.6) else {}
            field.name = self.random.choice(FIELD_NAMES)
        elif change == "retype":
            field = self.random.choice(fields)
            field.type = self.wrapped(field.type)
        else:
            self.random.shuffle(fields)

    def wrapped(self, each: Type) -> Type:
        """Returns a branch of a union, a union around another type, or a new type."""
        if each.kind == "union":
            return self.random.choice(each.parts)
        return Type("union", parts=[self.new_type(0), each]) if self.chance(0.7) else self.new_type(1)

    def render(self, each: Type, namespace: str, defined: list[Type]) -> object:
        """Returns the JSON of a type, with one of the possible spellings of each name."""
        own_namespace, _, name = each.full_name.rpartition(".")
        if each in defined:
            return name if own_namespace == namespace and self.chance(0.5) else each.full_name
        if each.kind == "union":
            return [self.render(part, namespace, defined) for part in each.parts]
        members: dict[str, object] = {"type": each.kind, **each.attributes}
        if each.full_name:
            defined.append(each)
            members |= {"name": name, "namespace": own_namespace} if self.chance(0.5) else {"name": each.full_name}
        if each.kind == "record":
            members["fields"] = [
                self.shuffled({"name": field.name, "type": self.render(field.type, own_namespace, defined), **field.attributes})
                for field in each.fields
            ]
        for part in each.parts:
            members["items" if each.kind == "array" else "values"] = self.render(part, namespace, defined)
        return each.kind if len(members) == 1 and self.chance(0.8) else self.shuffled(members)

    def shuffled(self, members: dict[str, object]) -> dict[str, object]:
        return dict(self.random.sample(list(members.items()), len(members)))

    def full_name(self) -> str:
        return f"{self.random.choice(NAMESPACES)}.{self.random.choice(TYPE_NAMES)}"

    def some(self, names: list[str], fewest: int, most: int) -> list[str]:
        return self.random.sample(names, self.random.randint(fewest, most))

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability
