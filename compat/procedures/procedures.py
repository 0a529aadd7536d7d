"""Follows the procedures of docs/operations with tiered topics in MinIO, and compares with a ledger.

Each procedure has its own bucket and clusters. README.md lists them.
"""

import concurrent.futures
import contextlib
import pathlib
import time
import traceback
from collections.abc import Callable

from driver import stores, tools
from driver.options import Options

from . import backups, brokers_and_disks, deletions, restores
from .sites import Stage

Procedure = Callable[[Stage], None]
PROCEDURES: dict[str, Procedure] = {
    procedure.__name__.replace("_", "-"): procedure
    for module in (brokers_and_disks, backups, restores, deletions)
    for procedure in module.PROCEDURES
}
#: Procedures that run at the same time. They wait most of the time.
PARALLEL = 4


def follow(name: str, program: pathlib.Path, server: stores.Minio) -> bool:
    """Runs one procedure, prints its outcome, and returns whether it has passed."""
    begun = time.monotonic()
    try:
        with contextlib.ExitStack() as stack:
            PROCEDURES[name](Stage(name, program, server, stack))
    except Exception:  # noqa: BLE001 - the other procedures continue, and the suite fails at the end
        print(f"{name} failed after {time.monotonic() - begun:.0f} s:\n{traceback.format_exc()}")
        return False
    print(f"{name} passed in {time.monotonic() - begun:.0f} s")
    return True


def main(options: Options) -> None:
    names = options.select(PROCEDURES)
    stores.use_test_credentials()
    server = stores.Minio()
    with stores.started(server), concurrent.futures.ThreadPoolExecutor(PARALLEL) as pool:
        outcomes = {name: pool.submit(follow, name, options.bin, server) for name in names}
        if failed := [name for name, outcome in outcomes.items() if not outcome.result()]:
            raise tools.Failed(f"{len(failed)} of {len(outcomes)} procedures failed: {', '.join(failed)}")
    print(f"result: {len(outcomes)} procedures kept each record")
