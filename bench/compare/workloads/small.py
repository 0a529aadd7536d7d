"""A small load on cores that the broker shares with its clients, as on a laptop.

One producer writes 1,000 records/s of 100 B to one partition or to 16, and one consumer reads them.
Writes are cached. The goals use one partition: with several, librdkafka rejects many of Krabka's responses and
fetches again at once, so that Krabka's CPU time is not that of this load. *ailurus-one* has one
shard, and shows what the second shard costs.
"""

from bench import MEMORY_COLUMNS, Bench, Row, cpu_per, measured_alone, of
from clients import Shape
from goals import Goal, cpu_ratios, latency, of_best, quotient, stated
from subjects import PEERS, R, TWO_SHARED, Subject

NAME = "small"
ABOUT = "1,000 records/s of 100 B, with the clients on the same cores"
MINUTES = 4
IS_COST = True
#: The CPU times of a window in percent of one core.
SHARES = {"cpu_percent": "broker CPU % of a core", "without_load_percent": "machine without load", "machine_percent": "machine"}
COLUMNS = {
    "e2e_p50_ms": "end to end p50 ms",
    "e2e_p99_ms": "p99",
    "e2e_p999_ms": "p99.9",
    **SHARES,
    "switches_per_s": "switches/s",
    "lost": "lost",
    "rejected_responses": "responses rejected",
    **MEMORY_COLUMNS,
}
ONE, SEVERAL = "1 partition", "16 partitions"


def measure(bench: Bench) -> None:
    def once(subject: Subject, klass: str, repeat: int) -> None:
        for case, partitions in ((ONE, 1), (SEVERAL, 16)):
            shape = Shape(partitions, producers=1, consumers=1, rate=1000, size=100, warmup=1, duration=bench.pick(4, 1))
            found = measured_alone(bench, subject, klass, shape)
            found |= cpu_per(found, found["seconds"] / 100, SHARES)
            found["switches_per_s"] = round((found["switches_voluntary"] + found["switches_involuntary"]) / found["seconds"])
            bench.keep(NAME, subject, klass, case, repeat, {**found, "said_CPU_%": found["cpu_percent"]})

    bench.side_by_side(NAME, dict.fromkeys(("ailurus", "ailurus-one", *PEERS[R]), (R,)), TWO_SHARED, bench.warm_with_requests, once)


def goals(rows: list[Row]) -> list[Goal]:
    def second_shard(case: str) -> Goal:
        two, one = (of_best(of(rows, case=case), "cpu_percent", [name], R) for name in ("ailurus", "ailurus-one"))
        return stated(f"small: two shards beside one, {case}: share of a core", two, one)

    shards = [second_shard(case) for case in (ONE, SEVERAL)]
    rows = of(rows, case=ONE)
    ours, theirs = (of_best(rows, "e2e_p99_ms", names, R, latency) for names in (["ailurus"], PEERS[R]))
    return [
        quotient("small: end to end p99, cached, against the best peer", ours, theirs, at_most=1),
        *cpu_ratios(rows, "small: CPU, cached, against the best peer", R, PEERS[R], 1 / 2, ("cpu_percent", "without_load_percent")),
        *shards,
    ]
