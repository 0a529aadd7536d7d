"""Builds the default image of the Containerfile without pulling.

A minimal Debian stands in for both bases. The stand-in for Rust's image has this machine's cargo,
except that `cargo build` copies the tested program. Needs root and a mount namespace of its own.
"""

import os
import pathlib

from driver.options import Options

from .podman import run
from .suites import DEBIAN_ARCHIVE

ROOT = pathlib.Path(__file__).resolve().parents[2]
WORK = pathlib.Path("/mnt")
BUILDAH = ["buildah", "--storage-driver=overlay", f"--root={WORK}/store", f"--runroot={WORK}/state"]
CARGO = """#!/bin/sh
[ "$1" = build ] || exec /toolchain/bin/cargo --offline "$@"
install -D /program target/release/ailurus
"""


def make_bases(program: str) -> None:
    # The stand-ins get their packages in the same way as this machine.
    hook = "--customize-hook=sync-in /etc/apt/apt.conf.d /etc/apt/apt.conf.d"
    run("mmdebstrap", "--quiet", "--variant=minbase", hook, "bookworm", WORK / "debian.tar")
    base = run(*BUILDAH, "from", "scratch").strip()
    run(*BUILDAH, "add", base, WORK / "debian.tar", "/")
    run(*BUILDAH, "commit", base, "docker.io/library/debian:bookworm-slim")
    run(*BUILDAH, "run", "--isolation=chroot", base, "sh", "-c", "apt-get update && apt-get install --yes binutils")
    (WORK / "cargo").write_text(CARGO)
    run(*BUILDAH, "copy", "--chmod=755", base, WORK / "cargo", "/usr/local/bin/cargo")
    run(*BUILDAH, "copy", base, program, "/program")
    run(*BUILDAH, "config", "--env=PATH=/usr/local/bin:/usr/sbin:/usr/bin:/toolchain/bin", base)
    run(*BUILDAH, "commit", base, "docker.io/library/rust:1.100-bookworm")


def main(options: Options) -> None:
    os.chdir(ROOT)
    run("mount", "-t", "tmpfs", "work", WORK)
    make_bases(str(options.bin))
    registry = pathlib.Path(os.environ.get("CARGO_HOME", pathlib.Path.home() / ".cargo")) / "registry"
    toolchain = run("rustc", "--print", "sysroot").strip()
    mounts = [f"--volume={toolchain}:/toolchain:ro", f"--volume={registry}:/root/.cargo/registry:O"]
    tag = "localhost/ailurus-debian:latest"
    flags = ["--isolation=chroot", "--pull-never", "--file=packaging/Containerfile", f"--tag={tag}"]
    run(*BUILDAH, "bud", *flags, *mounts, ".")
    run(*BUILDAH, "push", tag, f"docker-archive:{DEBIAN_ARCHIVE}:{tag}")
