"""Installs the programs for the suites of the Helm chart, and runs their scripts: compat/helm."""

import shutil
import typing

from . import tools

PROGRAMS = ["kubernetes-helm=4.2.0", "kubernetes-server=1.34.3", "etcd=3.4.16"]
PYTHON_PACKAGES = ["kubernetes-validate==1.37.0", *(name for name in tools.PYTHON_PACKAGES if "confluent" in name)]
KUBERNETES, VENV = tools.CACHE / "kubernetes", tools.CACHE / "helm-venv"


def prepare(out: typing.TextIO) -> None:
    for program, package in [("ip", "iproute2"), ("openssl", "openssl"), ("runc", "runc")]:
        tools.need_program(out, program, package)

    def install_programs() -> None:
        if not shutil.which("micromamba"):
            raise tools.Failed("micromamba is missing; it installs Helm and Kubernetes from conda-forge")
        channel = ["--override-channels", "--channel", "conda-forge"]
        tools.run(out, "micromamba", "create", "--quiet", "--yes", "--prefix", KUBERNETES, *channel, *PROGRAMS)

    tools.once(out, KUBERNETES, " ".join(PROGRAMS), install_programs)
    tools.once(out, VENV, " ".join(PYTHON_PACKAGES), lambda: tools.make_light_venv(out, VENV, PYTHON_PACKAGES))


def run(out: typing.TextIO, script: str, *words: object, timeout: float) -> None:
    """Runs a script in namespaces of its own. When it ends, the kernel ends all its processes."""
    unshare = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
    python = [VENV / "bin" / "python", "-u", tools.COMPAT / "helm" / script]
    tools.run(out, *unshare, *python, KUBERNETES / "bin", *words, timeout=timeout)
