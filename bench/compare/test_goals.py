"""Tests the results of goals, and the rule when rows may replace others:
`python3 -m unittest discover bench/compare`.
"""

import importlib
import pathlib
import sys
import tempfile
import types
import unittest
import unittest.mock

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE), str(HERE.parent.parent / "compat")]

import clients  # noqa: E402
import goals  # noqa: E402
import parts  # noqa: E402
import probe  # noqa: E402
import report  # noqa: E402
import sections  # noqa: E402
import summaries  # noqa: E402
from driver import tools  # noqa: E402
from goals import Found  # noqa: E402
from workloads import memory, start  # noqa: E402

BUSY = {"load_busy": 0.9}
IDLE = {"load_busy": 0.3}


def row(subject: str, load: goals.Row, **numbers: float) -> goals.Row:
    return {"subject": subject, "class": "flushed", "repeat": 0, **load, **numbers}


def ratio(rows: list[goals.Row], key: str, kind=goals.cost, **bound: float) -> goals.Goal:
    return goals.quotient("what", kind(rows, key, subject="ailurus"), kind(rows, key, subject="kafka"), **bound)


class Verdicts(unittest.TestCase):
    def test_a_cost_is_what_it_is_whoever_was_busy(self):
        for load in (BUSY, IDLE):
            rows = [row("ailurus", load, cost=1.0), row("kafka", load, cost=4.0)]
            self.assertTrue(ratio(rows, "cost", at_most=0.25).reached)
            self.assertIs(ratio(rows, "cost", at_most=0.24).reached, False)

    def test_the_median_of_the_repeats_counts(self):
        rows = [row("ailurus", IDLE, cost=cost) for cost in (9.0, 1.0, 2.0)] + [row("kafka", IDLE, cost=4.0)]
        self.assertTrue(ratio(rows, "cost", at_most=0.5).reached)
        self.assertIs(ratio(rows, "cost", at_most=0.49).reached, False)

    def test_a_latency_with_a_busy_client_may_reach_a_limit_and_never_miss_it(self):
        for load, missed in ((BUSY, None), (IDLE, False)):
            rows = [row("ailurus", load, p99=10.0)]
            self.assertTrue(goals.bounded("what", goals.latency(rows, "p99"), 10).reached)
            self.assertIs(goals.bounded("what", goals.latency(rows, "p99"), 9.9).reached, missed)

    def test_a_latency_of_another_that_a_busy_client_may_have_made_proves_nothing(self):
        rows = [row("ailurus", IDLE, p99=1.0), row("kafka", BUSY, p99=100.0)]
        self.assertIsNone(ratio(rows, "p99", at_most=0.5, kind=goals.latency).reached)
        # A goal that is missed even against this measurement is missed.
        rows = [row("ailurus", IDLE, p99=60.0), row("kafka", BUSY, p99=100.0)]
        self.assertIs(ratio(rows, "p99", at_most=0.5, kind=goals.latency).reached, False)

    def test_a_throughput_with_a_busy_client_reaches_nothing(self):
        theirs = row("kafka", IDLE, rate=10.0)
        for rate in (15.0, 1000.0):
            busy = [row("ailurus", BUSY, rate=rate), theirs]
            self.assertIsNone(ratio(busy, "rate", at_least=2, kind=goals.throughput).reached)
        idle = [row("ailurus", IDLE, rate=15.0), theirs]
        self.assertIs(ratio(idle, "rate", at_least=2, kind=goals.throughput).reached, False)

    def test_a_ramp_that_ended_at_the_client_may_reach_what_it_had_capacity_for(self):
        ended = {**IDLE, "failed_load_busy": 0.95}
        rows = [row("ailurus", ended, rate=30.0), row("kafka", IDLE, rate=10.0)]
        self.assertTrue(ratio(rows, "rate", at_least=3, kind=goals.throughput).reached)
        self.assertIsNone(ratio(rows, "rate", at_least=3.1, kind=goals.throughput).reached)

    def test_what_is_not_there_is_not_measured(self):
        rows = [row("ailurus", IDLE, cost=1.0)]
        for goal in (ratio(rows, "cost", at_most=1), ratio([], "cost", at_most=1), goals.bounded("what", None, 1)):
            self.assertEqual((goal.measured, goal.reached), ("not measured", None))

    def test_three_digits_are_said(self):
        said = {0: "0", 0.01234: "0.0123", 5: "5", 99.96: "100", 100.4: "100", 12345: "12,345"}
        self.assertEqual({value: goals.number(value) for value in said}, said)
        self.assertEqual(goals.spread([3, 1, 2]), "2 (1..3)")
        self.assertEqual(goals.spread([3]), "3")


