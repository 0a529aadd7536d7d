"""Runs the commands of a page as its reader does, and compares their output with the page."""

import os
import re
import signal
import subprocess
import tempfile

from driver.checks import NotYet, require, require_equal


class Terminal:
    """Commands that run in a shell. The output includes standard error."""

    def __init__(self, commands: str):
        print(f"$ {commands.strip()}")
        self._commands = commands
        self._output = tempfile.TemporaryFile("a+")  # noqa: SIM115 (it lives as long as the terminal)
        # With the trap, the shell outlives Ctrl-C and reports the exit code of its command.
        shell = ["bash", "-ec", f"trap : INT\n{commands}"]
        self._shell = subprocess.Popen(
            shell, stdin=subprocess.DEVNULL, stdout=self._output, stderr=subprocess.STDOUT, start_new_session=True
        )

    def read(self) -> str:
        """Returns the output so far of commands that must still run."""
        require(self._shell.poll() is None, f"`{self._commands.strip()}` has ended:\n{self._text()}")
        return self._text()

    def wait(self, code: int = 0) -> str:
        """Returns the output after the commands have ended with this exit code."""
        found = self._shell.wait()
        print(self._text())
        require_equal(f"the exit code of `{self._commands.strip()}`", found, code)
        return self._text()

    def interrupt(self) -> str:
        """Presses Ctrl-C, and returns the output after an orderly end."""
        os.killpg(self._shell.pid, signal.SIGINT)
        return self.wait()

    def _text(self) -> str:
        file = self._output.fileno()
        return os.pread(file, os.fstat(file).st_size, 0).decode()


def expect(output: str, shown: str, *, any_numbers: bool = False) -> None:
    """Raises `NotYet` unless the output has the lines that a page shows, in their order.

    Widths of columns do not count, and `...` stands for further lines.
    """

    def lines(text: str) -> list[str]:
        text = re.sub(r"\d+(\.\d+)?", "N", text) if any_numbers else text
        return [" ".join(line.split()) for line in text.splitlines() if line.strip() not in ("", "...")]

    remaining = iter(lines(output))
    for line in lines(shown):
        if line not in remaining:
            raise NotYet(f"the page shows `{line}`, but the output is:\n{output}")


def column(output: str, heading: str) -> list[str]:
    """Returns a column of the first table with this heading. No cell up to it may be empty."""
    rows = [line.split() for line in output.splitlines()]
    first = next(place for place, row in enumerate(rows) if heading in row)
    cells = []
    for row in rows[first + 1 :]:
        if not any(cell.isdigit() for cell in row):
            break
        cells.append(row[rows[first].index(heading)])
    return cells
