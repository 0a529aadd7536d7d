"""Tests the images. Needs root, and network and mount namespaces of its own."""

import pathlib
from collections.abc import Callable

from driver import checks, tools
from driver.options import Options

from . import compose, lifecycle, modules, podman, scripts, secured, suites

PARTS = {
    "contents": lifecycle.contents,
    "volumes": lifecycle.volumes,
    "scripts": scripts.scripts,
    "secured": secured.secured,
    "sequences": modules.sequences,
    "library": modules.library,
    "compose": compose.compose,
}


def main(options: Options) -> None:
    """Tests the minimal and the compatible image."""
    parts = {name: PARTS[name] for name in options.select(PARTS)}
    run_parts(suites.archives(tools.output("dpkg", "--print-architecture").strip()), parts)


def debian(_: Options) -> None:
    """Tests the image from containerfile.py."""
    run_parts([suites.DEBIAN_ARCHIVE], {"debian": lifecycle.debian})


def run_parts(archives: list[pathlib.Path], parts: dict[str, Callable[[], None]]) -> None:
    podman.set_up(archives)
    try:
        for name, part in parts.items():
            checks.run_step(name, part)
    finally:
        podman.run("podman", "rm", "--all", "--force", "--time=0")
