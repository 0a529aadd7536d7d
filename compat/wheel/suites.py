"""The wheel and its fixtures for pytest. It has the release build of this tree, whatever --bin says."""

import pathlib
import shutil
import sys
import tempfile
import typing

from driver import tools
from driver.folders import suite
from driver.options import Options

#: The packages beside the wheel. The client has the version of the other suites.
TEST_PACKAGES = ["pytest>=9.2", "pytest-xdist>=3.9", *(it for it in tools.PYTHON_PACKAGES if it.startswith("confluent-"))]
#: The time for a release build on a slow machine.
BUILD_SECONDS = 3600
PIP = ["-m", "pip", "--disable-pip-version-check"]


@suite("wheel", "the wheel: built, installed outside the checkout, and used by pytest, which is also killed")
def wheel(_: Options, out: typing.TextIO) -> None:
    """Builds the wheel of this tree, installs it in a new virtual environment, and tests it there."""
    with tempfile.TemporaryDirectory(prefix="compat-wheel-") as name:
        place = pathlib.Path(name)
        python = new_environment(out, place)
        build = ["wheel", "--verbose", "--wheel-dir", place, tools.ROOT]
        tools.run(out, python, *PIP, *build, timeout=BUILD_SECONDS, CARGO_TARGET_DIR=str(tools.TARGET))
        [built] = place.glob("*.whl")
        install_and_test(out, python, built, place)


def new_environment(out: typing.TextIO, place: pathlib.Path) -> pathlib.Path:
    """Creates a virtual environment in `place`, and returns its interpreter."""
    tools.run(out, sys.executable, "-m", "venv", place / "venv")
    return place / "venv" / "bin" / "python"


def install_and_test(out: typing.TextIO, python: pathlib.Path, built: pathlib.Path, place: pathlib.Path) -> None:
    """Installs the wheel `built` for an interpreter, and runs a copy of the tests in `place`."""
    # Without an index, the installation fails if the wheel has a dependency.
    tools.run(out, python, *PIP, "install", "--no-index", built)
    tools.run(out, python, *PIP, "install", "--quiet", *TEST_PACKAGES)
    shutil.copytree(tools.COMPAT / "wheel" / "tests", place / "tests")
    # The tests mostly wait, so there are more workers than cores.
    flags = ["-n", 4, "-W", "error", "--basetemp", place / "tmp"]
    tools.run(out, python, "-m", "pytest", *flags, "tests", cwd=place)
