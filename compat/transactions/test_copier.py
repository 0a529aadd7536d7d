"""Tests that the wait for a commit copes with copiers that end by themselves, or are very fast."""

import unittest
from unittest import mock

import copier


def make_busy(counts):
    """Calls `make_busy` with one copier, whose reported count follows `counts`, and returns the unread ones."""
    remaining = iter(counts)
    with mock.patch.object(copier, "copied", lambda _: next(remaining)):
        copier.make_busy(mock.Mock(), [mock.Mock()])
    return list(remaining)


class Commits(unittest.TestCase):
    def test_a_commit_counts_in_a_run_that_copies_less_than_its_predecessor(self):
        self.assertEqual(make_busy([800, 800, 0, 0, 20, 40]), [40])

    def test_a_commit_counts_if_it_comes_before_the_input_is_confirmed(self):
        program, source = mock.Mock(), mock.Mock()
        program.has_finished.return_value, program.output.return_value = False, ""
        source.extend.side_effect = lambda: program.output.configure_mock(side_effect=['"totalProcessed":200,'])
        copier.make_busy(source, [program])
        self.assertEqual(program.output.call_count, 2)

    def test_the_last_commit_of_a_run_is_read_before_the_next_run_starts(self):
        program = mock.Mock()
        program.has_finished.return_value = True
        program.output.side_effect = lambda: "" if program.start.called else '"totalProcessed":20,'
        self.assertEqual(copier.copied(program), 20)
        program.start.assert_called_once()
