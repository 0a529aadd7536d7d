"""Tests of the sample, the limits and the judgement. They need no Rust toolchain."""

import json
import pathlib
import sys
import tempfile
import typing
import unittest

from driver import tools

from . import processes, sample, trials, workspace


def row(function: str, line: int) -> dict[str, typing.Any]:
    return {
        "name": f"crates/raft/src/a.rs:{line}:3: replace < with > in {function}",
        "file": "crates/raft/src/a.rs",
        "function": {"function_name": function},
        "span": {"start": {"line": line, "column": 3}, "end": {"line": line, "column": 4}},
        "replacement": ">",
    }


def names(functions: str, pattern: str = "") -> list[str]:
    """Returns the ordered mutants of a file in which each letter is a function on its own line."""
    found = sample.parse([row(function, line) for line, function in enumerate(functions, 1)])
    return [mutant.name for mutant in sample.choose(found, {"raft/src/*": pattern})]


def failure(program: str) -> str | None:
    with tempfile.TemporaryDirectory() as folder:
        return processes.failure([sys.executable, "-c", program], pathlib.Path(folder), pathlib.Path(folder, "log"), 1)


class Sample(unittest.TestCase):
    def test_moved_and_new_code_keeps_the_order(self) -> None:
        self.assertEqual(names("abcdef"), [name for name in names("xfedcba") if not name.endswith("x")])

    def test_equal_changes_in_one_function_have_different_names(self) -> None:
        self.assertEqual(len(set(names("aaab", "a"))), 3)

    def test_a_row_without_mutants_fails(self) -> None:
        self.assertRaises(tools.Failed, names, "abc", "renamed")

    def test_columns_count_characters(self) -> None:
        self.assertEqual(sample.parse([row("a", 2)])[0].apply("µ < 1\nµ < 2\n"), "µ < 1\nµ >  2\n")


class Order(unittest.TestCase):
    def test_a_test_that_has_caught_a_mutant_precedes_faster_ones(self) -> None:
        seconds = {"a::slow": 3.0, "a::slowest": 9.0, "b::fast": 1.0}
        order = workspace.in_order(list(seconds), seconds, ["raft lib: a::slowest fails"])
        self.assertEqual(order, ["a::slowest", "b::fast", "a::slow"])

    def test_modules_choose_their_tests_and_must_exist(self) -> None:
        listing = "a::one: test\nab::two: test\nc::a::three: test\n\n3 tests, 0 benchmarks\n"
        self.assertEqual(len(workspace.listed_tests("raft lib", listing, [])), 3)
        self.assertEqual(workspace.listed_tests("raft lib a", listing, ["a"]), ["a::one"])
        with self.assertRaisesRegex(tools.Failed, "no test that matches `b::"):
            workspace.listed_tests("raft lib a b", listing, ["a", "b"])


class Limits(unittest.TestCase):
    def test_a_loop_is_caught_but_a_wait_is_not(self) -> None:
        self.assertEqual(failure("while True: pass"), "exceeds its CPU time")
        self.assertIsNone(failure("import time; time.sleep(1.5)"))

    def test_memory_is_limited(self) -> None:
        self.assertEqual(failure(f"import os\ntry: bytes({processes.MEMORY_BYTES_MAX})\nexcept MemoryError: os.abort()"), "aborts")

    def test_a_killed_test_catches_nothing(self) -> None:
        self.assertRaises(tools.Failed, failure, "import os; os.kill(os.getpid(), 9)")

    def test_only_an_error_in_the_source_makes_a_mutant_unviable(self) -> None:
        for spans, expected in (([{"line_start": 1}], workspace.Unviable), ([], tools.Failed)):
            output = json.dumps({"reason": "compiler-message", "message": {"level": "error", "message": "", "spans": spans}})
            with self.assertRaises(tools.Failed) as raised:
                workspace.built_program("raft", 101, output)
            self.assertIs(type(raised.exception), expected)


class Judgement(unittest.TestCase):
    def test_a_survivor_needs_a_reason(self) -> None:
        for harmless, problems in (({}, 1), ({"b": ""}, 1), ({"b": "a timer"}, 0)):
            self.assertEqual(len(trials.judge({"a": "caught", "b": "survived"}, harmless)[0]), problems)

    def test_a_caught_mutant_must_leave_the_list(self) -> None:
        self.assertTrue(trials.judge({"a": "caught"}, {"a": "a timer"})[0])

    def test_a_catch_holds_until_the_source_or_the_tests_change(self) -> None:
        outcome = trials.Outcome(verdict="caught", cause="", source="a", passed={}, failed={"raft lib": "1"})
        found = [trials.holds(outcome, source, {"raft lib": version}.__getitem__) for source, version in ("a1", "b1", "a2")]
        self.assertEqual(found, [True, False, False])

    def test_a_run_that_catches_nothing_fails(self) -> None:
        self.assertTrue(trials.judge({"a": "survived"}, {"a": "a timer"})[0])
