"""Comparisons, waits and steps with the deadline of these suites."""

import itertools
from collections.abc import Callable, Iterable, Sequence

from confluent_kafka import KafkaException  # type: ignore[import-not-found]
from driver import checks, tools

#: The longest wait for anything that must happen.
DEADLINE_SECONDS = 120
POLL_SECONDS = 0.1


def require_same_items(what: str, found: Sequence[object], expected: Sequence[object]) -> None:
    """Fails at the first difference between two long sequences."""
    for place, (one, other) in enumerate(itertools.zip_longest(found, expected)):
        if one != other:
            raise tools.Failed(f"{what}, item {place}: expected {other}, but found {one}")


def eventually[T](check: Callable[[], T]) -> T:
    """Repeats a check until it passes, and returns its result. Fails with its last failure."""
    return checks.eventually(check, DEADLINE_SECONDS, POLL_SECONDS, tolerated=(tools.Failed, KafkaException, OSError))


def eventually_equal(what: str, find: Callable[[], object], expected: object) -> None:
    """Waits until `find` returns the expected value."""
    eventually(lambda: checks.require_equal(what, find(), expected))


def run_steps(steps: Iterable[Callable[[], str | None]]) -> None:
    """Runs steps in order, and prints the summaries that they return."""
    for step in steps:
        checks.run_step(step.__name__, step)
