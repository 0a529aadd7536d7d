"""A client for a few requests that uses no Kafka library. It measures the first response of a
broker, and sends batches that no library writes.

It supports Metadata (v4), Produce (v7), Fetch (v4), ListOffsets (v1), CreateTopics (v2), and the
requests of SASL (v1). Every current broker supports these versions.
"""

import socket
import struct
import time
import typing

from . import tools

METADATA, PRODUCE, FETCH, LIST_OFFSETS, CREATE_TOPICS = (3, 4), (0, 7), (1, 4), (2, 1), (19, 2)
SASL_HANDSHAKE, SASL_AUTHENTICATE = (17, 1), (36, 1)
#: The special timestamps of ListOffsets.
LATEST, EARLIEST, EARLIEST_LOCAL, LATEST_TIERED, EARLIEST_PENDING = -1, -2, -4, -5, -6


class Broken(tools.Failed):
    """The connection failed or returned invalid data."""


class Client:
    """A connection that sends one request at a time."""

    def __init__(self, address: str, seconds: float = 60):
        host, _, port = address.rpartition(":")
        self.socket = socket.create_connection((host, int(port)), seconds)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.sent = 0

    def close(self) -> None:
        self.socket.close()

    def authenticate(self, user: str, password: str) -> int:
        """Authenticates with PLAIN, and returns the lifetime of the session in milliseconds."""
        if code := self._call(SASL_HANDSHAKE, _string("PLAIN")).take("h"):
            raise Broken(f"PLAIN is refused with the error {code}")
        token = f"\0{user}\0{password}".encode()
        answer = self._call(SASL_AUTHENTICATE, struct.pack(">i", len(token)) + token)
        code, message = answer.take("h"), answer.text()
        if code:
            raise Broken(f"{user} is refused with the error {code}: {message}")
        answer.skip(answer.take("i"))
        return answer.take("q")

    def addresses(self) -> set[str]:
        """Returns the addresses of all nodes that the broker knows."""
        answer = self._call(METADATA, _array([]) + b"\x00")
        answer.take("i")
        found = set()
        for _ in range(answer.take("i")):
            _, host, port, _ = answer.take("i"), answer.text(), answer.take("i"), answer.string()
            found.add(f"{host}:{port}")
        return found

    def leaders(self, topic: str) -> list[int]:
        """Returns the leaders of the topic's partitions by index, or -1 for a partition without a
        leader. Creates the topic if it does not exist, and returns an empty list then.
        """
        answer = self._call(METADATA, _array([_string(topic)]) + b"\x01")
        answer.take("i")
        for _ in range(answer.take("i")):
            answer.take("i"), answer.string(), answer.take("i"), answer.string()
        answer.string(), answer.take("i")
        leaders: dict[int, int] = {}
        for _ in range(answer.take("i")):
            answer.take("h"), answer.string(), answer.take("b")
            for _ in range(answer.take("i")):
                _, index, leader = answer.take("h"), answer.take("i"), answer.take("i")
                leaders[index] = leader
                for _ in range(2):
                    answer.skip(4 * answer.take("i"))
        return [leaders[index] for index in sorted(leaders)]

    def produce(self, topic: str, batch: bytes, partitions: typing.Sequence[int]) -> bool:
        """Sends the same batch to each partition with acks=all. Returns whether all were accepted.
        """
        return not any(self.produce_codes(topic, batch, partitions))

    def produce_codes(self, topic: str, batch: bytes, partitions: typing.Sequence[int]) -> list[int]:
        """Sends one batch to each partition with acks=all. Returns the error code of each partition, 0 for success."""
        entries = [struct.pack(">ii", partition, len(batch)) + batch for partition in partitions]
        body = _string(None) + struct.pack(">hi", -1, 30_000) + _array([_string(topic) + _array(entries)])
        answer = self._call(PRODUCE, body)
        codes = []
        for _ in range(answer.take("i")):
            answer.string()
            for _ in range(answer.take("i")):
                answer.take("i")
                codes.append(answer.take("h"))
                answer.skip(24)
        if len(codes) != len(partitions):
            raise Broken(f"an answer for {len(codes)} partitions of {len(partitions)}")
        return codes

    def create(self, topic: str, partitions: int, seconds: float = 30, **configs: object) -> tuple[int, str]:
        """Creates a topic. Returns the error code and its message; underscores in the names of configs stand for dots."""
        settings = [_string(name.replace("_", ".")) + _string(str(value)) for name, value in configs.items()]
        entry = _string(topic) + struct.pack(">ih", partitions, 1) + _array([]) + _array(settings)
        answer = self._call(CREATE_TOPICS, _array([entry]) + struct.pack(">ib", int(seconds * 1000), 0))
        answer.skip(8), answer.string()
        return answer.take("h"), answer.text()

    def fetch(self, topic: str, partition: int, offset: int, max_bytes: int = 1 << 20, wait_ms: int = 500) -> tuple[int, bytes]:
        """Returns the error code, and the stored record batches from `offset` on."""
        wanted = _array([struct.pack(">iqi", partition, offset, max_bytes)])
        limits = struct.pack(">iiiib", -1, wait_ms, 1, max_bytes, 0)
        answer = self._call(FETCH, limits + _array([_string(topic) + wanted]))
        answer.skip(8), answer.string(), answer.skip(8)
        code = answer.take("h")
        answer.skip(16)
        answer.skip(16 * max(0, answer.take("i")))
        length = answer.take("i")
        return code, answer.data[answer.at : answer.at + max(0, length)]

    def ends(self, topic: str, partitions: int) -> list[int] | None:
        """Returns the end offset of each partition, or None if one of them is not available yet."""
        entries = [struct.pack(">iq", partition, LATEST) for partition in range(partitions)]
        answer = self._call(LIST_OFFSETS, struct.pack(">i", -1) + _array([_string(topic) + _array(entries)]))
        found: dict[int, int] = {}
        for _ in range(answer.take("i")):
            answer.string()
            for _ in range(answer.take("i")):
                index, code, _, offset = answer.take("i"), answer.take("h"), answer.take("q"), answer.take("q")
                if code:
                    return None
                found[index] = offset
        return [found[index] for index in sorted(found)] if len(found) == partitions else None

    def list_offsets(self, topic: str, partitions: int, timestamp: int) -> dict[int, int]:
        """Returns the offset for a timestamp in each partition that this broker serves. Uses version
        11, which knows all special timestamps. Each length must fit one byte.
        """
        assert len(topic) < 127 and partitions < 127
        entries = b"".join(struct.pack(">iiqx", partition, -1, timestamp) for partition in range(partitions))
        topics = bytes([2, len(topic) + 1]) + topic.encode() + bytes([partitions + 1]) + entries + b"\0"
        # Each `x` is an empty list of tagged fields. The first one ends the header.
        answer = self._call((LIST_OFFSETS[0], 11), struct.pack(">xib", -1, 0) + topics + struct.pack(">ix", 30_000))
        answer.skip(7 + len(topic))
        rows = [struct.unpack_from(">ihqqix", answer.data, answer.at + 1 + 27 * row) for row in range(partitions)]
        return {partition: offset for partition, code, _, offset, _ in rows if not code}

    def _call(self, api: tuple[int, int], body: bytes) -> "Answer":
        self.sent += 1
        request = struct.pack(">hhi", *api, self.sent) + _string("bench") + body
        self.socket.sendall(struct.pack(">i", len(request)) + request)
        answer = Answer(self._receive(struct.unpack(">i", self._receive(4))[0]))
        if answer.take("i") != self.sent:
            raise Broken("an answer to another request")
        return answer

    def _receive(self, count: int) -> bytes:
        parts = []
        while count:
            part = self.socket.recv(min(count, 1 << 16))
            if not part:
                raise Broken("the connection was closed")
            parts.append(part)
            count -= len(part)
        return b"".join(parts)


