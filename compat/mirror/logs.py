"""Reads the batches of a partition as its leader sends them, without a Kafka library."""

import dataclasses
import itertools
import struct

from driver import wire
from driver.checks import require, require_equal

#: The newest versions without tagged fields. Kafka 2.8 has them too.
FETCH, LIST_OFFSETS = (1, 11), (2, 5)
FETCH_BYTES = 1 << 20
#: In the order of their numbers in the attributes of a batch.
CODECS = ["none", "gzip", "snappy", "lz4", "zstd"]
CODEC_BITS = 0x07
#: The first offset, the length, the leader epoch, the attributes, the delta of the last offset, the
#: producer id and the number of records.
HEADER = struct.Struct(">qii5xhi16xq6xi")
#: The position of the leader epoch. The length of a batch counts from here.
EPOCH_AT = 12


@dataclasses.dataclass(frozen=True)
class Batch:
    """A batch. Two batches are equal if all bytes but those of the leader epoch are equal."""

    first: int
    last: int
    attributes: int
    producer: int
    records: int
    data: bytes = dataclasses.field(repr=False)
    leader_epoch: int = dataclasses.field(compare=False)

    @property
    def codec(self) -> str:
        return CODECS[self.attributes & CODEC_BITS]


@dataclasses.dataclass(frozen=True)
class Bounds:
    """The log start offset, the last stable offset and the high watermark of a partition."""

    start: int
    stable: int
    end: int


def has_gaps(batches: list[Batch]) -> bool:
    """Returns whether compaction has removed both whole batches and records inside of batches."""
    has_gap_inside = any(0 < batch.records <= batch.last - batch.first for batch in batches)
    return has_gap_inside and any(one.last + 1 < other.first for one, other in itertools.pairwise(batches))


class Leader(wire.Client):
    """A connection to the leader of a partition."""

    def __init__(self, address: str, topic: str, partition: int) -> None:
        super().__init__(address)
        self.name = f"{topic}:{partition} at {address}"
        #: The beginning of a list of topics that has only this partition.
        self._selection = struct.pack(f">ih{len(topic)}sii", 1, len(topic), topic.encode(), 1, partition)

    def bounds(self) -> Bounds:
        return Bounds(self._offset(wire.EARLIEST, False), self._offset(wire.LATEST, True), self._offset(wire.LATEST, False))

    def batches(self) -> list[Batch]:
        """Returns all batches below the high watermark. The first may begin before the log start."""
        bounds = self.bounds()
        offset, found = bounds.start, []
        while offset < bounds.end:
            more = _split(self._fetch(offset))
            require(more and more[-1].last >= offset, f"{self.name} has no batch from offset {offset} on, but {bounds}")
            found += more
            offset = more[-1].last + 1
        return found

    def _offset(self, timestamp: int, is_committed: bool) -> int:
        answer = self._call(LIST_OFFSETS, struct.pack(">ib", -1, is_committed) + self._selection + struct.pack(">iq", -1, timestamp))
        answer.skip(4 + len(self._selection))
        require_equal(f"the error of ListOffsets for {self.name}", answer.take("h"), 0)
        answer.skip(8)
        return answer.take("q")

    def _fetch(self, offset: int) -> bytes:
        limits = struct.pack(">iiiibii", -1, 500, 1, FETCH_BYTES, 0, 0, -1)
        # The zeros at the end are the empty list of forgotten topics, and the empty rack.
        answer = self._call(FETCH, limits + self._selection + struct.pack(">iqqi6x", -1, offset, -1, FETCH_BYTES))
        answer.skip(10 + len(self._selection))
        require_equal(f"the error of a fetch of offset {offset} from {self.name}", answer.take("h"), 0)
        answer.skip(24)
        answer.skip(16 * max(0, answer.take("i")) + 4)
        length = max(0, answer.take("i"))
        return answer.data[answer.at : answer.at + length]


def _split(data: bytes) -> list[Batch]:
    """Returns the complete batches in a response."""
    found, at = [], 0
    while at + HEADER.size <= len(data):
        first, length, epoch, attributes, delta, producer, records = HEADER.unpack_from(data, at)
        end = at + EPOCH_AT + length
        if end > len(data):
            break
        without_epoch = data[at : at + EPOCH_AT] + data[at + EPOCH_AT + 4 : end]
        found.append(Batch(first, first + delta, attributes, producer, records, without_epoch, epoch))
        at = end
    return found
