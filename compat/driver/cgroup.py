"""Control groups for one broker. A memory group limits the memory of the broker and its page cache
together, and a CPU group limits its CPU time.

Versions 1 and 2 of control groups are supported; the mounts show which one exists. CPUs are
selected with `taskset` instead.
"""

import contextlib
import os
import pathlib
import time
import typing

ROOT = pathlib.Path("/sys/fs/cgroup")
LEAVE_SECONDS = 10
#: The kernel's default period of a CPU quota.
PERIOD_MICROS = 100_000


class Refused(Exception):
    """A control group cannot be created. The text contains the reason."""


class Group:
    """A control group for either memory or CPU time. `remove` deletes it."""

    def __init__(self, path: pathlib.Path, version: int):
        self.path = path
        self.version = version

    @property
    def prefix(self) -> list[str]:
        """Returns the words before a command that runs the command in the group, in the same
        process.
        """
        return ["sh", "-c", 'echo $$ >"$0" && exec "$@"', str(self.path / "cgroup.procs")]

    def set_quota(self, cpus: int) -> None:
        """Limits a CPU group to the time of this number of CPUs."""
        (self.path / ("cpu.cfs_quota_us" if self.version == 1 else "cpu.max")).write_text(str(cpus * PERIOD_MICROS))

    def peak_bytes(self) -> int:
        """Returns the maximum memory of the group so far, including the page cache."""
        name = "memory.max_usage_in_bytes" if self.version == 1 else "memory.peak"
        try:
            return int((self.path / name).read_text())
        except FileNotFoundError:
            return 0  # older kernels with cgroups version 2 have no memory.peak

    def cache_bytes(self) -> int:
        """Returns the current size of the group's page cache."""
        return int(self._stat()["cache" if self.version == 1 else "file"])

    def _stat(self) -> dict[str, str]:
        return dict(line.split() for line in (self.path / "memory.stat").read_text().splitlines())

    def killed(self) -> int:
        """Returns how many processes of the group the kernel has killed because the group was out of memory."""
        name = "memory.oom_control" if self.version == 1 else "memory.events"
        lines = (line.split() for line in (self.path / name).read_text().splitlines())
        return next((int(words[1]) for words in lines if words[0] == "oom_kill"), 0)

    def figures(self) -> str:
        """Returns one line with the group's memory in MiB, by kind."""
        kinds = ("rss", "cache", "mapped_file") if self.version == 1 else ("anon", "file", "kernel", "sock")
        stat = self._stat()
        limit = int((self.path / ("memory.limit_in_bytes" if self.version == 1 else "memory.max")).read_text())
        now = ", ".join(f"{kind} {int(stat.get(kind, 0)) >> 20}" for kind in kinds)
        return f"limit {limit >> 20} MiB, peak {self.peak_bytes() >> 20}; now {now}; killed for memory: {self.killed()}"

    def remove(self) -> None:
        """Deletes the group. All of its processes must have ended. Retries for a moment, because
        the kernel may still be releasing them.
        """
        deadline = time.monotonic() + LEAVE_SECONDS
        while True:
            try:
                self.path.rmdir()
                return
            except FileNotFoundError:
                return
            except OSError:
                if time.monotonic() > deadline:
                    raise
                time.sleep(0.05)


def version() -> int:
    """Returns 1 or 2: the version of control groups that has the memory controller."""
    if (ROOT / "memory" / "memory.limit_in_bytes").exists():
        return 1
    if "memory" in _words(ROOT / "cgroup.controllers"):
        return 2
    raise Refused(f"no memory control group, version 1 or 2, under {ROOT}: the brokers cannot be held to the same memory")


def make(name: str, limit_bytes: int) -> Group:
    """Creates a group with this limit, below the root of the visible hierarchy."""
    known = version()
    parent = ROOT / "memory" if known == 1 else ROOT
    path = parent / f"ailurus-{os.getpid()}-{name}"
    try:
        if known == 2 and "memory" not in _words(ROOT / "cgroup.subtree_control"):
            (ROOT / "cgroup.subtree_control").write_text("+memory")
        path.mkdir()
        limit = "memory.limit_in_bytes" if known == 1 else "memory.max"
        (path / limit).write_text(str(limit_bytes))
    except OSError as error:
        with contextlib.suppress(OSError):
            path.rmdir()
        raise Refused(f"no right to make a memory group: {error}; run as root, outside a container without one") from None
    return Group(path, known)


@contextlib.contextmanager
def held(name: str, limit_bytes: int) -> typing.Iterator[Group]:
    """Yields a group for the duration of the `with` block."""
    group = make(name, limit_bytes)
    try:
        yield group
    finally:
        group.remove()


@contextlib.contextmanager
def of_cpu(name: str) -> typing.Iterator[Group]:
    """Yields a CPU group without a quota for the duration of the `with` block."""
    known = 1 if (ROOT / "cpu" / "cpu.cfs_quota_us").exists() else 2
    group = Group((ROOT / "cpu" if known == 1 else ROOT) / f"ailurus-{os.getpid()}-{name}", known)
    try:
        if known == 2 and "cpu" not in (ROOT / "cgroup.subtree_control").read_text().split():
            (ROOT / "cgroup.subtree_control").write_text("+cpu")
        group.path.mkdir()
    except OSError as error:
        raise Refused(f"cannot create a CPU group: {error}; run as root") from None
    try:
        yield group
    finally:
        group.remove()


def _words(path: pathlib.Path) -> list[str]:
    return path.read_text().split() if path.exists() else []
