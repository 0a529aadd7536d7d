"""`latency`: latency at rates that every subject can sustain.

One topic of 12 partitions, records of 1 KiB with keys, 16 producers, 2 consumers, at 5, 10 and 20
MB/s, with a new topic for each rate.
"""

import pathlib

import plots
from bench import COST_COLUMNS, Bench, Row, measured, of, records_per_second
from clients import Shape
from goals import Goal, latency, median, quotient, values
from subjects import D, ONE_AND_ONE, R, Subject

NAME = "latency"
ALIAS = "W1"
ABOUT = "latency of 16 producers on 12 partitions at 5, 10 and 20 MB/s"
MINUTES = 22
COLUMNS = {
    "publish_p50_ms": "publish p50 ms",
    "publish_p99_ms": "p99",
    "publish_p999_ms": "p99.9",
    "e2e_p50_ms": "end to end p50 ms",
    "e2e_p99_ms": "p99",
    "e2e_p999_ms": "p99.9",
    **COST_COLUMNS,
    "load_busy": "load busy",
    "lost": "lost",
    "rejected_responses": "responses rejected",
}
RATES_MB = (5, 10, 20)


def measure(bench: Bench) -> None:
    def once(subject: Subject, klass: str, repeat: int) -> None:
        for rate in RATES_MB:
            found = measured(bench, subject, f"latency-{klass.lower()}-{rate}", klass, shape(bench, rate))
            bench.keep(NAME, subject, klass, f"{rate} MB/s", repeat, found)

    bench.rounds(NAME, ("ailurus", "kafka", "null"), ONE_AND_ONE, once)


def shape(bench: Bench, rate_mb: float) -> Shape:
    """Returns the load of this workload, which other workloads use as an ordinary load."""
    return Shape(
        partitions=12,
        producers=16,
        consumers=2,
        rate=records_per_second(rate_mb),
        warmup=bench.pick(2, 1),
        duration=bench.pick(8, 2),
        keyed=True,
    )


def goals(rows: list[Row]) -> list[Goal]:
    rows = of(rows, case="10 MB/s")
    found = []
    for title, key in (("publish", "publish_p999_ms"), ("end to end", "e2e_p999_ms")):
        ours = latency(rows, key, subject="ailurus", **{"class": D})
        kafka_d = latency(rows, key, subject="kafka", **{"class": D})
        found.append(quotient(f"latency: {title} p99.9 at 10 MB/s, flushed, against Kafka", ours, kafka_d, at_most=1 / 5))
    return found


def plot(rows: list[Row], folder: pathlib.Path) -> list[tuple[str, str]]:
    quantiles = {"p50": "p50", "p90": "p90", "p99": "p99", "p999": "p99.9", "max": "max"}
    series = {}
    for klass in (D, R):
        for subject in ("ailurus", "kafka", "null"):
            chosen = of(rows, case="10 MB/s", subject=subject, **{"class": klass})
            points = [(at, median(chosen, f"e2e_{key}_ms")) for at, key in enumerate(quantiles)]
            if values(chosen, "e2e_p50_ms"):
                series[f"{subject} {klass}"] = points
    if not series:
        return []
    title = "Latency from producer to consumer at 10 MB/s (medians of the repeats)"
    plots.lines(folder / "latency.svg", title, "ms", "quantile", series, list(quantiles.values()))
    return [("latency.svg", title)]
