"""Tests the goals of the workload with prebuilt batches, and the counters and caps of disks."""

import pathlib
import sys
import tempfile
import types
import unittest

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE), str(HERE.parent.parent / "compat")]

import goals
from driver import cgroup, disks
from workloads import disk_speed


def row(subject: str, case: str = "", klass: str = "flushed", **numbers: float) -> goals.Row:
    return {"subject": subject, "class": klass, "case": case, **numbers}


class Goals(unittest.TestCase):
    def check(self, workload: types.ModuleType, words: str, others: list[goals.Row], ours: goals.Row, key: str, reaches: float, misses: float) -> None:
        """Checks the first goal with `words`: with a value at its bound, beyond it, and without one."""
        for value, expected in (({key: reaches}, True), ({key: misses}, False), ({}, None)):
            with self.subTest(workload.NAME, words=words, value=value):
                goal = next(goal for goal in workload.goals([*others, ours | value]) if words in goal.what)
                self.assertIs(goal.reached, expected)

    def test_the_slower_of_fio_and_the_null_broker_counts(self) -> None:
        for fio, null in ((1000, 2000), (2000, 1000)):
            others = [row("fio", mb_per_s_in=fio), row("null", mb_per_s_in=null)]
            self.check(disk_speed, "fio", others, row("ailurus"), "mb_per_s_in", 800, 799)

    def test_the_rate_of_krabka_counts_until_its_data_is_on_the_disk(self) -> None:
        others = [row("krabka", klass="cached", mb_per_s_in=2000, on_disk_mb_per_s=900)]
        self.check(disk_speed, "Krabka", others, row("ailurus"), "on_disk_mb_per_s", 900, 899)


class Disks(unittest.TestCase):
    def setUp(self) -> None:
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.folder = pathlib.Path(scratch.name)
        self.device = disks.Device(self.folder / "sda" / "sda1")
        self.device.path.mkdir(parents=True)
        for name, text in {"../dev": "8:0", "dev": "8:1", "partition": "1", "stat": "1 2 3 4 5 6 7 8 9 10 11"}.items():
            (self.device.path / name).write_text(f"{text}\n")

    def test_the_counters_are_those_of_writes(self) -> None:
        self.assertEqual(self.device.written(), disks.Writes(size_bytes=7 * 512, operations=5))

    def test_reads_have_their_own_counter(self) -> None:
        self.assertEqual(self.device.read_bytes(), 3 * 512)

    def test_a_cap_names_the_whole_disk_and_is_lifted(self) -> None:
        cases = [
            (1, "blkio.throttle.write_bps_device", "8:0 1000", "8:0 0"),
            (1, "blkio.throttle.write_iops_device", "8:0 30", "8:0 0"),
            (2, "io.max", "8:0 wbps=1000 wiops=30", "8:0 wbps=max wiops=max"),
        ]
        for version, file, during, after in cases:
            with disks.Throttle(cgroup.Group(self.folder, version), self.device).capped(disks.Writes(1000, 30)):
                self.assertEqual((self.folder / file).read_text(), during)
            self.assertEqual((self.folder / file).read_text(), after)
