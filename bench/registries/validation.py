"""The broker's CPU time for records in a topic that checks their schema's id, against a topic that does not."""

import contextlib
import functools
import random
import statistics
from collections.abc import Callable, Iterator

import lz4.frame  # type: ignore[import-not-found]
import probe
import summaries
from driver import cluster as clusters
from driver import observe, tools, wire
from samples import middle, row, take_turns

from .plan import Plan, Server, one_broker

PLAIN, CHECKED, PARTITIONS = "plain", "checked", range(4)
RECORD_BYTES, BATCH_RECORDS = 1000, 250
RATIO_MAX = 1.03
INVALID_RECORD = 87
#: The number of each codec in a batch, and its function.
CODECS: dict[str, tuple[int, Callable[[bytes], bytes]]] = {
    "uncompressed": (0, bytes),
    "lz4": (3, functools.partial(lz4.frame.compress, block_linked=False)),
}


def measure(plan: Plan) -> Iterator[summaries.Row]:
    """Writes the same batches to both topics of one broker in turn."""
    with one_broker(plan, "validation") as server, contextlib.closing(wire.Client(server.subject.address)) as client:
        with server.connect() as connection:
            id = connection.register(f"{CHECKED}-value", "string")
        for topic, settings in ((PLAIN, {}), (CHECKED, {"confluent.value.schema.validation": "true"})):
            observe.create(clusters.Cluster(server.subject.processes), topic, len(PARTITIONS), settings, replicas=1)
        for codec in CODECS:
            batch = _batch(codec, id, id)
            if client.produce_codes(CHECKED, _batch(codec, id, id + 1), [0]) != [INVALID_RECORD]:
                raise tools.Failed(f"{CHECKED} does not refuse an unknown id at the end of a batch ({codec})")
            turns = {topic: functools.partial(_write, server, client, topic, batch, plan.sizes.requests) for topic in (PLAIN, CHECKED)}
            take_turns(dict(turns), 1)  # warms up
            costs = take_turns(dict(turns), plan.sizes.turns)
            ratios = [ours / theirs for ours, theirs in zip(costs[CHECKED], costs[PLAIN], strict=True)]
            yield row(f"CPU per GB, {codec}", middle(costs[PLAIN], "s", 3))
            measured = f"{middle(costs[CHECKED], 's', 3)}; {middle(ratios, 'x', 2)}"
            yield row(f"CPU per GB, {codec}, with validation", measured, f"<= {RATIO_MAX} x", statistics.median(ratios) <= RATIO_MAX)


def _batch(codec: str, id: int, last_id: int) -> bytes:
    """Returns a batch of texts in Avro, which lz4 compresses to about 40 %."""
    chance = random.Random(0)
    words = [chance.randbytes(4).hex() for _ in range(500)]
    # The prefix has five bytes, and the length of the text two, in Avro's zigzag encoding.
    length = RECORD_BYTES - 7
    head = bytes([2 * length & 0x7F | 0x80, 2 * length >> 7])
    ids = [id] * (BATCH_RECORDS - 1) + [last_id]
    values = [b"\x00" + id.to_bytes(4) + head + " ".join(chance.choices(words, k=length // 8)).encode()[:length] for id in ids]
    return wire.batch_of([wire.record(delta, None, value) for delta, value in enumerate(values)], *CODECS[codec])


def _write(server: Server, client: wire.Client, topic: str, batch: bytes, requests: int) -> float:
    """Returns the CPU seconds of all threads of the broker per GB of values before compression."""
    before = probe.cpu_seconds(server.subject.pid)
    for _ in range(requests):
        if any(codes := client.produce_codes(topic, batch, PARTITIONS)):
            raise tools.Failed(f"{topic} refuses records with the errors {codes}")
    return (probe.cpu_seconds(server.subject.pid) - before) / (requests * len(PARTITIONS) * BATCH_RECORDS * RECORD_BYTES / 1e9)
