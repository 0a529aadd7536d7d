"""The tests of the console and its API, with pytest, Playwright and Debian's Chromium."""

import typing

from driver import tools
from driver.folders import suite
from driver.options import Options

TESTS = tools.COMPAT / "console"
VENV = tools.CACHE / "console-venv"
MODULES = tools.CACHE / "console-modules"
PACKAGES = [
    "confluent-kafka==2.16.2",
    "playwright==1.66.1",
    "pytest==9.2.0",
    "requests==2.34.2",
    "schemathesis==4.32.5",
]
SECONDS = 900


def prepare(out: typing.TextIO) -> None:
    """Installs the browser, nginx, the Python packages and axe-core."""
    tools.need_program(out, "chromium-headless-shell", "chromium-headless-shell")
    tools.need_program(out, "nginx", "nginx")
    tools.need_program(out, "npm", "npm")
    tools.npm(out, TESTS, MODULES)
    tools.light_venv(out, VENV, PACKAGES)


@suite("console", "the console in Chromium with axe-core, its API with Schemathesis, and HTTP behind nginx", prepare)
def console(options: Options, out: typing.TextIO) -> None:
    """Runs the files `test_AREA.py` for the areas in `--only`, or all of them."""
    files = [TESTS / f"test_{area}.py" for area in options.only] if options.only else [TESTS]
    flags = ["-p", "no:cacheprovider", "--rootdir", TESTS, "--tb=short", "--durations=5", "--quiet"]
    tools.run(
        out,
        *(VENV / "bin" / "python", "-u", "-m", "pytest", *flags, *files),
        timeout=SECONDS,
        PYTHONPATH=str(tools.COMPAT),
        PYTEST_DISABLE_PLUGIN_AUTOLOAD="1",
        CONSOLE_BIN=str(options.bin),
        CONSOLE_AXE=str(MODULES / "node_modules" / "axe-core" / "axe.min.js"),
    )
