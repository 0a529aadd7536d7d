"""Runs containers with runc, in a root file system that has only the program and its libraries."""

import json
import pathlib
import re
import secrets
import shutil
import string
import subprocess
import time

from .control_plane import CHART, Json, run
from .pod_inputs import PodInputs, expand

#: The stand-in refuses a container with other fields, so that it never ignores one.
KNOWN_FIELDS = {
    *("name", "image", "imagePullPolicy", "command", "args", "env", "ports", "resources", "volumeMounts"),
    *("securityContext", "livenessProbe", "readinessProbe", "lifecycle"),
    *("terminationMessagePath", "terminationMessagePolicy"),
}
UNITS = {"Mi": 1 << 20, "Gi": 1 << 30}


def bind(source: pathlib.Path, target: str, mode: str) -> Json:
    return {"destination": target, "type": "bind", "source": str(source), "options": ["bind", mode]}


def image_variables() -> dict[str, str]:
    """Returns the variables of the minimal image, which are the first in the Containerfile."""
    recipe = (CHART.parents[1] / "Containerfile").read_text()
    line = re.findall(r"^ENV (.*)", recipe, re.MULTILINE)[0]
    arguments = dict(re.findall(r"^ARG (\w+)=(.*)", recipe, re.MULTILINE))
    return dict(re.findall(r"(\w+)=(\S*)", string.Template(line).substitute(arguments)))


class Runtime:
    """runc and the only image."""

    def __init__(self, program: pathlib.Path, folder: pathlib.Path, resolver: pathlib.Path):
        self.root, self.resolver = folder / "image", resolver
        self.runc = ["runc", f"--root={folder}/runc"]
        libraries = {path: pathlib.Path(path) for path in re.findall(r"(/\S+) \(", run("ldd", program))}
        # The loader needs its cache to find libraries outside its default folders.
        cache = {"/etc/ld.so.cache": pathlib.Path("/etc/ld.so.cache")}
        for path, source in (libraries | cache | {"/usr/bin/ailurus": program}).items():
            (self.root / path[1:]).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(source, self.root / path[1:])
        # runc would create these files for each of several containers at once.
        (self.root / "etc" / "resolv.conf").touch()
        (self.root / "etc" / "hosts").touch()

    def start(self, inputs: PodInputs, container: Json, network: str, bundle: pathlib.Path) -> Container:
        assert set(container) <= KNOWN_FIELDS, f"the stand-in lacks {set(container) - KNOWN_FIELDS}"
        bundle.mkdir(parents=True, exist_ok=True)
        aliases = inputs.pod["spec"].get("hostAliases", [])
        (bundle / "hosts").write_text("".join(f"{it['ip']} {' '.join(it['hostnames'])}\n" for it in aliases))
        config = self._config(inputs, container, network)
        config["mounts"].append(bind(bundle / "hosts", "/etc/hosts", "ro"))
        (bundle / "config.json").write_text(json.dumps(config))
        return Container(self.runc, bundle)

    def _config(self, inputs: PodInputs, container: Json, network: str) -> Json:
        variables, user = inputs.variables(container), inputs.pod["spec"]["securityContext"]
        memory = container["resources"]["limits"]["memory"]
        mounts = [
            {"destination": "/proc", "type": "proc", "source": "proc"},
            {"destination": "/dev", "type": "tmpfs", "source": "tmpfs", "options": ["mode=755"]},
            {"destination": "/sys", "type": "sysfs", "source": "sysfs", "options": ["ro"]},
            {"destination": "/sys/fs/cgroup", "type": "cgroup", "source": "cgroup", "options": ["ro"]},
            bind(self.resolver, "/etc/resolv.conf", "ro"),
        ]
        for mount in container.get("volumeMounts", []):
            mode = "ro" if mount.get("readOnly") else "rw"
            mounts.append(bind(inputs.volumes[mount["name"]], mount["mountPath"], mode))
        namespaces = [{"type": kind} for kind in ("pid", "mount", "ipc", "uts")]
        return {
            "ociVersion": "1.0.2",
            "root": {"path": str(self.root), "readonly": container["securityContext"]["readOnlyRootFilesystem"]},
            "hostname": inputs.pod["metadata"]["name"],
            "mounts": mounts,
            "process": {
                "args": [expand(word, variables) for word in container["command"] + container["args"]],
                "env": [f"{name}={value}" for name, value in (image_variables() | variables).items()],
                "cwd": "/",
                "user": {"uid": user["runAsUser"], "gid": user["runAsGroup"], "additionalGids": [user["fsGroup"]]},
                "capabilities": {},
                "noNewPrivileges": not container["securityContext"]["allowPrivilegeEscalation"],
            },
            "linux": {
                "namespaces": [*namespaces, {"type": "network", "path": f"/run/netns/{network}"}],
                "resources": {"memory": {"limit": int(memory[:-2]) * UNITS[memory[-2:]]}},
            },
        }

    def remove_all(self) -> None:
        """Kills the containers that are left, and removes their control groups."""
        for name in run(*self.runc, "list", "--quiet").split():
            subprocess.run([*self.runc, "delete", "--force", name], check=False, capture_output=True)


class Container:
    """One run of a container. Its output and that of its hooks is appended to the bundle's `log`."""

    def __init__(self, runc: list[str], bundle: pathlib.Path):
        self.runc, self.log, self.name = runc, bundle / "log", f"ailurus-helm-{secrets.token_hex(6)}"
        self.started = time.monotonic()
        self.process = self._spawn("run", f"--bundle={bundle}", self.name)

    def _spawn(self, *words: str) -> subprocess.Popen[bytes]:
        with self.log.open("a") as log:
            return subprocess.Popen([*self.runc, *words], stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def execute(self, command: list[str]) -> subprocess.Popen[bytes]:
        return self._spawn("exec", self.name, *command)

    def signal(self, name: str) -> None:
        """Sends a signal. This has no effect if the container has ended."""
        self._spawn("kill", self.name, name).wait()
