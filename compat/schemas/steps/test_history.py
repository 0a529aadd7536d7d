"""Shows that the checker of the step `faults` finds each kind of violation."""

import unittest

from driver import tools

from .history import History, Registration, schema_of

KEPT, DELETED = Registration("s", "kept", 1), Registration("s", "deleted", 2)


def entry(subject: str, label: str, id: int, version: int) -> dict[str, object]:
    return {"subject": subject, "id": id, "version": version, **schema_of(label)}


def check(*listing: dict[str, object]) -> None:
    history = History()
    history.note_version(KEPT, 1)
    history.note_version(DELETED, 2)
    history.confirmed, history.deleted = {KEPT, DELETED}, {DELETED}
    history.check_listing(list(listing))


class HistoryTest(unittest.TestCase):
    def test_registrations_without_a_confirmation_may_exist(self) -> None:
        check(entry("s", "kept", 1, 1), entry("t", "kept", 1, 1), entry("s", "unconfirmed", 3, 3))

    def test_violations_are_found(self) -> None:
        kept = entry("s", "kept", 1, 1)
        for message, listing in [
            ("are lost", []),
            ("have returned", [kept, entry("s", "deleted", 2, 2)]),
            ("the schema with the id 2", [kept, entry("t", "new", 2, 1)]),
            ("the id of the schema kept", [kept, entry("t", "kept", 3, 1)]),
            ("the version of", [entry("s", "kept", 1, 3)]),
            ("version 1 of s", [kept, entry("s", "new", 3, 1)]),
        ]:
            with self.subTest(message), self.assertRaisesRegex(tools.Failed, message):
                check(*listing)