def wait_for_ends(address: str, topic: str, partitions: int, seconds: float) -> list[int]:
    """Waits until the end offsets of all partitions are available, and returns them."""
    deadline = time.monotonic() + seconds
    client = Client(address)
    try:
        while (found := client.ends(topic, partitions)) is None:
            if time.monotonic() > deadline:
                raise Broken(f"not every partition of {topic} serves after {seconds:.0f} s")
            time.sleep(0.02)
        return found
    finally:
        client.close()


class Answer:
    """The bytes of a response, which are read from the beginning."""

    def __init__(self, data: bytes):
        self.data, self.at = data, 0

    def take(self, kind: str) -> int:
        """Reads a number in the format `kind`: b, h, i or q."""
        (value,) = struct.unpack_from(">" + kind, self.data, self.at)
        self.at += struct.calcsize(">" + kind)
        return value

    def skip(self, count: int) -> None:
        self.at += count

    def string(self) -> None:
        """Skips a string. The length of null is -1."""
        self.skip(max(0, self.take("h")))

    def text(self) -> str:
        """Reads a string. Null is returned as an empty string."""
        length = max(0, self.take("h"))
        self.skip(length)
        return self.data[self.at - length : self.at].decode()


def batch(value: bytes) -> bytes:
    """Returns a batch (v2) with one record without a key and with the current time. Retention would
    delete a record with an old timestamp.
    """
    return batch_of([record(0, None, value)])


