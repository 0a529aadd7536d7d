"""Runs the client of bench/franz/ordinary, and measures the brokers' CPU time in its steady part."""

import dataclasses
import json
import subprocess
import typing
from collections.abc import Callable

import probe
from driver import tools
from subjects import Subject

CLIENT = tools.CACHE / "franz-ordinary"
VALUE_BYTES = 1000
MB, GB = 1e6, 1e9

Values = dict[str, float]


@dataclasses.dataclass(frozen=True)
class Topics:
    """The topics of one load."""

    names: list[str]
    #: The partitions of all of them together.
    partitions: int
    #: Whether retention deletes records within a window.
    has_retention: bool = False


def build(log: typing.TextIO) -> None:
    """Tests and builds the client."""
    tools.run(log, "go", "test", "./ordinary", cwd=tools.ROOT / "bench" / "franz")
    tools.run(log, "go", "build", "-o", CLIENT, "./ordinary", cwd=tools.ROOT / "bench" / "franz")


def cpu_seconds(subject: Subject) -> float:
    """Returns the user and system time of all brokers, including that of threads that have ended."""
    return sum(map(probe.cpu_seconds, subject.pids))


def produce(subject: Subject, topics: Topics, first: float, steady: float, *flags: str, at_begin: Callable[[], None] = lambda: None) -> Values:
    """Runs the ordinary load for `first` and then `steady` seconds."""
    return _run(subject, topics, ["produce", f"-first={first}s", f"-steady={steady}s", f"-retention={topics.has_retention}", *flags], at_begin)


def consume(subject: Subject, topics: Topics, records: int) -> Values:
    """Reads existing records."""
    return _run(subject, topics, ["consume", f"-records={records}"], lambda: None)


def _run(subject: Subject, topics: Topics, words: list[str], at_begin: Callable[[], None]) -> Values:
    addresses = ",".join(process.address for process in subject.processes)
    command = [str(CLIENT), *words, f"-brokers={addresses}", f"-topics={','.join(topics.names)}", f"-partitions={topics.partitions}"]
    cpu_at, line = {}, ""
    # The client has its own time limit.
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as child:
        try:
            for line in child.stdout or ():
                cpu_at[line.strip()] = cpu_seconds(subject)
                if line == "begin\n":
                    at_begin()
        except BaseException:
            child.kill()
            raise
    if child.returncode != 0:
        raise tools.Failed(f"the client ended with {child.returncode}: {line.strip()}")
    found: Values = json.loads(line)
    if not found["steady_bytes"]:
        raise tools.Failed("no record got through in the steady part")
    return found | {"cpu_s_per_gb": (cpu_at["end"] - cpu_at["steady"]) / (found["steady_bytes"] / GB)}
