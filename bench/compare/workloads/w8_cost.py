"""`cpu`: the cost of a GB that is produced once and consumed once, and of a GB that is only produced.

rdkafka_performance produces records of 1 KiB to 12 partitions as fast as possible (acks=all, linger
1 ms), while a second instance consumes them. CPU time is measured from before the first record
until 2 s after the last one. The core of the load generator may be fully busy, so the rates are
those of the client, and only CPU time per GB is compared. If a consumer did not receive all
records, the subject has no row.
"""

import pathlib

import plots
from bench import COST_COLUMNS, MEMORY_COLUMNS, Bench, Row, flooded, of
from goals import Goal, cpu_ratios, values
from subjects import D, ONE_AND_ONE, R, Subject

NAME = "cpu"
ALIAS = "W8"
ABOUT = "CPU per GB produced plus consumed once, as fast as rdkafka_performance goes"
MINUTES = 5
IS_COST = True
COLUMNS = {
    **COST_COLUMNS,
    "mb_per_s_in": "MB/s in",
    "load_busy": "load busy",
    "switches_per_gb": "switches/GB",
    "stored_per_byte": "bytes stored per byte",
    **MEMORY_COLUMNS,
}
PARTITIONS = 12
ENTRANTS = {"ailurus": (D, R), "kafka": (D, R), "krabka": (R,), "null": (D, R)}
BOTH, PRODUCED = "1 KiB", "1 KiB, produced only"


def measure(bench: Bench) -> None:
    records = bench.pick(1_000_000, 100_000)

    def once(subject: Subject, klass: str, repeat: int) -> None:
        with bench.attempt(f"{NAME} {subject.name} {klass}"), bench.topic(subject, klass, PARTITIONS) as topic:
            found = flooded(bench, subject, lambda: bench.clients.pass_through(subject.address, topic, PARTITIONS, records))
            bench.keep(NAME, subject, klass, BOTH, repeat, found)
        if klass == R and subject.name in ("ailurus", "krabka"):
            with bench.topic(subject, klass, PARTITIONS) as topic:
                found = flooded(bench, subject, lambda: bench.clients.fill(subject.address, topic, records))
                bench.keep(NAME, subject, klass, PRODUCED, repeat, found)

    bench.side_by_side(NAME, ENTRANTS, ONE_AND_ONE, bench.warm_with_bytes, once)


def goals(rows: list[Row]) -> list[Goal]:
    both, produced = of(rows, case=BOTH), of(rows, case=PRODUCED)
    return [
        *cpu_ratios(both, "cpu: CPU per GB, cached, against Krabka", R, ["krabka"], 1),
        *cpu_ratios(both, "cpu: CPU per GB, cached, against Kafka", R, ["kafka"], 1 / 4),
        *cpu_ratios(produced, "cpu: CPU per GB produced only, cached, against Krabka", R, ["krabka"], 1),
        *cpu_ratios(both, "cpu: CPU per GB, flushed, against Kafka", D, ["kafka"], 1 / 5),
        *cpu_ratios(both, "cpu: CPU per GB, flushed, against the null broker", D, ["null"], 1.25),
        *cpu_ratios(both, "cpu: CPU per GB, cached, against the null broker", R, ["null"], 1.25),
    ]


def plot(rows: list[Row], folder: pathlib.Path) -> list[tuple[str, str]]:
    classes = (D, R)
    series = {
        name: [plots.whisker(values(rows, "cpu_s_per_gb", subject=name, case=BOTH, **{"class": klass})) for klass in classes]
        for name in ENTRANTS
        if of(rows, subject=name)
    }
    title = "Broker CPU per GB, produced and consumed"
    plots.bars(folder / "cpu.svg", title, "s/GB", list(classes), series)
    return [("cpu.svg", title)]
