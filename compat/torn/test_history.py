"""Tests that the checker accepts correct histories and finds each kind of violation."""

import unittest

from history import History, Outcome, violations


def life(process: str, group: str = "") -> list[dict]:
    """Returns the initialization of a process. Its first letter is its transactional id."""
    return [{"event": "start", "process": process, "id": process[0], "group": group}, {"event": "ready", "process": process}]


def begin(process: str, name: str, *records: tuple[str, str]) -> dict:
    return {"event": "begin", "process": process, "transaction": name, "records": records}


def commit(name: str, *offsets: int) -> dict:
    return {"event": "commit", "transaction": name, "offsets": offsets}


def end(name: str, committed: bool) -> dict:
    return {"event": "end", "transaction": name, "committed": committed}


def read(*records: tuple[int, str]) -> dict:
    return {"event": "read", "process": "r", "records": [("source-0", *record) for record in records]}


def kinds(events: list[dict], logs: dict, offset: int = 0) -> set[str]:
    """Returns the kinds of violations. Group `g` has committed `offset` for `source-0`."""
    history = History()
    for event in events:
        history.add(event)
    outcome = Outcome({"source-0": [], "source-1": [], "sink-0": []} | logs, {"g": {0: offset}})
    return {violation.partition(":")[0] for violation in violations(history, outcome)}


A, B, C = (0, "a"), (1, "b"), (0, "c")
OPEN = [*life("w1"), begin("w1", "t", ("source-0", "a"), ("source-0", "b"), ("source-1", "c"))]
UNKNOWN = [*OPEN, commit("t", 0, 1, 0)]
COMMITTED = [*UNKNOWN, end("t", True)]
ALL = {"source-0": [A, B], "source-1": [C]}
COPYING = [*COMMITTED, *life("c1", "g"), begin("c1", "u", ("sink-0", "x a")), commit("u", 0)]
COPIED = ALL | {"sink-0": [(0, "x a")]}

CORRECT = {
    "committed and read": ([*COMMITTED, read(A), read(B)], ALL),
    "read before the client knows of the commit": ([*UNKNOWN, read(A), end("t", True)], ALL),
    "an unknown result may be a commit": (UNKNOWN, ALL),
    "an unknown result may be an abort": (UNKNOWN, {}),
    "aborted": ([*OPEN, end("t", False)], {}),
    "a commit races with the successor": ([*UNKNOWN, *life("w2")], ALL),
    "the zombie is refused": ([*OPEN, *life("w2"), commit("t", 0, 1, 0)], {}),
    "either of two concurrent initializations may win": ([life("w2")[0], *OPEN, life("w2")[1], commit("t", 0, 1, 0)], ALL),
    "output with its offset": (COPYING, COPIED, 1),
    "neither output nor offset": (COPYING, ALL, 0),
}

WRONG = [
    ({"torn transaction"}, COMMITTED, {"source-0": [A, B]}),
    ({"torn transaction"}, UNKNOWN, {"source-0": [A], "source-1": [C]}),
    ({"torn transaction"}, [*OPEN, end("t", False)], {"source-1": [C]}),
    ({"lost transaction"}, COMMITTED, {}),
    ({"moved record"}, [*OPEN, commit("t", None, 1, 0), end("t", True)], ALL),
    ({"aborted read"}, OPEN, ALL),
    ({"aborted read"}, [*UNKNOWN, end("t", False)], ALL),
    ({"aborted read", "diverging reader"}, [*UNKNOWN, read(A)], {}),
    ({"aborted read"}, [*UNKNOWN, *life("c1", "g"), begin("c1", "u", ("sink-0", "x a"))], {}),
    ({"open read"}, [*OPEN, read(A), commit("t", 0, 1, 0)], ALL),
    ({"duplicate"}, COMMITTED, ALL | {"source-1": [C, (1, "c")]}),
    ({"foreign record"}, COMMITTED, ALL | {"source-1": [C, (1, "z")]}),
    ({"foreign record"}, COMMITTED, {"source-0": [A, B, (2, "c")]}),
    ({"moved record"}, COMMITTED, ALL | {"source-1": [(5, "c")]}),
    ({"wrong order"}, [*OPEN, commit("t", 1, 0, 0)], ALL | {"source-0": [(0, "b"), (1, "a")]}),
    ({"diverging reader"}, [*COMMITTED, read(B)], ALL),
    ({"diverging reader"}, [*COMMITTED, read(A, B, B)], ALL),
    ({"zombie commit"}, [*OPEN, *life("w2"), commit("t", 0, 1, 0)], ALL),
    ({"not exactly once"}, COPYING, COPIED, 0),
    ({"not exactly once"}, COPYING, COPIED, 2),
    ({"not exactly once"}, COPYING, ALL, 1),
    ({"not exactly once"}, [*COPYING, begin("c1", "v", ("sink-0", "y a")), commit("v", 2)], ALL | {"sink-0": [(0, "x a"), (2, "y a")]}, 1),
]


class Violations(unittest.TestCase):
    def test_correct_histories_have_none(self) -> None:
        for name, case in CORRECT.items():
            with self.subTest(name):
                self.assertEqual(kinds(*case), set())

    def test_each_kind_is_found(self) -> None:
        for wanted, *case in WRONG:
            with self.subTest(case):
                self.assertEqual(kinds(*case), wanted)
