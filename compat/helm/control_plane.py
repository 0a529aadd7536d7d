"""A real control plane of Kubernetes, and clients for it: HTTP and Helm.

The calling process must have network, mount and process namespaces of its own. The ports are then
free, nothing reaches the real network, and nothing is left when the process ends.
"""

import contextlib
import http.client
import json
import os
import pathlib
import secrets
import ssl
import subprocess
import tempfile
import typing

from driver import checks

#: An object of the API, or a part of one.
Json = typing.Any

CHART = pathlib.Path(__file__).resolve().parents[2] / "packaging" / "helm" / "ailurus"
PORT = 6443
WAIT_SECONDS = 120
CONTROLLERS = (
    "statefulset,job,endpointslice,disruption,garbagecollector,serviceaccount,root-ca-cert-publisher,"
    "persistentvolume-binder,pvc-protection"
)


def until[T](what: str, condition: typing.Callable[[], T | None], seconds: float = WAIT_SECONDS) -> T:
    """Returns the first true result of `condition`."""
    return checks.until(what, condition, seconds, 0.1)


def run(*command: object, text: str = "") -> str:
    """Runs a program that must succeed, and returns its output."""
    ended = subprocess.run([str(word) for word in command], input=text, capture_output=True, text=True, check=False)
    assert ended.returncode == 0, f"{command} ended with {ended.returncode}: {ended.stdout}{ended.stderr}"
    return ended.stdout


@contextlib.contextmanager
def scratch() -> typing.Iterator[pathlib.Path]:
    """Provides a folder in memory, which can be removed while the servers still use it."""
    assert os.getpid() == 1, "this program needs namespaces of its own"
    os.umask(0o022)
    with tempfile.TemporaryDirectory(prefix="compat-helm-") as folder:
        run("mount", "-t", "tmpfs", "-o", "size=16g", "scratch", folder)
        try:
            yield pathlib.Path(folder)
        finally:
            run("umount", "--lazy", folder)


def issue(folder: pathlib.Path, subject: str, names: list[str]) -> None:
    """Writes `ca.crt`, `tls.crt` and `tls.key`. Each name begins with `DNS:` or `IP:`."""
    folder.mkdir(parents=True)
    new = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "90"]
    # Python refuses an authority without this extension.
    usage = ["-addext", "keyUsage=critical,keyCertSign,cRLSign"]
    run(*new, *usage, "-subj", "/CN=authority", "-keyout", folder / "ca.key", "-out", folder / "ca.crt")
    new += ["-addext", f"subjectAltName={','.join(names)}", "-addext", "basicConstraints=CA:FALSE"]
    signer = ["-CA", folder / "ca.crt", "-CAkey", folder / "ca.key"]
    run(*new, *signer, "-subj", subject, "-keyout", folder / "tls.key", "-out", folder / "tls.crt")


class ApiError(Exception):
    """The API server has refused a request."""

    def __init__(self, status: int, message: str):
        super().__init__(f"{status}: {message}")
        self.status = status


