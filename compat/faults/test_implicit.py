"""Tests that only an announced acknowledgement may lack its offset."""

import contextlib
import io
import types
import unittest

from history import violations
from implicit import ImplicitAcks

#: A line of librdkafka 2.16, after the first of two requests got NOT_ENOUGH_REPLICAS_AFTER_APPEND.
LINE = (
    "IMPLICITACK [rdkafka#producer-1] [thrd:127.0.0.1:9092/1]: 127.0.0.1:9092/1: orders [3] "
    "2 message(s) implicitly acked by subsequent batch success (msgids 2..3, last acked 4)"
)


def report(partition, offset=None, topic="orders"):
    return types.SimpleNamespace(topic=lambda: topic, partition=lambda: partition, offset=lambda: offset)


class Offsets(unittest.TestCase):
    def setUp(self):
        self.acks = ImplicitAcks()
        self.logger = self.acks.settings()["logger"]
        self.printed = self.enterContext(contextlib.redirect_stderr(io.StringIO()))

    def test_a_response_without_an_offset_is_a_violation(self):
        [found] = violations([(0, "1.0")], [(self.acks.offset(report(3)), "1.0")], {})
        self.assertIn("1.0 was acknowledged at offset -1", found)

    def test_an_announcement_excuses_only_its_own_records(self):
        self.logger.debug(LINE)
        reports = [report(2), report(3, topic="other"), report(3, 0), report(3), report(3), report(3)]
        self.assertEqual([self.acks.offset(each) for each in reports], [-1, -1, 0, None, None, -1])

    def test_announcements_and_warnings_are_printed_but_no_other_debug_lines(self):
        self.logger.debug("GETPID")
        self.logger.debug(LINE)
        self.logger.warning("REQTMOUT")
        self.assertEqual([line.split()[1] for line in self.printed.getvalue().splitlines()], ["IMPLICITACK", "REQTMOUT"])
