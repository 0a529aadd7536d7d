"""The failover with tens of thousands of idle partitions."""

import argparse
import contextlib
import functools
import time
from collections.abc import Callable, Iterator

from driver import observe, tools, wire
from driver.cluster import Cluster

from .load import Line

#: The last number is the highest default of `max.partitions` in a cluster.
COUNTS = [20_000, 30_000, 50_000, 100_000]
#: The memory for which that is the default.
SETTINGS = {"memory.bytes": str(6 << 30)}
#: The goal is 15 s for 50,000 partitions, and less in proportion for fewer.
PARTITIONS_PER_SECOND = 50_000 / 15
#: Partitions of one topic, so that no request for metadata has all of them.
TOPIC_PARTITIONS_MAX = 5000
#: A cluster that has not recovered after this time counts as one that does not recover.
RECOVERY_SECONDS_MAX = 120
#: Pause between two looks at the cluster, which take CPU time from the brokers.
LOOK_SECONDS = 0.2
IDLE_SECONDS = 10


def wide_failover(cluster: Cluster, options: argparse.Namespace) -> Iterator[Line]:
    """Grows the cluster to each number of partitions, and kills the next broker there."""
    topics: dict[str, int] = {}
    for turn, count in enumerate(sorted(options.partitions or COUNTS)):
        while (missing := count - sum(topics.values())) > 0:
            name = f"t{len(topics)}"
            topics[name] = min(missing, TOPIC_PARTITIONS_MAX)
            observe.create(cluster, name, topics[name])
        time.sleep(IDLE_SECONDS)  # until the work for the new partitions has ended
        killed = turn % len(cluster.members) + 1
        cluster.members[killed].kill()
        led = seconds_until(functools.partial(_all_led, cluster, topics, killed))
        cluster.start([killed])
        whole = seconds_until(lambda: observe.is_whole(cluster, "t0"), interval=1)
        limit = count / PARTITIONS_PER_SECOND
        what = f"SIGKILL of a broker with {count:,} partitions x 3, until each has a leader"
        measured = f"{seconds_text(led)}; all replicas in sync {seconds_text(whole)} after its restart"
        yield Line(what, measured, f"<= {limit:.3g} s", led is not None and whole is not None and led <= limit)
        if whole is None:
            raise tools.Failed(f"the cluster with {count:,} partitions has not recovered")


def _all_led(cluster: Cluster, topics: dict[str, int], killed: int) -> bool:
    """Returns whether each remaining broker names a remaining broker as the leader of each partition."""
    alive = cluster.members.keys() - {killed}
    for id in alive:
        try:
            with contextlib.closing(wire.Client(cluster.members[id].address, RECOVERY_SECONDS_MAX)) as client:
                if any(sum(leader in alive for leader in client.leaders(name)) < count for name, count in topics.items()):
                    return False
        except TimeoutError:
            return False
    return True


def seconds_until(condition: Callable[[], bool], interval: float = LOOK_SECONDS) -> float | None:
    """Returns the seconds until `condition` holds, or None after `RECOVERY_SECONDS_MAX`."""
    begun = time.monotonic()
    try:
        observe.until("the cluster recovers", condition, RECOVERY_SECONDS_MAX, interval)
    except tools.Failed:
        if time.monotonic() - begun < RECOVERY_SECONDS_MAX:  # the condition has failed, not the wait
            raise
        return None
    return time.monotonic() - begun


def seconds_text(seconds: float | None) -> str:
    return f"more than {RECOVERY_SECONDS_MAX} s" if seconds is None else f"{seconds:.1f} s"
