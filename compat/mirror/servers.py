"""Runs the servers of a source, which a suite may kill for good."""

import contextlib
import shutil
from collections.abc import Iterator

from driver import brokers


@contextlib.contextmanager
def running(server: brokers.Process) -> Iterator[None]:
    """Starts a server without waiting for it, and kills it after the `with` block. Its files are
    kept if the block fails.
    """
    server.start()
    try:
        yield
    finally:
        server.kill()
    shutil.rmtree(server.folder)
