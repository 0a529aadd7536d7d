"""The time from a record's arrival from the source to its arrival from the target, under a steady load."""

import functools
import statistics
from collections.abc import Iterator

import subjects
import summaries
from clusters.load import p99
from samples import middle, take_turns

from .copiers import Copier, Mirror, both
from .plan import Plan, franz, memory_row, peak_bytes

TOPIC, CODEC = "steady", "lz4"
P99_MILLISECONDS_MAX = 100
#: The beginning of each window is not measured, because the clients connect then.
LEAD_SECONDS = 0.5


def measure(plan: Plan) -> Iterator[summaries.Row]:
    """Gives both copiers the same load in turn."""
    with both(plan, TOPIC, CODEC) as copiers:
        # A backlog and one window are for the compilers of the JVMs.
        franz("write", TOPIC, copiers[0].wait_complete(), source=plan.source.address, codec=CODEC, records=plan.sizes.records // 4)
        turns = {copier.name: functools.partial(_window, plan, copier) for copier in copiers}
        take_turns(dict(turns), 1)
        lags = take_turns(dict(turns), plan.sizes.repeats)
        medians = {name: middle([statistics.median(window) for window in own], "ms", 1) for name, own in lags.items()}
        yield summaries.Row(f"median lag at {plan.sizes.records_per_second:,} records a second", medians)
        tails = {name: p99([lag for window in own for lag in window]) for name, own in lags.items()}
        measured = {name: f"{tail:.1f} ms" for name, tail in tails.items()}
        yield summaries.Row("p99 of the lag", measured, f"< {P99_MILLISECONDS_MAX} ms", tails[Mirror.name] < P99_MILLISECONDS_MAX)
        yield memory_row({copier.name: peak_bytes(copier.target) for copier in copiers})


def _window(plan: Plan, copier: Copier) -> list[float]:
    """Lets the copier catch up, and then returns the lag of each record of one window in milliseconds."""
    rate = plan.sizes.records_per_second
    lead = int(LEAD_SECONDS * rate)
    copier.resume()
    starts = copier.wait_complete()
    subjects.flush_disk()
    records = lead + plan.sizes.window_seconds * rate
    seconds = franz("lag", TOPIC, starts, source=plan.source.address, target=copier.target.address, codec=CODEC, rate=rate, records=records)
    copier.wait_complete()
    copier.pause()
    return [1000 * lag for lag in seconds[lead:]]
