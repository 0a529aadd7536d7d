"""The interface between the scenario and a client. Adapters use only the public API of their
client.
"""

import threading
import time
import typing

from records import Record

#: Time limit in seconds after which an operation counts as hanging.
PATIENCE = 60

#: Settings of the topics.
KEEP = {"retention.ms": "-1"}

#: The replication factor that selects the default of the cluster.
DEFAULT_REPLICAS = -1


class TopicExists(Exception):
    """The broker reported that the topic exists."""


class Fenced(Exception):
    """The broker reported that a newer producer has the same transactional id."""


class Transactional:
    """An initialized transactional producer."""

    def write(self, topic: str, value: bytes, group: str, offset: int) -> None:
        """Begins a transaction. Writes the value to each partition, and adds the offset of the
        group for partition 0.
        """
        raise NotImplementedError

    def end(self, commit: bool) -> None:
        """Commits or aborts the transaction. May raise `Fenced`."""
        raise NotImplementedError

    def close(self) -> None:
        """Releases the connections, if the client needs to be told."""


class Client:
    """A client library, connected to one broker."""

    def __init__(self, bootstrap: str):
        self.bootstrap = bootstrap

    def create_topic(self, name: str, partitions: int) -> None:
        """Creates a topic with the settings `KEEP`. Without them, the broker would correctly delete
        the records, because their timestamps are old.
        """
        raise NotImplementedError

    def topics(self) -> dict[str, int]:
        """Returns the topics with their number of partitions."""
        raise NotImplementedError

    def delete_topic(self, name: str) -> None:
        raise NotImplementedError

    def produce(self, topic: str, records: typing.Iterable[tuple], codec: str, idempotent: bool) -> list[tuple[int, int]]:
        """Produces (partition or None, timestamp, key, value, headers). Returns the partition and
        the offset of each record.
        """
        raise NotImplementedError

    def read(self, topic: str, starts: dict[int, int], count: int) -> list[Record]:
        """Reads partitions from these offsets until `count` committed records have been received."""
        raise NotImplementedError

    def ends(self, topic: str, partitions: int) -> dict[int, int]:
        """Returns the offset after the last record of each partition."""
        raise NotImplementedError

    def offsets_for_time(self, topic: str, partitions: int, timestamp: int) -> dict[int, int | None]:
        """Returns the first offset of each partition whose record is not older than `timestamp`, or
        None.
        """
        raise NotImplementedError

    def consume(self, topic: str, group: str, count: int) -> list[Record]:
        """Consumes `count` records as a member of the group, commits exactly these, and leaves."""
        raise NotImplementedError

    def committed(self, topic: str, group: str, partitions: int) -> dict[int, int]:
        """Returns the committed offset of each partition."""
        raise NotImplementedError

    def transactional(self, id: str) -> Transactional:
        raise NotImplementedError

    def member(self, topic: str, group: str) -> "Member":
        raise NotImplementedError

    #: Like `member`, with the protocol of KIP-848. None if the client does not have it.
    assigned_member: typing.Callable[[str, str], "Member"] | None = None


class Member(threading.Thread):
    """A consumer of a group in its own thread. It commits after each batch of records."""

    def __init__(self) -> None:
        super().__init__(daemon=True)
        self.records: list[Record] = []
        self.assigned: set[int] = set()
        self.failure: BaseException | None = None
        self.leaving = threading.Event()

    def run(self) -> None:
        try:
            self.consume_until_leaving()
        except BaseException as failure:
            self.failure = failure

    def consume_until_leaving(self) -> None:
        """Polls, extends `records`, replaces `assigned` and commits. Closes the consumer when
        `leaving` is set.
        """
        raise NotImplementedError

    def leave(self) -> None:
        self.leaving.set()
        self.join(PATIENCE)
        assert not self.is_alive(), "the member does not leave"
        self.check()

    def check(self) -> None:
        if self.failure:
            raise self.failure


def wait_until(what: str, condition: typing.Callable[[], bool], members: typing.Iterable[Member] = ()) -> None:
    """Waits until the broker and its clients have made the condition true."""
    deadline = time.monotonic() + PATIENCE
    while not condition():
        for member in members:
            member.check()
        assert time.monotonic() < deadline, f"{PATIENCE} s and not yet: {what}"
        time.sleep(0.02)
