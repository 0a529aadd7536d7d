"""Reads the state of processes and of the CPUs from /proc, and compares two such states."""

import contextlib
import dataclasses
import os
import pathlib
import time
import urllib.request

TICK = os.sysconf("SC_CLK_TCK")
#: The CPU time of all tasks in nanoseconds, with control groups of version 1.
CPU_USAGE = pathlib.Path("/sys/fs/cgroup/cpuacct/cpuacct.usage")
#: The process that starts all kernel threads. It is not visible in a container.
KERNEL = pathlib.Path("/proc/2/task/2")
#: Calls between shards that timers and scrapes cause, about one a second with or without records.
TIMED_LANES = ('lane="cluster"', 'lane="admin"')


@dataclasses.dataclass
class Thread:
    """The counters of one thread since its start."""

    name: str
    cpu_seconds: float
    voluntary: int
    involuntary: int
    #: None if the kernel does not count them.
    migrations: int | None


@dataclasses.dataclass
class Look:
    """The state of a subject's processes and of the machine at one moment."""

    at: float
    cpu_seconds: float
    threads: dict[int, Thread]
    #: Busy time of each CPU in seconds, by its number.
    busy: dict[int, float]


def look(*pids: int) -> Look:
    """Reads the current state of these processes together."""
    threads = {}
    for task in (task for pid in pids for task in pathlib.Path(f"/proc/{pid}/task").iterdir()):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # the thread may have ended
            threads[int(task.name)] = _thread(task)
    return Look(time.monotonic(), sum(map(cpu_seconds, pids)), threads, cpus_busy())


def cpu_seconds(pid: int) -> float:
    """Returns the user and system time of all threads, including those that have ended."""
    # Linux derives the id of a process's CPU clock from its process id.
    return time.clock_gettime(~pid << 3 | 2)


def machine_seconds() -> float:
    """Returns the CPU time of all processes and kernel threads since the machine started.

    /proc/stat is used only if there is no exact sum, because its times are samples at clock ticks.
    """
    return int(CPU_USAGE.read_text()) / 1e9 if CPU_USAGE.exists() else sum(cpus_busy().values())


def kernel_threads() -> dict[int, float] | None:
    """Returns the CPU time of each kernel thread by its id, or None if they are not visible."""
    if not (KERNEL / "children").exists() or (KERNEL / "comm").read_text() != "kthreadd\n":
        return None
    found = {}
    for pid in map(int, (KERNEL / "children").read_text().split()):
        with contextlib.suppress(OSError):  # the thread may have ended
            found[pid] = cpu_seconds(pid)
    return found


def seconds_between(before: dict[int, float], after: dict[int, float]) -> float:
    """Returns the CPU time between two results of `kernel_threads`. The kernel ends its workers only
    after minutes without work, so those that have ended are left out.
    """
    return sum(seconds - before.get(pid, 0) for pid, seconds in after.items())


def memory_bytes(pid: int, field: str = "VmRSS") -> int:
    """Returns the current resident memory (VmRSS) or its maximum (VmHWM)."""
    return int(_status(pathlib.Path(f"/proc/{pid}"))[field].split()[0]) << 10


def read_bytes(pid: int) -> int:
    """Returns the bytes that the process has read so far from files and connections, or 0 if it has
    ended.
    """
    return _io(pid, "rchar")


def _io(pid: int, field: str) -> int:
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        for line in pathlib.Path(f"/proc/{pid}/io").read_text().splitlines():
            if line.startswith(f"{field}:"):
                return int(line.split()[1])
    return 0


def forget_peak(pid: int) -> None:
    """Resets VmHWM to the current value, if the kernel allows that."""
    with contextlib.suppress(OSError):
        pathlib.Path(f"/proc/{pid}/clear_refs").write_text("5")


def cpus_busy() -> dict[int, float]:
    """Returns the busy time of each CPU since the machine started: all time except idle time and
    waiting for disks.
    """
    busy = {}
    for line in pathlib.Path("/proc/stat").read_text().splitlines():
        name, *values = line.split()
        if name.startswith("cpu") and name != "cpu":
            ticks = [int(value) for value in values[:8]]
            busy[int(name[3:])] = (sum(ticks) - ticks[3] - ticks[4]) / TICK
    return busy


def shard_threads(threads: dict[int, Thread]) -> list[int]:
    """Returns the threads that run shards, found by their names. Kafka has none."""
    return [tid for tid, thread in threads.items() if thread.name.startswith("shard-")]


def difference(begin: Look, end: Look, load_cpus: set[int]) -> dict[str, float]:
    """Returns the differences between two states, as numbers for a row. Values that the kernel does
    not provide are omitted.
    """
    seconds = end.at - begin.at
    pairs = [(begin.threads.get(tid), thread, tid) for tid, thread in end.threads.items()]
    shards = set(shard_threads(end.threads))

    def grown(field: str, tids: set[int] | None = None) -> float:
        chosen = [(old, new) for old, new, tid in pairs if tids is None or tid in tids]
        return sum(getattr(new, field) - (getattr(old, field) if old else 0) for old, new in chosen)

    def of_threads(prefix: str, tids: set[int] | None = None) -> dict[str, float]:
        switches = {f"{prefix}switches_{field}": grown(field, tids) for field in ("voluntary", "involuntary")}
        chosen = [thread for _, thread, tid in pairs if tids is None or tid in tids]
        counted = all(thread.migrations is not None for thread in chosen)
        return {**switches, **({f"{prefix}migrations": grown("migrations", tids)} if counted else {})}

    # Without pinning, the load can use all CPUs of the machine.
    where = load_cpus or set(end.busy)
    return {
        "seconds": round(seconds, 3),
        "cpu_seconds": round(end.cpu_seconds - begin.cpu_seconds, 4),
        **of_threads(""),
        **({"shard_cpu_seconds": round(grown("cpu_seconds", shards), 3), **of_threads("shard_", shards)} if shards else {}),
        "load_busy": round(sum(end.busy[cpu] - begin.busy[cpu] for cpu in where) / seconds / len(where), 3),
    }


def counters(admin: str) -> dict[str, float]:
    """Returns the counters in /metrics of an Ailurus broker, each summed over its samples, without
    those of `TIMED_LANES`.
    """
    sums: dict[str, float] = {}
    with urllib.request.urlopen(f"http://{admin}/metrics", timeout=10) as answer:
        for line in answer.read().decode().splitlines():
            name = line.partition(" ")[0].partition("{")[0]
            if name.endswith("_total") and not any(lane in line for lane in TIMED_LANES):
                sums[name] = sums.get(name, 0) + float(line.rpartition(" ")[2])
    return sums


def _thread(task: pathlib.Path) -> Thread:
    status = _status(task)
    nanoseconds = int((task / "schedstat").read_text().split()[0])
    migrations = None
    with contextlib.suppress(FileNotFoundError):  # the kernel has no CONFIG_SCHED_DEBUG
        for line in (task / "sched").read_text().splitlines():
            if line.startswith("se.nr_migrations"):
                migrations = int(line.rpartition(":")[2])
    switches = (int(status[f"{kind}_ctxt_switches"]) for kind in ("voluntary", "nonvoluntary"))
    return Thread(status["Name"].strip(), nanoseconds / 1e9, *switches, migrations)


def _status(folder: pathlib.Path) -> dict[str, str]:
    pairs = (line.partition(":") for line in (folder / "status").read_text().splitlines())
    return {name: value.strip() for name, _, value in pairs}
