"""The changes of an operator, which brokers of both releases must exchange and store."""

import dataclasses
import functools
import random

from .fleet import Fleet
from .forgotten import ForgottenTopics

#: The changes of this many rounds exist at a time. Each round deletes those of an earlier one.
ROUNDS_KEPT = 3
RECORDS, LOG_START = 10, 4


@dataclasses.dataclass(frozen=True)
class Round:
    """A tiered topic, a user, an ACL and a quota, which all have the same name."""

    number: int
    replicas: list[int]

    @property
    def name(self) -> str:
        return f"round-{self.number}"

    @property
    def settings(self) -> dict[str, str]:
        return {"retention.ms": str(86_400_000 + self.number), "max.message.bytes": str(100_000 + self.number), "remote.storage.enable": "true"}

    @property
    def byte_rate(self) -> int:
        return 1_000_000 + self.number


class Changes:
    """The rounds of changes so far. Each command goes through a random broker."""

    def __init__(self, fleet: Fleet, forgotten: ForgottenTopics):
        self._fleet, self._forgotten = fleet, forgotten
        self._rounds: list[Round] = []
        self.count = 0

    def make(self, level: int) -> None:
        """Makes a round of changes in a cluster at this format level, and deletes the oldest one."""
        self.count += 1
        self._rounds.append(Round(self.count, random.sample(self._fleet.running, 3)))
        self._create(self._rounds[-1])
        if len(self._rounds) > ROUNDS_KEPT:
            self._delete(self._rounds.pop(0), level)

    def check(self, ids: list[int]) -> None:
        """Waits until these brokers show exactly the changes that were made."""
        expected = {
            "topics": {each.name: (each.settings, 2, each.replicas, LOG_START, RECORDS) for each in self._rounds},
            "users": {each.name for each in self._rounds},
            "acls": {(f"User:{each.name}", f"guarded-{each.number}") for each in self._rounds},
            "quotas": {each.name: {"producer_byte_rate": each.byte_rate} for each in self._rounds},
        }
        for id in ids:
            self._fleet.until_equal(f"the changes on broker {id}", functools.partial(self._describe, id), expected)

    def _create(self, new: Round) -> None:
        ask, (first, second, tiered) = self._fleet.ask, map("=".join, new.settings.items())
        # Another broker may not know the topic yet, so one broker gets all commands about it.
        change = functools.partial(ask, through=random.choice(self._fleet.running))
        change("topic", "create", new.name, "--partitions", 1, "--replicas", 2, "--config", first, "--config", tiered)
        change("produce", new.name, stdin="record\n" * RECORDS)
        change("topic", "alter", new.name, "--set", second)
        change("topic", "add-partitions", new.name, "--add", 1)
        change("topic", "trim", new.name, "--partition", 0, "--offset", LOG_START, "--yes")
        change("partition", "move", f"{new.name}:0", "--to", ",".join(map(str, new.replicas)))
        ask("user", "create", new.name, "--password-stdin", stdin=f"password of {new.name}\n")
        ask("acl", "add", "--allow", f"User:{new.name}", "--operation", "read", "--topic", f"guarded-{new.number}")
        ask("quota", "set", "--user", new.name, f"producer_byte_rate={new.byte_rate}")

    def _delete(self, old: Round, level: int) -> None:
        (topic,) = self._fleet.ask("topic", "describe", old.name)
        self._forgotten.note_deletion(topic["id"], level)
        self._fleet.ask("topic", "delete", old.name, "--yes")
        self._fleet.ask("user", "delete", old.name, "--yes")
        self._fleet.ask("acl", "remove", "--allow", f"User:{old.name}", "--yes")
        self._fleet.ask("quota", "delete", "--user", old.name)

    def _describe(self, id: int) -> dict[str, object]:
        ask, topics = functools.partial(self._fleet.ask, through=id), {}
        for topic in ask("topic", "describe", "round-*"):
            first = topic["partitions"][0]
            topics[topic["topic"]] = (topic["configs"], len(topic["partitions"]), first["replicas"], first["start"], first["end"])
        return {
            "topics": topics,
            "users": {row["user"] for row in ask("user", "list")},
            "acls": {(row["principal"], row["name"]) for row in ask("acl", "list")},
            "quotas": {row["entity"]["user"]: row["quotas"] for row in ask("quota", "list")},
        }
