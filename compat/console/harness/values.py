"""Names for tests that share a cluster, and waiting for a value."""

import itertools
from collections.abc import Callable

from driver import checks, tools

#: A name that must appear on a page exactly as it is.
MARKUP = "<img src=x onerror=alert(1)><b>\"ä'&amp;</b>/?#%"
#: The folder with a bearer token for `alice` that is valid until 2096, and the keys of its issuer.
TOKENS = tools.ROOT / "crates" / "security" / "testdata"

_NUMBERS = itertools.count(1)


def unique(prefix: str) -> str:
    """Returns a name that no other name of this run contains."""
    return f"{prefix}-{next(_NUMBERS):04}"


def eventually[T](condition: Callable[[], T], seconds: float = 20) -> T:
    """Returns the first true value of `condition`. A failed assertion counts as false until the deadline."""

    def check() -> T:
        value = condition()
        assert value, f"the condition gave {value!r}"
        return value

    return checks.eventually(check, seconds, tolerated=(AssertionError,))
