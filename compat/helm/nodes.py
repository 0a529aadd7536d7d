"""A stand-in for the nodes of a cluster: their kubelets, their volumes and their DNS.

It takes its pods from the real API server, so Kubernetes' own controllers and scheduler decide
which pods exist, where they run, and when they are replaced.
"""

import pathlib
import threading
import time

from .control_plane import ControlPlane, Json
from .pod_network import PodNetwork
from .pod_runtime import Runtime
from .pod_worker import PodWorker

ZONES = {f"node-{number}": f"zone-{'abc'[number % 3]}" for number in range(6)}


class Nodes:
    """Six nodes in three zones."""

    def __init__(self, plane: ControlPlane, network: PodNetwork, runtime: Runtime, folder: pathlib.Path):
        self.plane, self.network, self.runtime, self.folder = plane, network, runtime, folder
        #: All pods that have ever run, the oldest first.
        self.workers: list[PodWorker] = []
        #: The namespaces and names of pods that must not start yet.
        self.held: set[tuple[str, str]] = set()
        self.provisioned: set[str] = set()
        for name, zone in ZONES.items():
            labels = {"kubernetes.io/hostname": name, "topology.kubernetes.io/zone": zone}
            status = {"capacity": {"cpu": "64", "memory": "256Gi", "pods": "110"}}
            plane.call("POST", "/api/v1/nodes", {"metadata": {"name": name, "labels": labels}, "status": status})
        threading.Thread(target=self._follow, daemon=True).start()

    def _follow(self) -> None:
        while True:
            for claim in self.plane.items("/api/v1/persistentvolumeclaims"):
                self._provision(claim)
            self._run_pods(self.plane.items("/api/v1/pods"))
            slices = self.plane.items("/apis/discovery.k8s.io/v1/endpointslices")
            self.network.publish(self.plane.items("/api/v1/services"), slices)
            time.sleep(0.25)

    def _provision(self, claim: Json) -> None:
        reference = {key: claim["metadata"][key] for key in ("namespace", "name", "uid")}
        name = f"volume-{reference['uid']}"
        if name not in self.provisioned:
            self.provisioned.add(name)
            spec = {
                "claimRef": reference,
                "capacity": claim["spec"]["resources"]["requests"],
                "accessModes": claim["spec"]["accessModes"],
                "hostPath": {"path": str(self.folder / "claims" / name)},
            }
            self.plane.call("POST", "/api/v1/persistentvolumes", {"metadata": {"name": name}, "spec": spec})

    def _run_pods(self, pods: list[Json]) -> None:
        known = {worker.uid for worker in self.workers}
        for pod in pods:
            if "nodeName" in pod["spec"] and pod["metadata"]["uid"] not in known:
                self.workers.append(PodWorker(self.plane, self.network, self.runtime, pod, self.folder))
                threading.Thread(target=self.workers[-1].run, daemon=True).start()
        wanted = {pod["metadata"]["uid"] for pod in pods if "deletionTimestamp" not in pod["metadata"]}
        for worker in self.workers:
            if worker.uid not in wanted:
                worker.deleted.set()
            if (worker.namespace, worker.name) in self.held:
                worker.may_start.clear()
            else:
                worker.may_start.set()
