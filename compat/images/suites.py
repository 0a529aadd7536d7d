"""Builds and tests the container images, and the program for aarch64."""

import os
import pathlib
import shlex
import shutil
import typing

from driver import brokers, cluster, tools
from driver.folders import suite
from driver.options import Options

PACKAGES = ["buildah", "podman", "runc", "netavark", "aardvark-dns", "iptables", "iproute2", "kcat", "prometheus"]
CROSS_PACKAGES = ["gcc-aarch64-linux-gnu", "libc6-dev-arm64-cross", "qemu-user", "buildah", "kcat"]
#: The Kafka module of Testcontainers imports `packaging` without depending on it.
PYTHON_PACKAGES = ["testcontainers==4.16.0", "packaging"]
COMPOSE = "docker-compose=5.5.1"
VENV, COMPOSE_PREFIX = tools.CACHE / "testcontainers", tools.CACHE / "docker-compose"
XTASK = ["cargo", "run", "--locked", "--package", "xtask", "--", "image"]
#: The default image of the Containerfile, which containerfile.py builds.
DEBIAN_ARCHIVE = tools.CACHE / "ailurus-debian.tar"
ISOLATED = ["unshare", "--net", "--mount"]
SECONDS = 600


def _install(out: typing.TextIO, packages: list[str]) -> None:
    known = tools.output("dpkg-query", "--show", "--showformat=${Package} ${db:Status-Status}\n").splitlines()
    if missing := [package for package in packages if f"{package} installed" not in known]:
        tools.run(out, "apt-get", "update")
        install = ["apt-get", "install", "-y", "--no-install-recommends"]
        tools.run(out, *install, *missing, DEBIAN_FRONTEND="noninteractive")


def archives(architecture: str) -> list[pathlib.Path]:
    """Returns the newest archives of the minimal and the compatible image."""
    names = ("ailurus", "ailurus-compatible")
    found = [(tools.TARGET / "image").glob(f"{name}_*_{architecture}.tar") for name in names]
    return [max(paths, key=lambda path: path.stat().st_mtime) for paths in found]


def prepare(out: typing.TextIO) -> None:
    _install(out, PACKAGES)
    tools.light_venv(out, VENV, PYTHON_PACKAGES)
    create = ["micromamba", "create", "--quiet", "--yes", "--prefix", COMPOSE_PREFIX, "--channel", "conda-forge"]
    tools.once(out, COMPOSE_PREFIX, COMPOSE, lambda: tools.run(out, *create, COMPOSE))


@suite("images", "both images with podman in 256 MiB, Testcontainers and the Compose files (Linux, as root)", prepare)
def images(options: Options, out: typing.TextIO) -> None:
    tools.run(out, *XTASK, "--bin", options.bin, cwd=tools.ROOT)
    path = f"{COMPOSE_PREFIX / 'bin'}:{os.environ['PATH']}"
    options.call(out, "images.image_suite:main", python=VENV / "bin" / "python", prefix=ISOLATED, timeout=SECONDS, PATH=path)
    if options.full:
        _install(out, ["mmdebstrap"])
        DEBIAN_ARCHIVE.unlink(missing_ok=True)
        options.call(out, "images.containerfile:main", prefix=["unshare", "--mount"], timeout=SECONDS)
        options.call(out, "images.image_suite:debian", prefix=ISOLATED, timeout=SECONDS)


def prepare_aarch64(out: typing.TextIO) -> None:
    _install(out, CROSS_PACKAGES)
    tools.run(out, "rustup", "target", "add", "aarch64-unknown-linux-gnu", cwd=tools.ROOT)
    tools.run(out, *XTASK, "--arch", "arm64", cwd=tools.ROOT, timeout=3600)


def _emulated_program() -> pathlib.Path:
    """Writes a script that runs the arm64 program under qemu. The driver uses it for every call of the program."""
    folder = tools.TARGET / "image" / "arm64"
    # qemu resolves absolute links on this machine, so the loader is named by its real path.
    libraries = folder / "layers/system/usr/lib/aarch64-linux-gnu"
    loader = [libraries / "ld-linux-aarch64.so.1", "--library-path", libraries]
    words = ["qemu-aarch64", *loader, folder / "layers/broker/usr/bin/ailurus"]
    script = folder / "emulated"
    script.write_text(f'#!/bin/sh\nexec {shlex.join(map(str, words))} "$@"\n')
    script.chmod(0o755)
    return script


@suite("aarch64", "the program and the images are built for aarch64; a broker restarts under qemu-user", prepare_aarch64)
def aarch64(options: Options, out: typing.TextIO) -> None:
    """Runs the program and the libraries of the image for arm64 under qemu-user.

    A start is ended by SIGKILL or SIGTERM, and each later start must have all records.
    """
    broker = brokers.Ailurus(_emulated_program(), cluster.Wish("aarch64", options.settings), options.shards, out)
    kcat, file = ["kcat", "-b", broker.address, "-t", "smoke", "-p", "0"], broker.folder / "records"
    written: list[str] = []
    for codec, end in (("zstd", broker.kill), ("lz4", broker.stop), ("gzip", broker.stop)):
        broker.start()
        try:
            broker.wait_ready()
            records = [f"{codec} {number}" for number in range(10_000)]
            file.write_text("\n".join(records) + "\n")
            tools.run(out, *kcat, "-P", "-z", codec, "-l", file)
            written += records
            own = [broker.program, "consume", "smoke", "--exit-at-end", "--bootstrap", broker.address]
            for reader in ([*kcat, "-C", "-e", "-X", "check.crcs=true"], own):
                if tools.output(*reader).splitlines() != written:
                    raise tools.Failed(f"{reader[0]} did not read the {len(written)} records that were written")
        except BaseException:
            broker.kill()
            raise
        end()
    shutil.rmtree(broker.folder)
