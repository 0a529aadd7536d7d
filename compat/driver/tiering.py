"""The store and the settings with which the topic of compat/faults is tiered, and checks of tiered topics."""

import contextlib
import json
import pathlib

from . import observe, stores, tools, wire
from .cluster import Cluster

#: The clients fill a segment in about a second, so a broker that was away finds its log's end only
#: in the store.
TOPIC_SETTINGS = {"remote.storage.enable": "true", "retention.ms": "-1", "local.retention.bytes": "1", "segment.bytes": "4096"}


def create_store(host: str) -> stores.Store:
    """Returns MinIO at an address in the test's own network, and sets dummy credentials for it."""
    stores.use_test_credentials()
    return stores.Minio(host)


def broker_settings(store: stores.Store) -> dict[str, str]:
    """Returns settings with which uploads, local deletions and sweeps happen during each fault."""
    intervals = ("remote.storage.upload.interval.ms", "remote.storage.sweep.interval.ms", "log.retention.check.interval.ms")
    return {"remote.storage.url": store.url, "log.remote.delete.delay.ms": "1000"} | dict.fromkeys(intervals, "300")


def until_only_remote(cluster: Cluster, topic: str, partitions: int) -> None:
    """Waits until all records so far have left the leaders' disks. Producers must be running."""

    def offsets(timestamp: int) -> dict[int, int]:
        found: dict[int, int] = {}
        for member in cluster.members.values():
            with contextlib.closing(wire.Client(member.address)) as client:
                found |= client.list_offsets(topic, partitions, timestamp)
        return found if len(found) == partitions else {}

    ends = observe.until("all leaders answer ListOffsets", lambda: offsets(wire.LATEST))

    def is_only_remote() -> bool:
        starts = offsets(wire.EARLIEST_LOCAL)
        return bool(starts) and all(starts[partition] >= end for partition, end in ends.items())

    try:
        observe.until(f"the local logs start at or after {ends}", is_only_remote, interval=0.2)
    except tools.Failed as failure:
        local, pending, latest = (offsets(it) for it in (wire.EARLIEST_LOCAL, wire.EARLIEST_PENDING, wire.LATEST))
        raise tools.Failed(f"{failure}; they start at {local}, are uploaded below {pending}, and end at {latest}") from None


def verify(program: pathlib.Path, cluster: Cluster, partitions: int) -> None:
    """Fails unless `ailurus storage verify` reads this many partitions, and finds no problem."""
    report = json.loads(tools.output(program, "storage", "verify", "--bootstrap", cluster.bootstrap, "--format", "json", timeout=600))
    if not report["sound"] or report["partitions"] != partitions or not report["bytes"]:
        raise tools.Failed(f"expected {partitions} sound partitions with records in the store, but found {report}")
    print(f"the store is sound: {report['bytes']} bytes in {report['objects']} objects")
