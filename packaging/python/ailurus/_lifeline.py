"""A pipe that tells a child process when this process has ended.

The kernel closes the write end when this process ends, however it ends. The child then reads the
end of its input, provided that no other process has a copy of the write end. `exec` closes such a
copy, and a handler in this module closes it after a `fork` without `exec`.
"""

import functools
import os
import threading

#: The pipes whose write ends are open.
_OPEN: set[Lifeline] = set()
#: Held during a fork, so that no thread has a write end that is missing in `_OPEN`.
_LOCK = threading.RLock()


class Lifeline:
    """A pipe whose write end only this process holds. The caller must close `read_end`."""

    def __init__(self) -> None:
        with _LOCK:
            _watch_forks()
            self.read_end, self._write_end = os.pipe()
            _OPEN.add(self)

    def close(self) -> None:
        """Closes the write end, if it is open."""
        with _LOCK:
            if self in _OPEN:
                _OPEN.remove(self)
                os.close(self._write_end)


@functools.cache
def _watch_forks() -> None:
    """Installs the handlers at the first call."""
    os.register_at_fork(before=_LOCK.acquire, after_in_parent=_LOCK.release, after_in_child=_close_inherited)


def _close_inherited() -> None:
    for lifeline in list(_OPEN):
        lifeline.close()
    _LOCK.release()
