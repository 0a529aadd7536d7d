"""Scenarios for the registry, tiered storage, mirrors and tables."""

import contextlib
import json
import typing
from collections.abc import Callable

from driver import brokers, checks, tools
from lakes.plan import total
from registries.plan import Connection

from .client import DEADLINE_SECONDS
from .trial import Trial, until, wait_drained


class Data(typing.NamedTuple):
    """Topics, the partitions of each topic, and the records of each partition."""

    topics: list[str]
    partitions: int
    records: int


#: The ways in which the data of a service can grow.
SHAPES: dict[str, Callable[[Trial], Data]] = {
    "topics": lambda trial: Data(trial.names("data"), 1, 10),
    "partitions": lambda trial: Data(["data"], trial.size, 10),
    "records": lambda trial: Data(["data"], 1, trial.size),
}


def subjects(trial: Trial) -> None:
    """Manages subjects with one version each."""
    _schemas(trial, [(it, 1) for it in trial.names("subject")])


def versions(trial: Trial) -> None:
    """Manages the versions of one subject."""
    _schemas(trial, [("subject", 1 + it) for it in range(trial.size)])


def _schemas(trial: Trial, entries: list[tuple[str, int]]) -> None:
    port, paths = brokers.free_port(), [f"/subjects/{subject}/versions/{version}" for subject, version in entries]
    broker = trial.start({"registry.listener": f"127.0.0.1:{port}"}).broker
    _get(port, "/subjects")
    with trial.measure("register"), contextlib.closing(Connection(port)) as registry:
        for number, (subject, _) in enumerate(entries):
            registry.register(subject, {"type": "record", "name": "Event", "fields": [{"name": f"field{number}", "type": "long", "default": 0}]})
    with trial.measure("restart after a kill"):
        trial.restart(broker)
        _get(port, paths[-1])
    with trial.measure("read"), contextlib.closing(Connection(port)) as registry:
        for path in paths:
            registry.call("GET", path)
    with trial.measure("delete for good"), contextlib.closing(Connection(port)) as registry:
        for path in paths:
            registry.call("DELETE", path)
            registry.call("DELETE", f"{path}?permanent=true")
    checks.require_equal("the remaining subjects", _get(port, "/subjects?deleted=true"), [])


def tier(shape: str, trial: Trial) -> None:
    """Uploads topics to a folder, and restores them on an empty disk."""
    client, data = trial.start({"remote.storage.url": trial.folder().as_uri()}), SHAPES[shape](trial)
    client.create(data.topics, data.partitions)
    client.fill(*data)
    wait_drained(client.broker)
    with trial.measure("upload"):
        client.configure(data.topics, "remote.storage.enable", "true")
        trial.command(client.broker, "storage", "upload")
    client = trial.restart(client.broker, loses_disk=True)
    with trial.measure("restore"):
        trial.command(client.broker, "storage", "restore", "--yes", "--force")
        client.require_ends(*data)
    with trial.measure("verify"):
        trial.command(client.broker, "storage", "verify")


def mirror(shape: str, trial: Trial) -> None:
    """Moves topics from one broker to another one. Both brokers are measured."""
    source, target, data = trial.start(), trial.start(), SHAPES[shape](trial)
    source.create(data.topics, data.partitions)
    source.fill(*data)
    wait_drained(source.broker)
    with trial.measure("copy"):
        trial.command(target.broker, "mirror", "create", "old", "--from", source.broker.address, "--topics", "data*")
        until("the mirror has all records", lambda: target.ends(data.topics, data.partitions) == {data.records})
        wait_drained(target.broker)
    with trial.measure("verify"):
        trial.command(target.broker, "mirror", "verify", "old")
    with trial.measure("promote"):
        trial.command(target.broker, "mirror", "promote", "old", "--yes")


def table(shape: str, trial: Trial) -> None:
    """Turns topics that have records into tables."""
    port, data = brokers.free_port(), SHAPES[shape](trial)
    client = trial.start({"iceberg.storage.url": trial.folder().as_uri(), "iceberg.listener": f"127.0.0.1:{port}"})
    client.create(data.topics, data.partitions, {"iceberg.target.lag.ms": "2000"})
    client.fill(*data)
    wait_drained(client.broker)

    def wait_covered(topic: str) -> None:
        path = f"/v1/namespaces/kafka/tables/{topic}"
        until(f"the table of {topic} has all rows", lambda: total(_get(port, path)["metadata"], "records") == data.partitions * data.records)

    with trial.measure("backfill"):
        client.configure(data.topics, "iceberg.mode", "raw")
        for topic in data.topics:
            wait_covered(topic)


def _get(port: int, path: str) -> typing.Any:
    """Repeats a GET until the broker serves it, and returns the parsed response."""

    def attempt() -> typing.Any:
        with contextlib.closing(Connection(port)) as connection:
            return json.loads(connection.call("GET", path))

    return checks.eventually(attempt, DEADLINE_SECONDS, 0.5, tolerated=(ConnectionRefusedError, tools.Failed))
