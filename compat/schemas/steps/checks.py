"""Conditions that end the suite if they do not hold."""

from driver import tools

#: The longest wait for anything that must happen.
DEADLINE_SECONDS = 60


def require(condition: bool, failure: str) -> None:
    """Fails with a message unless the condition holds."""
    if not condition:
        raise tools.Failed(failure)


def require_equal(what: str, found: object, expected: object) -> None:
    """Fails unless two values are equal."""
    require(found == expected, f"{what}: expected {expected}, but found {found}")
