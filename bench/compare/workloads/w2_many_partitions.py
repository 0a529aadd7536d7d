"""`many-producers`: many partitions with few records each, flushed.

180 partitions, 30 producers with 500 records of 1 KiB per second each, linger 1 ms, 10 s to warm up
and 60 s measured. Before the first repeat, the benchmark searches for the highest rate at which
Kafka's end-to-end p99 is under 1 s, from the full rate downwards. The p99 must be under 1 s twice.
Each repeat also measures both brokers at that rate.
"""

import pathlib

import plots
from bench import COST_COLUMNS, SERIES, Bench, Row, measured, of
from clients import Shape
from goals import CLIENT_BOUND_WORD, Goal, bounded, client_bound, latency, median, quotient
from subjects import D, ONE_AND_ONE, Subject

NAME = "many-producers"
ALIAS = "W2"
ABOUT = "180 partitions, 30 producers x 500 records/s, flushed"
MINUTES = 23
COLUMNS = {
    "publish_p50_ms": "publish p50 ms",
    "publish_p99_ms": "p99",
    "e2e_p50_ms": "end to end p50 ms",
    "e2e_p99_ms": "p99",
    "e2e_p999_ms": "p99.9",
    "mb_per_s_in": "MB/s in",
    "lost": "lost",
    **COST_COLUMNS,
    "flushes_per_s": "flushes/s",
    "load_busy": "load busy",
}
PRODUCERS = 30
FULL_RATE = PRODUCERS * 500
FULL = "full rate"
SEARCH = "search"
#: Shares of the full rate, in the order in which they are tried.
SHARES = (1, 3 / 4, 1 / 2, 3 / 8, 1 / 4, 3 / 16, 1 / 8, 1 / 16, 1 / 32)
KAFKA_P99_MAX_MS = 1000


def measure(bench: Bench) -> None:
    rate = _kafka_rate(bench) if bench.wants("kafka") and bench.classes([D]) else None

    def once(subject: Subject, klass: str, repeat: int) -> None:
        # The full rate comes last, because Kafka may not recover from it.
        if rate:
            _measure(bench, subject, klass, repeat, f"{rate} records/s", rate, bench.pick(5, 1), bench.pick(15, 2))
        if rate != FULL_RATE:
            _measure(bench, subject, klass, repeat, FULL, FULL_RATE, bench.pick(10, 1), bench.pick(60, 3))

    bench.rounds(NAME, ("ailurus", "kafka"), ONE_AND_ONE, once, classes=[D])


def _kafka_rate(bench: Bench) -> int | None:
    """Returns the highest rate with a p99 under the limit. All attempts are kept in the raw data.
    """
    with bench.attempt(f"{NAME} search of Kafka's rate"), bench.broker("kafka", D, ONE_AND_ONE) as subject:
        for share in SHARES[:: 1 if not bench.quick else 4]:
            rate = round(FULL_RATE * share)

            def held() -> bool:
                found = _measure(bench, subject, D, 0, f"{SEARCH} {rate} records/s", rate, bench.pick(3, 1), bench.pick(10, 2))
                return found.get("e2e_p99_ms", KAFKA_P99_MAX_MS) < KAFKA_P99_MAX_MS and not found["lost"]

            # The latency may be below a second only for a moment, so it is measured twice.
            if held() and held():
                return rate
    return None


def _measure(bench: Bench, subject: Subject, klass: str, repeat: int, case: str, rate: float, warmup: float, duration: float) -> Row:
    shape = Shape(partitions=180, producers=PRODUCERS, consumers=2, rate=rate, warmup=warmup, duration=duration)
    topic = f"many-{len(bench.rows.get(NAME, ()))}"
    found = measured(bench, subject, topic, klass, shape)
    if case == FULL:
        found["series"] = found[SERIES]
    bench.keep(NAME, subject, klass, case, repeat, found)
    return found


def stated_rows(row: Row, repeats: int) -> int:
    return 1 if row["case"].startswith(SEARCH) else repeats


def goals(rows: list[Row]) -> list[Goal]:
    key = "e2e_p99_ms"
    cases = [row["case"] for row in rows if row["subject"] == "kafka" and not row["case"].startswith(SEARCH) and row["case"] != FULL]
    at_full = latency(rows, key, subject="ailurus", case=FULL) or latency(rows, key, subject="ailurus", case=f"{FULL_RATE} records/s")
    found = [bounded("many-producers: p99 end to end, flushed, 15,000 records/s", at_full, 20, " ms")]
    # Later measurements at this rate may have been above a second, so the median decides.
    held = [case for case in cases if (median(rows, key, subject="kafka", case=case) or KAFKA_P99_MAX_MS) < KAFKA_P99_MAX_MS]
    case = held[0] if held else None
    ours = latency(rows, key, subject="ailurus", case=case)
    theirs = latency(rows, key, subject="kafka", case=case)
    what = f"many-producers: p99 end to end, flushed, at the highest rate where Kafka's is under 1 s ({case or 'it held none'})"
    goal = quotient(what, ours, theirs, at_most=1 / 20)
    if ours and theirs and _search_was_client_bound(rows, case):
        # Kafka might sustain a higher rate with a faster client, so this may not be the rate of the
        # goal.
        goal.measured += f"; the search for the rate ended at a {CLIENT_BOUND_WORD} step"
        goal.reached, goal.why = None, CLIENT_BOUND_WORD
    found.append(goal)
    kafka = of(rows, subject="kafka", case=FULL)
    if kafka:
        p99, inward, lost = (median(kafka, key) for key in (key, "mb_per_s_in", "lost"))
        state = f"p99 {p99 or 0:,.0f} ms, {inward:.1f} of 15.4 MB/s acknowledged, {lost:,.0f} records not within 10 s"
        found.append(Goal("many-producers: Kafka at full rate", "stated", state, None))
    return found


def _search_was_client_bound(rows: list[Row], case: str) -> bool:
    """Returns whether the load generator was busy in an attempt at the lowest rate that Kafka did
    not sustain, the next one above the rate of `case`.
    """
    rates = {int(row["case"].split()[1]): row["case"] for row in rows if row["case"].startswith(SEARCH)}
    above = [rate for rate in rates if rate > int(case.split()[0])]
    return bool(above) and any(client_bound([row]) for row in of(rows, case=rates[min(above)]))


def plot(rows: list[Row], folder: pathlib.Path) -> list[tuple[str, str]]:
    series: dict[str, list[tuple[float, float]]] = {}
    for subject in ("ailurus", "kafka"):
        chosen = [row for row in rows if row["subject"] == subject and row.get("series")]
        if chosen:
            # A second in which no record arrived has no latency.
            series[subject] = [(second[0], second[2] / 1000) for second in chosen[0]["series"] if second[2]]
    if not series:
        return []
    title = "End-to-end p99 of each second at 15,000 records/s, flushed (first repeat)"
    plots.lines(folder / "many-producers.svg", title, "ms", "seconds", series)
    return [("many-producers.svg", title)]
