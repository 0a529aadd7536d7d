"""Tests the goals and the tables of the headline benchmark."""

import pathlib
import sys
import unittest

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE), str(HERE.parent), str(HERE.parent.parent / "compat")]

import parts
from headline import page, targets
from headline.results import Results


def rates(ours: list[float], kafka: float, fio: float = 1000, **others: float) -> Results:
    """Returns results with a rate of Ailurus for each number of partitions."""
    rows = [{"case": "the disk", "subject": "fio", "mb_per_s": fio}]
    for case, rate in zip(targets.PARTITIONS, ours):
        rows += [{"case": case, "subject": "ailurus", "mb_per_s": rate, **others}, {"case": case, "subject": "kafka", "mb_per_s": kafka}]
    results = Results(HERE / "no such file")
    results.figures["rate"] = {"repeats": 1, "machine": "", "commit": "", "versions": {}, "rows": rows}
    return results


class Headline(unittest.TestCase):
    def test_the_worst_case_is_judged_against_the_lower_target(self) -> None:
        cases = [
            ([500, 120, 500], 1000, True),
            ([500, 119, 500], 1000, False),
            ([85, 85, 85], 100, True),
            ([85, 85, 84], 100, False),
            ([500, 500], 1000, None),
        ]
        for ours, fio, expected in cases:
            self.assertIs(targets.of(rates(ours, 100, fio))[0].is_reached(), expected, ours)

    def test_only_the_cases_in_which_kafka_is_better_are_losses(self) -> None:
        losses = page.render(rates([200, 90, 99], 100))["losses"]
        self.assertEqual(losses.splitlines()[2:], ["| `rate`: 100 partitions | MB/s | 90 | 100 |"])

    def test_a_window_without_retention_is_marked(self) -> None:
        for deleted, is_marked in ((0, True), (1, False)):
            self.assertEqual("before its retention" in page.render(rates([1], 1, deleted_records=deleted))["rate"], is_marked)

    def test_the_raw_data_reproduces_the_pages(self) -> None:
        for name, text in page.render(Results(parts.RESULTS / "raw" / "headline.json")).items():
            self.assertEqual(parts.read(f"headline-{name}"), text, "run `cargo xtask bench headline --report`")
