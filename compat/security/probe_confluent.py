"""The probe of librdkafka. cases.py describes probes."""

import concurrent.futures
import contextlib
import json
import os
import pathlib
import sys
import time
import types

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer

PATIENCE = 60


def fail(error: KafkaError | None, *_: object) -> None:
    if error:
        raise KafkaException(error)


def settings(case: types.SimpleNamespace) -> dict[str, object]:
    def on_error(error: KafkaError) -> None:
        # This error only sums up the others.
        fail(None if error.code() == KafkaError._ALL_BROKERS_DOWN else error)

    found = {"bootstrap.servers": case.address, "security.protocol": case.protocol, "broker.address.family": "v4"}
    found |= {"ssl.ca.location": case.ca, "ssl.key.location": case.keystore, "ssl.certificate.location": case.keystore}
    found |= {"sasl.mechanism": case.mechanism, "sasl.username": case.user, "sasl.password": case.password}
    if case.token:
        found["oauth_cb"] = lambda _: (case.token, time.time() + 3600)
    return {name: value for name, value in found.items() if value} | {"error_cb": on_error, "log_level": 0}


def write(case: types.SimpleNamespace) -> None:
    own = {"transactional.id": case.transaction} if case.transaction else {"retries": 0} if case.pause_ms else {}
    producer = Producer(settings(case) | own)

    def to_each_partition() -> None:
        for partition in range(case.partitions):
            producer.produce(case.topic, case.name, partition=partition, on_delivery=fail)
        # `flush` would report an error of the connection only at the end of its time.
        deadline = time.monotonic() + PATIENCE
        while len(producer):
            if time.monotonic() > deadline:
                raise TimeoutError("records are not acknowledged")
            producer.poll(0.05)

    if case.transaction:
        producer.init_transactions(PATIENCE)
        producer.begin_transaction()
    to_each_partition()
    if case.transaction:
        producer.commit_transaction(PATIENCE)
    if case.pause_ms:
        time.sleep(case.pause_ms / 1000)
        to_each_partition()


def read(case: types.SimpleNamespace) -> None:
    missing, deadline = case.partitions * (2 if case.pause_ms else 1), time.monotonic() + PATIENCE
    with contextlib.closing(Consumer(settings(case) | {"group.id": case.group, "auto.offset.reset": "earliest"})) as consumer:
        consumer.subscribe([case.topic])
        while missing:
            if time.monotonic() > deadline:
                raise TimeoutError(f"{missing} records are missing")
            if (record := consumer.poll(0.2)) is not None:
                fail(record.error())
                missing -= record.value() == case.name.encode()


def outcome(case: types.SimpleNamespace) -> str:
    for step in (write, read):
        try:
            step(case)
        except (KafkaException, TimeoutError) as error:
            return f"{step.__name__}: {error}"
    return "ok"


if __name__ == "__main__":
    cases = [types.SimpleNamespace(**case) for case in json.loads(pathlib.Path(sys.argv[1]).read_text())]
    with concurrent.futures.ThreadPoolExecutor(len(cases)) as pool:
        print(json.dumps(dict(zip((case.name for case in cases), pool.map(outcome, cases)))), flush=True)
    # Failed producers still have threads, which can crash while the libraries clean up at the exit.
    os._exit(0)
