"""Runs Groups.java with three brokers, of which it kills one."""

import subprocess
import sys
import tempfile

from driver import cluster, tools
from driver.options import Options

from .suites import CLASSES, JARS

#: Groups rebalance quickly, and each topic survives the loss of a broker.
SETTINGS = {
    "auto.create.topics.enable": "false",
    "default.replication.factor": "3",
    "group.initial.rebalance.delay.ms": "0",
    "group.share.heartbeat.interval.ms": "500",
    "group.share.min.heartbeat.interval.ms": "500",
    "group.streams.heartbeat.interval.ms": "500",
    "group.streams.initial.rebalance.delay.ms": "0",
    "group.streams.min.heartbeat.interval.ms": "500",
    "offsets.topic.num.partitions": "3",
    "transaction.state.log.num.partitions": "3",
}
#: The beginning of the line with which the program asks for a kill. The broker's id follows.
KILL = "kill broker "


def main(options: Options) -> None:
    parts = options.select(["dead-letters", "streams"])
    with cluster.started(options.cluster("streams-groups", SETTINGS)) as running:
        running.wait_formed()
        run(running, parts)


def run(running: cluster.Cluster, parts: list[str]) -> None:
    """Runs the program. The brokers that it has had killed start again after its end."""
    java = [*tools.JAVA, "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", f"{JARS}/*:{CLASSES}"]
    killed = []
    with (
        tempfile.TemporaryDirectory() as state,
        subprocess.Popen([*java, "Groups", running.bootstrap, state, *parts], stdout=subprocess.PIPE, text=True) as program,
    ):
        for line in program.stdout or ():
            sys.stdout.write(line)
            if line.startswith(KILL):
                killed.append(int(line.removeprefix(KILL)))
                running.members[killed[-1]].kill()
    if program.returncode:
        raise tools.Failed(f"the Java program ended with {program.returncode}")
    running.start(killed)
