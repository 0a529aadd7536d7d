"""Tests that the wait for a commit copes with copiers that end by themselves, or are very fast."""

import unittest
from unittest import mock

from copier import make_busy


class Copier:
    """Shows the next of its `steps` at each look: a count of committed records, and whether the run has ended."""

    def __init__(self, *steps):
        self.steps, self.count, self.starts = list(steps), 0, 0

    def has_finished(self):
        self.count, has_finished = self.steps.pop(0)
        return has_finished

    def output(self):
        return f'"totalProcessed":{self.count},'

    def start(self):
        self.count, self.starts = 0, self.starts + 1


class Commits(unittest.TestCase):
    def expect_wait(self, *steps):
        """Checks that the wait ends with the last step, and that each ended run gets a successor."""
        copier = Copier(*steps)
        make_busy(mock.Mock(), [copier])
        self.assertEqual((copier.steps, copier.starts), ([], sum(has_finished for _, has_finished in steps)))

    def test_a_run_may_copy_less_than_its_predecessor(self):
        self.expect_wait((800, False), (800, True), (0, False), (20, False))

    def test_a_run_may_copy_everything_before_the_first_look(self):
        self.expect_wait((800, True), (200, False))

    def test_the_last_commit_of_a_run_counts(self):
        self.expect_wait((20, False), (20, False), (40, True))

    def test_a_commit_may_come_before_the_input_is_confirmed(self):
        copier, source = Copier((0, False)), mock.Mock()
        source.extend.side_effect = lambda: setattr(copier, "steps", [(200, False)])
        make_busy(source, [copier])
        self.assertEqual(copier.steps, [])
