"""Three clients that read the committed records of a partition from an offset to its end."""

import contextlib
import time

import kafka  # type: ignore[import-untyped]
from driver import tools
from driver.checks import require

from .checks import DEADLINE_SECONDS
from .side import Partition, Record, Side


def read_with_confluent(side: Side, partition: Partition, start: int) -> list[Record]:
    return side.read([partition], start)[partition]


def read_with_kcat(side: Side, partition: Partition, start: int) -> list[Record]:
    """The keys and values must be text without spaces."""
    place = ["-b", side.cluster.bootstrap, "-t", partition.topic, "-p", partition.number, "-o", start]
    settings = ["-X", "check.crcs=true", "-X", "fetch.wait.max.ms=50", "-X", "auto.offset.reset=error"]
    rows = [line.split(" ") for line in tools.output("kcat", "-C", "-e", "-q", "-Z", *place, *settings, "-f", "%o %T %k %s\n").splitlines()]
    return [Record(int(offset), int(stamp), key.encode(), None if value == "NULL" else value.encode()) for offset, stamp, key, value in rows]


def read_with_kafka_python(side: Side, partition: Partition, start: int) -> list[Record]:
    """Its position must also pass the gaps and markers at the end."""
    end, place = side.bounds(partition).stable, kafka.TopicPartition(*partition)
    settings = {"isolation_level": "read_committed", "auto_offset_reset": "none", "fetch_max_wait_ms": 50}
    found, deadline = [], time.monotonic() + DEADLINE_SECONDS
    with contextlib.closing(kafka.KafkaConsumer(bootstrap_servers=side.cluster.address, **settings)) as consumer:
        consumer.assign([place])
        consumer.seek(place, start)
        while (position := consumer.position(place)) < end:
            require(time.monotonic() < deadline, f"kafka-python stays at offset {position} of {partition} in {side.name}, which ends at {end}")
            found += [Record(it.offset, it.timestamp, it.key, it.value) for it in consumer.poll(100).get(place, [])]
    return found


READERS = {"confluent-kafka": read_with_confluent, "kcat": read_with_kcat, "kafka-python": read_with_kafka_python}
