"""Installs and runs Iceberg's reference catalog."""

import collections.abc
import contextlib
import pathlib
import subprocess
import tempfile
import typing

from driver import tools

SOURCES = tools.COMPAT / "tables" / "reference"
JARS, CLASSES = tools.CACHE / "tables-reference", tools.CACHE / "tables-reference-classes"


def install(out: typing.TextIO) -> None:
    """Fetches the libraries, and compiles the server."""
    tools.maven(out, SOURCES, JARS)
    tools.javac(out, [SOURCES / "ReferenceCatalog.java"], JARS, CLASSES)


@contextlib.contextmanager
def started(warehouse: pathlib.Path) -> collections.abc.Iterator[str]:
    """Runs an empty catalog, and yields its URL. Tables without a location go to `warehouse`."""
    with tempfile.TemporaryDirectory() as folder:
        program = [*tools.JAVA, f"-Djava.io.tmpdir={folder}", "-cp", f"{CLASSES}:{JARS}/*", "ReferenceCatalog"]
        command = [*program, f"{folder}/catalog.db", warehouse.as_uri()]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as server:
            try:
                assert server.stdout
                url = server.stdout.readline().strip()
                assert url.startswith("http://"), "the reference catalog has not started"
                yield url
            finally:
                server.kill()
