"""One client that first produces and then consumes, on the cores of a broker with two shards.

rdkafka_performance writes 512 MiB in records of 1 KiB to 16 partitions as fast as possible, and
then reads them. The rates are those that it reports. The workload shows what `shard.direct` changes
for a single client, and has no bounds.
"""

from bench import MEMORY_COLUMNS, Bench, Row, Window, cpu_per, of
from goals import Goal, of_best, stated
from subjects import D, R, TWO_SHARED, Subject

NAME = "single"
ABOUT = "one client produces and then consumes: the default beside `shard.direct`"
MINUTES = 2
IS_COST = True
#: The CPU times of a window per record.
PER_RECORD = {"cpu_us": "broker CPU us per record", "without_load_us": "machine without load", "machine_us": "machine"}
COLUMNS = {"mib_per_s": "MiB/s", **PER_RECORD, **MEMORY_COLUMNS}
PARTITIONS = 16
ENTRANTS = {"ailurus": (D, R), "ailurus-direct": (R,), "krabka": (R,)}
PRODUCE, CONSUME = "produce", "consume"


def measure(bench: Bench) -> None:
    records = bench.pick(512, 64) << 10

    def once(subject: Subject, klass: str, repeat: int) -> None:
        with bench.topic(subject, klass, PARTITIONS) as topic:
            window = Window(subject)
            window.begin()
            counts = bench.clients.fill(subject.address, topic, records)
            window.end_after_tail()
            bench.keep(NAME, subject, klass, PRODUCE, repeat, _numbers(window.close(), counts))
            window.begin()
            counts = bench.clients.read_all(subject.address, topic, PARTITIONS, records)
            window.end()
            bench.keep(NAME, subject, klass, CONSUME, repeat, _numbers(window.close(), counts))

    bench.side_by_side(NAME, ENTRANTS, TWO_SHARED, bench.warm_with_bytes, once)


def _numbers(found: Row, counts: dict[str, float]) -> Row:
    rate = round(counts["bytes"] / counts["seconds"] / (1 << 20), 1)
    times = cpu_per(found, counts["records"] / 1e6, PER_RECORD)
    # The rates are those of client and broker together, so a busy client does not invalidate them.
    del found["load_busy"]
    return {**found, **times, "mib_per_s": rate, "said_MiB/s": rate, "said_CPU_us": times["cpu_us"]}


def goals(rows: list[Row]) -> list[Goal]:
    found = []
    for case in (PRODUCE, CONSUME):
        for title, key in (("MiB/s", "mib_per_s"), ("CPU per record", "cpu_us")):
            direct, hop = (of_best(of(rows, case=case), key, [name], R) for name in ("ailurus-direct", "ailurus"))
            found.append(stated(f"shard-direct: one client, {case}, {title} beside hop mode, cached", direct, hop))
    return found