class ControlPlane:
    """etcd, the API server, the controllers and the scheduler, with their files in `folder`."""

    def __init__(self, programs: pathlib.Path, folder: pathlib.Path, host: str, has_kubelets: bool = False):
        self.programs, self.folder, self.host = programs, folder, host
        self.token = secrets.token_hex(16)
        self.config = folder / "kubeconfig"
        keys = folder / "keys"
        issue(keys, "/CN=api", [f"IP:{host}", "IP:10.96.0.1"])
        self.tls = ssl.create_default_context(cafile=keys / "ca.crt")
        (folder / "tokens").write_text(f"{self.token},admin,admin,system:masters\n")
        self._write_config(keys / "ca.crt")
        self._start("etcd", f"--data-dir={folder}/etcd")
        self._start(
            "kube-apiserver",
            "--etcd-servers=http://127.0.0.1:2379",
            f"--bind-address={host}",
            f"--advertise-address={host}",
            # Under a kubelet, pods reach the API server through the first address of the services.
            f"--endpoint-reconciler-type={'lease' if has_kubelets else 'none'}",
            "--kubelet-preferred-address-types=InternalIP",
            f"--tls-cert-file={keys}/tls.crt",
            f"--tls-private-key-file={keys}/tls.key",
            f"--token-auth-file={folder}/tokens",
            "--authorization-mode=RBAC",
            f"--service-account-key-file={keys}/tls.crt",
            f"--service-account-signing-key-file={keys}/tls.key",
            f"--service-account-issuer=https://{host}",
            "--service-cluster-ip-range=10.96.0.0/16",
            # No controller runs that would remove the taints of a new node.
            "--disable-admission-plugins=TaintNodesByCondition",
        )
        until("the API server is ready", self._is_ready)
        shared = [f"--kubeconfig={self.config}", "--leader-elect=false", "--secure-port=0"]
        controllers = "*" if has_kubelets else CONTROLLERS
        own = [f"--controllers={controllers}", f"--root-ca-file={keys}/ca.crt", "--pvclaimbinder-sync-period=1s"]
        self._start("kube-controller-manager", *shared, *own)
        # The scheduler of 1.34 can miss that a claim was bound, and by default tries such a pod again
        # after five minutes. With this flag, it does so at its next check, which comes every 30 s.
        self._start("kube-scheduler", *shared, "--pod-max-in-unschedulable-pods-duration=1s")

    def _write_config(self, authority: pathlib.Path) -> None:
        cluster = {"server": f"https://{self.host}:{PORT}", "certificate-authority": str(authority)}
        config = {
            "apiVersion": "v1",
            "kind": "Config",
            "current-context": "test",
            "clusters": [{"name": "test", "cluster": cluster}],
            "users": [{"name": "test", "user": {"token": self.token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
        }
        self.config.touch(0o600)
        self.config.write_text(json.dumps(config))

    def _start(self, program: str, *flags: str) -> None:
        with (self.folder / f"{program}.log").open("w") as log:
            subprocess.Popen([self.programs / program, *flags], stdout=log, stderr=log, env={})

    def _is_ready(self) -> bool:
        try:
            return bool(self.call("GET", "/readyz") == "ok")
        except (OSError, ApiError):
            return False

    def call(self, method: str, path: str, body: Json = None, token: str | None = None) -> Json:
        """Sends a request. A PATCH is a merge patch."""
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Authorization": f"Bearer {token or self.token}", "Content-Type": kind}
        connection = http.client.HTTPSConnection(self.host, PORT, context=self.tls, timeout=60)
        try:
            connection.request(method, path, None if body is None else json.dumps(body), headers)
            response = connection.getresponse()
            text = response.read().decode()
        finally:
            connection.close()
        if response.status >= 300:
            raise ApiError(response.status, text)
        return json.loads(text) if text.startswith("{") else text

    def find(self, path: str) -> Json:
        """Returns an object, or None if it does not exist."""
        try:
            return self.call("GET", path)
        except ApiError as error:
            if error.status != 404:
                raise
            return None

    def items(self, path: str) -> list[Json]:
        return list(self.call("GET", path)["items"])

    def create_namespace(self, name: str) -> None:
        """Creates a namespace that refuses pods outside the profile `restricted`."""
        labels = {f"pod-security.kubernetes.io/{mode}": "restricted" for mode in ("enforce", "warn")}
        self.call("POST", "/api/v1/namespaces", {"metadata": {"name": name, "labels": labels}})

    def account_token(self, namespace: str, account: str) -> str:
        path = f"/api/v1/namespaces/{namespace}/serviceaccounts/{account}/token"
        return str(self.call("POST", path, {"spec": {}})["status"]["token"])

    def helm(self, namespace: str, *words: object, values: Json = None) -> subprocess.Popen[str]:
        """Starts Helm. `finish` waits for it."""
        command = [str(self.programs / "helm"), f"--namespace={namespace}", *map(str, words)]
        if values is not None:
            file = self.folder / f"values-{secrets.token_hex(4)}.json"
            # Helm reads the file as YAML, which allows neither surrogates nor a plain DEL.
            file.write_text(json.dumps(values, ensure_ascii=False).replace("\x7f", "\\u007f"), "utf-8")
            command.append(f"--values={file}")
        environment = {"KUBECONFIG": str(self.config), "HOME": str(self.folder), "PATH": os.environ["PATH"]}
        return subprocess.Popen(command, env=environment, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)


def finish(helm: subprocess.Popen[str], refusal: str | None = None) -> str:
    """Returns the output of Helm, which must succeed, or fail with the text `refusal`."""
    output = helm.communicate()[0]
    if refusal is None:
        assert helm.returncode == 0 and "would violate" not in output, f"{helm.args!r}: {output}"
    else:
        assert helm.returncode != 0 and refusal in output, f"{helm.args!r} must fail with {refusal!r}: {output}"
    return output
