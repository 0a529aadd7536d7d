"""The records of all figures: orders in Avro, with 20 fields and 1 KiB."""

import functools
import random
import struct

RECORD_BYTES = 1024
#: A prime, so that a partition does not repeat a record within a page or a dictionary.
DISTINCT = 20_011
TYPES: dict[str, object] = {
    "id": "long",
    "customer": "long",
    "created": {"type": "long", "logicalType": "timestamp-millis"},
    **dict.fromkeys(["product", "quantity", "store"], "int"),
    **dict.fromkeys(["price", "tax", "weight"], "double"),
    "paid": "boolean",
    **dict.fromkeys(["status", "country", "session", "email", "address", "title", "agent", "description"], "string"),
    "coupon": ["null", "string"],
    "comment": "string",
}
SCHEMA = {"type": "record", "name": "Order", "fields": [{"name": name, "type": kind} for name, kind in TYPES.items()]}


@functools.cache
def values(schema_id: int, count: int) -> bytes:
    """Returns the values of `count` records, one after the other."""
    chance = random.Random(0)
    words = [chance.randbytes(chance.randint(1, 5)).hex() for _ in range(2000)]
    return b"".join(_order(schema_id, number, chance, words) for number in range(count))


def _order(schema_id: int, number: int, chance: random.Random, words: list[str]) -> bytes:
    def prose(length: int) -> bytes:
        return _string(" ".join(chance.choices(words, k=length // 3 + 1))[:length])

    integers = [number, chance.randrange(10**9), 1_800_000_000_000 + number, *map(chance.randrange, (100_000, 10, 500))]
    labels = [chance.choice(words[:5]), chance.choice(words[:200]), chance.randbytes(16).hex()]
    parts = [
        struct.pack(">bi", 0, schema_id),
        *map(_long, integers),
        struct.pack("<ddd?", *(chance.randrange(100_000) / 100 for _ in range(3)), chance.random() < 0.9),
        *map(_string, labels),
        *map(prose, (30, 80, 80, 120, 300)),
        _long(1) + prose(12) if chance.random() < 0.3 else _long(0),
    ]
    # The comment fills the record. Its length takes two bytes.
    return b"".join(parts) + prose(RECORD_BYTES - sum(map(len, parts)) - 2)


def _long(natural: int) -> bytes:
    rest, encoded = natural << 1, bytearray()
    while rest >= 0x80:
        encoded.append(rest & 0x7F | 0x80)
        rest >>= 7
    return bytes([*encoded, rest])


def _string(text: str) -> bytes:
    return _long(len(text)) + text.encode()
