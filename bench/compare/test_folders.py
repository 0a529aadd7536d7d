"""Tests the declarations of the benchmarks with a folder."""

import unittest

import folders


class Declarations(unittest.TestCase):
    def test_names_are_unique(self) -> None:
        names = [benchmark.name for benchmark in folders.ALL]
        self.assertIn("tiered", names)
        self.assertEqual(len(names), len(set(names)))

    def test_each_benchmark_has_its_program_and_is_documented(self) -> None:
        page = (folders.BENCH / "README.md").read_text()
        for benchmark in folders.ALL:
            self.assertTrue((folders.BENCH / benchmark.folder / "benchmark.py").is_file(), benchmark.name)
            self.assertIn(f"`cargo xtask bench {benchmark.name}`", page)
