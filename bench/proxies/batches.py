"""The rate of binary batches through the HTTP proxy, against that of a Kafka client."""

import base64
import concurrent.futures
import contextlib
import dataclasses
import http.client
import json
import os
import pathlib
import statistics
import time
import typing
from collections.abc import Iterator

import subjects
import summaries
from driver import brokers, tools, wire
from driver import cluster as clusters
from samples import MEBIBYTE, middle, row, take_turns
from tiers.plan import RECORD_BYTES, SETUP, create, franz, offset_sum

TOPIC, PARTITIONS = "posted", 4
MEMORY_MIB = 256
CONNECTIONS, RECORDS_PER_REQUEST = 8, 500
SHARE_MIN = 1 / 3


@dataclasses.dataclass(frozen=True)
class Sizes:
    """The sizes of a run."""

    repeats: int = 3
    #: The records of one measurement, twice the memory of the broker. Each connection sends whole requests.
    records: int = 125 * CONNECTIONS * RECORDS_PER_REQUEST


QUICK = Sizes(repeats=1, records=2 * CONNECTIONS * RECORDS_PER_REQUEST)


def post(port: int, requests: int) -> None:
    """Sends requests over one connection, each after the response to the previous one."""
    # The call binds only this thread.
    os.sched_setaffinity(0, SETUP.load_cpus)
    value = base64.b64encode(bytes([7]) * RECORD_BYTES).decode()
    body = json.dumps({"records": [{"value": value}] * RECORDS_PER_REQUEST}).encode()
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
        for _ in range(requests):
            connection.request("POST", f"/topics/{TOPIC}", body, {"Content-Type": "application/vnd.kafka.binary.v2+json"})
            response = connection.getresponse()
            text = response.read()
            if text.count(b'"error":null') != RECORDS_PER_REQUEST:
                raise tools.Failed(f"the proxy has not stored all records: {response.status} {text[:300]!r}")


def flood_proxy(port: int, records: int) -> float:
    """Writes through the proxy as fast as possible, and returns the MB of values per second."""
    subjects.flush_disk()
    begun = time.monotonic()
    with concurrent.futures.ThreadPoolExecutor(CONNECTIONS) as pool:
        for sender in [pool.submit(post, port, records // CONNECTIONS // RECORDS_PER_REQUEST) for _ in range(CONNECTIONS)]:
            sender.result()
    return records * RECORD_BYTES / 1e6 / (time.monotonic() - begun)


def flood_native(broker: brokers.Broker, records: int) -> float:
    """Like `flood_proxy`, with a Kafka client."""
    subjects.flush_disk()
    seconds: float = franz(broker, "write", TOPIC, records=records)
    return records * RECORD_BYTES / 1e6 / seconds


def measure(program: pathlib.Path, sizes: Sizes, log: typing.TextIO) -> Iterator[summaries.Row]:
    """Lets both clients take turns at one broker."""
    port = brokers.free_port()
    settings = {"proxy.listener": f"127.0.0.1:{port}", "memory.bytes": str(MEMORY_MIB * MEBIBYTE)}
    broker = subjects.Ailurus(program, clusters.Wish("bench-proxy", settings), SETUP.shards, log)
    with subjects.running("ailurus", [broker], SETUP) as subject:
        create(subject, TOPIC, PARTITIONS, {})
        speeds = take_turns({"native": lambda: flood_native(broker, sizes.records), "proxy": lambda: flood_proxy(port, sizes.records)}, sizes.repeats)
        stored, peak = offset_sum(broker, TOPIC, PARTITIONS, wire.LATEST), subject.memory()["peak_resident_mib"]
    if stored != 2 * sizes.repeats * sizes.records:
        raise tools.Failed(f"the topic has {stored} records, and not {2 * sizes.repeats * sizes.records}")
    shares = [ours / theirs for ours, theirs in zip(speeds["proxy"], speeds["native"], strict=True)]
    measured = f"{middle(speeds['proxy'], 'MB/s', 0)}; {middle(shares, 'x', 2)}"
    yield row("a Kafka client", middle(speeds["native"], "MB/s", 0))
    yield row("binary batches over HTTP", measured, f">= {SHARE_MIN:.2f} x", statistics.median(shares) >= SHARE_MIN)
    yield row("peak of the resident memory", f"{peak} MiB", f"<= {MEMORY_MIB} MiB", peak <= MEMORY_MIB)
