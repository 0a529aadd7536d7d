"""A process with the user, variables and folders of the image, and its own root, name and address."""

import os
import pathlib
import re
import secrets
import string
import subprocess

from .compose_network import HOSTS, Network, shell
from .environment_file import Service

CONTAINERFILE = pathlib.Path(__file__).resolve().parents[2] / "packaging" / "Containerfile"
USER = 10001
#: The folders in which the image's user may write, besides the choices for the data directory.
WRITABLE = ["/tmp", "/var/lib/kafka", "/bitnami/kafka"]
#: The volume that the image declares. Each new container gets an empty one.
ANONYMOUS_VOLUME = "/var/lib/ailurus"
#: The folders of this machine that have the C library and `env`.
SYSTEM = ["usr", "lib", "lib64", "bin"]


def image_variables() -> dict[str, str]:
    """Returns the variables of the Containerfile's last stage."""
    text = CONTAINERFILE.read_text()
    arguments = dict(re.findall(r"^ARG (\w+)=(\S+)$", text, re.MULTILINE))
    line = string.Template(re.findall(r"^ENV (.*)$", text, re.MULTILINE)[-1]).substitute(arguments)
    return dict(word.split("=", 1) for word in line.split())


class Container:
    """A started container. Its volumes outlive it, and the next container of its service gets them."""

    def __init__(self, service: Service, program: pathlib.Path, network: Network) -> None:
        self.service = service
        #: Without `hostname`, Docker uses the beginning of the container's random id.
        self.hostname = service.hostname or f"c{secrets.token_hex(6)[1:]}"
        self.root = pathlib.Path("/run/roots", secrets.token_hex(4))
        self.log = self.root.with_suffix(".log")
        self._make_root(program)
        inside = network.join([self.hostname, service.name], service.ports)
        named = ["unshare", "--uts", "sh", "-c", 'hostname "$0" && exec "$@"', self.hostname]
        rooted = ["chroot", f"--userspec={USER}:{USER}", "--groups=", str(self.root), "/usr/bin/env", "-i"]
        variables = image_variables() | {"HOSTNAME": self.hostname} | service.environment
        words = [*inside, *named, *rooted, *(f"{name}={value}" for name, value in variables.items())]
        words += ["/ailurus", "start"]
        with self.log.open("wb") as log:
            self.child = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def path(self, inner: str) -> pathlib.Path:
        """Returns the host's path of a file in the container."""
        return self.root / inner.lstrip("/")

    def _make_root(self, program: pathlib.Path) -> None:
        self.root.mkdir(parents=True)
        shell("mount", "-t", "tmpfs", "-o", "mode=755", "root", self.root)
        for name in [*SYSTEM, "proc", "sys", "dev"]:
            source = pathlib.Path("/", name)
            if source.is_symlink():
                self.path(name).symlink_to(source.readlink())
            elif source.exists():
                self._bind(source, name)
        self._bind(program, "/ailurus")
        self._bind(HOSTS, "/etc/hosts")
        for folder in [*WRITABLE, *image_variables()["AILURUS_DATA_DIR_CHOICES"].split(",")]:
            _make_own_folder(self.path(folder))
        volumes = {ANONYMOUS_VOLUME: self.root.name} | {folder: self.service.name for folder in self.service.volumes}
        for folder, owner in volumes.items():
            self._bind(_make_own_folder(pathlib.Path("/run/volumes", owner, folder.lstrip("/"))), folder)
        files = {"/etc/nsswitch.conf": b"hosts: files\n"} | self.service.files
        for name, content in files.items():
            self.path(name).parent.mkdir(parents=True, exist_ok=True)
            self.path(name).write_bytes(content)

    def _bind(self, source: pathlib.Path, inner: str) -> None:
        target = self.path(inner)
        (target if source.is_dir() else target.parent).mkdir(parents=True, exist_ok=True)
        target.touch()
        shell("mount", "--rbind", source, target)


def _make_own_folder(path: pathlib.Path) -> pathlib.Path:
    path.mkdir(parents=True, exist_ok=True)
    os.chown(path, USER, USER)
    return path
