"""A flush of the journal fails, the broker starts again, and a power cut follows."""

import contextlib
import itertools
import mmap
import multiprocessing.pool
import os
import pathlib
import re
from collections.abc import Iterator

from driver import tools
from driver.checks import require, require_equal
from driver.options import Options

from . import sites, volumes
from .clients import SMALL, Stream
from .volumes import Cut

BLOCK_BYTES = 4096
#: A line of `filefrag`: the first and the last block in the file, and the first one on the device.
EXTENT = re.compile(r"^ *\d+: *(\d+)\.\. *(\d+): *(\d+)\.\.", re.MULTILINE)


def run(options: Options) -> str:
    setups = [sites.Setup(kind, "buffered", 1) for kind in volumes.KINDS]
    for setup in setups:
        with sites.started(options, f"flushes-{setup}", setup) as site:
            stream = Stream(site.cluster, SMALL)
            stream.step()
            _fail_a_step(site, stream)
            stream.step()
            site.cut(Cut.DEVICE)
            site.start()
            require_equal(f"the violations of {setup}", list(stream.violations()), [])
            site.check_undamaged()
    return f"{len(setups)} setups lose nothing after a failed commit, a restart and a cut"


def _fail_a_step(site: sites.Site, stream: Stream) -> None:
    """Makes the device refuse the commit of one step, which the next process then completes."""
    site.check_undamaged()
    folder = site.brokers[0].folder
    with multiprocessing.pool.ThreadPool(1) as pool:
        with contextlib.ExitStack() as failure:
            with site.paused():
                failure.enter_context(site.rack.refusing(1, _unused_ranges(folder)))
            step = pool.apply_async(stream.step)
            site.wait_for_failure()
            for file in folder.rglob("*.journal"):
                _write_back(file)
        require(not all(map(_is_stored, folder.rglob("*.journal"))), "the page cache has no commit that the device lacks")
        site.start()
        step.get()


def _write_back(path: pathlib.Path) -> None:
    """Tries to store the pages that the broker has left dirty, as the kernel would after some seconds."""
    with path.open("rb") as file, contextlib.suppress(OSError):
        os.fdatasync(file)


def _is_stored(path: pathlib.Path) -> bool:
    """Returns whether the device has the same content of the file as the page cache."""
    cached = path.read_bytes()
    with mmap.mmap(-1, len(cached)) as stored, open(os.open(path, os.O_RDONLY | os.O_DIRECT), "rb", buffering=0) as file:
        file.readinto(stored)
        return stored[:] == cached


def _unused_ranges(folder: pathlib.Path) -> list[range]:
    """Returns the ranges of the device after the content of each journal file."""
    ranges = list(itertools.chain.from_iterable(map(_ranges_after_content, folder.rglob("*.journal"))))
    require(ranges, f"no journal file below {folder} has unused blocks")
    return ranges


def _ranges_after_content(file: pathlib.Path) -> Iterator[range]:
    used_blocks = -(-len(file.read_bytes().rstrip(b"\0")) // BLOCK_BYTES)
    for extent in EXTENT.findall(tools.output("filefrag", "-s", "-v", f"-b{BLOCK_BYTES}", file)):
        first, last, on_device = map(int, extent)
        if last >= used_blocks:
            yield range((on_device + max(0, used_blocks - first)) * BLOCK_BYTES, (on_device + last + 1 - first) * BLOCK_BYTES)
