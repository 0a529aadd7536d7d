"""The tables of the benchmarks in `BENCHMARKS` in docs/benchmarks-details.md.

These benchmarks summarize their samples themselves. Their raw data has one entry for each figure
that the command line can name: its rows as text, and their origin. A run replaces the entries of its
figures and keeps the others.
"""

import argparse
import dataclasses
import json
import pathlib
import typing

import folders
import parts

BENCHMARKS = ("cluster", "transactions", "security", *(each.name for each in folders.ALL if each.has_table))
#: Figures that the text of the page describes. The page says so if one has no recorded run.
DESCRIBED = {"cluster": ["wide-failover"], "console": ["pages", "search", "idle"], "tiered": ["producers", "cold", "writes", "join"]}


@dataclasses.dataclass(frozen=True)
class Row:
    """One row of a table."""

    what: str
    #: The formatted value of each subject that was measured.
    measured: dict[str, str]
    goal: str = ""
    #: None without a goal, or if the measurement does not decide it.
    is_reached: bool | None = None

    def cells(self, subjects: list[str]) -> list[str]:
        """Returns the cells for a table with a column for each of these subjects."""
        verdict = "undecided" if self.goal and self.is_reached is None else parts.VERDICTS[self.is_reached]
        return [self.what, self.goal, *(self.measured.get(subject, "") for subject in subjects), verdict]

    def line(self, subjects: list[str]) -> str:
        """Returns the row in Markdown."""
        return f"| {' | '.join(self.cells(subjects))} |"


def save(benchmark: str, figure: str, rows: list[Row], options: argparse.Namespace, kafka: str) -> None:
    """Replaces the rows of a figure in the raw data and on the page. `kafka` is the version of Apache
    Kafka, or empty if it did not take part.
    """
    entry = {**parts.origin(options), "kafka": kafka, "rows": [dataclasses.asdict(row) for row in rows]}
    _file(benchmark).write_text(json.dumps(_load(benchmark) | {figure: entry}, indent=1) + "\n")
    parts.replace(benchmark, render(benchmark))


def publish() -> None:
    """Writes the tables of all these benchmarks from their raw data."""
    for benchmark in BENCHMARKS:
        parts.replace(benchmark, render(benchmark))


def render(benchmark: str) -> str:
    """Returns the table of a benchmark, and the origin of its figures."""
    entries = _load(benchmark)
    if not entries:
        return f"**`cargo xtask bench {benchmark}` has no recorded run.**\n"
    rows = [(figure, Row(**row)) for figure, entry in entries.items() for row in entry["rows"]]
    subjects = list(dict.fromkeys(subject for _, row in rows for subject in row.measured))
    table = parts.table(["name", "figure", "goal", *subjects, "result"], ([f"`{figure}`", *row.cells(subjects)] for figure, row in rows))
    origins: dict[str, list[str]] = {}
    for figure, entry in entries.items():
        origins.setdefault(f"Ailurus {entry['commit']} on {entry['machine']}", []).append(f"`{figure}`")
    kafka = sorted({entry["kafka"] for entry in entries.values() if entry["kafka"]})
    sentences = [f"`cargo xtask bench {benchmark} NAME`"]
    sentences += [f"{', '.join(figures)}: {origin}" if len(origins) > 1 else origin for origin, figures in origins.items()]
    sentences += [f"Kafka {' and '.join(kafka)}"] if kafka else []
    missing = "".join(f"**`{figure}` has no recorded run.**\n\n" for figure in DESCRIBED.get(benchmark, []) if figure not in entries)
    return f"{table}\n{missing}<sub>{'. '.join(sentences)}. [Raw data](benchmarks/raw/{benchmark}.json).</sub>\n"


def _file(benchmark: str) -> pathlib.Path:
    return parts.RESULTS / "raw" / f"{benchmark}.json"


def _load(benchmark: str) -> dict[str, typing.Any]:
    file = _file(benchmark)
    entries: dict[str, typing.Any] = json.loads(file.read_text()) if file.exists() else {}
    return entries
