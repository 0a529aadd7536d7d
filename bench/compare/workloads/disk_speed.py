"""The highest rate of one broker with large batches, beside that of its disk.

The rate *on disk* counts until a `sync` after the last acknowledgement has returned. fio writes as
many bytes in blocks of 1 MiB after each turn of Ailurus.
"""

import functools

import floods
from goals import Goal, best, quotient, throughput
from subjects import TWO_SHARED, D, R, Subject

from bench import COST_COLUMNS, Bench, Row

NAME = "disk-speed"
ABOUT = "one broker with batches of 256 KiB, beside fio and the null broker"
MINUTES = 4
COLUMNS = {**floods.RATE_COLUMNS, "on_disk_mb_per_s": "MB/s on disk", **floods.DISK_COLUMNS, **COST_COLUMNS}
ENTRANTS = {"ailurus": (D,), "kafka": (D, R), "krabka": (R,), "null": (D,)}
CASE, FLOOD = "256 KiB", floods.Flood(16, 256)


def measure(bench: Bench) -> None:
    megabytes = bench.pick(4000, 2000)

    def once(subject: Subject, klass: str, repeat: int) -> None:
        with bench.topic(subject, klass, FLOOD.partitions) as topic:
            bench.keep(NAME, subject, klass, CASE, repeat, floods.whole(bench, subject, topic, FLOOD, megabytes))
        if subject.name == "ailurus" and bench.wants("fio"):
            bench.keep(NAME, Subject("fio", [], TWO_SHARED, []), klass, CASE, repeat, floods.fio(bench, [], 1024, megabytes))

    bench.side_by_side(NAME, dict(ENTRANTS), TWO_SHARED, functools.partial(floods.warm_with_bytes, bench), once)


def goals(rows: list[Row]) -> list[Goal]:
    ours, *limits = (throughput(rows, "mb_per_s_in", subject=name) for name in ("ailurus", "fio", "null"))
    on_disk = [throughput(rows, "on_disk_mb_per_s", subject=name) for name in ("ailurus", "krabka")]
    return [
        quotient(f"{NAME}: rate, flushed, against the slower of fio and the null broker", ours, best(limits), at_least=0.8),
        quotient(f"{NAME}: rate until the data is on the disk, against Krabka", on_disk[0], on_disk[1], at_least=1),
    ]
