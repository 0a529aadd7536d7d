"""The raw data: for each figure, its rows and their origin."""

import json
import pathlib
import statistics
import typing


class Results:
    """The content of one file of raw data."""

    def __init__(self, file: pathlib.Path) -> None:
        self.file = file
        self.figures: dict[str, typing.Any] = json.loads(file.read_text()) if file.exists() else {}

    def save(self, figure: str, origin: dict[str, typing.Any], rows: list[dict[str, typing.Any]]) -> None:
        """Replaces the rows of one figure."""
        self.figures[figure] = {**origin, "rows": rows}
        self.file.parent.mkdir(parents=True, exist_ok=True)
        self.file.write_text(json.dumps(self.figures, indent=1) + "\n")

    def rows(self, figure: str) -> list[dict[str, typing.Any]]:
        """Returns the rows of a figure. There are none if it was not measured."""
        return list(self.figures.get(figure, {}).get("rows", []))

    def cases(self, figure: str) -> list[str]:
        """Returns the cases that a broker has rows for, in the order of their measurement."""
        return list(dict.fromkeys(row["case"] for row in self.rows(figure) if row["subject"] != "fio"))

    def values(self, figure: str, case: str, subject: str, key: str) -> list[float]:
        """Returns one value of each repeat."""
        return [row[key] for row in self.rows(figure) if (row["case"], row["subject"]) == (case, subject) and key in row]

    def median(self, figure: str, case: str, subject: str, key: str) -> float | None:
        """Returns the median of the repeats, or None without any."""
        values = self.values(figure, case, subject, key)
        return statistics.median(values) if values else None
