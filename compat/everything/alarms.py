"""The lines in a broker's log that fail the run."""

import re
from collections.abc import Collection

from upgrade.fleet import unreadable

#: Losses that a repair hides from all readers. A broker with a lost disk gets new replicas, so it
#: does not cause the first line.
REPAIRED = re.compile("a replica has lost flushed records|a damaged object was replaced")
MISSING = re.compile(r"the object \S+ is missing")


def alarms(log: str, refuted: Collection[str]) -> list[str]:
    """Returns the lines that report a fault, except for those that a check of the store has refuted."""
    lines = log.splitlines()
    return [line for line in lines if REPAIRED.search(line)] + [line for line in unreadable(lines) if line not in refuted]


def missing_objects(log: str) -> set[str]:
    """Returns the lines that report a missing object."""
    return set(filter(MISSING.search, log.splitlines()))
