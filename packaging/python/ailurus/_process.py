"""The process `ailurus start`, with its output.

The process has a session of its own. Ctrl-C and signals for the caller's process group therefore do
not reach it, and it can remove its data after the caller has been killed.
"""

import contextlib
import os
import selectors
import signal
import subprocess
import tempfile
import time

from ._lifeline import Lifeline

#: Time for an orderly stop. After it, the brokers are killed.
STOP_SECONDS = 30
#: The interval at which a stop looks at the process. `Popen.wait` would sleep for up to 50 ms.
POLL_SECONDS = 0.002


class Process:
    """A child process that stops at the end of its input, and the processes that it starts."""

    def __init__(self, command: list[str], environment: dict[str, str]) -> None:
        self._owner = os.getpid()
        self._final_log = b""
        with contextlib.ExitStack() as resources:
            # The file has no name, so that it cannot be left behind.
            self._log = resources.enter_context(tempfile.TemporaryFile("a+b", buffering=0))
            self._lifeline = Lifeline()
            resources.callback(self._lifeline.close)
            try:
                self._child = subprocess.Popen(
                    command,
                    env=environment,
                    stdin=self._lifeline.read_end,
                    stdout=subprocess.PIPE,
                    stderr=self._log,
                    start_new_session=True,
                )
            finally:
                os.close(self._lifeline.read_end)
            assert self._child.stdout is not None
            self._output = resources.enter_context(self._child.stdout)
            self._resources = resources.pop_all()

    @property
    def needs_stop(self) -> bool:
        """Whether `stop` has not been called. It is false in a fork of the starting process."""
        return self._owner == os.getpid() and not self._log.closed

    def read_line(self, seconds: float) -> bytes | None:
        """Returns the first line of the output, or `None` if the output ends without one.

        Raises `TimeoutError` after `seconds`.
        """
        line, deadline = b"", time.monotonic() + seconds
        with selectors.DefaultSelector() as selector:
            selector.register(self._output, selectors.EVENT_READ)
            while b"\n" not in line:
                if not selector.select(deadline - time.monotonic()):
                    raise TimeoutError
                piece = os.read(self._output.fileno(), 1 << 16)
                if not piece:
                    return None
                line += piece
        return line.partition(b"\n")[0]

    def log(self) -> str:
        """Returns everything that the processes have written to standard error."""
        return self._log_bytes().decode(errors="replace")

    def stop(self) -> int | None:
        """Ends all processes. Returns the code as in `Popen.returncode`, or `None` after a timeout."""
        try:
            self._lifeline.close()
            # A fork by a C library runs no handlers of Python, and may keep the pipe open.
            self._child.terminate()
            # A test may have paused a broker.
            self._signal_all(signal.SIGCONT)
            deadline = time.monotonic() + STOP_SECONDS
            while self._child.poll() is None and time.monotonic() < deadline:
                time.sleep(POLL_SECONDS)
            code = self._child.returncode
            if code != 0:
                self._signal_all(signal.SIGKILL)
                self._child.wait()
            return code
        finally:
            self._final_log = self._log_bytes()
            self._resources.close()

    def _signal_all(self, number: signal.Signals) -> None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self._child.pid, number)

    def _log_bytes(self) -> bytes:
        if self._log.closed:
            return self._final_log
        return os.pread(self._log.fileno(), os.fstat(self._log.fileno()).st_size, 0)