def measured(subject: str, klass: str, case: str = "", **numbers: float) -> goals.Row:
    return {**row(subject, IDLE, **numbers), "class": klass, "case": case}


def peak(subject: str, mib: float) -> goals.Row:
    return measured(subject, "cached", memory.LOADED, peak_resident_mib=mib)


def results(workload: types.ModuleType, rows: list[goals.Row], *words: str) -> list[bool | None]:
    """Returns the results of the goals that have all of `words` in their description."""
    return [goal.reached for goal in workload.goals(rows) if all(word in goal.what for word in words)]


class GoalsOfMemory(unittest.TestCase):
    def test_the_best_peer_may_be_either(self):
        for kafka, krabka in ((10, 3), (3, 10)):
            rows = [peak("ailurus", 4), peak("kafka", kafka), peak("krabka", krabka)]
            self.assertEqual(results(memory, rows, "cached, against"), [False])

    def test_without_krabka_no_goal_against_the_best_peer_is_reached(self):
        rows = [peak("ailurus", 1), peak("kafka", 100)]
        self.assertEqual(results(memory, rows, "cached, against"), [None])
        self.assertEqual(results(memory, [*rows, peak("krabka", 100)], "cached, against"), [True])

    def test_a_peer_with_a_busy_client_may_be_the_best(self):
        self.assertEqual(goals.best([Found(5, 5, 5), Found(9, 0, 9, True)]), Found(5, 0, 5))

    def test_memory_returns_to_the_idle_figure(self):
        for rested, reached in ((25, True), (26, False)):
            rows = [measured("ailurus", "cached", memory.RESTED, idle_resident_mib=20, rested_resident_mib=rested)]
            self.assertEqual(results(memory, rows, "idle"), [reached])


class Counting(unittest.TestCase):
    def test_kernel_threads_may_begin_and_end_within_a_window(self):
        self.assertEqual(probe.seconds_between({3: 10, 4: 50}, {3: 11, 5: 2}), 3)

    def test_records_that_were_not_delivered_fail_a_measurement(self):
        summary = "% 10 messages produced (10240 bytes), {} delivered (offset 9, {} failed) in 1500ms: 6 msgs/s"
        self.assertEqual(clients.performance_counts([summary.format(10, 0)]), {"records": 10, "bytes": 10240, "seconds": 1.5})
        self.assertRaises(tools.Failed, clients.performance_counts, [summary.format(0, 10)])


class Repeats(unittest.TestCase):
    def judged(self, workload: types.ModuleType, rows: list[goals.Row], *words: str) -> list[str]:
        """Saves rows and writes their page. Returns the verdicts of the goals with all of `words`."""
        facts = {"quick": False, "machine": "", "commit": "", "date": "", "versions": {}}
        with tempfile.TemporaryDirectory() as folder:
            report.save(pathlib.Path(folder), workload, [{**row, "setup": ""} for row in rows], facts)
            found = report.write(pathlib.Path(folder), [workload])
            self.page = (pathlib.Path(folder) / "README.md").read_text()
        return [goal.verdict() for goal in found if all(word in goal.what for word in words)]

    def repeated(self, times: int, one: goals.Row) -> list[goals.Row]:
        return [{**one, "repeat": repeat} for repeat in range(times)]

    def test_a_goal_needs_all_stated_repeats_on_both_sides(self) -> None:
        few = goals.TOO_FEW_WORD
        for ours, theirs, cost, verdict in ((5, 5, 1, "reached"), (5, 5, 11, "not reached"), (4, 5, 1, few), (5, 1, 1, few), (5, 1, 11, few)):
            rows = self.repeated(ours, peak("ailurus", cost)) + self.repeated(theirs, peak("kafka", 10)) + self.repeated(5, peak("krabka", 20))
            self.assertEqual(self.judged(memory, rows, "cached, against"), [verdict])
            self.assertIn("5 repeats", self.page)
            self.assertEqual(f"(only {min(ours, theirs)} of 5)" in self.page, verdict == few)

    def test_a_repeat_without_the_value_does_not_count(self) -> None:
        rows = self.repeated(3, peak("ailurus", 1)) + self.repeated(3, peak("kafka", 10)) + self.repeated(3, peak("krabka", 20))
        self.assertEqual(self.judged(memory, rows, "cached, against"), ["reached"])
        del rows[0]["peak_resident_mib"]
        self.assertEqual(self.judged(memory, rows, "cached, against"), [goals.TOO_FEW_WORD])

    def test_the_best_peer_needs_the_repeats_of_all_peers(self) -> None:
        rows = [each for name, times, cost in (("ailurus", 3, 1), ("kafka", 3, 4), ("krabka", 2, 9)) for each in self.repeated(times, peak(name, cost))]
        self.assertEqual(self.judged(memory, rows, "cached, against"), [goals.TOO_FEW_WORD])

    def test_a_workload_may_state_other_numbers(self) -> None:
        starts = self.repeated(5, measured("ailurus", "flushed", "first ack", first_ack_ms=1)) * start.STARTS
        idle = self.repeated(start.IDLE_REPEATS, measured("ailurus", "flushed", "idle", idle_resident_mib=1))
        self.assertEqual(self.judged(start, starts + idle)[:2], ["reached"] * 2)
        self.assertEqual(self.judged(start, starts[1:] + idle[1:])[:2], [goals.TOO_FEW_WORD] * 2)


