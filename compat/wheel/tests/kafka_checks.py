"""Checks of a running broker, and of one that has ended."""

import pathlib
import time
from collections.abc import Callable

import confluent_kafka as kafka
from confluent_kafka import admin

SECONDS = 30


def round_trip(bootstrap: str, topic: str, replicas: int = 1, **properties: str) -> None:
    """Creates a topic, writes records to it, and reads them in a group."""
    config = {"bootstrap.servers": bootstrap, **{name.replace("_", "."): it for name, it in properties.items()}}
    client = admin.AdminClient(config)
    client.create_topics([admin.NewTopic(topic, 1, replicas)])[topic].result(SECONDS)
    values = [f"{topic} {number}".encode() for number in range(10)]
    producer = kafka.Producer(config)
    producer.list_topics(topic, SECONDS)
    for value in values:
        producer.produce(topic, value)
    assert producer.flush(SECONDS) == 0
    consumer = kafka.Consumer(config | {"group.id": topic, "auto.offset.reset": "earliest", "fetch.wait.max.ms": 10})
    consumer.subscribe([topic])
    read = [record.value() for record in consumer.consume(len(values), SECONDS)]
    consumer.close()
    assert read == values


def topics(bootstrap: str) -> set[str]:
    return set(admin.AdminClient({"bootstrap.servers": bootstrap}).list_topics(timeout=SECONDS).topics)


def setting(bootstrap: str, name: str) -> str:
    """Returns the value of a setting of the first broker."""
    client = admin.AdminClient({"bootstrap.servers": bootstrap})
    resource = admin.ConfigResource("broker", str(min(client.list_topics(timeout=SECONDS).brokers)))
    return client.describe_configs([resource])[resource].result(SECONDS)[name].value


def is_running(pid: int) -> bool:
    """Returns whether the process exists and is no zombie."""
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2][0] != "Z"
    except (FileNotFoundError, ProcessLookupError):
        return False


def wait_until(condition: Callable[[], object], what: str) -> None:
    deadline = time.monotonic() + SECONDS
    while not condition():
        assert time.monotonic() < deadline, f"after {SECONDS} s, this is still not so: {what}"
        time.sleep(0.01)
