"""Keeps Docker's engine and the kubelet from changing the machine.

Both expect to own a machine. So they run in namespaces of their own, in which the root file system
and the kernel's tunables are read-only, and in which a new control group looks like the root. When
the first process there ends, the kernel ends all others, and drops their mounts and networks.
"""

import contextlib
import os
import pathlib
import shlex
import subprocess
import typing
from collections.abc import Iterator, Sequence

from driver import cgroup

UNSHARE = ["unshare", "--net", "--mount", "--uts", "--ipc", "--cgroup", "--pid", "--fork", "--kill-child", "--mount-proc"]
#: A folder in memory for all files of a run.
SCRATCH = pathlib.Path("/run/engines")
COMMAND_SECONDS = 600


class Hierarchy(typing.NamedTuple):
    """A mounted hierarchy of control groups."""

    mount: pathlib.Path
    #: As in /proc/self/cgroup. Empty for version 2.
    controllers: str
    #: The group of this process.
    own: pathlib.Path


def hierarchies() -> list[Hierarchy]:
    groups = dict(line.split(":", 2)[1:] for line in pathlib.Path("/proc/self/cgroup").read_text().splitlines())
    found = []
    for line in pathlib.Path("/proc/self/mounts").read_text().splitlines():
        _, mount, kind, options, *_ = line.split()
        for controllers, group in groups.items():
            has_them = kind == "cgroup" and set(controllers.split(",")) <= set(options.split(","))
            if has_them or (kind, controllers) == ("cgroup2", ""):
                found.append(Hierarchy(pathlib.Path(mount), controllers, pathlib.Path(mount + group)))
    return found


def make_group(group: pathlib.Path) -> None:
    group.mkdir()
    # In version 1, a new group has no CPUs and no memory nodes.
    for name in ("cpuset.cpus", "cpuset.mems"):
        if (group / name).exists() and (group / "tasks").exists():
            (group / name).write_text((group.parent / name).read_text())


def remove_groups(top: pathlib.Path) -> None:
    for folder, _, _ in os.walk(top, topdown=False):
        cgroup.Group(pathlib.Path(folder), cgroup.version()).remove()


@contextlib.contextmanager
def prefix() -> Iterator[list[str]]:
    """Yields the words before a command that run it in new control groups and namespaces."""
    with contextlib.ExitStack() as stack:
        words = []
        for hierarchy in hierarchies():
            # In version 2, a group with processes cannot pass its controllers on.
            parent = hierarchy.own if cgroup.version() == 1 else hierarchy.mount
            group = parent / f"ailurus-{os.getpid()}-engines"
            stack.callback(remove_groups, group)
            make_group(group)
            words += cgroup.Group(group, cgroup.version()).prefix
        yield [*words, *UNSHARE]


def enter(programs: Sequence[pathlib.Path]) -> None:
    """Sets up the namespaces of `prefix`. Children find `programs` first, and inherit no variable."""
    assert os.getpid() == 1, "this program needs namespaces of its own"
    os.umask(0o022)
    os.environ.clear()
    path = os.pathsep.join([*map(str, programs), "/usr/sbin", "/usr/bin", "/sbin", "/bin"])
    os.environ.update(PATH=path, HOME=str(SCRATCH), TMPDIR=str(SCRATCH))
    for folder in ("/run", "/var/log"):
        run("mount", "-t", "tmpfs", "scratch", folder)
    SCRATCH.mkdir()
    run("mount", "-o", "remount,bind,ro", "/")
    for folder, mode in (("/proc/sys", "ro"), ("/proc/sys/net", "rw")):
        run("mount", "--bind", folder, folder)
        run("mount", "-o", f"remount,bind,{mode}", folder)
    _mount_sys()
    run("ip", "link", "set", "lo", "up")


def _mount_sys() -> None:
    """Replaces /sys by one with the devices and the control groups of these namespaces."""
    known = hierarchies()
    run("umount", "--recursive", "/sys")
    run("mount", "-t", "sysfs", "sysfs", "/sys")
    run("mount", "-o", "remount,bind,ro", "/sys")
    if any(hierarchy.controllers for hierarchy in known):
        run("mount", "-t", "tmpfs", "groups", cgroup.ROOT)
    for mount, controllers, _ in known:
        mount.mkdir(exist_ok=True)
        run("mount", *(["-t", "cgroup", "-o", controllers] if controllers else ["-t", "cgroup2"]), "cgroup", mount)
        make_group(mount / "daemons")
        (mount / "daemons" / "cgroup.procs").write_text("1")


def replace_file(path: str, text: str) -> None:
    """Hides a file of the machine behind a private one."""
    private = SCRATCH / path.replace("/", "_")
    private.write_text(text)
    run("mount", "--bind", private, path)


def attempt(*command: object, text: str = "") -> subprocess.CompletedProcess[str]:
    """Runs a program that may fail."""
    words = [str(word) for word in command]
    return subprocess.run(words, input=text, capture_output=True, text=True, timeout=COMMAND_SECONDS, check=False)


def run(*command: object, text: str = "") -> str:
    """Runs a program that must succeed, and returns its standard output."""
    ended = attempt(*command, text=text)
    assert ended.returncode == 0, f"`{shlex.join(ended.args)}` ended with {ended.returncode}: {ended.stdout}{ended.stderr}"
    return ended.stdout


def start(name: str, *command: object) -> None:
    """Starts a daemon, which runs until the namespaces end."""
    with (SCRATCH / f"{name}.log").open("a") as log:
        subprocess.Popen([str(word) for word in command], stdin=subprocess.DEVNULL, stdout=log, stderr=log)


def print_logs() -> None:
    for log in sorted(SCRATCH.glob("*.log")):
        print(f"---- {log.name}", *log.read_text(errors="replace").splitlines()[-15:], sep="\n")
