"""Uses a broker with librdkafka, as an application does. The fields of `Task` come as JSON on standard input."""

import dataclasses
import json
import sys
import time
import typing

import confluent_kafka as kafka  # type: ignore[import-not-found]
from confluent_kafka import admin

SECONDS = 30
RECORDS = [f"record {number}".encode() for number in range(20)]


@dataclasses.dataclass(frozen=True)
class Task:
    """A client, and what it must find."""

    topic: str
    bootstrap: str
    #: The address of each broker in the metadata, by its id. An empty table is not compared.
    brokers: dict[str, str] = dataclasses.field(default_factory=dict)
    #: Properties of librdkafka.
    properties: dict[str, str] = dataclasses.field(default_factory=dict)
    cluster_id: str = ""
    #: Settings that the broker must describe with these values.
    settings: dict[str, str] = dataclasses.field(default_factory=dict)
    #: If set, the client must fail to write with an error that contains this text.
    error: str = ""
    #: Whether an earlier run has written the records.
    is_written: bool = False


def main() -> None:
    task = Task(**json.load(sys.stdin))
    config = {"bootstrap.servers": task.bootstrap, "broker.address.family": "v4", **task.properties}
    config |= {"reconnect.backoff.ms": "20", "reconnect.backoff.max.ms": "200", "retry.backoff.ms": "20"}
    if task.error:
        is_refused(task, config)
        return
    client = admin.AdminClient(config)
    metadata = complete_metadata(task, client)
    assert task.cluster_id in ("", metadata.cluster_id), f"the cluster has the id {metadata.cluster_id}"
    resource = admin.ConfigResource("broker", str(min(metadata.brokers)))
    if task.settings:
        described = client.describe_configs([resource])[resource].result(SECONDS)
        found = {name: described[name].value for name in task.settings}
        assert found == task.settings, f"the settings are {found}"
    if not task.is_written:
        client.create_topics([admin.NewTopic(task.topic, 3, len(metadata.brokers))])[task.topic].result(SECONDS)
        write(task.topic, config)
    read(task.topic, config)


def complete_metadata(task: Task, client: typing.Any) -> typing.Any:
    """Returns the metadata as soon as it has the expected brokers."""
    deadline = time.monotonic() + SECONDS
    while True:
        metadata = client.list_topics(timeout=SECONDS)
        found = {str(broker.id): f"{broker.host}:{broker.port}" for broker in metadata.brokers.values()}
        if found == task.brokers or not task.brokers:
            return metadata
        assert time.monotonic() < deadline, f"the brokers are {found}, and not {task.brokers}"
        time.sleep(0.05)


def write(topic: str, config: dict[str, str]) -> None:
    """Writes the records to all partitions in a transaction."""
    producer = kafka.Producer(config | {"transactional.id": topic})
    producer.init_transactions(SECONDS)
    producer.list_topics(topic, SECONDS)
    producer.begin_transaction()
    for number, record in enumerate(RECORDS):
        producer.produce(topic, record, partition=number % 3)
    producer.commit_transaction(SECONDS)


def read(topic: str, config: dict[str, str]) -> None:
    """Reads the records in a new group, and commits its offsets."""
    group = {"group.id": f"{topic}-{time.time_ns()}", "auto.offset.reset": "earliest", "enable.auto.commit": "false"}
    consumer = kafka.Consumer(config | group | {"fetch.wait.max.ms": "20"})
    consumer.subscribe([topic])
    found = [record.value() for record in consumer.consume(len(RECORDS), SECONDS)]
    assert sorted(found) == sorted(RECORDS), f"the topic has {found}"
    consumer.commit(asynchronous=False)
    consumer.close()


def is_refused(task: Task, config: dict[str, str]) -> None:
    errors: list[object] = []
    producer = kafka.Producer(config | {"error_cb": errors.append})
    producer.produce(task.topic, b"forbidden", on_delivery=lambda error, _: errors.append(error))
    deadline = time.monotonic() + SECONDS
    while task.error not in str(errors):
        assert None not in errors, "the broker has accepted the record"
        assert time.monotonic() < deadline, f"no error contains `{task.error}`: {errors}"
        producer.poll(0.05)
    producer.purge()


if __name__ == "__main__":
    main()
