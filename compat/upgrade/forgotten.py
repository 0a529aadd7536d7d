"""The objects of topics whose deletion the cluster may forget.

Below format level 3, the controller's snapshots have no deleted topics, and release `03f02289` does
not remember them. A sweep that lacks this evidence keeps an object and reports it.
docs/operations/tiered-storage.md tells the operator to move it away.
"""

import base64
import pathlib
import re
import struct

from driver import wire

from .fleet import say

#: The first format level whose snapshots have the deleted topics.
REMEMBERING_LEVEL = 3
UNKNOWN_OBJECT = re.compile(r"the cluster does not know the object (\S+), and never deletes it")
#: The end of an object (docs/formats/tier.md): the length and the checksum of the directory, and
#: the version with the magic bytes.
TRAILER, TRAILER_END = struct.Struct("<II8s"), b"\x01AILTIER"
#: An entry of the directory, of which only the topic is read.
DIRECTORY_ENTRY = struct.Struct("<16s98x")


class ForgottenTopics:
    """Moves the objects of topics that were deleted below `REMEMBERING_LEVEL` out of a store."""

    def __init__(self, store: pathlib.Path, aside: pathlib.Path):
        self._store, self._aside = store, aside
        #: The ids of these topics in the byte order of objects, which is little-endian.
        self._ids: set[bytes] = set()
        #: The names of the moved objects.
        self.moved: set[str] = set()

    def note_deletion(self, topic_id: str, level: int) -> None:
        """Records the deletion of a topic at a format level, if the cluster may forget it."""
        if level < REMEMBERING_LEVEL:
            self._ids.add(base64.urlsafe_b64decode(f"{topic_id}==")[::-1])

    def resolve(self, problems: list[str]) -> list[str]:
        """Moves the reported objects that have records of such a topic.

        Returns the problems of a verification, without the reports of objects that were moved
        before it. The cluster repeats those until its next sweep, which can be minutes away.
        """
        remaining = []
        for problem in problems:
            report = UNKNOWN_OBJECT.fullmatch(problem)
            if report and report[1] in self.moved:
                continue
            if report and self._ids & self._topics(report[1]):
                self._move(report[1])
            remaining.append(problem)
        return remaining

    def _move(self, name: str) -> None:
        say(f"moving {name} out of the store: it has records of a topic that was deleted below level {REMEMBERING_LEVEL}")
        (self._store / name).rename(self._aside / name.replace("/", "-"))
        self.moved.add(name)

    def _topics(self, name: str) -> set[bytes]:
        """Returns the topics in an object. A missing object has none, like one with a damaged end."""
        try:
            content = (self._store / name).read_bytes()
        except FileNotFoundError:
            return set()
        end = len(content) - TRAILER.size
        if end < 0 or not content.endswith(TRAILER_END):
            return set()
        length, checksum, _ = TRAILER.unpack(content[end:])
        directory = content[end - length : end]
        if length > end or wire.crc32c(directory) != checksum:
            return set()
        return {topic for (topic,) in DIRECTORY_ENTRY.iter_unpack(directory)}
