"""Takes the samples of a figure in turns, and formats them as rows."""

import statistics
from collections.abc import Callable, Sequence

import summaries

AILURUS = "Ailurus"
MEBIBYTE = 1 << 20


def row(what: str, measured: str, goal: str = "", is_reached: bool | None = None) -> summaries.Row:
    """Returns a row of the table, whose only subject is Ailurus."""
    return summaries.Row(what, {AILURUS: measured}, goal, is_reached)


def middle(values: Sequence[float], unit: str, digits: int) -> str:
    """Formats the median of values, with the range if there are several."""
    extent = f" ({min(values):.{digits}f} to {max(values):.{digits}f})" if len(values) > 1 else ""
    return f"{statistics.median(values):.{digits}f} {unit}".strip() + extent


def take_turns[T](turns: dict[str, Callable[[], T]], repeats: int) -> dict[str, list[T]]:
    """Takes each measurement once per repeat, in the opposite order in every second repeat."""
    found: dict[str, list[T]] = {name: [] for name in turns}
    for repeat in range(repeats):
        for name in reversed(turns) if repeat % 2 else turns:
            found[name].append(turns[name]())
    return found
