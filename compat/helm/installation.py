"""One release of the chart whose pods run on the stand-in for the nodes."""

import json
import os
import pathlib
import subprocess
import time
import typing

from driver import checks

from .client_traffic import PARTITIONS, TOPIC, Traffic
from .control_plane import CHART, Json, finish, until
from .nodes import Nodes
from .pod_worker import PodWorker

ADMIN_PORT = 9644
SMALL: Json = {
    "resources": {"requests": {"cpu": "100m", "memory": "512Mi"}, "limits": {"memory": "512Mi"}},
    "config": {"shards": 1, "offsets.topic.num.partitions": 4, "group.initial.rebalance.delay.ms": 0},
}


class Installation:
    """A release in a namespace of its own. `values` are those of its latest upgrade."""

    def __init__(self, nodes: Nodes, program: pathlib.Path, namespace: str, release: str):
        self.nodes, self.plane, self.program = nodes, nodes.plane, program
        self.namespace, self.release = namespace, release
        self.name = release if "ailurus" in release else f"{release}-ailurus"
        self.bootstrap = f"{self.name}.{namespace}.svc.cluster.local:9092"
        self.values: Json = dict(SMALL)
        #: The variables with which the command line connects.
        self.variables = {"AILURUS_BOOTSTRAP": self.bootstrap}
        self.started = time.monotonic()
        self.plane.create_namespace(namespace)

    def say(self, text: str) -> None:
        print(f"{time.monotonic() - self.started:4.0f} s  {self.namespace}: {text}", flush=True)

    def helm(self, verb: str, *words: object, values: Json = None) -> subprocess.Popen[str]:
        return self.plane.helm(self.namespace, verb, self.release, *words, "--timeout=3m", values=values)

    def apply(self, **changes: Json) -> subprocess.Popen[str]:
        """Starts an install or an upgrade that waits for the pods."""
        self.values |= changes
        return self.helm("upgrade", CHART, "--install", "--wait", "--force-conflicts", values=self.values)

    def add_secret(self, name: str, data: dict[str, str]) -> None:
        secret = {"metadata": {"name": name}, "stringData": data}
        self.plane.call("POST", f"/api/v1/namespaces/{self.namespace}/secrets", secret)

    def command(self, *words: str) -> subprocess.CompletedProcess[str]:
        line = [str(self.program), *words, "--format=json", "--timeout=10s"]
        return subprocess.run(line, env=os.environ | self.variables, capture_output=True, text=True, check=False)

    def query(self, *words: str) -> Json:
        """Returns the result of a command. It is repeated, because its broker may just stop."""

        def attempt() -> str:
            if (ended := self.command(*words)).returncode != 0:
                raise checks.NotYet(f"{words}: {ended.stdout}{ended.stderr}")
            return ended.stdout

        return json.loads(checks.eventually(attempt, 60, 0.3))

    def history(self, id: int) -> list[PodWorker]:
        """Returns all pods that a broker has had, the oldest first."""
        return [it for it in self.nodes.workers if (it.namespace, it.name) == (self.namespace, f"{self.name}-{id}")]

    def pod(self, id: int) -> PodWorker:
        return until(f"pod {id} is scheduled", lambda: self.history(id))[-1]

    def brokers(self) -> list[PodWorker]:
        """Returns the pods of brokers that have not ended."""
        return [it for id in range(10) for it in self.history(id) if not it.has_ended]

    def hold(self, id: int) -> None:
        self.nodes.held.add((self.namespace, f"{self.name}-{id}"))

    def let_start(self, id: int) -> None:
        self.nodes.held.remove((self.namespace, f"{self.name}-{id}"))

    def kill(self, id: int) -> None:
        """Kills a broker, and keeps it down until `let_start`."""
        self.hold(id)
        pod = self.pod(id)
        until("the pod is held", lambda: not pod.may_start.is_set())
        assert pod.container
        pod.container.signal("KILL")
        until("the killed broker is not ready", lambda: not pod.is_ready)

    def start_traffic(self, settings: dict[str, typing.Any] | None = None, replicas: int = 3) -> Traffic:
        self.query("topic", "create", TOPIC, f"--partitions={PARTITIONS}", f"--replicas={replicas}")
        traffic = Traffic({"bootstrap.servers": self.bootstrap} | (settings or {}))
        traffic.flows()
        return traffic

    def settle(self, count: int) -> None:
        """Waits until exactly `count` brokers run, are members, and have replicas."""
        ids = set(range(count))
        until(f"{count} pods are ready", lambda: [it.is_ready for it in self.brokers()] == [True] * count)
        until(f"{count} brokers are members", lambda: {it["id"] for it in self.members()} == ids)
        until(f"{count} brokers have replicas", lambda: self.replica_holders() == ids)
        self.query("cluster", "health")

    def members(self) -> list[Json]:
        return list(self.query("cluster", "info")["brokers"])

    def partitions(self) -> list[Json]:
        return list(self.query("partition", "list", TOPIC))

    def replica_holders(self) -> set[int]:
        return {id for partition in self.partitions() for id in partition["replicas"]}

    def uninstall(self) -> None:
        finish(self.helm("uninstall"))
        until("the pods have ended", lambda: not self.brokers())
        assert self.plane.items(f"/api/v1/namespaces/{self.namespace}/persistentvolumeclaims"), "the claims must stay"
