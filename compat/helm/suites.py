"""The Helm chart with a real API server, and its pods under a stand-in for the kubelet."""

import shutil
import typing

from driver import tools
from driver.folders import suite
from driver.options import Options
from driver.suites import SUITE_SECONDS

PROGRAMS = ["kubernetes-helm=4.2.0", "kubernetes-server=1.34.3", "etcd=3.4.16"]
PYTHON_PACKAGES = ["kubernetes-validate==1.37.0", *(name for name in tools.PYTHON_PACKAGES if "confluent" in name)]
KUBERNETES, VENV = tools.CACHE / "kubernetes", tools.CACHE / "helm-venv"
#: When a process in these namespaces ends, the kernel ends all processes that it has started.
ISOLATED = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]


def prepare(out: typing.TextIO) -> None:
    for program, package in [("ip", "iproute2"), ("openssl", "openssl"), ("runc", "runc")]:
        tools.need_program(out, program, package)

    def install_programs() -> None:
        if not shutil.which("micromamba"):
            raise tools.Failed("micromamba is missing; it installs Helm and Kubernetes from conda-forge")
        channel = ["--override-channels", "--channel", "conda-forge"]
        tools.run(out, "micromamba", "create", "--quiet", "--yes", "--prefix", KUBERNETES, *channel, *PROGRAMS)

    tools.once(out, KUBERNETES, " ".join(PROGRAMS), install_programs)
    tools.light_venv(out, VENV, PYTHON_PACKAGES)


@suite("helm", "the Helm chart: rendered, installed, upgraded and scaled with a real API server (Linux, as root)", prepare)
def helm(options: Options, out: typing.TextIO) -> None:
    options.call(out, "helm.chart:main", python=VENV / "bin" / "python", prefix=ISOLATED, timeout=SUITE_SECONDS)


@suite("helm-pods", "the chart's pods are rolled and scaled under a client; --full: mistakes too (Linux, as root)", prepare)
def helm_pods(options: Options, out: typing.TextIO) -> None:
    seconds = SUITE_SECONDS * (5 if options.full else 2)
    options.call(out, "helm.pods:main", python=VENV / "bin" / "python", prefix=ISOLATED, timeout=seconds)