class Keeping(unittest.TestCase):
    WORKLOAD = types.SimpleNamespace(NAME="W", ABOUT="about")

    def setUp(self):
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.folder = pathlib.Path(scratch.name)

    def rows(self, **repeats: int) -> list[goals.Row]:
        return [{**row(subject, IDLE), "repeat": repeat} for subject, count in repeats.items() for repeat in range(count)]

    def save(self, quick: bool = False, **repeats: int) -> None:
        report.save(self.folder, self.WORKLOAD, self.rows(**repeats), {"quick": quick})

    def test_fewer_repeats_are_refused_before_they_are_made(self):
        self.assertEqual(report.refusal(self.folder, self.WORKLOAD, 1, False), "")
        self.save(ailurus=3, kafka=2)
        self.assertEqual(report.refusal(self.folder, self.WORKLOAD, 3, False), "")
        self.assertIn("3 repeats", report.refusal(self.folder, self.WORKLOAD, 2, False))
        self.assertIn("3 repeats", report.refusal(self.folder, self.WORKLOAD, 5, True))

    def test_quick_rows_may_go(self):
        self.save(quick=True, ailurus=3)
        self.assertEqual(report.refusal(self.folder, self.WORKLOAD, 1, False), "")
        self.assertEqual(report.loss(self.folder, self.WORKLOAD, self.rows(ailurus=1), False), "")

    def test_a_subject_that_failed_is_a_loss(self):
        self.save(ailurus=2, kafka=2)
        self.assertEqual(report.loss(self.folder, self.WORKLOAD, self.rows(ailurus=2, kafka=2, null=1), False), "")
        self.assertIn("kafka flushed: 1 of 2", report.loss(self.folder, self.WORKLOAD, self.rows(ailurus=5, kafka=1), False))
        self.assertIn("kafka flushed: 0 of 2", report.loss(self.folder, self.WORKLOAD, self.rows(ailurus=5), False))
        self.assertIn("ailurus flushed: 0 of 2", report.loss(self.folder, self.WORKLOAD, self.rows(ailurus=2, kafka=2), True))


class Page(unittest.TestCase):
    def test_the_raw_data_reproduces_the_page(self) -> None:
        workloads = [importlib.import_module(f"workloads.{file.stem}") for file in (HERE / "workloads").glob("[a-z]*.py")]
        self.assertEqual({workload.NAME for workload in workloads}, set(sections.COLUMNS))
        checked_in = parts.DETAILS.read_text()
        with tempfile.TemporaryDirectory() as folder, unittest.mock.patch.object(parts, "PAGES", [pathlib.Path(folder) / "page.md"]):
            parts.PAGES[0].write_text(checked_in)
            for name in [*sections.COLUMNS, *summaries.BENCHMARKS]:
                parts.replace(name, "")
            report.publish(workloads)
            summaries.publish()
            self.assertEqual(parts.PAGES[0].read_text().splitlines(), checked_in.splitlines(), "run `cargo xtask bench --report`")

    def test_raw_data_may_use_the_aliases_of_workloads_and_classes(self) -> None:
        rows = [{**peak(name, cost), "class": "R", "setup": ""} for name, cost in (("ailurus", 1), ("kafka", 4), ("krabka", 4))]
        facts = {"quick": False, "machine": "", "commit": "", "date": "", "versions": {}}
        workload = types.SimpleNamespace(**vars(memory), ALIAS="W")
        with tempfile.TemporaryDirectory() as folder:
            report.save(pathlib.Path(folder), types.SimpleNamespace(NAME="W", ABOUT=""), rows, facts)
            self.assertTrue(report.write(pathlib.Path(folder), [workload])[0].reached)
            self.assertIn("kafka cached: 0 of 1", report.loss(pathlib.Path(folder), workload, [], False))


if __name__ == "__main__":
    unittest.main()
