"""The goals: each has a description, a bound, the measured value, and the result.

If the load generator was busy (`client_bound`), a measured value is only a bound for the value of
the broker alone. The latency of the broker is at most the measured *latency*, which includes delays
of the client. The throughput of the broker is at least the measured *throughput*.

A goal is reached or missed only if this holds for every possible value. Otherwise the result is
"client-bound". For example, a latency within its limit reaches the goal even with a busy client,
but a latency above the limit does not miss it. The ratio to a latency of Kafka that was measured
with a busy client is undecided, unless it is too high even with that latency. A throughput that was
measured with a busy client never reaches a goal. A throughput that was measured with an idle enough
client may reach one, even if the next higher step was client-bound.

A goal is not judged either if one of its values has fewer repeats than the page states, as after a
failed attempt.
"""

import collections
import dataclasses
import math
import statistics
import typing

Row = dict[str, typing.Any]
#: Share of its core above which the load generator counts as the bottleneck.
CLIENT_BOUND = 0.85
CLIENT_BOUND_WORD = "client-bound"
TOO_FEW_WORD = "too few repeats"
#: The key under which `report` notes in a row how many rows its subject, class and case must have.
STATED = "stated_rows"


@dataclasses.dataclass
class Goal:
    """One row of the table "Goals". `reached` is None if there is no result; `why` may contain the
    reason.
    """

    what: str
    bound: str
    measured: str
    reached: bool | None
    why: str = ""
    #: The ratio alone, for a goal that compares two values.
    ratio: str = ""

    def verdict(self) -> str:
        """Returns the result in one or two words."""
        return {True: "reached", False: "not reached", None: self.why}[self.reached]


@dataclasses.dataclass(frozen=True)
class Found:
    """The median of the repeats, and the range that contains the value of the broker alone."""

    value: float
    low: float
    high: float
    client_bound: bool = False
    #: Whether the load generator had free CPU time when the value itself was measured.
    counts: bool = True
    #: Whether the value rests on fewer repeats than are stated.
    too_few: bool = False

    def __str__(self) -> str:
        return number(self.value) + (f" {CLIENT_BOUND_WORD}" if self.client_bound else "")


def client_bound(rows: list[Row]) -> bool:
    """Returns whether the load generator was busy in these rows, by their median. For a ramp, the
    step that failed counts too.
    """
    busy = [max(row.get("load_busy", 0), row.get("failed_load_busy", 0)) for row in rows]
    return bool(busy) and statistics.median(busy) >= CLIENT_BOUND


def too_few(rows: list[Row], key: str, **wanted: typing.Any) -> bool:
    """Returns whether some subject, class and case among the matching rows has `key` less often
    than is stated.
    """
    chosen = [row for row in rows if key in row and all(row.get(name) == value for name, value in wanted.items())]
    counts = collections.Counter(series(row) for row in chosen)
    return any(counts[series(row)] < row.get(STATED, 0) for row in chosen)


def series(row: Row) -> tuple[object, ...]:
    """Returns what the repeats of one measurement have in common."""
    return tuple(row.get(key) for key in ("subject", "class", "setup", "case"))


def exact(value: float | None, is_too_few: bool = False) -> Found | None:
    """Returns a value that does not depend on the client: CPU time per GB, counts, bytes."""
    return None if value is None else Found(value, value, value, too_few=is_too_few)


def cost(rows: list[Row], key: str, **wanted: typing.Any) -> Found | None:
    """Returns the median of a value that does not depend on the client."""
    return exact(median(rows, key, **wanted), too_few(rows, key, **wanted))


def worst(rows: list[Row], key: str, **wanted: typing.Any) -> Found | None:
    """Returns the highest of the values that do not depend on the client."""
    return exact(max(values(rows, key, **wanted), default=None), too_few(rows, key, **wanted))


def latency(rows: list[Row], key: str, **wanted: typing.Any) -> Found | None:
    """Returns the median of a latency. With a busy client, it is an upper bound."""
    value, bound = _median(rows, key, wanted)
    return None if value is None else Found(value, 0 if bound else value, value, bound, too_few=too_few(rows, key, **wanted))


