"""Tests that the checker of histories finds each kind of violation."""

import unittest

from history import violations

LOG = [(0, "1.0"), (1, "2.5"), (2, "1.3")]


class Violations(unittest.TestCase):
    def test_a_correct_history_has_none(self) -> None:
        self.assertEqual(list(violations(LOG, LOG[1:], {"a": LOG[:2] + LOG})), [])

    def test_a_record_that_is_acknowledged_without_an_offset_must_be_in_the_log(self) -> None:
        self.assertEqual(list(violations(LOG, [(None, "1.0"), LOG[2]], {})), [])
        [found] = violations(LOG, [(None, "1.2"), LOG[2]], {})
        self.assertIn("1.2 was acknowledged without an offset", found)

    def test_each_kind_is_found(self) -> None:
        cases = [
            ([*LOG, (4, "1.4")], [], [], "has the offset 4"),
            ([*LOG, (3, "1.3")], [], [], "duplicated"),
            ([*LOG, (3, "1.2")], [], [], "out of order"),
            (LOG[:2], LOG, [], "was acknowledged"),
            (LOG, [], [(0, "3.0")], "read 3.0"),
            (LOG, [], [LOG[0], LOG[2]], "skipped"),
        ]
        for log, acknowledged, read, wanted in cases:
            [found] = violations(log, acknowledged, {"a": read})
            self.assertIn(wanted, found)
