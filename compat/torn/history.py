"""Checks a history of transactions against the promises of Apache Kafka's documentation.

All processes append their events to one file, so the order of the lines respects real time. A
process reports a call before it makes the call, and a result after it has received the result.

| event | meaning |
| --- | --- |
| `start`, `ready` | before and after a process initializes its transactional `id` |
| `begin` | a transaction will write these `records`, each a place and a value |
| `commit` | all records were acknowledged at these `offsets`, and the commit will be requested |
| `end` | the client has reported whether the transaction is `committed` |
| `read` | a read_committed consumer has received these `records`: place, offset and value |
| `used`, `delayed`, `unanswered` | the proxy has seen or disturbed a request |

A *place* is a partition, such as `source-3`. Each value is unique. The value of a copy in the sink
ends with a space and the value of its original, which is in the same partition of the source.
"""

import collections
import dataclasses
import itertools
import math
import typing

#: An offset, and the value that a client has seen there.
Seen = tuple[int, str]
Violations = typing.Iterator[str]


@dataclasses.dataclass
class Process:
    """One life of a transactional id. Times are line numbers of the history."""

    name: str
    id: str
    group: str
    started: int
    ready: float = math.inf


@dataclasses.dataclass
class Transaction:
    """A transaction as its client knows it."""

    process: Process
    #: The place of each value, in the order of writing.
    places: dict[str, str]
    #: The acknowledged offset of each value.
    offsets: dict[str, int] = dataclasses.field(default_factory=dict)
    commit_requested: float = math.inf
    #: The result that the client has reported, if it knows one.
    committed: bool | None = None


@dataclasses.dataclass
class Outcome:
    """The state of the cluster after all faults and all transactions have ended."""

    #: The records that a new read_committed consumer receives, by place.
    logs: dict[str, list[Seen]]
    #: The committed offsets of each group, by partition of the source.
    offsets: dict[str, dict[int, int]]


class History:
    """The events so far."""

    def __init__(self) -> None:
        self.now = 0
        self.processes: dict[str, Process] = {}
        self.transactions: dict[str, Transaction] = {}
        self.by_value: dict[str, Transaction] = {}
        #: By reader and place.
        self.reads: dict[tuple[str, str], list[Seen]] = collections.defaultdict(list)
        #: The time at which a reader or a copier first had each value.
        self.first_read: dict[str, int] = {}
        #: The number of confirmed commits by transactional id.
        self.commits: collections.Counter[str] = collections.Counter()
        #: The number of reported results by process.
        self.ends: collections.Counter[str] = collections.Counter()
        #: The events of the proxy by name, API and version.
        self.requests: collections.Counter[tuple[str, str, int]] = collections.Counter()

    def add(self, event: dict[str, typing.Any]) -> None:
        self.now += 1
        match event["event"]:
            case "start":
                self.processes[event["process"]] = Process(event["process"], event["id"], event["group"], self.now)
            case "ready":
                self.processes[event["process"]].ready = self.now
            case "begin":
                self._begin(event["transaction"], self.processes[event["process"]], event["records"])
            case "commit":
                transaction = self.transactions[event["transaction"]]
                transaction.commit_requested = self.now
                transaction.offsets = dict(zip(transaction.places, event["offsets"], strict=True))
            case "end":
                transaction = self.transactions[event["transaction"]]
                transaction.committed = event["committed"]
                self.commits[transaction.process.id] += event["committed"]
                self.ends[transaction.process.name] += 1
            case "read":
                for place, offset, value in event["records"]:
                    self.reads[event["process"], place].append((offset, value))
                    self.first_read.setdefault(value, self.now)
            case name:
                self.requests[name, event["api"], event["version"]] += 1

    def _begin(self, name: str, process: Process, records: list[tuple[str, str]]) -> None:
        transaction = self.transactions[name] = Transaction(process, {value: place for place, value in records})
        for value in transaction.places:
            self.by_value[value] = transaction
            if process.group:
                self.first_read.setdefault(_original(value), self.now)


def violations(history: History, outcome: Outcome) -> Violations:
    """Yields a sentence for each violation. Its first words name the kind."""
    for check in (_records, _atomicity, _order, _isolation, _readers, _fencing, _copies):
        yield from check(history, outcome)


