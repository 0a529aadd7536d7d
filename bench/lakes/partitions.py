"""The memory of a broker that fills a table from many partitions."""

import contextlib
import dataclasses
from collections.abc import Iterator

import probe
import subjects
import summaries
from driver import wire
from samples import MEBIBYTE, row

from .plan import WITH_TABLE, Plan, one_broker, send

TOPIC = "wide"
SETUP = dataclasses.replace(subjects.ONE_AND_ONE, memory_bytes=256 * MEBIBYTE)
BATCH_RECORDS, REQUEST_PARTITIONS = 10, 10
#: The number of different batches. It is a prime, so that each partition gets all of them in turn.
BATCHES = 397


def measure(plan: Plan) -> Iterator[summaries.Row]:
    """Writes to all partitions as fast as the broker accepts."""
    count = plan.sizes.partitions
    with one_broker(plan, "partitions", SETUP) as broker, contextlib.closing(wire.Client(broker.subject.address)) as client:
        broker.create(TOPIC, count, WITH_TABLE)
        batches = broker.batches(BATCHES, BATCH_RECORDS)
        # The partitions of a request get the same batch. They are far apart, and so are their rows.
        stride = count // REQUEST_PARTITIONS
        for request in range(stride * plan.sizes.partition_records // BATCH_RECORDS):
            send(client, TOPIC, batches[request % BATCHES], range(request % stride, count, stride))
        broker.wait_covered(TOPIC, count * plan.sizes.partition_records)
        broker.verify(TOPIC, count * plan.sizes.partition_records)
        peak = probe.memory_bytes(broker.subject.pid, "VmHWM")
    goal = f"<= {SETUP.memory_bytes // MEBIBYTE} MiB"
    yield row(f"peak of the resident memory with {count:,} partitions", f"{peak / MEBIBYTE:.0f} MiB", goal, peak <= SETUP.memory_bytes)
