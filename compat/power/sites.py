"""Brokers whose data directories and object store are on the volumes of a rack."""

import collections
import contextlib
import itertools
import os
import pathlib
import random
import re
import shutil
import signal
import socket
import subprocess
import sys
import time
import typing
import urllib.request
from collections.abc import Iterator

from driver import brokers, cluster, disks, tools
from driver.checks import require, require_equal, until
from driver.options import Options

from . import volumes
from .volumes import Cut, Rack

#: Files are small and intervals are short, so that cuts meet all kinds of background work.
SETTINGS = {
    "journal.file.bytes": "1048576",
    "journal.max.bytes": "4194304",
    "storage.tail.max.bytes": "2097152",
    "log.cleaner.backoff.ms": "300",
    "log.retention.check.interval.ms": "300",
    "log.segment.delete.delay.ms": "3000",
    "log.remote.delete.delay.ms": "0",
    "remote.storage.upload.interval.ms": "300",
    "remote.storage.sweep.interval.ms": "1000",
    "offsets.topic.num.partitions": "2",
    "offsets.topic.segment.bytes": "8192",
    "transaction.state.log.num.partitions": "2",
    "transaction.state.log.segment.bytes": "8192",
    "auto.create.topics.enable": "false",
}
#: Each of these counters shows that a way to the disk was used.
COUNTERS = ("journal_recycled", "journal_referenced_bytes", "kept_bytes", "drained_bytes", "filesystem_flushes", "remote_uploads")
#: The files of the journal and of segments.
SUFFIXES = (".journal", ".log")
START_ATTEMPTS_MAX = 10
#: Exit codes. A start is refused access if ext4 has become read-only after an error of its device.
DISK_FAILED, DISK_FULL, ACCESS_REFUSED = 65, 70, 71
COMPLAINT = re.compile(" ERROR | WARN .*(damage|lost|offline)")


class Setup(typing.NamedTuple):
    """A file system, `direct` or `buffered`, and a number of brokers."""

    kind: str
    mode: str
    size: int

    def __str__(self) -> str:
        return f"{self.kind}-{self.mode}-{self.size}"


SETUPS = {str(setup): setup for setup in itertools.starmap(Setup, itertools.product(volumes.KINDS, ("direct", "buffered"), (3, 1)))}