def _records(history: History, outcome: Outcome) -> Violations:
    """Each visible record was written to its place, once, and is at its acknowledged offset."""
    for place, log in outcome.logs.items():
        first: dict[str, int] = {}
        for offset, value in log:
            transaction = history.by_value.get(value)
            if transaction is None or transaction.places[value] != place:
                yield f"foreign record: {value} at {place}@{offset} was never written there"
            elif first.setdefault(value, offset) != offset:
                yield f"duplicate: {value} is at {place}@{first[value]} and at {offset}"
            elif transaction.offsets.get(value, offset) != offset:
                yield f"moved record: {value} was acknowledged at {place}@{transaction.offsets[value]}, but is at {offset}"


def _atomicity(history: History, outcome: Outcome) -> Violations:
    """All records of a transaction are visible or none, in agreement with its client."""
    visible = _visible(outcome)
    for name, transaction in history.transactions.items():
        missing = [f"{value} in {place}" for value, place in transaction.places.items() if value not in visible]
        if 0 < len(missing) < len(transaction.places):
            yield f"torn transaction: {name} is visible without {', '.join(missing)}"
        elif missing and transaction.committed:
            yield f"lost transaction: {name} was committed, but is not visible"
        elif not missing and (transaction.committed is False or transaction.commit_requested == math.inf):
            yield f"aborted read: {name} is visible, but its client did not commit it"


def _order(history: History, outcome: Outcome) -> Violations:
    """In each place, the records of one transactional id are in the order of writing."""
    ranks = {value: rank for rank, value in enumerate(history.by_value)}
    for place, log in outcome.logs.items():
        last: dict[str, str] = {}
        for value in (value for _, value in log if value in ranks):
            id = history.by_value[value].process.id
            if ranks[value] < ranks[last.get(id, value)]:
                yield f"wrong order: {value} follows {last[id]} in {place}"
            last[id] = value


def _isolation(history: History, outcome: Outcome) -> Violations:
    """No consumer receives a record before its commit is requested, or a record that is aborted."""
    visible = _visible(outcome)
    for value, time in history.first_read.items():
        if value not in visible:
            yield f"aborted read: a consumer received {value}, which is not visible in the end"
        elif value in history.by_value and time < history.by_value[value].commit_requested:
            yield f"open read: a consumer received {value} before its commit was requested"


def _readers(history: History, outcome: Outcome) -> Violations:
    """Each reader has received a prefix of the final log."""
    for (reader, place), read in history.reads.items():
        for seen, stored in zip(read, itertools.chain(outcome.logs[place], [None])):
            if seen != stored:
                yield f"diverging reader: {reader} received {seen} from {place}, where the log continues with {stored}"
                break


def _fencing(history: History, outcome: Outcome) -> Violations:
    """A process cannot commit after a later process has initialized the same transactional id."""
    visible = _visible(outcome)
    fenced: dict[int, float] = {}
    for process in history.processes.values():
        successors = (other for other in history.processes.values() if other.id == process.id and other.started > process.ready)
        fenced[process.started] = min((other.ready for other in successors), default=math.inf)
    for name, transaction in history.transactions.items():
        if fenced[transaction.process.started] < transaction.commit_requested < math.inf and not visible.isdisjoint(transaction.places):
            yield f"zombie commit: {name} was committed after its successor was initialized"


def _copies(history: History, outcome: Outcome) -> Violations:
    """Each group has copied exactly the records below its committed offsets, once and in order."""
    for group, offsets in outcome.offsets.items():
        for partition, committed in offsets.items():
            consumed = [value for offset, value in outcome.logs[f"source-{partition}"] if offset < committed]
            known = (value for _, value in outcome.logs[f"sink-{partition}"] if value in history.by_value)
            copies = [value for value in known if history.by_value[value].process.group == group]
            for original, copy in itertools.zip_longest(consumed, copies):
                if copy is None or _original(copy) != original:
                    yield f"not exactly once: group {group} is at source-{partition}@{committed}; the next copy should be of {original}, but is {copy}"
                    break


def _visible(outcome: Outcome) -> set[str]:
    return {value for log in outcome.logs.values() for _, value in log}


def _original(copy: str) -> str:
    return copy.partition(" ")[2]
