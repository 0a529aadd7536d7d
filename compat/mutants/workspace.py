"""The copy of HEAD in which mutants are built and tested."""

import contextlib
import io
import json
import pathlib
import re
import shutil
import subprocess
import tarfile
import typing

from driver import tools

from . import processes
from .sample import Mutant

HOME = tools.TARGET / "mutants"
TREE = HOME / "tree"
LOG = HOME / "last.log"

#: With a mutant, a test may take this multiple of its usual CPU time, and the margin.
CPU_FACTOR = 5
CPU_MARGIN_SECONDS = 5


class Unviable(tools.Failed):
    """The compiler refuses the source."""


def copy_head() -> str:
    """Makes the copy equal to HEAD, and returns the commit. Unchanged files keep their times."""
    commit = tools.output("git", "-C", tools.ROOT, "rev-parse", "--short", "HEAD").strip()
    with tarfile.open(fileobj=io.BytesIO(subprocess.check_output(["git", "archive", commit], cwd=tools.ROOT))) as archive:
        files = {TREE / each.name: file.read() for each in archive if each.isfile() and (file := archive.extractfile(each))}
    # The build of `planted-raft` fails if the expression of a planted bug changes. With this
    # dependency, the mutants of the most important lines could not be tested.
    manifest = TREE / "crates/raft/Cargo.toml"
    files[manifest] = re.sub(rb"(?m)^planted-raft = .*\n", b"", files[manifest])
    for path in TREE.rglob("*"):
        if path.is_file() and path not in files:
            path.unlink()
    for path, content in files.items():
        if not path.exists() or path.read_bytes() != content:
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(content)
    return commit


@contextlib.contextmanager
def mutated(mutant: Mutant) -> typing.Iterator[None]:
    path = TREE / mutant.file
    source = path.read_text()
    try:
        path.write_text(mutant.apply(source))
        yield
    finally:
        path.write_text(source)


def load(name: str) -> dict[str, typing.Any]:
    path = HOME / f"{name}.json"
    return dict(json.loads(path.read_text())) if path.exists() else {}


def save(name: str, content: dict[str, typing.Any]) -> None:
    """Replaces a file in one step, so that an interruption leaves no half of it."""
    draft = HOME / "draft.json"
    draft.write_text(json.dumps(content, indent=1))
    draft.replace(HOME / f"{name}.json")


class Program:
    """A test program, such as `raft attack`. Further words in its name choose modules of its tests.

    Must be created while the copy has no mutant.
    """

    def __init__(self, name: str) -> None:
        self.crate, self.target, *modules = name.split()
        self.original = HOME / f"{self.crate}-{self.target}"
        shutil.copy(self._build(), self.original)
        self.passing: set[str] = set()
        self.seconds: dict[str, float] = load(self.original.name)
        self.tests = listed_tests(name, tools.output(self.original, "--list"), modules)
        for test in self.tests:
            if test not in self.seconds:
                self._require_pass(test)

    def first_failure(self, causes: list[str]) -> str | None:
        """Builds the program, and runs its tests until one fails. `causes` are known failures."""
        program = self._build()
        for test in in_order(self.tests, self.seconds, causes):
            failure = self._run(program, test, self._limit(test))
            if failure and test not in self.passing:
                # The stored time may be from other code, in which the test was shorter.
                self._require_pass(test)
                failure = self._run(program, test, self._limit(test))
            if failure:
                return f"{self.crate} {self.target}: {test} {failure}"
        return None

    def _limit(self, test: str) -> float:
        return CPU_FACTOR * self.seconds[test] + CPU_MARGIN_SECONDS

    def _require_pass(self, test: str) -> None:
        """Runs a test without a mutant, and stores its CPU time."""
        before = processes.cpu_seconds()
        if failure := self._run(self.original, test, processes.WALL_SECONDS_MAX):
            raise tools.Failed(f"{test} {failure} without a mutant; see {LOG}")
        self.passing.add(test)
        self.seconds[test] = processes.cpu_seconds() - before
        save(self.original.name, self.seconds)

    def _run(self, program: pathlib.Path, test: str, cpu_seconds_max: float) -> str | None:
        return processes.failure([str(program), "--exact", test], TREE / "crates" / self.crate, LOG, cpu_seconds_max)

    def _build(self) -> pathlib.Path:
        command = ["cargo", "test", "--no-run", "--jobs=1", "--message-format=json", f"--package=ailurus-{self.crate}"]
        command.append("--lib" if self.target == "lib" else f"--test={self.target}")
        # An incremental build compiles each changed unit as a whole, so the units must be small.
        for crate in ("raft", "storage", "tier", "replica", "partition"):
            command.append(f"--config=profile.test.package.ailurus-{crate}.codegen-units=256")
        if self.crate == "raft" and self.target in ("conversations", "lib"):
            # These tests are far shorter than an optimized build.
            command.append("--config=profile.test.package.ailurus-raft.opt-level=0")
        if self.crate == "replica":
            # The dependencies then have the same features for both crates, and are built once.
            command.append("--package=ailurus-partition")
        code = processes.call(command, TREE, LOG, CARGO_INCREMENTAL="1", CARGO_TARGET_DIR=str(HOME / "build"))
        return built_program(self.crate, code, LOG.read_text())


def listed_tests(program: str, listing: str, modules: list[str]) -> list[str]:
    """Returns the tests of `modules`, or all tests if there are no modules."""
    tests = re.findall(r"(?m)^(.+): test$", listing)
    prefixes = tuple(f"{module}::" for module in modules) or ("",)
    for prefix in prefixes:
        if not any(test.startswith(prefix) for test in tests):
            raise tools.Failed(f"`{program}` has no test that matches `{prefix}*`")
    return [test for test in tests if test.startswith(prefixes)]


def in_order(tests: list[str], seconds: dict[str, float], causes: list[str]) -> list[str]:
    """Puts the tests that `causes` name before the others, and among both the fastest ones first."""
    named = {word for cause in causes for word in cause.split()}
    return sorted(tests, key=lambda test: (test not in named, seconds[test]))


def built_program(crate: str, code: int, output: str) -> pathlib.Path:
    """Reads cargo's output. An error without a place in the source, as on a full disk, ends the run."""
    rows = [json.loads(line) for line in output.splitlines() if line.startswith("{")]
    if code == 0:
        tests = (row for row in rows if row.get("executable") and row["profile"]["test"])
        return next(pathlib.Path(row["executable"]) for row in tests if row["manifest_path"].endswith(f"/{crate}/Cargo.toml"))
    for message in (row["message"] for row in rows if row["reason"] == "compiler-message"):
        if message["level"] == "error" and message["spans"]:
            raise Unviable(message["message"])
    raise tools.Failed(f"cargo ended with {code}; see {LOG}")
