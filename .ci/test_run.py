"""Tests when `run` takes a suite for one that hangs, and which program and clients a suite gets."""

import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

RUN = pathlib.Path(__file__).with_name("run")


def result_of(program, seconds, pause=0.5):
    """Runs an overdue suite that is silent for `seconds`, where two seconds of silence are allowed.

    `pause` is the time between two looks at the suite.
    """
    with tempfile.TemporaryDirectory() as folder:
        root = pathlib.Path(folder).resolve()
        (root / ".ci").mkdir()
        script = RUN.read_text().replace("sleep 0.5", f"sleep {pause}")
        (root / ".ci/run").write_text(re.sub(r"(?m)^SILENCE_MAX=.*", "SILENCE_MAX=2", script))
        (root / ".ci/choose.py").write_text(f"print('quiet|0|alone|python3 ./{program} --out-dir {root}/target/release')")
        (root / program).write_text(f"import time; time.sleep({seconds})")
        variables = os.environ | {"CARGO_TARGET_DIR": "target"}
        ended = subprocess.run(["bash", root / ".ci/run"], env=variables, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        return re.search(r"(?m)^quiet[ \d]+(.*)", ended.stdout)[1]


def run_in(checkout, cache, **commands):
    """Runs suites in a checkout whose runs use the folder `cache`, and returns the exit code."""
    (checkout / ".ci").mkdir(parents=True, exist_ok=True)
    (checkout / ".ci/run").write_text(RUN.read_text())
    (checkout / ".ci/choose.py").write_text("".join(f"print('{name}|60|alone|{command}')\n" for name, command in commands.items()))
    variables = os.environ | {"CARGO_TARGET_DIR": "", "XDG_CACHE_HOME": str(cache)}
    return subprocess.run(["bash", checkout / ".ci/run"], env=variables, stdin=subprocess.DEVNULL, capture_output=True, check=False).returncode


class Clients(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.cache = self.root / "cache"
        self.assertEqual(run_in(self.root / "first", self.cache, suite="touch target/compat/client"), 0)

    def test_a_new_checkout_has_the_clients_of_a_deleted_one(self):
        shutil.rmtree(self.root / "first")
        self.assertEqual(run_in(self.root / "second", self.cache, suite="test -f target/compat/client"), 0)

    def test_a_checkout_keeps_its_own_clients(self):
        (self.root / "second/target/compat/own").mkdir(parents=True)
        self.assertEqual(run_in(self.root / "second", self.cache, suite="test -d target/compat/own"), 0)

    def test_the_cache_can_be_deleted(self):
        shutil.rmtree(self.cache)
        self.assertEqual(run_in(self.root / "first", self.cache, suite="touch target/compat/client"), 0)


class Programs(unittest.TestCase):
    def test_a_suite_uses_the_program_that_was_built_last(self):
        root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        suites = {"first": "echo {compat}", "program": "true", "early": "echo {compat}", "release": "true", "late": "echo {compat}"}
        self.assertEqual(run_in(root, root / "cache", **suites), 0)
        used = [(root / f"target/ci/{name}.log").read_text().split()[2:] for name in ("first", "early", "late")]
        self.assertEqual(used, [[], ["target/ci/bin/ailurus"], ["target/release/ailurus"]])


class Limits(unittest.TestCase):
    def test_only_a_run_of_all_suites_may_outlast_the_limit_of_a_change(self):
        root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (root / ".ci").mkdir()
        (root / ".ci/run").write_text(re.sub(r"(?m)^RUN_MAX=\d+", "RUN_MAX=1", RUN.read_text()))
        (root / ".ci/choose.py").write_text("import sys; print('slow|60|alone|sleep', 2 if sys.argv[1:] else 600)")
        variables = os.environ | {"CARGO_TARGET_DIR": "target"}
        for flags, result in [([], "failed: the run has taken 1 s"), (["--all"], "1 passed, 0 failed")]:
            ended = subprocess.run(["bash", root / ".ci/run", *flags], env=variables, capture_output=True, text=True, check=False)
            self.assertIn(result, ended.stdout)


class Silence(unittest.TestCase):
    def test_a_silent_suite_is_ended(self):
        self.assertEqual(result_of("client", 600), "failed: it hangs")

    def test_a_silent_compiler_may_finish(self):
        self.assertEqual(result_of("rustc", 4), "passed")

    def test_a_suite_that_has_ended_since_the_last_look_does_not_hang(self):
        self.assertEqual(result_of("rustc", 0.5, pause=4), "passed")
