"""Conditions that end a suite if they do not hold, and the frame of its steps."""

import itertools
import time
import typing
from collections.abc import Callable, Iterable, Sequence

from confluent_kafka import KafkaException  # type: ignore[import-not-found]
from driver import tools

#: The longest wait for anything that must happen.
DEADLINE_SECONDS = 120
POLL_SECONDS = 0.1

T = typing.TypeVar("T")


def require(condition: object, failure: str) -> None:
    """Fails with a message unless the condition holds."""
    if not condition:
        raise tools.Failed(failure)


def require_equal(what: str, found: object, expected: object) -> None:
    """Fails unless two values are equal."""
    require(found == expected, f"{what}: expected {expected}, but found {found}")


def require_same_items(what: str, found: Sequence[object], expected: Sequence[object]) -> None:
    """Fails at the first difference between two long sequences."""
    for place, (one, other) in enumerate(itertools.zip_longest(found, expected)):
        if one != other:
            raise tools.Failed(f"{what}, item {place}: expected {other}, but found {one}")


def eventually(check: Callable[[], T]) -> T:
    """Repeats a check until it passes, and returns its result. Fails with its last failure."""
    deadline = time.monotonic() + DEADLINE_SECONDS
    while True:
        try:
            return check()
        except (tools.Failed, KafkaException, OSError) as failure:
            if time.monotonic() > deadline:
                raise tools.Failed(f"after {DEADLINE_SECONDS} s: {failure}") from failure
        time.sleep(POLL_SECONDS)


def eventually_equal(what: str, find: Callable[[], object], expected: object) -> None:
    """Waits until `find` returns the expected value."""
    eventually(lambda: require_equal(what, find(), expected))


def run_steps(steps: Iterable[Callable[[], str | None]]) -> None:
    """Runs steps in order, and prints the summaries that they return."""
    for step in steps:
        begun = time.monotonic()
        print(f"{time.strftime('%T')} {step.__name__} begins")
        if summary := step():
            print(f"result: {step.__name__}: {summary}")
        print(f"{step.__name__} passed in {time.monotonic() - begun:.1f} s")
