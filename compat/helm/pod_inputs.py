"""The variables and volumes of a pod, made from its specification as the kubelet makes them."""

import base64
import os
import pathlib
import re

from .control_plane import PORT, ControlPlane, Json, until


def expand(text: str, variables: dict[str, str]) -> str:
    """Replaces `$(NAME)` if the variable exists, and `$$` by `$`."""
    return re.sub(r"\$\$|\$\(([^)]*)\)", lambda it: "$" if it[0] == "$$" else variables.get(it[1], it[0]), text)


class PodInputs:
    """The inputs of one pod. `claims` has a folder for each persistent volume."""

    def __init__(self, plane: ControlPlane, pod: Json, folder: pathlib.Path, claims: pathlib.Path):
        self.plane, self.pod, self.claims = plane, pod, claims
        self.base = f"/api/v1/namespaces/{pod['metadata']['namespace']}"
        self.volumes = {it["name"]: self._volume(it, folder / it["name"]) for it in pod["spec"].get("volumes", [])}

    def update_files(self) -> None:
        """Writes the current content of Secrets and ConfigMaps to the volumes."""
        for volume in self.pod["spec"].get("volumes", []):
            for name, data in self._content(volume).items():
                (self.volumes[volume["name"]] / name).write_bytes(data)

    def variables(self, container: Json) -> dict[str, str]:
        assert self.pod["spec"]["enableServiceLinks"] is False, "the stand-in has no service links"
        variables = {"KUBERNETES_SERVICE_HOST": self.plane.host, "KUBERNETES_SERVICE_PORT": str(PORT)}
        for entry in container.get("env", []):
            source = entry.get("valueFrom")
            variables[entry["name"]] = self._value(source) if source else expand(entry.get("value", ""), variables)
        return variables

    def _value(self, source: Json) -> str:
        if secret := source.get("secretKeyRef"):
            return self._files("secrets", secret["name"], None)[secret["key"]].decode()
        value = self.pod
        for field, key in re.findall(r"(\w+)|\['([^']+)'\]", source["fieldRef"]["fieldPath"]):
            value = value[field or key]
        return str(value)

    def _files(self, kind: str, name: str, items: list[Json] | None) -> dict[str, bytes]:
        data = until(f"{kind}/{name} exists", lambda: self.plane.find(f"{self.base}/{kind}/{name}"))["data"]
        files = {key: base64.b64decode(text) if kind == "secrets" else text.encode() for key, text in data.items()}
        return {item["path"]: files[item["key"]] for item in items} if items else files

    def _content(self, source: Json) -> dict[str, bytes]:
        match source:
            case {"emptyDir": _} | {"persistentVolumeClaim": _}:
                return {}
            case {"downwardAPI": {"items": items}}:
                return {item["path"]: self._value(item).encode() for item in items}
            case {"configMap": reference}:
                return self._files("configmaps", reference["name"], reference.get("items"))
            case {"secret": reference}:
                return self._files("secrets", reference["secretName"], reference.get("items"))
            case {"serviceAccountToken": {"path": path}}:
                account = self.pod["metadata"]["namespace"], self.pod["spec"]["serviceAccountName"]
                return {path: self.plane.account_token(*account).encode()}
            case {"projected": {"sources": parts}}:
                return {path: data for part in parts for path, data in self._content(part).items()}
        raise AssertionError(f"the stand-in has no volume like {source}")

    def _volume(self, volume: Json, folder: pathlib.Path) -> pathlib.Path:
        if claim := volume.get("persistentVolumeClaim"):
            bound = self.plane.call("GET", f"{self.base}/persistentvolumeclaims/{claim['claimName']}")
            folder = self.claims / bound["spec"]["volumeName"]
            (folder / "lost+found").mkdir(0o700, parents=True, exist_ok=True)
        else:
            folder.mkdir(parents=True)
        # A volume belongs to root. Only `fsGroup` lets the pod write to it.
        os.chown(folder, 0, self.pod["spec"]["securityContext"]["fsGroup"])
        folder.chmod(0o2775)
        return folder
