"""Runs kafka-python's own tests of TLS, SASL and ACLs, from its published sources."""

import json
import pathlib
import re
import shutil
import sys
import typing

from . import tools

[PACKAGE] = [package for package in tools.PYTHON_PACKAGES if package.startswith("kafka-python==")]
RUNNER = ["pytest==9.2.0", "pytest-timeout==2.4.0"]
FOLDER = tools.CACHE / "kafka-python"
TESTS = ["test_ssl_integration.py", "test_sasl_integration.py", "test_admin_integration.py::test_create_describe_delete_acls"]
#: The broker version that the tests assume.
KAFKA_VERSION = "4.2.0"


def build(out: typing.TextIO) -> None:
    """Unpacks the sources, and installs pytest beside them."""
    tools.once(out, FOLDER, tools.python_inputs([PACKAGE, *RUNNER]), lambda: _build(out))


def _build(out: typing.TextIO) -> None:
    pip = [tools.python(out), "-m", "pip", "--quiet", "--disable-pip-version-check"]
    tools.run(out, *pip, "download", "--no-deps", "--no-binary", "kafka-python", "--dest", FOLDER, PACKAGE)
    tools.run(out, "tar", "xzf", next(FOLDER.glob("*.tar.gz")), "--strip-components=1", cwd=FOLDER)
    tools.run(out, *pip, "install", "--target", FOLDER / "runner", *RUNNER)
    # Without this file, Python would import its own package `test`.
    (FOLDER / "test" / "__init__.py").touch()


def run(addresses: dict[str, str], ca: pathlib.Path, scratch: pathlib.Path) -> int:
    """Returns the number of passed tests. `addresses` has a listener for each security protocol."""
    shutil.copy(ca, scratch / "ca-cert")
    paths = f"{FOLDER}:{FOLDER / 'runner'}:{tools.COMPAT / 'security' / 'pytest'}"
    env = {"PYTHONPATH": paths, "KAFKA_VERSION": KAFKA_VERSION, "LISTENERS": json.dumps(addresses), "SSL_DIR": str(scratch)}
    words = ["-p", "running_broker", "-p", "no:cacheprovider", "-v", "--show-capture=no", *(f"test/integration/{test}" for test in TESTS)]
    log = tools.LOGS / "security-tests.kafka-python.log"
    with log.open("w") as out:
        try:
            tools.run(out, sys.executable, "-m", "pytest", *words, cwd=FOLDER, **env)
        except tools.Failed as failure:
            raise tools.Failed(f"{failure}; see {log}") from None
    if " SKIPPED" in log.read_text():
        raise tools.Failed(f"a test has skipped itself; see {log}")
    return len(re.findall(r" PASSED\b", log.read_text()))
