"""Compares the spans that the Collector's receiver decodes with what the broker reports."""

import collections
import contextlib
import json
import pathlib
import subprocess
import sys
import typing
from collections.abc import Iterator

from confluent_kafka import Producer  # type: ignore[import-not-found]
from driver import brokers, cluster, observe
from driver.checks import require
from driver.options import Options

from .suites import RECEIVER

Span = dict[str, typing.Any]

TOPIC, VALUE, TOKEN = "orders", b"the value of a record", "token-of-the-receiver"


class Receiver:
    """The process of the receiver, and the spans that it has printed."""

    def __init__(self, address: str, file: pathlib.Path) -> None:
        self.address, self.file = address, file

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        with self.file.open("a") as out, subprocess.Popen([RECEIVER, self.address, f"Bearer {TOKEN}"], stdout=out) as child:
            try:
                yield
            finally:
                child.kill()

    def spans(self) -> list[Span]:
        """Returns the complete lines so far."""
        return [json.loads(line) for line in self.file.read_text().split("\n")[:-1]]

    def produces(self, client: str) -> list[Span]:
        """Returns the spans of this client's Produce requests."""
        return [it for it in self.spans() if it["name"] == "Produce" and it["attributes"].get("messaging.client.id") == client]

    def stages(self, root: Span) -> list[Span]:
        """Returns the children of a span, once the last of them is printed."""

        def complete() -> list[Span]:
            children = [it for it in self.spans() if (it["trace"], it["parent"]) == (root["trace"], root["id"])]
            return children if children and children[-1]["end_ns"] == root["end_ns"] else []

        return observe.until(f"the stages of {root} reach its end", complete)


def produce(broker: brokers.Ailurus, client: str, value: bytes = VALUE) -> None:
    """Sends one record in one request."""
    producer = Producer({"bootstrap.servers": broker.address, "client.id": client, "log_level": 0})
    producer.produce(TOPIC, value, partition=1)
    require(producer.flush(60) == 0, f"the record of {client} was not acknowledged")


def check_a_sample(broker: brokers.Ailurus, receiver: Receiver) -> None:
    produce(broker, "café")
    root = observe.until("a span of the request", lambda: receiver.produces("café"))[-1]
    attributes, stages = root["attributes"], receiver.stages(root)
    expected = {"messaging.destination.name": TOPIC, "messaging.destination.partition.id": "1", "enduser.id": "User:ANONYMOUS"}
    require(expected.items() <= attributes.items() and (root["kind"], root["parent"]) == ("Server", ""), f"the span is {root}")
    require(root["resource"]["service.name"] == "ailurus" and root["resource"]["ailurus.broker"] == 1, f"the span is {root}")
    reported = broker.ask("cluster", "slow-requests", "--sampled", "--topic", TOPIC)["requests"]
    request = next(it for it in reported if it["start_us"] * 1000 == root["start_ns"] and it["api"] == "Produce")
    exported = [(it["name"], it["start_ns"] - root["start_ns"], it["end_ns"] - it["start_ns"]) for it in stages]
    wanted = [(it["stage"], it["offset_us"] * 1000, it["duration_us"] * 1000) for it in request["stages"]]
    require(exported == wanted[: len(exported)] and len(exported) > 1, f"the stages are {exported} instead of {wanted}")
    require(attributes["ailurus.delay_us"] == request["delay_us"], f"the span is {root}, and the request {request}")


def check_a_quota(broker: brokers.Ailurus, receiver: Receiver) -> None:
    broker.ask("quota", "set", "--client-id", "greedy", "producer_byte_rate=20KiB")

    def is_named() -> bool:
        produce(broker, "greedy", bytes(100_000))
        return any(it["attributes"]["ailurus.slow"] and it["attributes"]["ailurus.cause"] == "quota" for it in receiver.produces("greedy"))

    observe.until("a slow span names the quota", is_named, interval=0.5)


def check_no_repeats(broker: brokers.Ailurus, roots: list[Span]) -> None:
    """Checks that no request has more than one span. Two requests can have equal spans, because
    a client begins each connection with the same ones, and the ends are whole milliseconds.
    """
    reported = broker.ask("cluster", "slow-requests", "--sampled", "--count", 1000)["requests"]
    recorded = collections.Counter((it["api"], it["start_us"], it["duration_us"], it["shard"], it["correlation_id"]) for it in reported)
    exported = collections.Counter(
        (it["name"], it["start_ns"] // 1000, (it["end_ns"] - it["start_ns"]) // 1000, it["attributes"]["ailurus.shard"], it["attributes"]["ailurus.correlation_id"])
        for it in roots
    )
    require(bool(exported & recorded), f"no span of {list(exported)} is among the requests {list(recorded)}")
    for request, count in exported.items():
        is_explained = request[0] in ("ApiVersions", "Metadata") and count <= recorded[request]
        require(count == 1 or is_explained, f"{request} was sent {count} times, and recorded {recorded[request]} times")


def main(options: Options) -> None:
    address = f"127.0.0.1:{brokers.free_port()}"
    settings = {
        "slow.request.sample.interval": "1",
        "slow.request.otlp.endpoint": f"http://{address}",
        "slow.request.otlp.headers": f"Authorization=Bearer%20{TOKEN}",
        "slow.request.otlp.interval.ms": "100",
    }
    broker = brokers.Ailurus(options.bin, cluster.Wish("spans", settings), options.shards, sys.stdout)
    receiver = Receiver(address, broker.folder / "spans.jsonl")
    with brokers.started(broker):
        broker.ask("topic", "create", TOPIC, "--partitions", 2)
        produce(broker, "early")
        observe.until("the broker logs that the receiver is down", lambda: "cannot send spans" in broker.log.read_text())
        with receiver.running():
            observe.until("the request from before the receiver's start", lambda: receiver.produces("early"))
            check_a_sample(broker, receiver)
            check_a_quota(broker, receiver)
        roots = [it for it in receiver.spans() if not it["parent"]]
        check_no_repeats(broker, roots)
        require(VALUE.decode() not in receiver.file.read_text(), "a span has the value of a record")
        require(TOKEN not in broker.log.read_text(), "the broker has logged the header")
        print(f"result: {len(roots)} requests")
