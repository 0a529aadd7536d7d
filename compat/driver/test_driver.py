"""Tests waits, the options of a suite's processes, and the discovery of suites."""

import dataclasses
import os
import pathlib
import tempfile
import unittest
from unittest import mock

from driver import checks, folders, tools
from driver.options import Options

OPTIONS = Options(pathlib.Path("/a b/ailurus"), None, 2, full=True, oracle=False, only=["b"], rounds=0, seed=0, settings={"k": "v"})


def expect_options(options: Options) -> None:
    checks.require_equal("the options", options, OPTIONS)


class Waits(unittest.TestCase):
    def test_pauses_grow_to_the_interval_until_a_value_is_true(self) -> None:
        values, pauses = iter([None, 0, "", [], "found"]), []
        self.assertEqual(checks.until("a value", lambda: next(values), 60, 0.004, sleep=pauses.append), "found")
        self.assertEqual(pauses, [0.002, 0.003, 0.004, 0.004])

    def test_a_wait_fails_after_its_deadline(self) -> None:
        with self.assertRaisesRegex(tools.Failed, "not within 0.01 s: never"):
            checks.until("never", lambda: False, 0.01)

    def test_an_outer_wait_does_not_tolerate_the_failure_of_an_inner_one(self) -> None:
        with self.assertRaisesRegex(tools.Failed, "^not within 0 s: inner$"):
            checks.until("outer", lambda: checks.until("inner", lambda: False, 0), 60)


class Calls(unittest.TestCase):
    def test_a_process_gets_the_options_and_its_failure_is_reported(self) -> None:
        with tempfile.TemporaryFile("w") as out:
            OPTIONS.call(out, "driver.test_driver:expect_options", timeout=60)
            with self.assertRaisesRegex(tools.Failed, "ended with 1"):
                dataclasses.replace(OPTIONS, seed=None).call(out, "driver.test_driver:expect_options", timeout=60)

    def test_only_selects_known_names(self) -> None:
        self.assertEqual(OPTIONS.select(["a", "b"]), ["b"])
        self.assertEqual(dataclasses.replace(OPTIONS, only=[]).select(["a", "b"]), ["a", "b"])
        with self.assertRaisesRegex(tools.Failed, "no b; there are a"):
            OPTIONS.select(["a"])


class Installation(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def need_java(self, **answers: str) -> None:
        """Calls `need_java` with a PATH of programs that print these answers."""
        for name, answer in answers.items():
            (self.folder / name).write_text(f"#!/bin/sh\necho '{answer}' >&2\n")
            (self.folder / name).chmod(0o755)
        with mock.patch.dict(os.environ, PATH=str(self.folder)):
            tools.need_java.__wrapped__()

    def test_a_missing_or_old_jdk_is_refused(self) -> None:
        with self.assertRaisesRegex(tools.Failed, "^Java 25 .* no java "):
            self.need_java()
        with self.assertRaisesRegex(tools.Failed, "^Java 25 .*/java has version 17"):
            self.need_java(java='openjdk version "17.0.16" 2025-07-15')
        with self.assertRaisesRegex(tools.Failed, "^Java 25 .* no javac "):
            self.need_java(java='Picked up JAVA_TOOL_OPTIONS: -Xmx1g\nopenjdk version "25.0.3" 2026-04-21 LTS')
        self.need_java(javac="javac 25.0.3")

    def test_an_environment_is_kept_only_for_the_same_interpreter(self) -> None:
        venv, out = self.folder / "venv", self.enterContext((self.folder / "log").open("w"))
        make = self.enterContext(mock.patch.object(tools, "_make_light_venv", side_effect=lambda *_: venv.mkdir()))
        for version, count in [("3.14.8", 1), ("3.14.8", 1), ("3.15.1", 2)]:
            with mock.patch("sys.version", version):
                tools.light_venv(out, venv, ["lz4"])
            self.assertEqual(make.call_count, count)


class Discovery(unittest.TestCase):
    def test_each_suite_is_in_the_readme(self) -> None:
        page, names = (tools.COMPAT / "README.md").read_text(), folders.all_suites()
        self.assertIn("tiered-faults", names)
        self.assertEqual([name for name in names if f"`{name}`" not in page], [])