class Site:
    """The brokers of a setup. Volume 0 has the store, and the others have the brokers' ids."""

    def __init__(self, options: Options, name: str, setup: Setup, rack: Rack) -> None:
        self.rack, self._name, self._is_direct = rack, name, setup.mode == "direct"
        settings = SETTINGS | {"io.direct": str(self._is_direct).lower(), "remote.storage.url": f"file://{rack.volumes[0].folder}/data"}
        if setup.size == 1:
            self.cluster = cluster.Cluster([brokers.Ailurus(options.bin, cluster.Wish(name, settings), options.shards, sys.stdout)])
        else:
            self.cluster = options.cluster(name, settings)
        self.brokers = typing.cast(list[brokers.Ailurus], list(self.cluster.members.values()))
        for broker, volume in zip(self.brokers, rack.volumes[1:], strict=True):
            broker.folder.rmdir()
            broker.folder = volume.folder
        #: The sums of `COUNTERS` over all lives of the brokers.
        self.counters: collections.Counter[str] = collections.Counter()
        #: The number of writes to the devices during the last complete start.
        self._start_writes = 0
        #: The size of each broker's log after the last cut.
        self._log_bytes = dict.fromkeys(self.brokers, 0)

    def start(self) -> None:
        before = self._writes()
        self.cluster.start(self.cluster.members)
        self._start_writes = self._writes() - before
        self.cluster.wait_formed()

    def cut_start(self, cut: Cut, *, is_first: bool = False) -> None:
        """Cuts a start after a random number of writes, and again with fewer if that was too late."""
        for attempt in range(START_ATTEMPTS_MAX):
            if is_first:
                self._erase()
            self._start_until(self._writes() + random.randint(1, max(1, self._start_writes >> attempt)))
            is_late = self._is_serving()
            self.cut(cut)
            if not is_late:
                return
        raise tools.Failed(f"{START_ATTEMPTS_MAX} starts were complete before their cuts")

    def cut(self, cut: Cut, survival_seconds: float = 0) -> None:
        """Cuts the power of the volumes, kills the brokers after a delay, and mounts the volumes."""
        self.check_undamaged()
        self.rack.cut(cut)
        time.sleep(survival_seconds)
        self.kill()
        codes = [child.returncode for child in self._children()]
        print(f"{time.strftime('%T')} {self._name}: cut of the {cut.value}, kill after {survival_seconds} s, exit codes {codes}")
        require(set(codes) <= {-signal.SIGKILL, DISK_FAILED, ACCESS_REFUSED}, f"after the cut, the brokers ended with {codes}")
        self._log_bytes = {broker: broker.log.stat().st_size for broker in self.brokers}
        self.rack.remount()

    @contextlib.contextmanager
    def paused(self) -> Iterator[None]:
        """Stops the brokers for the duration of the `with` block."""
        for child in self._children():
            child.send_signal(signal.SIGSTOP)
            os.waitid(os.P_PID, child.pid, os.WSTOPPED)
        try:
            yield
        finally:
            for child in self._children():
                child.send_signal(signal.SIGCONT)

    def wait_for_failure(self) -> None:
        """Waits until the brokers have ended because of their disks."""
        codes = [child.wait(brokers.READY_SECONDS) for child in self._children()]
        require(set(codes) <= {DISK_FAILED, DISK_FULL}, f"the brokers ended with {codes}")
        # With io_uring, a listener outlives its process, and would pass as that of the next one.
        until("the listeners are closed", lambda: not self._is_serving(), brokers.READY_SECONDS, 0.02)
        self._log_bytes = {broker: broker.log.stat().st_size for broker in self.brokers}

    def check_undamaged(self) -> None:
        """Fails if a broker has complained since the last cut. A cluster repairs a damaged broker
        from the others, so its clients would notice nothing.
        """
        self.cluster.check_running()
        for broker, position in self._log_bytes.items():
            lines = broker.log.read_bytes()[position:].decode().splitlines()
            complaints = list(filter(COMPLAINT.search, lines))
            require(not complaints, f"{broker.log} has {complaints[:3]}")

    def kill(self) -> None:
        for child in self._children():
            child.kill()
        for child in self._children():
            child.wait()

    def inspect(self) -> None:
        """Adds the brokers' counters to `counters`, and checks the mode of their open files."""
        for broker, child in zip(self.brokers, self._children(), strict=True):
            with urllib.request.urlopen(f"http://{broker.host}:{broker.admin_port}/metrics", timeout=60) as response:
                metrics = response.read().decode()
            for name in COUNTERS:
                self.counters[name] += sum(map(int, re.findall(rf"^ailurus_{name}_total\S* (\d+)$", metrics, re.MULTILINE)))
            expected = {(suffix, self._is_direct) for suffix in SUFFIXES}
            require_equal("the open files, and whether they have O_DIRECT", set(_open_files(child.pid, broker.folder)), expected)

    def _start_until(self, writes: int) -> None:
        for broker in self.brokers:
            broker.start()

        def is_due() -> bool:
            self.cluster.check_running()
            return self._writes() >= writes or self._is_serving()

        until("the start writes", is_due, brokers.READY_SECONDS, 0.002)

    def _erase(self) -> None:
        """Kills the brokers, and deletes their data and their store durably."""
        self.kill()
        for volume in self.rack.volumes:
            shutil.rmtree(volume.folder / "data")
        self.rack.remount()

    def _children(self) -> list[subprocess.Popen[bytes]]:
        return [broker.child for broker in self.brokers if broker.child]

    def _writes(self) -> int:
        return sum(disks.Device.below(volume.folder).written().operations for volume in self.rack.volumes)

    def _is_serving(self) -> bool:
        try:
            for broker in self.brokers:
                socket.create_connection((broker.host, broker.port)).close()
        except ConnectionError:
            return False
        return True


def _open_files(pid: int, folder: pathlib.Path) -> Iterator[tuple[str, bool]]:
    for link in pathlib.Path(f"/proc/{pid}/fd").iterdir():
        # The broker may close the descriptor or reuse its number at any time.
        with contextlib.suppress(FileNotFoundError):
            path = link.readlink()
            fields = pathlib.Path(f"/proc/{pid}/fdinfo/{link.name}").read_text().split()
            if path.is_relative_to(folder) and path.suffix in SUFFIXES and int(fields[fields.index("ino:") + 1]) == path.stat().st_ino:
                yield path.suffix, bool(int(fields[fields.index("flags:") + 1], 8) & os.O_DIRECT)


@contextlib.contextmanager
def started(options: Options, name: str, setup: Setup) -> Iterator[Site]:
    """Runs brokers on new volumes for the duration of the `with` block."""
    with volumes.mounted(name, setup.kind, 1 + setup.size) as rack:
        site = Site(options, f"power.{name}", setup, rack)
        try:
            site.start()
            yield site
        finally:
            site.kill()
