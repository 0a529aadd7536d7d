"""The time in which a new broker takes over a topic that is mostly in the store."""

import time
from collections.abc import Iterator

import subjects
import summaries
from driver import cluster as clusters
from driver import observe, stores, tools
from samples import row

from .plan import (
    NOT_LOCAL,
    PROMPT,
    RECORD_BYTES,
    TIERED,
    Plan,
    SlowStore,
    franz,
    wait_not_local,
)

PLAIN, REMOTE, PARTITIONS = "plain", "remote", 4
UPLOADED_PERCENT = 95
TIME_SHARE_MAX = 0.1


def measure(plan: Plan) -> Iterator[summaries.Row]:
    """Fills two topics on the first of three brokers, and moves one after the other to a fourth."""
    store, records = SlowStore(), plan.sizes.moved_records
    wish = clusters.Wish("bench-tiered-join", PROMPT | {"remote.storage.url": store.url, "balance.enable": "false"})
    cluster = clusters.of_ailurus(plan.program, wish, ["127.0.0.1"] * 3, 1, plan.log, subjects.Ailurus)
    with stores.started(store), clusters.started(cluster):
        for topic, settings in ((PLAIN, {}), (REMOTE, TIERED | NOT_LOCAL)):
            observe.create(cluster, topic, PARTITIONS, settings, replicas=1)
            _move(plan, cluster, topic, 1)
        uploaded = records * UPLOADED_PERCENT // 100
        franz(cluster, "write", REMOTE, records=uploaded)
        wait_not_local(cluster, REMOTE, PARTITIONS)
        paused = ["--set", "remote.log.copy.disable=true", "--set", "local.retention.bytes=-2"]
        tools.output(plan.program, "config", "alter", "topic", REMOTE, *paused, "--bootstrap", cluster.address)
        franz(cluster, "write", REMOTE, records=records - uploaded)
        franz(cluster, "write", PLAIN, records=records)
        new = clusters.add_ailurus(cluster, wish.name, plan.log)
        cluster.start([new])
        cluster.wait_formed()
        remote, plain = (_move(plan, cluster, topic, new) for topic in (REMOTE, PLAIN))
    yield row(f"a new broker takes over {records * RECORD_BYTES / 1e9:g} GB without tiering", f"{plain:.2f} s")
    yield row(f"the same with {UPLOADED_PERCENT} % uploaded", f"{remote:.2f} s; {remote / plain:.2f} x", f"<= {TIME_SHARE_MAX} x", remote / plain <= TIME_SHARE_MAX)


def _move(plan: Plan, cluster: clusters.Cluster, topic: str, broker: int) -> float:
    """Returns the seconds until the broker is the leader and the only replica of all partitions."""
    admin = observe.admin(cluster.bootstrap)

    def is_moved() -> bool:
        partitions = admin.list_topics(topic, timeout=5).topics[topic].partitions.values()
        return all(partition.replicas == [broker] and partition.leader == broker for partition in partitions)

    subjects.flush_disk()
    begun = time.monotonic()
    tools.output(plan.program, "partition", "move", topic, "--to", broker, "--bootstrap", cluster.address)
    observe.until(f"{topic} is on broker {broker}", is_moved, seconds=900, interval=0.02)
    return time.monotonic() - begun
