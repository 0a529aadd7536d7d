"""The memory and the CPU time of a console that nobody has opened."""

import contextlib
import pathlib
import statistics
import time
from collections.abc import Iterator

import probe
import subjects
import summaries
from driver import cluster as clusters
from driver import tools
from samples import MEBIBYTE, middle, row

from .plan import Plan
from .population import populate

MEBIBYTES_MAX = 2
#: Less CPU time than this share of a core counts as not measurable. It is the resolution of `top`.
CPU_PERCENT_MAX = 0.1


def measure(plan: Plan) -> Iterator[summaries.Row]:
    """Runs single brokers with and without the console side by side, in one window."""
    without = tools.output(plan.baseline, "--version").strip() if plan.baseline else "console.mode=off"
    kinds = [(plan.program, {}), (plan.baseline, {}) if plan.baseline else (plan.program, {"console.mode": "off"})]
    with contextlib.ExitStack() as stack:
        pids = [_start(stack, plan, number, program, settings) for number, (program, settings) in enumerate(kinds * plan.sizes.repeats)]
        time.sleep(plan.sizes.settle_seconds)
        begun, before = time.monotonic(), [probe.cpu_seconds(pid) for pid in pids]
        time.sleep(plan.sizes.idle_seconds)
        cpu = [100 * (probe.cpu_seconds(pid) - seconds) / (time.monotonic() - begun) for pid, seconds in zip(pids, before, strict=True)]
        resident, anonymous = ([probe.memory_bytes(pid, field) / MEBIBYTE for pid in pids] for field in ("VmRSS", "RssAnon"))

    def compare(what: str, values: list[float], unit: str, digits: int, limit: float | None) -> summaries.Row:
        ours, theirs = values[0::2], values[1::2]
        more = statistics.median(ours) - statistics.median(theirs)
        measured = f"{more:+.{digits}f} {unit}: {middle(ours, '', digits)} against {middle(theirs, '', digits)}"
        if limit is None:
            return row(what, measured)
        # The samplers also run with console.mode=off, so that difference is only a lower bound.
        is_decided = plan.baseline is not None or more >= limit
        return row(what, measured, f"< {limit} {unit} more", more < limit if is_decided else None)

    yield compare(f"resident memory, against `{without}`", resident, "MiB", 2, MEBIBYTES_MAX)
    yield compare("the same without the pages of the program's file", anonymous, "MiB", 2, None)
    yield compare("CPU, as a share of a core", cpu, "%", 3, CPU_PERCENT_MAX)


def _start(stack: contextlib.ExitStack, plan: Plan, number: int, program: pathlib.Path, settings: dict[str, str]) -> int:
    """Starts and fills a broker with one shard, and returns its process id. `stack` stops it."""
    broker = subjects.Ailurus(program, clusters.Wish(f"bench-console-idle-{number}", settings), 1, plan.log)
    populate(stack.enter_context(clusters.started(clusters.Cluster([broker]))), plan.sizes.idle_topics)
    assert broker.child is not None, "the broker was started"
    return broker.child.pid
