"""A quota must slow down the user who has it, and only this user."""

import contextlib
import time
import typing

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AclOperation, ResourceType

from driver import observe, scenarios, secure, tools
from secured import Secured

USER = TOPIC = "quentin"
BYTES_PER_SECOND = 100_000
#: The brokers measure rates over so many seconds, which limits the size of a burst.
WINDOWS = 2
SETTINGS = {"quota.window.num": str(WINDOWS)}
RECORD_BYTES, RECORDS = 10_000, 50
#: After a burst and a last record, whose delay nobody waits for, the other records need this time.
SECONDS_MIN = (RECORDS - 1) * RECORD_BYTES / BYTES_PER_SECOND - WINDOWS - 0.5

Transfer = typing.Callable[[dict[str, object]], None]


def check(secured: Secured) -> str:
    broker = secured.cluster.address
    secure.allow(secured.cluster, [(USER, AclOperation.ALL, type, USER) for type in (ResourceType.TOPIC, ResourceType.GROUP)])
    rates = [f"{kind}_byte_rate={BYTES_PER_SECOND}" for kind in ("producer", "consumer")]
    tools.output(secured.options.bin, "quota", "set", "--user", USER, *rates, "--bootstrap", broker)
    # Brokers that know the topic also know the quota.
    scenarios.create(secured.cluster, TOPIC, 1)
    times = []
    for verb, transfer in {"writes": _write, "reads": _read}.items():
        if (throttled := _measure(secured, "admin", transfer)[1]) > 0:
            raise tools.Failed(f"a user without a quota is throttled for {throttled} s when it {verb}")
        seconds, throttled = _measure(secured, USER, transfer)
        if seconds < SECONDS_MIN or throttled == 0:
            raise tools.Failed(f"{USER} {verb} in {seconds:.1f} s instead of at least {SECONDS_MIN} s, and is told to wait {throttled} s")
        times.append(f"{verb} in {seconds:.1f} s")
    if not secured.options.oracle:
        explained = secured.cluster.members[1].ask("quota", "explain")
        if not any(USER in row["client"] and row["quota"] == "consumer_byte_rate" for row in explained):
            raise tools.Failed(f"`quota explain` does not name {USER}: {explained}")
    return f"with {BYTES_PER_SECOND // 1000} kB/s, a user {' and '.join(times)} ({RECORDS * RECORD_BYTES // 1000} kB)"


def _measure(secured: Secured, user: str, transfer: Transfer) -> tuple[float, float]:
    """Returns the duration of a transfer, and the sum of the throttle times in its responses.
    librdkafka reports these times but does not wait, so only the broker can slow it down.
    """
    throttles, started = [], time.monotonic()
    transfer(secured.librdkafka("SCRAM", user) | {"throttle_cb": throttles.append})
    return time.monotonic() - started, sum(throttle.throttle_time for throttle in throttles)


def _write(settings: dict[str, object]) -> None:
    producer, errors = Producer(settings | {"batch.num.messages": 1, "max.in.flight": 1}), []
    for _ in range(RECORDS):
        producer.produce(TOPIC, bytes(RECORD_BYTES), on_delivery=lambda error, _: errors.append(error))
    if producer.flush(60) or any(errors):
        raise tools.Failed(f"not all records are written: {set(map(str, errors))}")


def _read(settings: dict[str, object]) -> None:
    records = []
    settings = settings | {"group.id": USER, "enable.auto.commit": False, "max.partition.fetch.bytes": RECORD_BYTES}
    with contextlib.closing(Consumer(settings)) as consumer:
        consumer.assign([TopicPartition(TOPIC, 0, 0)])
        observe.until("all records are read", lambda: records.extend(consumer.consume(RECORDS, 0.05)) or len(records) >= RECORDS, interval=0)
