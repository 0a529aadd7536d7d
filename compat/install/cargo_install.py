"""Runs the `cargo install` of docs/operations/install.md, and then a broker of the installed program.

The command takes the last commit of this repository. Everything happens in a temporary folder.
"""

import json
import os
import pathlib
import shlex
import subprocess
import sys
import tempfile

from driver.options import Options

ROOT = pathlib.Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs" / "operations" / "install.md"
#: The address of the clone in the page's command.
PLACEHOLDER = "file:///path/to/ailurus"
CLIENT = ROOT / "compat" / "environments" / "round_trip.py"


def main(options: Options) -> None:
    commit = subprocess.check_output(["git", "rev-parse", "HEAD"], cwd=ROOT, text=True)[:8]
    with tempfile.TemporaryDirectory(prefix="compat-install-") as name:
        place = pathlib.Path(name)
        program = install(place, [] if options.full else ["--debug"])
        version = subprocess.check_output([program, "--version"], cwd=place, text=True).strip()
        assert version.endswith(f" ({commit})"), f"`{version}` does not name the commit {commit}"
        serve(program, place)
    print(f"result: {version} is installed and serves a client")


def install(place: pathlib.Path, flags: list[str]) -> pathlib.Path:
    """Returns the installed program."""
    [line] = [line for line in PAGE.read_text().splitlines() if line.startswith("cargo install ")]
    words = [ROOT.as_uri() if word == PLACEHOLDER else word for word in shlex.split(line)]
    assert ROOT.as_uri() in words, line
    # Outside the checkout, rustup would use its default toolchain, which may be missing or too old.
    sysroot = subprocess.check_output(["rustc", "--print", "sysroot"], cwd=ROOT, text=True).strip()
    environment = {name: value for name, value in os.environ.items() if name != "BUILD_AILURUS_COMMIT"}
    environment |= {"PATH": f"{sysroot}/bin:{os.environ['PATH']}", "CARGO_TARGET_DIR": str(place / "target")}
    subprocess.run([*words, "--root", str(place), *flags], cwd=place, env=environment, check=True)
    [program] = (place / "bin").iterdir()
    assert program.name == "ailurus", program
    return program


def serve(program: pathlib.Path, place: pathlib.Path) -> None:
    """Starts a broker, writes and reads records, and stops the broker."""
    addresses = ["--kafka-addr", "127.0.0.1:0", "--admin-addr", "off"]
    command = [str(program), "start", "--mode", "dev", *addresses, "--format", "json"]
    with subprocess.Popen(command, cwd=place, stdout=subprocess.PIPE, text=True) as broker:
        try:
            assert broker.stdout is not None
            line = json.loads(broker.stdout.readline())
            task = {"topic": "installed", "bootstrap": line["kafka"], "brokers": {line["node"]: line["kafka"]}}
            subprocess.run([sys.executable, CLIENT], input=json.dumps(task), text=True, check=True)
        finally:
            broker.terminate()
    assert broker.returncode == 0, f"the broker ended with {broker.returncode}"
