"""A broker starts while a setting names a folder on a failed, full or read-only file system."""

import errno
import itertools
import pathlib
import shutil
import sys

from driver import brokers, cluster, tools
from driver.checks import require, require_equal
from driver.options import Options

from . import sites, volumes
from .volumes import Cut

#: Each setting that names a folder, the text before the path, and the further settings that it needs.
SETTINGS = {
    "remote.storage.url": ("file://", {}),
    "iceberg.storage.url": ("file://", {}),
    "audit.file.dir": ("", {"audit.enable": "true"}),
}


def run(options: Options) -> str:
    with volumes.mounted("starts", "xfs", 1) as rack:
        present, missing = rack.volumes[0].folder / "present", rack.volumes[0].folder / "missing"
        present.mkdir()
        rack.cut(Cut.FILE_SYSTEM)
        for setting, folder in itertools.product(SETTINGS, (present, missing)):
            _require_failure(options, setting, folder, sites.ACCESS_REFUSED, "input/output error")
        rack.remount()
        _fill(rack.volumes[0].folder)
        for setting in SETTINGS:
            _require_failure(options, setting, missing, sites.DISK_FULL, "no space left")
        tools.output("mount", "-o", "remount,ro", rack.volumes[0].folder)
        for setting in SETTINGS:
            _require_failure(options, setting, missing, sites.ACCESS_REFUSED, "readwritepaths=")
    return f"for {len(SETTINGS)} settings, the exit code and the message name the fault of the file system"


def _fill(folder: pathlib.Path) -> None:
    """Takes all blocks, and then all inodes that the file system has already allocated."""
    volumes.take_all_space(folder / "filler")
    try:
        for number in itertools.count():
            (folder / str(number)).mkdir()
    except OSError as error:
        if error.errno != errno.ENOSPC:
            raise


def _require_failure(options: Options, setting: str, folder: pathlib.Path, code: int, cause: str) -> None:
    scheme, further = SETTINGS[setting]
    wish = cluster.Wish("power.starts", further | {setting: f"{scheme}{folder}"})
    broker = brokers.Ailurus(options.bin, wish, options.shards, sys.stdout)
    broker.start()
    assert broker.child is not None
    require_equal(f"the exit code with {setting} at {folder}", broker.child.wait(brokers.READY_SECONDS), code)
    message = broker.log.read_text().partition("error: ")[2]
    require(setting in message and cause in message.lower(), f"the message lacks {setting} or `{cause}`: {message}")
    shutil.rmtree(broker.folder)
