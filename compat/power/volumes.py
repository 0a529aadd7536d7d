"""File systems on loop devices, and the two ways to cut their power.

    volumes     ext4 or XFS, one for each broker and one for the object store
    carrier     XFS with the images of the volumes
    a temporary folder with the image of the carrier

A loop device writes to the page cache of its image, and turns a flush into an `fsync`. The page
cache of the carrier is therefore the volatile cache of the volumes' devices.
"""

import contextlib
import enum
import errno
import fcntl
import os
import pathlib
import random
import shutil
import struct
import tempfile
from collections.abc import Iterator

from driver import tools
from driver.checks import eventually

KINDS = ("ext4", "xfs")
#: EXT4_IOC_SHUTDOWN and XFS_IOC_GOINGDOWN, and their flag to flush neither data nor the log.
SHUTDOWN, NO_LOG_FLUSH = 0x8004587D, 2
#: The images are sparse.
VOLUME_BYTES, CARRIER_BYTES = 1 << 30, 5 << 30


class Cut(enum.Enum):
    """The lowest layer that loses its unflushed data."""

    FILE_SYSTEM = "file system"
    DEVICE = "device"


class ForeignDevice(tools.Failed):
    """The folder of a volume is on another device than the volume's."""


class Volume:
    """A new file system in an image."""

    def __init__(self, kind: str, image: pathlib.Path, folder: pathlib.Path, size_bytes: int) -> None:
        self.kind, self.image, self.folder = kind, image, folder
        #: The loop device stays open while it is attached, so no other program can get its number.
        self._device: int | None = None
        folder.mkdir()
        with image.open("xb") as file:
            file.truncate(size_bytes)
            tools.output(f"mkfs.{kind}", "-q", image)
            os.fsync(file.fileno())

    def mount(self) -> None:
        device = tools.output("losetup", "--find", "--show", self.image).strip()
        self._device = os.open(device, os.O_RDONLY)
        # The kernel defers this until the last user has closed the device.
        tools.output("losetup", "--detach", device)
        tools.output("mount", "-t", self.kind, device, self.folder)

    def unmount(self) -> None:
        """Waits for other users, such as the I/O of a killed process, which ends after it."""
        assert self._device is not None
        eventually(lambda: tools.output("umount", self.folder), 60, tolerated=(tools.Failed,))
        os.close(self._device)
        self._device = None

    def shut_down(self) -> None:
        """Makes the file system drop all unwritten changes, and fail all further operations."""
        descriptor = os.open(self.folder, os.O_RDONLY | os.O_DIRECTORY)
        try:
            if self._device is None or os.fstat(descriptor).st_dev != os.fstat(self._device).st_rdev:
                raise ForeignDevice(f"{self.folder} is not on the loop device of {self.image}")
            fcntl.ioctl(descriptor, SHUTDOWN, struct.pack("I", NO_LOG_FLUSH))
        finally:
            os.close(descriptor)


class Rack:
    """Volumes that lose their power together."""

    def __init__(self, folder: pathlib.Path, kind: str, count: int) -> None:
        self._carrier = Volume("xfs", folder / "carrier.img", folder / "carrier", CARRIER_BYTES)
        self._carrier.mount()
        self.volumes = [Volume(kind, self._carrier.folder / f"{number}.img", folder / str(number), VOLUME_BYTES) for number in range(count)]
        for volume in self.volumes:
            volume.mount()

    def cut(self, cut: Cut) -> None:
        if cut is Cut.FILE_SYSTEM:
            for volume in random.sample(self.volumes, len(self.volumes)):
                volume.shut_down()
        else:
            self._carrier.shut_down()

    @contextlib.contextmanager
    def refusing(self, number: int, ranges: list[range]) -> Iterator[None]:
        """Erases `ranges` of one volume's device, and refuses writes to them in the `with` block.

        They become the only holes in the images, and the carrier has no space to fill them.
        """
        for volume in self.volumes:
            tools.output("fallocate", "--length", VOLUME_BYTES, volume.image)
        for hole in ranges:
            tools.output("fallocate", "--punch-hole", "--offset", hole.start, "--length", len(hole), self.volumes[number].image)
        filler = self._carrier.folder / "filler"
        take_all_space(filler)
        try:
            yield
        finally:
            os.truncate(filler, 0)

    def unmount(self) -> None:
        for volume in [*self.volumes, self._carrier]:
            volume.unmount()

    def remount(self) -> None:
        """Empties all caches. After a cut, the file systems replay their logs."""
        self.unmount()
        for volume in [self._carrier, *self.volumes]:
            volume.mount()


def take_all_space(path: pathlib.Path) -> None:
    with path.open("wb") as file:
        size_bytes, step_bytes = 0, VOLUME_BYTES
        while step_bytes > 0:
            try:
                os.posix_fallocate(file.fileno(), size_bytes, step_bytes)
                size_bytes += step_bytes
            except OSError as error:
                if error.errno != errno.ENOSPC:
                    raise
                step_bytes //= 2


@contextlib.contextmanager
def mounted(name: str, kind: str, count: int) -> Iterator[Rack]:
    """Yields new volumes. Their images are kept if the `with` block fails."""
    folder = pathlib.Path(tempfile.mkdtemp(prefix=f"compat-power-{name}-"))
    print(f"the images are in {folder}")
    rack = Rack(folder, kind, count)
    yield rack
    rack.unmount()
    shutil.rmtree(folder)