def throughput(rows: list[Row], key: str, **wanted: typing.Any) -> Found | None:
    """Returns the median of a rate. With a busy client, it is a lower bound."""
    value, bound = _median(rows, key, wanted)
    counts = (median(rows, "load_busy", **wanted) or 0) < CLIENT_BOUND
    return None if value is None else Found(value, value, math.inf if bound else value, bound, counts, too_few(rows, key, **wanted))


def _median(rows: list[Row], key: str, wanted: dict[str, typing.Any]) -> tuple[float | None, bool]:
    chosen = [row for row in rows if key in row and all(row.get(name) == value for name, value in wanted.items())]
    return median(chosen, key), client_bound(chosen)


def values(rows: list[Row], key: str, **wanted: typing.Any) -> list[float]:
    """Returns the values of `key` in the rows that match `wanted`."""
    return [row[key] for row in rows if key in row and all(row.get(name) == value for name, value in wanted.items())]


def median(rows: list[Row], key: str, **wanted: typing.Any) -> float | None:
    found = values(rows, key, **wanted)
    return statistics.median(found) if found else None


def number(value: float) -> str:
    """Formats a number with three significant digits."""
    if value == 0:
        return "0"
    if abs(value) >= 100:
        return f"{value:,.0f}"
    return f"{value:.3g}"


def spread(found: list[typing.Any]) -> str:
    """Returns the median, followed by the minimum and the maximum in brackets. For texts, returns
    the last one.
    """
    if not found:
        return ""
    if isinstance(found[-1], str):
        return found[-1]
    middle = number(statistics.median(found))
    return middle if len(found) == 1 else f"{middle} ({number(min(found))}..{number(max(found))})"


def quotient(
    what: str, above: Found | None, below: Found | None, at_most: float | None = None, at_least: float | None = None, remark: str = ""
) -> Goal:
    """Compares two values of the same run. `at_most` is for costs and latencies, `at_least` for
    throughputs.
    """
    bound = f"at most {number(at_most)} x" if at_most is not None else f"at least {number(at_least)} x"
    if above is None or below is None or not below.value:
        return Goal(what, bound, "not measured", None)
    if at_most is not None:
        reached = above.high <= at_most * below.low
        missed = above.low > at_most * below.high
    else:
        reached = above.low >= at_least * below.high and above.counts
        missed = above.high < at_least * below.low
    measured = f"{number(above.value / below.value)} x ({above} : {below}){remark}"
    goal = _judged(what, bound, measured, reached, missed, above.too_few or below.too_few)
    return dataclasses.replace(goal, ratio=number(above.value / below.value))


def best(found: list[Found | None]) -> Found | None:
    """Returns the lowest of some costs or latencies. It is unknown if one of them was not measured."""
    if not found or None in found:
        return None
    lowest = min(found, key=lambda each: each.value)
    return Found(lowest.value, min(each.low for each in found), min(each.high for each in found), lowest.client_bound, too_few=any(each.too_few for each in found))


def of_best(rows: list[Row], key: str, names: typing.Iterable[str], klass: str, kind: typing.Callable[..., Found | None] = cost) -> Found | None:
    """Returns the lowest median of these subjects in one class."""
    return best([kind(rows, key, subject=name, **{"class": klass}) for name in names])


def bounded(what: str, found: Found | None, at_most: float, unit: str = "") -> Goal:
    """Compares a value with a fixed bound."""
    bound = f"at most {number(at_most)}{unit}"
    if found is None:
        return Goal(what, bound, "not measured", None)
    measured = f"{number(found.value)}{unit}{f', {CLIENT_BOUND_WORD}' if found.client_bound else ''}"
    return _judged(what, bound, measured, found.high <= at_most, found.low > at_most, found.too_few)


def _judged(what: str, bound: str, measured: str, reached: bool, missed: bool, is_too_few: bool) -> Goal:
    if is_too_few:
        return Goal(what, bound, measured, None, TOO_FEW_WORD)
    if reached or missed:
        return Goal(what, bound, measured, reached)
    return Goal(what, bound, measured, None, CLIENT_BOUND_WORD)
