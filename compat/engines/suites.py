"""The Compose files under Docker's engine, and the Helm chart under real kubelets."""

import pathlib
import typing

from driver import tools
from driver.folders import suite
from driver.options import Options
from helm import suites as helm
from images import suites as images

from . import isolation

#: These packages are only unpacked, so they start no service and replace no program.
DEBIAN_PACKAGES = ["docker.io", "containerd", "containernetworking-plugins", "catatonit", "tini"]
CONDA_PACKAGES = ["kubernetes-client=1.34.3", "coredns=1.8.4", images.COMPOSE]
DEBIAN, CONDA = tools.CACHE / "engines-debian", tools.CACHE / "engines-conda"
PROGRAMS = [DEBIAN / "usr/bin", DEBIAN / "usr/sbin", CONDA / "bin", helm.KUBERNETES / "bin"]
SECONDS = 3000


def prepare(out: typing.TextIO) -> None:
    helm.prepare(out)
    for program in ("buildah", "iptables"):
        tools.need_program(out, program, program)

    def unpack() -> None:
        DEBIAN.mkdir()
        tools.run(out, "apt-get", "update")
        tools.run(out, "apt-get", "download", *DEBIAN_PACKAGES, cwd=DEBIAN)
        for package in list(DEBIAN.glob("*.deb")):
            tools.run(out, "dpkg-deb", "--extract", package, DEBIAN)
            package.unlink()

    tools.once(out, DEBIAN, " ".join(DEBIAN_PACKAGES), unpack)
    create = ["micromamba", "create", "--quiet", "--yes", "--prefix", CONDA, "--override-channels", "--channel=conda-forge"]
    tools.once(out, CONDA, " ".join(CONDA_PACKAGES), lambda: tools.run(out, *create, *CONDA_PACKAGES))


def prepare_compose(out: typing.TextIO) -> None:
    prepare(out)
    tools.need_program(out, "prometheus", "prometheus")


def minimal_image() -> pathlib.Path:
    """Returns the archive of the image that `call` has built."""
    return images.archives(tools.output("dpkg", "--print-architecture").strip())[0]


def call(options: Options, out: typing.TextIO, function: str) -> None:
    """Builds the images of the tested program, and calls a function in isolation."""
    tools.run(out, *images.XTASK, "--bin", options.bin, cwd=tools.ROOT)
    with isolation.prefix() as prefix:
        options.call(out, function, python=helm.VENV / "bin" / "python", prefix=prefix, timeout=SECONDS)


@suite("compose", "the Compose files under Docker's engine: restarts, kills, a lost volume (Linux, as root)", prepare_compose)
def compose(options: Options, out: typing.TextIO) -> None:
    call(options, out, "engines.compose:main")


@suite("helm-kubelet", "the chart's manual on three nodes with kubelet, kube-proxy and CoreDNS (Linux, as root)", prepare)
def helm_kubelet(options: Options, out: typing.TextIO) -> None:
    call(options, out, "engines.chart:main")
