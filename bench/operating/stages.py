"""The CPU time that brokers need to measure the stages of requests."""

import concurrent.futures
import contextlib
import functools
import math
import statistics
import typing
from collections.abc import Iterator

import summaries
from driver import cluster as clusters
from driver import observe
from headline import load
from samples import row
from subjects import Subject

from .plan import Plan

PERCENT_MAX = 1
TOPICS = load.Topics(["load"], 100)


class _Brokers:
    """A cluster, with the attributes of a `Subject` that the load reads."""

    def __init__(self, cluster: clusters.Cluster) -> None:
        self.processes = list(cluster.members.values())
        self.pids = [member.child.pid for member in self.processes if member.child]


def measure(plan: Plan) -> Iterator[summaries.Row]:
    """Compares pairs of clusters that get the same load at the same time."""
    load.build(plan.log)
    repeats, seconds = (2, 1) if plan.is_quick else (12, 10)
    for brokers, rate in ((1, 20), (3, 5)):
        more = [_percent_more(plan, brokers, rate, seconds, is_first=repeat % 2 == 0) for repeat in range(repeats)]
        mean, error = statistics.mean(more), 2 * statistics.stdev(more) / math.sqrt(repeats)
        is_reached = None if abs(mean - PERCENT_MAX) < error else mean < PERCENT_MAX
        what = f"CPU time, against `slow.request.enable=false`; {'one broker' if brokers == 1 else 'three brokers'}, {rate} MB/s"
        yield row(what, f"{mean:+.1f} % ± {error:.1f}", f"< {PERCENT_MAX} % more", is_reached)


def _percent_more(plan: Plan, brokers: int, rate: int, seconds: int, is_first: bool) -> float:
    """Starts a pair. `is_first` tells whether the cluster that measures its requests starts first."""
    with contextlib.ExitStack() as stack:
        pair = {}
        for is_on in (is_first, not is_first):
            cluster = stack.enter_context(plan.cluster(brokers, {"slow.request.enable": str(is_on).lower()}))
            observe.create(cluster, TOPICS.names[0], TOPICS.partitions, replicas=brokers)
            pair[is_on] = typing.cast(Subject, _Brokers(cluster))
        with concurrent.futures.ThreadPoolExecutor(len(pair)) as pool:
            costs = dict(zip(pair, pool.map(functools.partial(_cpu_per_gb, rate, seconds), pair.values()), strict=True))
    return 100 * (costs[True] / costs[False] - 1)


def _cpu_per_gb(rate: int, seconds: int, subject: Subject) -> float:
    return load.produce(subject, TOPICS, 2, seconds, f"-rate={rate}")["cpu_s_per_gb"]
