"""Three brokers whose disks are capped like a common cloud volume.

Each broker has its own cap on the same device and stores all records, so the cap is the highest
possible rate. It holds only during a flood. fio writes under the same cap after each turn of Ailurus
with flushed writes.
"""

import contextlib
import functools

import floods
from driver import disks, tools
from goals import Goal, exact, quotient, throughput
from subjects import CAPPED_BROKERS, D, R, Subject

from bench import COST_COLUMNS, MB, Bench, Row

NAME = "capped-disk"
ABOUT = "three brokers, each with a disk of 125 MB/s and 3,000 writes/s: share of the cap"
MINUTES = 12
COLUMNS = {"share_of_cap": "share of the cap", **floods.RATE_COLUMNS, **floods.DISK_COLUMNS, **COST_COLUMNS}
CAP = disks.Writes(125 * MB, 3000)
LARGE, SMALL = "256 KiB", "16 KiB"
CASES = {case: floods.Flood(18, kib, connections=12) for case, kib in ((LARGE, 256), (SMALL, 16))}
#: The share of the cap above which a rate shows that the cap did not hold. The margin is for buffers.
SHARE_MAX = 1.15


def measure(bench: Bench) -> None:
    def keep(subject: Subject, klass: str, case: str, repeat: int, found: Row) -> None:
        share = round(found["mb_per_s_in"] * MB / CAP.size_bytes, 3)
        if share > SHARE_MAX:
            raise tools.Failed(f"{subject.name} wrote {found['mb_per_s_in']} MB/s, so the cap does not hold for its writes")
        bench.keep(NAME, subject, klass, case, repeat, {**found, "share_of_cap": share})

    def once(subject: Subject, klass: str, repeat: int) -> None:
        for case in bench.cases(CASES):
            with bench.topic(subject, klass, CASES[case].partitions) as topic, contextlib.ExitStack() as caps:
                for throttle in subject.throttles:
                    caps.enter_context(throttle.capped(CAP))
                # Buffers accept more than the cap until they are full. A page cache takes longest.
                warmup = 20 if klass == R and subject.name != "ailurus" else bench.pick(4, 1.5)
                keep(subject, klass, case, repeat, floods.steady(bench, subject, topic, CASES[case], warmup, bench.pick(10, 3)))
            if (subject.name, klass) == ("ailurus", D) and bench.wants("fio"):
                throttle = subject.throttles[0]
                with throttle.capped(CAP):
                    found = floods.fio(bench, throttle.group.prefix, CASES[case].batch_kib, bench.pick(500, 150))
                keep(Subject("fio", [], CAPPED_BROKERS, []), klass, case, repeat, found)

    entrants = {"ailurus": (D, R), "kafka": (D, R), "krabka": (R,)}
    if not disks.caps_write_back():
        bench.say(f"{NAME}: Kafka's and Krabka's cached writes are left out, because control groups of version 1 do not cap them")
        entrants = {"ailurus": (D, R), "kafka": (D,)}
    bench.side_by_side(NAME, dict(entrants), CAPPED_BROKERS, functools.partial(floods.warm_with_bytes, bench), once)


def goals(rows: list[Row]) -> list[Goal]:
    def share(klass: str, case: str, at_least: float) -> Goal:
        ours = throughput(rows, "mb_per_s_in", subject="ailurus", case=case, **{"class": klass})
        return quotient(f"{NAME}: batches of {case}, {klass}, against the cap", ours, exact(CAP.size_bytes / MB), at_least=at_least)

    return [share(D, LARGE, 0.85), share(D, SMALL, 0.49), share(R, SMALL, 0.75)]
