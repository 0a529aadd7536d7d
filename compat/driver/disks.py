"""The block device below a folder: how much was written and read, and a cap on the writes of a
control group.
"""

import contextlib
import dataclasses
import os
import pathlib
from collections.abc import Iterator

from . import cgroup, tools

#: The unit of the kernel's counters, whatever the size of the device's sectors.
SECTOR_BYTES = 512


@dataclasses.dataclass(frozen=True)
class Writes:
    """A number of bytes and of write operations: a count, or a limit for each second."""

    size_bytes: int
    operations: int

    def __sub__(self, earlier: Writes) -> Writes:
        return Writes(self.size_bytes - earlier.size_bytes, self.operations - earlier.operations)


@dataclasses.dataclass(frozen=True)
class Device:
    """A block device, by its folder in /sys."""

    path: pathlib.Path

    @staticmethod
    def below(folder: pathlib.Path) -> Device:
        """Returns the device of the file system that holds `folder`."""
        number = folder.stat().st_dev
        path = pathlib.Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}")
        if not path.exists():
            raise tools.Failed(f"{folder} is not directly on a block device; choose another CARGO_TARGET_DIR")
        return Device(path.resolve())

    def written(self) -> Writes:
        """Returns the completed writes of all processes and of the file system itself."""
        fields = (self.path / "stat").read_text().split()
        return Writes(int(fields[6]) * SECTOR_BYTES, int(fields[4]))

    def read_bytes(self) -> int:
        """Returns the bytes that all processes have read from the device."""
        return int((self.path / "stat").read_text().split()[2]) * SECTOR_BYTES

    def disk_number(self) -> str:
        """Returns MAJOR:MINOR of the whole disk, because a partition cannot be capped."""
        disk = self.path.parent if (self.path / "partition").exists() else self.path
        return (disk / "dev").read_text().strip()


@dataclasses.dataclass(frozen=True)
class Throttle:
    """A control group whose writes to one device can be capped."""

    group: cgroup.Group
    device: Device

    @contextlib.contextmanager
    def capped(self, per_second: Writes) -> Iterator[None]:
        """Caps the writes for the duration of the `with` block."""
        try:
            self._set(per_second)
            yield
        finally:
            self._set(None)

    def _set(self, cap: Writes | None) -> None:
        number, path = self.device.disk_number(), self.group.path
        if self.group.version == 1:
            (path / "blkio.throttle.write_bps_device").write_text(f"{number} {cap.size_bytes if cap else 0}")
            (path / "blkio.throttle.write_iops_device").write_text(f"{number} {cap.operations if cap else 0}")
        else:
            (path / "io.max").write_text(f"{number} wbps={cap.size_bytes if cap else 'max'} wiops={cap.operations if cap else 'max'}")


def caps_write_back() -> bool:
    """Returns whether a cap also holds when the kernel writes the page cache back. With control
    groups of version 1, it holds only for direct writes and for flushes.
    """
    return cgroup.version() == 2


@contextlib.contextmanager
def throttle(memory: cgroup.Group, device: Device) -> Iterator[Throttle]:
    """Yields a throttle without a cap for the processes of a memory group, which must join the
    throttle's group too. With version 2, a process has only one group, so the two are the same.
    """
    group = cgroup.Group(cgroup.ROOT / "blkio" / memory.path.name, 1) if memory.version == 1 else memory
    try:
        if group is memory:
            (cgroup.ROOT / "cgroup.subtree_control").write_text("+io")
        else:
            group.path.mkdir()
    except OSError as error:
        raise cgroup.Refused(f"cannot create a group that caps a disk: {error}; run as root") from None
    try:
        yield Throttle(group, device)
    finally:
        if group is not memory:
            group.remove()
