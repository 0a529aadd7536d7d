"""The frame of the suites in which Java programs run while brokers are killed. Needs the
interpreter of `tools.python`.
"""

import argparse
import contextlib
import pathlib
import subprocess
import sys
import time
import typing

from . import cluster as clusters, observe, tools
from .cluster import Cluster

Scenario = typing.Callable[[Cluster, argparse.Namespace], str]


def main(suite: str, scenarios: dict[str, Scenario]) -> None:
    """Runs each selected scenario with a new cluster, and prints the summary that it returns."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--bin", type=pathlib.Path, help="the ailurus binary; without it, Apache Kafka is started")
    parser.add_argument("--brokers", type=int, default=1)
    parser.add_argument("--shards", type=int, default=2)
    parser.add_argument("--full", action="store_true")
    parser.add_argument("--only", default=",".join(scenarios))
    options = parser.parse_args()
    names = options.only.split(",")
    if unknown := set(names) - set(scenarios):
        parser.error(f"no scenario {', '.join(unknown)}; there are {', '.join(scenarios)}")
    for name in names:
        started = time.monotonic()
        with clusters.started(_cluster(f"{suite}.{name}", options)) as cluster:
            summary = scenarios[name](cluster, options)
        print(f"result: {name}, {time.monotonic() - started:.0f} s: {summary}")


def _cluster(name: str, options: argparse.Namespace) -> Cluster:
    settings = {"offsets.topic.num.partitions": "4", "transaction.state.log.num.partitions": "4"}
    if options.bin:
        return clusters.of_ailurus(options.bin, clusters.Wish(name, settings), ["127.0.0.1"] * options.brokers, options.shards, sys.stdout)
    settings["transaction.state.log.replication.factor"] = str(min(options.brokers, 3))
    return clusters.of_kafka(clusters.Wish(name, settings), options.brokers, sys.stdout)


def create(cluster: Cluster, topic: str, partitions: int, settings: dict[str, str] | None = None) -> None:
    """Creates a topic with three replicas, or with one on each broker of a smaller cluster."""
    observe.create(cluster, topic, partitions, settings, min(len(cluster.members), 3))


def kill_broker(cluster: Cluster, turn: int, topic: str, down_seconds: float) -> None:
    """Kills the broker whose turn it is with SIGKILL, restarts it, and waits until all replicas are
    in sync.
    """
    id = 1 + turn % len(cluster.members)
    print(f"{time.strftime('%T')} killing broker {id}")
    cluster.members[id].kill()
    time.sleep(down_seconds)
    cluster.start([id])
    observe.until("all replicas are in sync", lambda: observe.is_whole(cluster, topic), interval=0.2)


class Program(contextlib.AbstractContextManager):
    """A Java program that can be killed and started again. It is killed at the end of a `with`
    block. All its runs write to one log. `jars` names the folder of its jars in the cache.
    """

    def __init__(self, name: str, jars: str, *words: object):
        self.name = name
        self.log = tools.LOGS / f"{name}.log"
        self.log.write_text("")
        logging = ["-Dorg.slf4j.simpleLogger.showDateTime=true", "-Dorg.slf4j.simpleLogger.dateTimeFormat=HH:mm:ss.SSS"]
        self._command = [*tools.JAVA, *logging, "-cp", f"{tools.CACHE / jars}/*:{tools.CACHE / jars}-classes", *map(str, words)]
        self.start()

    def __exit__(self, *_: object) -> None:
        self.kill()

    def start(self) -> None:
        with self.log.open("ab") as log:
            self._run_offset = log.tell()
            self._child = subprocess.Popen(self._command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def kill(self) -> None:
        """Kills the program with SIGKILL."""
        self._child.kill()
        self._child.wait()

    def stop(self) -> None:
        """Stops the program with SIGTERM."""
        self.check_running()
        self._child.terminate()
        observe.until(f"{self.name} stops", lambda: self._child.poll() is not None)

    def has_finished(self) -> bool:
        """Returns whether the program has ended. Fails if it has ended with an error."""
        code = self._child.poll()
        if code not in (None, 0):
            raise tools.Failed(f"{self.name} ended with {code}; see {self.log}\n{tools.tail(self.log, 25)}")
        return code == 0

    def check_running(self) -> None:
        if self.has_finished():
            raise tools.Failed(f"{self.name} ended too early; see {self.log}")

    def output(self) -> str:
        """Returns the output of the latest run."""
        with self.log.open("rb") as log:
            log.seek(self._run_offset)
            return log.read().decode(errors="replace")

    def wait_for(self, text: str, seconds: float = 120) -> None:
        """Waits until the output of the latest run contains `text`."""
        observe.until(f"{self.name} prints `{text}`; see {self.log}", lambda: self.check_running() or text in self.output(), seconds, 0.2)
