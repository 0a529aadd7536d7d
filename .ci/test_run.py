"""Tests when `run` takes a suite for one that hangs."""

import os
import pathlib
import re
import subprocess
import tempfile
import unittest

RUN = pathlib.Path(__file__).with_name("run")


def result_of(program, seconds):
    """Runs an overdue suite that is silent for `seconds`, where two seconds of silence are allowed."""
    with tempfile.TemporaryDirectory() as folder:
        root = pathlib.Path(folder).resolve()
        (root / ".ci").mkdir()
        (root / ".ci/run").write_text(re.sub(r"(?m)^SILENCE_MAX=.*", "SILENCE_MAX=2", RUN.read_text()))
        (root / ".ci/choose.py").write_text(f"print('quiet|0|alone|python3 ./{program} --out-dir {root}/target/release')")
        (root / program).write_text(f"import time; time.sleep({seconds})")
        variables = os.environ | {"CARGO_TARGET_DIR": "target"}
        ended = subprocess.run(["bash", root / ".ci/run"], env=variables, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        return re.search(r"(?m)^quiet[ \d]+(.*)", ended.stdout)[1]


class Silence(unittest.TestCase):
    def test_a_silent_suite_is_ended(self):
        self.assertEqual(result_of("client", 600), "failed: it hangs")

    def test_a_silent_compiler_may_finish(self):
        self.assertEqual(result_of("rustc", 4), "passed")
