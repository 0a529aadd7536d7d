"""The time of `ailurus apply` for many topics."""

import json
import pathlib
import statistics
import tempfile
import time
from collections.abc import Iterator

import summaries
from driver import tools
from samples import middle, row

from .plan import Plan

SECONDS_MAX = 5
#: What each run does, and the retention in its file.
RUNS = {"creates": "1d", "finds no change in": "1d", "changes a setting of": "2d"}


def measure(plan: Plan) -> Iterator[summaries.Row]:
    """Applies three files in turn to each of several new clusters."""
    count, repeats = (10, 1) if plan.is_quick else (1000, 3)
    for brokers, where in ((1, "one broker"), (3, "three brokers and replicas")):
        times = [_apply_all(plan, brokers, count) for _ in range(repeats)]
        for what, seconds in zip(RUNS, zip(*times, strict=True), strict=True):
            yield row(f"{what} {count:,} topics; {where}", middle(seconds, "s", 2), f"<= {SECONDS_MAX} s", statistics.median(seconds) <= SECONDS_MAX)


def _apply_all(plan: Plan, brokers: int, count: int) -> list[float]:
    seconds = []
    with plan.cluster(brokers, {}) as cluster, tempfile.TemporaryDirectory() as folder:
        file = pathlib.Path(folder) / "topics.yaml"
        for retention in RUNS.values():
            topic = {"partitions": 1, "replicas": brokers, "settings": {"retention.ms": retention}}
            file.write_text("topics:\n" + "".join(f"  - {json.dumps(topic | {'name': f'topic-{it}'})}\n" for it in range(count)))
            command = [plan.program, "apply", "--file", file, "--bootstrap", cluster.bootstrap]
            begun = time.monotonic()
            tools.output(*command)
            seconds.append(time.monotonic() - begun)
        # This fails if the cluster differs from the file.
        tools.output(*command, "--dry-run")
    return seconds
