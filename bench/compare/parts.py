"""The generated parts of the documents, and the origin of a measurement.

A part stands between the lines `<!-- NAME: generated -->` and `<!-- NAME: end -->`. All other text
of a page is written by hand, and repeats no figure of a part.
"""

import argparse
import datetime
import os
import pathlib
import subprocess
from collections.abc import Iterable, Sequence

from driver import tools

PAGE = tools.ROOT / "docs" / "benchmarks.md"
DETAILS = tools.ROOT / "docs" / "benchmarks-details.md"
#: The documents with parts. The name of a part is unique among them.
PAGES = [PAGE, DETAILS, tools.ROOT / "README.md"]
#: The folder with the page's plots and raw data.
RESULTS = tools.ROOT / "docs" / "benchmarks"
#: The words for a result. A figure without a goal has none.
VERDICTS = {True: "reached", False: "**missed**", None: ""}


def read(name: str) -> str:
    """Returns the text of a part."""
    return _split(name)[2]


def replace(name: str, text: str) -> None:
    """Replaces the text of a part."""
    page, before, _, after = _split(name)
    page.write_text(before + text + after)


def _split(name: str) -> tuple[pathlib.Path, str, str, str]:
    for page in PAGES:
        before, begin, rest = page.read_text().partition(f"<!-- {name}: generated -->\n")
        text, end, after = rest.partition(f"<!-- {name}: end -->\n")
        if begin and end:
            return page, before + begin, text, end + after
    raise tools.Failed(f"no page has the lines `<!-- {name}: generated -->` and `<!-- {name}: end -->`")


def table(titles: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    """Returns a table in Markdown."""
    head, *body = (f"| {' | '.join(cells)} |\n" for cells in [titles, *rows])
    return head + "|---" * len(titles) + "|\n" + "".join(body)


def origin(options: argparse.Namespace) -> dict[str, str]:
    """Returns the commit of the measured broker, the time, and the machine."""
    return {
        # A binary given with --bin was not built from this tree, so only the user knows its commit.
        "commit": (options.commit or "unknown (--bin)") if options.bin else _commit(),
        "date": datetime.datetime.now(datetime.UTC).strftime("%F %H:%M UTC"),
        "machine": _machine(),
    }


def _machine() -> str:
    """Returns a description of the processor, cores, memory, kernel and file system."""
    lines = pathlib.Path("/proc/cpuinfo").read_text().splitlines()
    cpu = next((line.partition(":")[2].strip() for line in lines if line.startswith("model name")), "unknown processor")
    memory = int(pathlib.Path("/proc/meminfo").read_text().split()[1]) >> 20
    file_system = _output("stat", "-f", "-c", "%T", str(tools.TARGET))
    return f"{os.cpu_count()} x {cpu}, {memory} GiB, Linux {os.uname().release}, {file_system}"


def _commit() -> str:
    """Returns the checked-out commit, and whether any file except the results differs from it."""
    commit = _output("git", "describe", "--always", "--exclude", "*")
    changed = _output("git", "status", "--porcelain", "--untracked-files=no", "--", ".", ":!docs/benchmarks*")
    return f"{commit}-dirty" if changed else commit


def _output(*command: str) -> str:
    """Returns the output of a program, which is empty outside a repository."""
    return subprocess.run(command, cwd=tools.ROOT, capture_output=True, text=True, timeout=30, check=False).stdout.strip()
