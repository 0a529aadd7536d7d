"""The command line of a benchmark with a folder, and the run of its figures."""

import argparse
import os
import pathlib
import time
import typing
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence

import summaries
from driver import brokers
from samples import AILURUS


class Command:
    """One run of a benchmark. The benchmark adds its own flags to `parser`, and then calls `parse`."""

    options: argparse.Namespace

    def __init__(self, name: str, description: str | None, arguments: list[str], log: typing.TextIO) -> None:
        self.name, self.log, self._arguments = name, log, arguments
        self.parser = argparse.ArgumentParser(prog=f"cargo xtask bench {name}", description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
        self.parser.add_argument("--bin", type=program, help="the ailurus binary")

    def parse(self, figures: Collection[str] = ()) -> argparse.Namespace:
        """Returns the options. With figures, these include their names, `--commit` and `--quick`."""
        if figures:
            self.parser.add_argument("figures", nargs="*", metavar="FIGURE", help=", ".join(figures))
            self.parser.add_argument("--commit", help="the commit from which --bin was built, for the page")
            self.parser.add_argument("--quick", action="store_true", help="tiny sizes")
        self.options = self.parser.parse_args(self._arguments)
        if figures and (unknown := set(self.options.figures) - set(figures)):
            self.parser.error(f"no figure {', '.join(unknown)}")
        return self.options

    def broker(self) -> pathlib.Path:
        """Returns the measured program. Without `--bin`, it is built."""
        return brokers.binary(self.options, self.log)

    def measure[Plan](
        self,
        figures: Mapping[str, Callable[[Plan], Iterable[summaries.Row]]],
        plan: Plan,
        *,
        is_saved: bool,
        subjects: Sequence[str] = (AILURUS,),
        kafka: str = "",
    ) -> None:
        """Prints the rows of the named figures, or else of all, and optionally saves them on the page.

        `kafka` is the version of Apache Kafka, if it takes part.
        """
        begun = time.monotonic()
        print(f"| figure | goal | {' | '.join(subjects)} | |\n|{'---|' * (len(subjects) + 3)}", flush=True)
        for name in dict.fromkeys(self.options.figures or figures):
            rows = []
            for row in figures[name](plan):
                print(row.line(list(subjects)), flush=True)
                rows.append(row)
            if is_saved:
                summaries.save(self.name, name, rows, self.options, kafka)
        print(f"\nThe run took {time.monotonic() - begun:.0f} s.")


def program(word: str) -> pathlib.Path:
    """Parses an argument that names an executable file."""
    path = pathlib.Path(word)
    if not (path.is_file() and os.access(path, os.X_OK)):
        raise argparse.ArgumentTypeError(f"{word} is not a program")
    return path.resolve()
