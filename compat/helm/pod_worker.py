"""The life of one pod: init containers, its container, restarts, probes, the hook and the stop."""

import contextlib
import http.client
import pathlib
import ssl
import subprocess
import threading
import time

from .control_plane import ApiError, ControlPlane, Json
from .pod_inputs import PodInputs
from .pod_network import GATEWAY, PodNetwork
from .pod_runtime import Container, Runtime

RESTART_SECONDS = 2
#: A container gets no hook before it is this old. If it ends while `runc exec` enters it, as a
#: decommissioned broker does just after its start, `runc run` may never return.
HOOK_AGE_SECONDS = 1


class PodWorker:
    """Runs a pod until it is deleted, and keeps the facts that tests ask for."""

    def __init__(self, plane: ControlPlane, network: PodNetwork, runtime: Runtime, pod: Json, folder: pathlib.Path):
        self.plane, self.network, self.runtime, self.pod = plane, network, runtime, pod
        self.namespace, self.name, self.uid = (pod["metadata"][key] for key in ("namespace", "name", "uid"))
        self.folder, self.claims = folder / "pods" / self.uid, folder / "claims"
        (self.spec,) = pod["spec"]["containers"]
        self.deleted = threading.Event()
        #: While this is cleared, the pod starts no container, as if its image were missing.
        self.may_start = threading.Event()
        #: Whether a test expects the liveness probe to fail.
        self.may_hang = False
        self.container: Container | None = None
        self.address, self.is_ready, self.has_ended = "", False, False
        self.exit_codes: list[int] = []
        self.hook: subprocess.Popen[bytes] | None = None

    def run(self) -> None:
        self.interface, self.address = self.network.attach()
        self.pod["status"] |= {"hostIP": GATEWAY, "podIP": self.address}
        self._report("Pending")
        self.inputs = PodInputs(self.plane, self.pod, self.folder / "volumes", self.claims)
        is_ok = all(self._complete(spec) for spec in [*self.pod["spec"].get("initContainers", []), self.spec])
        self.is_ready = False
        self.network.detach(self.interface)
        self._report("Succeeded" if is_ok else "Failed")
        self.has_ended = True
        self.deleted.wait()
        self._call("DELETE", "", {"gracePeriodSeconds": 0, "preconditions": {"uid": self.uid}})

    def log(self) -> str:
        logs = sorted(self.folder.glob("*/log"), key=lambda path: path.stat().st_mtime)
        return "".join(path.read_text() for path in logs)

    def execute(self, *words: str, text: str = "") -> subprocess.CompletedProcess[str]:
        """Runs a command in the container, as `kubectl exec --stdin` does."""
        assert self.container
        command = [*self.container.runc, "exec", self.container.name, *words]
        return subprocess.run(command, input=text, capture_output=True, text=True, check=False)

    def ask(
        self, path: str, port: int, seconds: float = 5, headers: dict[str, str] | None = None, scheme: str = "HTTP"
    ) -> tuple[int, str]:
        """Returns the status and the body of an HTTP request. The status is 0 without an answer."""
        connection = http.client.HTTPConnection(self.address, port, timeout=seconds)
        if scheme == "HTTPS":
            # The kubelet verifies no certificate.
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
            connection = http.client.HTTPSConnection(self.address, port, timeout=seconds, context=context)
        with contextlib.closing(connection):
            try:
                connection.request("GET", path, headers=headers or {})
                response = connection.getresponse()
                return response.status, response.read().decode()
            except (OSError, http.client.HTTPException) as error:
                return 0, str(error)

    def _complete(self, spec: Json) -> bool:
        """Runs a container as often as the pod's policy says. Returns whether it has succeeded."""
        restarts = {"Always": True, "Never": False}[self.pod["spec"]["restartPolicy"]]
        while not self.deleted.is_set():
            if not self.may_start.wait(0.1):
                continue
            self.inputs.update_files()
            self.container = self.runtime.start(self.inputs, spec, self.interface, self.folder / spec["name"])
            code = self._supervise(spec, self.container)
            if spec is self.spec:
                self.exit_codes.append(code)
            if not restarts or self.deleted.is_set() or (code == 0 and spec is not self.spec):
                return code == 0
            self.is_ready = False
            self._report("Running" if spec is self.spec else "Pending")
            self.deleted.wait(RESTART_SECONDS)
        return False

    def _supervise(self, spec: Json, container: Container) -> int:
        if spec is self.spec:
            self._report("Running")
        for kind in {"readinessProbe", "livenessProbe"} & set(spec):
            threading.Thread(target=self._probe, args=(kind, container), daemon=True).start()
        while container.process.poll() is None:
            if self.deleted.wait(0.05):
                self._stop(spec, container, self.pod["spec"]["terminationGracePeriodSeconds"])
        return container.process.returncode

    def _stop(self, spec: Json, container: Container, seconds: int) -> None:
        deadline = time.monotonic() + seconds
        with contextlib.suppress(subprocess.TimeoutExpired):
            container.process.wait(max(0, container.started + HOOK_AGE_SECONDS - time.monotonic()))
        if "lifecycle" in spec and container.process.poll() is None:
            self.hook = container.execute(spec["lifecycle"]["preStop"]["exec"]["command"])
            with contextlib.suppress(subprocess.TimeoutExpired):
                self.hook.wait(deadline - time.monotonic())
        container.signal("TERM")
        with contextlib.suppress(subprocess.TimeoutExpired):
            container.process.wait(max(2, deadline - time.monotonic()))
        if container.process.poll() is None:
            container.signal("KILL")
        container.process.wait()

    def _probe(self, kind: str, container: Container) -> None:
        probe, failures = self.spec[kind], 0
        (port,) = (it["containerPort"] for it in self.spec["ports"] if it["name"] == probe["httpGet"]["port"])
        while container.process.poll() is None:
            next_probe = time.monotonic() + probe["periodSeconds"]
            status, _ = self.ask(probe["httpGet"]["path"], port, probe["timeoutSeconds"], scheme=probe["httpGet"]["scheme"])
            failures = 0 if 200 <= status < 400 else failures + 1
            has_failed = failures >= probe["failureThreshold"]
            if kind == "livenessProbe":
                if has_failed and not self.deleted.is_set():
                    assert self.may_hang, f"the liveness probe of {self.name} has failed"
                    self._stop(self.spec, container, (self.pod["spec"] | probe)["terminationGracePeriodSeconds"])
            elif (has_failed if self.is_ready else failures == 0) and container.process.poll() is None:
                self.is_ready = not self.is_ready
                self._report("Running")
            time.sleep(max(0, next_probe - time.monotonic()))

    def _report(self, phase: str) -> None:
        now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
        ready = {"type": "Ready", "status": str(self.is_ready), "lastTransitionTime": now}
        status: Json = {"phase": phase, "podIP": self.address, "podIPs": [{"ip": self.address}], "conditions": [ready]}
        if phase == "Failed" and self.exit_codes:
            # The policy of a job may depend on the exit code.
            state = {"terminated": {"exitCode": self.exit_codes[-1]}}
            status["containerStatuses"] = [{"name": self.spec["name"], "state": state}]
        self._call("PATCH", "/status", {"metadata": {"uid": self.uid}, "status": status})

    def _call(self, method: str, suffix: str, body: Json) -> None:
        try:
            self.plane.call(method, f"/api/v1/namespaces/{self.namespace}/pods/{self.name}{suffix}", body)
        except ApiError as error:
            # The API server removes a deleted pod at once if it has ended.
            if error.status not in (404, 409):
                raise
