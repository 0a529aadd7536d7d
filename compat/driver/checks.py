"""Conditions that end a suite if they do not hold, at once or after a deadline."""

import time
from collections.abc import Callable

from .tools import Failed

#: The first pause of a wait. Pauses grow from here, so that a short wait ends early.
PAUSE_SECONDS_MIN = 0.002


class NotYet(Failed):
    """A check of `eventually` has failed, and may pass later."""


def require(condition: object, failure: str) -> None:
    """Fails with a message unless the condition holds."""
    if not condition:
        raise Failed(failure)


def require_equal(what: str, found: object, expected: object) -> None:
    """Fails unless two values are equal."""
    require(found == expected, f"{what}: expected {expected}, but found {found}")


def eventually[T](
    check: Callable[[], T],
    seconds: float,
    interval: float = 0.05,
    *,
    tolerated: tuple[type[Exception], ...] = (NotYet,),
    sleep: Callable[[float], None] = time.sleep,
) -> T:
    """Repeats a check while it raises a tolerated exception, and returns its result.

    Pauses last at most `interval`. After `seconds`, the last exception becomes a `Failed`.
    """
    deadline, pause = time.monotonic() + seconds, PAUSE_SECONDS_MIN
    while True:
        try:
            return check()
        except tolerated as failure:
            if time.monotonic() > deadline:
                raise Failed(f"not within {seconds} s: {failure}") from failure
        sleep(pause)
        pause = min(1.5 * pause, interval)


def until[T](
    what: str,
    condition: Callable[[], T | None],
    seconds: float,
    interval: float = 0.05,
    *,
    sleep: Callable[[float], None] = time.sleep,
) -> T:
    """Waits until `condition` returns a true value, and returns this value."""

    def check() -> T:
        if value := condition():
            return value
        raise NotYet(what)

    return eventually(check, seconds, interval, sleep=sleep)


def run_step(name: str, step: Callable[[], str | None]) -> None:
    """Runs a step, and prints its duration. A summary that it returns is a result of the suite."""
    begun = time.monotonic()
    print(f"{time.strftime('%T')} {name} begins")
    if summary := step():
        print(f"result: {name}: {summary}")
    print(f"{name} passed in {time.monotonic() - begun:.1f} s")
