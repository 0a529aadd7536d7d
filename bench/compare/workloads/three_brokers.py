"""The cost of a GB that is produced with acks=all to three brokers, each of which stores it.

rdkafka_performance produces 500 MB in records of 1 KiB to 12 partitions as fast as possible. The
brokers and the client share all CPUs. CPU time is that of all brokers together, until 2 s after the
last record. If a broker has not stored the records by then, the subject has no row.
"""

from driver import tools

from bench import COST_COLUMNS, MEMORY_COLUMNS, Bench, Row, flooded
from clients import RECORD_BYTES
from goals import Goal, cpu_ratios, of_best, stated
from subjects import D, PEERS, R, THREE_BROKERS, Subject

NAME = "three"
ABOUT = "three brokers, acks=all: CPU per GB produced, over all brokers"
MINUTES = 5
IS_COST = True
COLUMNS = {**COST_COLUMNS, "mb_per_s_in": "MB/s in", "stored_per_byte": "bytes stored per byte and broker", **MEMORY_COLUMNS}
PARTITIONS = 12
ENTRANTS = {"ailurus": (D, R), "kafka": (D, R), "krabka": (R,)}
#: The share of the bytes that each broker must have stored. A replica that falls behind saves work.
STORED_MIN = 0.95


def measure(bench: Bench) -> None:
    records = bench.pick(500_000, 50_000)

    def warm(subject: Subject, klass: str) -> None:
        # Each broker receives all records, so that half of `--warm-gb` is enough without a compiler.
        gigabytes = bench.options.warm_gb / (1 if subject.name == "kafka" else 2)
        with bench.topic(subject, klass, PARTITIONS) as topic:
            bench.clients.fill(subject.address, topic, max(1, int(gigabytes * 1e9 / RECORD_BYTES)))

    def once(subject: Subject, klass: str, repeat: int) -> None:
        with bench.topic(subject, klass, PARTITIONS) as topic:
            found = flooded(bench, subject, lambda: bench.clients.fill(subject.address, topic, records))
            if found["stored_per_byte"] < STORED_MIN:
                raise tools.Failed(f"a broker has stored only {found['stored_per_byte']:.0%} of the bytes")
            bench.keep(NAME, subject, klass, "1 KiB", repeat, found)

    bench.side_by_side(NAME, ENTRANTS, THREE_BROKERS, warm, once)


def goals(rows: list[Row]) -> list[Goal]:
    flushed, unflushed = of_best(rows, "cpu_s_per_gb", ["ailurus"], D), of_best(rows, "cpu_s_per_gb", PEERS[R], R)
    return [
        *cpu_ratios(rows, "three brokers: CPU per GB, flushed, against the best peer (only Kafka flushes)", D, PEERS[D], 1 / 2),
        *cpu_ratios(rows, "three brokers: CPU per GB, cached, against the best peer", R, PEERS[R], 1 / 2),
        stated("three brokers: CPU per GB, flushed, beside the best cached peer: process", flushed, unflushed),
    ]
