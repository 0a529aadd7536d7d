"""The cost of a request with one record of 1 KiB, and the highest rate of such requests.

Ailurus and the null broker flush, and Kafka and Krabka do not. The CPU time may be as high as the
higher of two limits, because a share of Kafka's time can be less than the sockets alone need.
"""

import functools

import floods
from goals import Found, Goal, cost, quotient, throughput
from subjects import TWO_SHARED, D, R, Subject

from bench import Bench, Row, of

NAME = "requests"
ABOUT = "requests of 1 KiB over 4 and 64 connections: CPU per request, and their rate"
MINUTES = 6
COLUMNS = {**floods.REQUEST_COLUMNS, "requests_per_s": "requests/s", **floods.RATE_COLUMNS}
ENTRANTS = {"ailurus": (D,), "kafka": (R,), "krabka": (R,), "null": (D,)}
FEW, MANY = "4 connections", "64 connections"
CASES = {FEW: floods.Flood(64, 1, connections=4), MANY: floods.Flood(64, 1, connections=64)}
#: The two limits of the CPU time: as a share of Kafka's for each case, and of the null broker's.
OF_KAFKA, OF_NULL = {FEW: 0.5, MANY: 0.33}, 1.25


def measure(bench: Bench) -> None:
    def once(subject: Subject, klass: str, repeat: int) -> None:
        for case in bench.cases(CASES):
            with bench.topic(subject, klass, CASES[case].partitions) as topic:
                found = floods.steady(bench, subject, topic, CASES[case], 1, bench.pick(4, 1))
                bench.keep(NAME, subject, klass, case, repeat, {**found, "said_CPU_us_per_request": found["cpu_us"]})

    bench.side_by_side(NAME, dict(ENTRANTS), TWO_SHARED, functools.partial(floods.warm_with_requests, bench), once)


def goals(rows: list[Row]) -> list[Goal]:
    return [goal for case in CASES for goal in _goals_of(of(rows, case=case), case)]


def _goals_of(rows: list[Row], case: str) -> list[Goal]:
    def cpu(key: str, whose: str) -> Goal:
        ours, kafka, null = (cost(rows, key, subject=name) for name in ("ailurus", "kafka", "null"))
        limit = None
        if kafka and null:
            value = max(OF_KAFKA[case] * kafka.value, OF_NULL * null.value)
            limit = Found(value, value, value, too_few=kafka.too_few or null.too_few)
        against = f"{OF_KAFKA[case]} of Kafka or {OF_NULL} of the null broker, whichever is more"
        return quotient(f"{NAME}: CPU per request, {case}, against {against}: {whose}", ours, limit, at_most=1)

    ours, krabka = (throughput(rows, "requests_per_s", subject=name) for name in ("ailurus", "krabka"))
    return [
        cpu("cpu_us", "process"),
        cpu("without_load_us", "machine without load"),
        quotient(f"{NAME}: requests per second, {case}, against Krabka", ours, krabka, at_least=1),
    ]