def record(delta: int, key: bytes | None, value: bytes) -> bytes:
    """Returns one record, `delta` offsets after the first one of its batch."""
    key_bytes = _varint(-1) if key is None else _varint(len(key)) + key
    body = b"\x00\x00" + _varint(delta) + key_bytes + _varint(len(value)) + value + _varint(0)
    return _varint(len(body)) + body


def batch_of(records: list[bytes], codec: int = 0, compress: typing.Callable[[bytes], bytes] = bytes) -> bytes:
    """Returns a batch (v2) with these records and the current time."""
    now = int(time.time() * 1000)
    content = compress(b"".join(records))
    tail = struct.pack(">hiqqqhii", codec, len(records) - 1, now, now, -1, -1, -1, len(records)) + content
    head = struct.pack(">ibI", -1, 2, crc32c(tail))
    return struct.pack(">qi", 0, len(head) + len(tail)) + head + tail


def offsets(batches: bytes) -> list[tuple[int, int]]:
    """Returns the first and the last offset of each complete batch."""
    found, at = [], 0
    while at + 61 <= len(batches):
        first, length = struct.unpack_from(">qi", batches, at)
        if at + 12 + length > len(batches):
            break
        found.append((first, first + struct.unpack_from(">i", batches, at + 23)[0]))
        at += 12 + length
    return found


def _crc32c_of_byte(byte: int) -> int:
    for _ in range(8):
        byte = byte >> 1 ^ (0x82F63B78 if byte & 1 else 0)
    return byte


CRC32C_TABLE = [_crc32c_of_byte(byte) for byte in range(256)]


def crc32c(data: bytes) -> int:
    """The CRC-32C (Castagnoli). A megabyte takes a tenth of a second."""
    state = 0xFFFFFFFF
    for byte in data:
        state = state >> 8 ^ CRC32C_TABLE[(state ^ byte) & 0xFF]
    return state ^ 0xFFFFFFFF


def _string(text: str | None) -> bytes:
    return struct.pack(">h", -1) if text is None else struct.pack(">h", len(text)) + text.encode()


def _array(items: list[bytes]) -> bytes:
    return struct.pack(">i", len(items)) + b"".join(items)


def _varint(number: int) -> bytes:
    zigzag = number << 1 ^ number >> 63
    out = bytearray()
    while zigzag > 0x7F:
        out.append(zigzag & 0x7F | 0x80)
        zigzag >>= 7
    out.append(zigzag)
    return bytes(out)
