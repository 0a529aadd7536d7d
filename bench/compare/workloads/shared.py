"""Measures the cost of calls between two shards, with a fixed load of 5 MB/s that is not pinned to
a CPU.

This is the load of `latency` at its lowest rate. At higher rates, broker and load generator use both cores
completely, and the latency is that of a growing queue. *ailurus* is one node and forwards requests
to the shard that owns a partition. *ailurus-direct* (`shard.direct=true`) shows each shard as a
separate node. `--cost` measures only the class `cached`. Kafka is never measured in the class `flushed`, where it does not
sustain this load.
"""

import dataclasses

from bench import COST_COLUMNS, Bench, Row, measured_alone
from goals import Goal, bounded, cost, cpu_ratios, latency, of_best, stated
from subjects import D, R, TWO_SHARED, Subject

from .w1_latency import shape

NAME = "shared"
ABOUT = "two shards, load unpinned at 5 MB/s: CPU per GB, calls between shards, `shard.direct`"
MINUTES = 4
IS_COST = True
COLUMNS = {
    **COST_COLUMNS,
    "crossings_per_record": "crossings per record",
    "publish_p50_ms": "publish p50 ms",
    "publish_p99_ms": "p99",
    "e2e_p99_ms": "end to end p99 ms",
    "shard_migrations": "migrations of shard threads",
    "switches_per_s": "switches/s",
    "flushes_per_s": "flushes/s",
    "rejected_responses": "responses rejected",
}
RATE_MB = 5


def measure(bench: Bench) -> None:
    load = dataclasses.replace(shape(bench, RATE_MB), warmup=1, duration=bench.pick(4, 1))

    def once(subject: Subject, klass: str, repeat: int) -> None:
        found = measured_alone(bench, subject, klass, load)
        switches = found["switches_voluntary"] + found["switches_involuntary"]
        found["switches_per_s"] = round(switches / found["seconds"])
        if "crossings" in found:
            found["crossings_per_record"] = round(found["crossings"] / max(1, found["acknowledged"]), 5)
        bench.keep(NAME, subject, klass, f"{RATE_MB} MB/s", repeat, found)

    ours = (R,) if bench.options.cost else (D, R)
    entrants = {"ailurus": ours, "ailurus-direct": ours, "kafka": (R,), "krabka": (R,)}
    bench.side_by_side(NAME, entrants, TWO_SHARED, bench.warm_with_requests, once)


def goals(rows: list[Row]) -> list[Goal]:
    found = [
        *cpu_ratios(rows, "shared: CPU per GB of small requests on two shards, cached, against Kafka", R, ["kafka"], 1 / 2),
        bounded("shard-direct: calls between shards per record with `shard.direct`", cost(rows, "crossings_per_record", subject="ailurus-direct"), 0),
    ]
    # These values have no limit. They help to choose the default mode.
    for title, key, kind in (("CPU per GB", "cpu_s_per_gb", cost), ("end to end p99", "e2e_p99_ms", latency)):
        for klass in sorted({row["class"] for row in rows}):
            direct, hop = (of_best(rows, key, [name], klass, kind) for name in ("ailurus-direct", "ailurus"))
            found.append(stated(f"shard-direct: {title} beside hop mode, {klass}", direct, hop))
    return found
