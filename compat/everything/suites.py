"""All features and all faults in one cluster."""

import dataclasses
import sys
import typing

from driver import tools
from driver.folders import suite
from driver.options import Options
from groups import suites as groups
from tables import programs
from upgrade import releases

FRANZ, CLASSES, JARS = tools.CACHE / "franz-everything", tools.CACHE / "everything-classes", groups.JARS
PACKAGES = {"nft": "nftables", "faketime": "faketime", "vde_switch": "vde-switch", "wirefilter": "vde-wirefilter"}


def prepare(out: typing.TextIO) -> None:
    for program, package in PACKAGES.items():
        tools.need_program(out, program, package)
    programs.install(out)
    tools.maven(out, groups.SOURCES, JARS)
    tools.javac(out, [tools.COMPAT / "everything" / "Tallies.java"], JARS, CLASSES, "-Xlint:all,-path,-processing,-classfile", "-Werror")
    tools.run(out, "go", "build", "-o", FRANZ, "./everything", cwd=tools.COMPAT / "franz")


@suite("everything", "all features and faults at once, with each record checked in each place (Linux, as root)", prepare)
def everything(options: Options, out: typing.TextIO) -> None:
    tools.run(out, sys.executable, "-m", "unittest", "everything.test_ledger", cwd=tools.COMPAT)
    tools.run(out, "go", "test", "./everything", cwd=tools.COMPAT / "franz")
    previous = options.previous or releases.build(tools.ROOT, releases.named(tools.ROOT, "03f02289"), tools.CACHE, out)
    options = dataclasses.replace(options.with_rounds(1, 100), previous=previous)
    options.call(out, "everything.steps:main", prefix=programs.ISOLATED, timeout=1800 + 90 * options.rounds)
