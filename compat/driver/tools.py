"""Paths, installation from package registries, and processes whose output goes to the log of the
suite.
"""

import functools
import hashlib
import importlib.util
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import typing

COMPAT = pathlib.Path(__file__).resolve().parent.parent
ROOT = COMPAT.parent
TARGET = pathlib.Path(os.environ.get("CARGO_TARGET_DIR", ROOT / "target")).resolve()
#: `.ci/run` may make this a link. Virtual environments need the path that outlives the checkout.
CACHE = (TARGET / "compat").resolve()
LOGS = CACHE / "logs"
LOGS.mkdir(parents=True, exist_ok=True)

#: The oldest version of Java that the suites support.
JAVA_VERSION = 25
#: The JVM, with flags for a short run.
JAVA = ["java", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"]
JAVAC = ["javac", *(f"-J{flag}" for flag in JAVA[1:])]

PYTHON_PACKAGES = [
    "confluent-kafka==2.16.2",
    "kafka-python==3.0.13",
    "aiokafka==0.15.0",
    # kafka-python and aiokafka need these packages for the compression codecs.
    "cramjam==2.15.1",
    "crc32c",
    "lz4==4.4.5",
    "python-snappy==0.7.3",
    "zstandard==0.26.0",
]


class Failed(Exception):
    """The suite did not pass. The text contains the reason in one line."""


def run(out: typing.TextIO, *command: object, cwd: pathlib.Path | None = None, timeout: float = 600, **env: str) -> None:
    """Runs a program until it ends, with its output in `out`. The program has its own process
    group, which is killed after `timeout`.
    """
    words = [str(word) for word in command]
    print("$", " ".join(words), file=out, flush=True)
    child = subprocess.Popen(
        words,
        cwd=cwd,
        env={**os.environ, **env},
        stdin=subprocess.DEVNULL,
        stdout=out,
        stderr=subprocess.STDOUT,
        start_new_session=True,
    )
    try:
        code = child.wait(timeout)
    except BaseException as end:  # also on Ctrl-C, which does not reach a separate process group
        os.killpg(child.pid, signal.SIGKILL)
        child.wait()
        if isinstance(end, subprocess.TimeoutExpired):
            raise Failed(f"{pathlib.Path(words[0]).name} took longer than {timeout:.0f} s") from None
        raise
    if code != 0:
        raise Failed(f"{pathlib.Path(words[0]).name} ended with {code}")


def output(*command: object, timeout: float = 120) -> str:
    """Runs a program until it ends, and returns its standard output."""
    words = [str(word) for word in command]
    try:
        ended = subprocess.run(words, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=timeout)
    except subprocess.TimeoutExpired:
        raise Failed(f"`{' '.join(words)}` took longer than {timeout:.0f} s") from None
    if ended.returncode != 0:
        raise Failed(f"`{' '.join(words)}` ended with {ended.returncode}: {' '.join((ended.stderr + ended.stdout).split())}")
    return ended.stdout


def kafka_tool(name: str) -> list[str]:
    """Returns the command for a class of Kafka's tools jar."""
    return [*JAVA, "-cp", f"{CACHE / 'java'}/*", f"org.apache.kafka.tools.{name}"]


def need_program(out: typing.TextIO, program: str, package: str) -> None:
    """Installs a program from a Debian package if it is missing."""
    if shutil.which(program):
        return
    run(out, "apt-get", "update")
    run(out, "apt-get", "install", "-y", "--no-install-recommends", package)


def need_library(out: typing.TextIO, header: str, package: str) -> None:
    """Installs a C library from a Debian package if its header is missing."""
    if (pathlib.Path("/usr/include") / header).exists():
        return
    run(out, "apt-get", "update")
    run(out, "apt-get", "install", "-y", "--no-install-recommends", package)


@functools.cache
def need_java() -> None:
    """Fails unless PATH has a JDK of at least `JAVA_VERSION`. Debian 12 has no package to install."""
    for program in ("java", "javac"):
        path = shutil.which(program)
        said = subprocess.run([path, "-version"], capture_output=True, text=True, timeout=120) if path else None
        found = said and re.search(r'^(?:javac |\w+ version ")(\d+)', said.stdout + said.stderr, re.MULTILINE)
        if not found or int(found[1]) < JAVA_VERSION:
            problem = f"{path} has version {found[1]}" if found else f"PATH has no {program} that works"
            raise Failed(f"Java {JAVA_VERSION} or later is required, but {problem}; install a JDK, such as Temurin or conda-forge's openjdk")


def python(out: typing.TextIO) -> pathlib.Path:
    """Returns the interpreter of a virtual environment with the Python clients."""
    venv = CACHE / "venv"
    once(out, venv, python_inputs(PYTHON_PACKAGES), lambda: _make_venv(out, venv))
    return venv / "bin" / "python"


def _make_venv(out: typing.TextIO, venv: pathlib.Path) -> None:
    run(out, sys.executable, "-m", "venv", venv)
    run(out, venv / "bin" / "pip", "install", "--quiet", "--disable-pip-version-check", *PYTHON_PACKAGES)


def python_inputs(packages: list[str]) -> str:
    """Returns the inputs of `once` for a folder with Python packages. The folder works only with
    the interpreter that has installed them.
    """
    return "\n".join([sys.version, *packages])


def light_venv(out: typing.TextIO, venv: pathlib.Path, packages: list[str]) -> None:
    """Creates a virtual environment for one suite, unless it is up to date. Its modules are compiled
    only when they are imported, and it gets a pip of its own only if this interpreter has none.
    """
    once(out, venv, python_inputs(packages), lambda: _make_light_venv(out, venv, packages))


def _make_light_venv(out: typing.TextIO, venv: pathlib.Path, packages: list[str]) -> None:
    interpreter = venv / "bin" / "python"
    has_pip = importlib.util.find_spec("pip") is not None
    run(out, sys.executable, "-m", "venv", *(["--without-pip"] if has_pip else []), venv)
    pip = [sys.executable, "-m", "pip", "--python", interpreter] if has_pip else [interpreter, "-m", "pip"]
    run(out, *pip, "install", "--quiet", "--disable-pip-version-check", "--no-compile", *packages)


def maven(out: typing.TextIO, project: pathlib.Path, into: pathlib.Path) -> None:
    """Copies the jars that a pom.xml names to one folder."""
    need_java()
    if not shutil.which("mvn"):
        raise Failed("Maven 3.10 or later is required, but PATH has no mvn")
    pom = project / "pom.xml"
    # In the phase `validate`, compat/pom.xml checks the version of Maven.
    goals = ["validate", "dependency:copy-dependencies"]
    options = ["-DincludeScope=runtime", f"-DoutputDirectory={into}"]
    jvm = " ".join([*JAVA[1:], os.environ.get("MAVEN_OPTS", "")])
    inputs = pom.read_text() + (COMPAT / "pom.xml").read_text()
    once(out, into, inputs, lambda: run(out, "mvn", "-q", "-B", "-f", pom, *goals, *options, MAVEN_OPTS=jvm))


def javac(out: typing.TextIO, sources: list[pathlib.Path], jars: pathlib.Path, into: pathlib.Path, *flags: str) -> None:
    """Compiles Java files that use the jars in a folder."""
    need_java()
    inputs = "".join(source.read_text() for source in sources)
    once(out, into, inputs, lambda: run(out, *JAVAC, "-proc:none", *flags, "-cp", f"{jars}/*", "-d", into, *sources))


def npm(out: typing.TextIO, project: pathlib.Path, into: pathlib.Path) -> None:
    """Installs the modules that a package.json names. Install scripts are not run, because the
    packages contain prebuilt files.
    """
    manifest = (project / "package.json").read_text()
    options = ["--ignore-scripts", "--no-audit", "--no-fund", "--no-package-lock", "--silent"]

    def install() -> None:
        into.mkdir(parents=True)
        (into / "package.json").write_text(manifest)
        run(out, "npm", "install", *options, cwd=into)

    once(out, into, manifest, install)


def once(out: typing.TextIO, folder: pathlib.Path, inputs: str, make: typing.Callable[[], object]) -> None:
    """Creates a folder again if its inputs have changed or the last attempt failed."""
    stamp = folder.with_name(folder.name + ".stamp")
    wanted = hashlib.sha256(inputs.encode()).hexdigest()
    if folder.exists() and stamp.exists() and stamp.read_text() == wanted:
        return
    shutil.rmtree(folder, ignore_errors=True)
    stamp.unlink(missing_ok=True)
    print("preparing", folder, file=out, flush=True)
    make()
    stamp.write_text(wanted)


def tail(path: pathlib.Path, lines: int) -> str:
    """Returns the end of a log, indented."""
    with path.open("rb") as file:
        file.seek(max(0, path.stat().st_size - 200 * lines))
        text = file.read().decode(errors="replace")
    return "\n".join("  | " + line for line in text.splitlines()[-lines:])
