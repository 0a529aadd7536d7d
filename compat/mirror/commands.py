"""Runs `ailurus mirror` and other commands against the target, as an operator does."""

import json
import pathlib
import subprocess
import time
import typing

from driver.checks import require
from driver.cluster import Cluster

from .checks import DEADLINE_SECONDS, eventually

Json = typing.Any


class Operator:
    """The command line of the target. It remembers everything that the commands have printed."""

    def __init__(self, program: pathlib.Path, cluster: Cluster) -> None:
        self._program, self._cluster = program, cluster
        self.transcript: list[str] = []

    def run(self, *words: object) -> subprocess.CompletedProcess[str]:
        """Runs a command, which may fail."""
        command = [str(self._program), *map(str, words), "--bootstrap", self._cluster.bootstrap, "--profile", "none"]
        begun = time.monotonic()
        ended = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=2 * DEADLINE_SECONDS, check=False)
        print(f"{time.strftime('%T')} `{' '.join(map(str, words))}` ended with {ended.returncode} after {time.monotonic() - begun:.1f} s")
        self.transcript.append(ended.stdout + ended.stderr)
        return ended

    def mirror(self, *words: object) -> Json:
        """Runs a command of `ailurus mirror`, which must succeed, and returns its output."""
        ended = self.run("mirror", *words, "--format", "json")
        require(ended.returncode == 0, f"mirror {words} ended with {ended.returncode}: {ended.stderr}{ended.stdout}")
        return json.loads(ended.stdout)

    def require_refusal(self, reason: str, *words: object) -> None:
        """Runs a command of `ailurus mirror`, which must fail and name the reason."""
        ended = self.run("mirror", *words)
        output = ended.stdout + ended.stderr
        require(ended.returncode != 0 and reason in output, f"mirror {words} must fail with `{reason}`, but ended with {ended.returncode}: {output}")

    def verify(self, mirror: str, topics: set[str]) -> None:
        """Fails unless `verify` finds exactly these topics equal."""
        report = self.mirror("verify", mirror)
        equal = {topic["topic"] for topic in report["topics"] if topic["equal"]}
        require(report["equal"] and equal == topics, f"verify must find {sorted(topics)} equal, but reports {report}")

    def faults(self, mirror: str) -> dict[str, str]:
        """Returns the reasons of the topics that have stopped partitions."""
        return {topic["topic"]: topic["fault"] for topic in self.mirror("status", mirror)["topics"] if topic["fault"]}

    def wait_until_sound(self, mirror: str) -> None:
        """Waits until all partitions copy, and the status has no problem. No record may have been missed."""

        def check() -> Json:
            status = self.mirror("status", mirror)
            counts = [status["total"][name] for name in ("stopped_partitions", "unknown_partitions")]
            require(not any(counts) and not status["problems"], f"the mirror has a fault: {status}")
            return status

        status = eventually(check)
        require(status["total"]["missed_records"] == 0, f"the mirror has missed records: {status}")
