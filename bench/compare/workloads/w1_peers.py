"""The latency of flushed records against that of peers that do not flush, with the load of `latency` at 10 MB/s.

It has 4 producers instead of 16, because 16 keep the load's core busy, and the latency would be that
of the client. Publish latency is measured without a consumer, and end-to-end latency with one.

The time of *one flush* is the additional time that the null broker needs if it flushes before it
answers: its publish p99.9 in the class `flushed` less that in `cached`.
"""

import dataclasses

from bench import Bench, Row, measured_alone, of
from goals import Goal, latency, of_best, quotient
from subjects import D, ONE_AND_ONE, PEERS, R, Subject

from . import w1_latency

NAME = "flush-cost"
ALIAS = "W1-peers"
ABOUT = "latency at 10 MB/s, flushed, against cached peers plus one flush"
MINUTES = 5
IS_COST = True
COLUMNS = w1_latency.COLUMNS
ENTRANTS = {"ailurus": (D,), "kafka": (R,), "krabka": (R,), "null": (D, R)}
RATE_MB = 10
ALONE, CONSUMED = f"{RATE_MB} MB/s", f"{RATE_MB} MB/s, consumed"


def measure(bench: Bench) -> None:
    shape = dataclasses.replace(w1_latency.shape(bench, RATE_MB), producers=4, warmup=1, duration=bench.pick(3, 1))

    def once(subject: Subject, klass: str, repeat: int) -> None:
        for case, consumers in ((ALONE, 0), (CONSUMED, 1)):
            found = measured_alone(bench, subject, klass, dataclasses.replace(shape, consumers=consumers))
            bench.keep(NAME, subject, klass, case, repeat, found)

    bench.side_by_side(NAME, ENTRANTS, ONE_AND_ONE, bench.warm_with_requests, once)


def goals(rows: list[Row]) -> list[Goal]:
    flushed, unflushed = (of_best(of(rows, case=ALONE), "publish_p999_ms", ["null"], klass, latency) for klass in (D, R))
    found = []
    for title, key, case in (("publish", "publish_p999_ms", ALONE), ("end to end", "e2e_p999_ms", CONSUMED)):
        ours, theirs = (of_best(of(rows, case=case), key, names, klass, latency) for names, klass in ((["ailurus"], D), (PEERS[R], R)))
        limit = theirs.plus(flushed.beyond(unflushed)) if theirs and flushed and unflushed else None
        found.append(quotient(f"flush-cost: {title} p99.9 at 10 MB/s, flushed, against the best cached peer plus one flush", ours, limit, at_most=1))
    return found
