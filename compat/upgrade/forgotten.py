"""The objects of topics whose deletion the cluster may forget.

Below format level 3, the controller's snapshots have no deleted topics, and release `03f02289` keeps none at all. A sweep
that lacks this evidence keeps an object and reports it. docs/operations/tiered-storage.md tells the operator to move it away.
"""

import base64
import pathlib
import re
import struct

from .fleet import say

#: The first format level whose snapshots have the deleted topics.
REMEMBERING_LEVEL = 3
UNKNOWN_OBJECT = re.compile(r"the cluster does not know the object (\S+), and never deletes it")
#: The end of an object, as in docs/formats/tier.md: the length of the directory, and an entry of it with its topic.
TRAILER, DIRECTORY_ENTRY = struct.Struct("<I12x"), struct.Struct("<16s98x")


class ForgottenTopics:
    """The topics that were deleted below `REMEMBERING_LEVEL`, and an operator who moves their objects out of the store."""

    def __init__(self, store: pathlib.Path, aside: pathlib.Path):
        self._store, self._aside = store, aside
        #: Their ids in the byte order of objects, which is little-endian.
        self._ids: set[bytes] = set()
        #: A moved object is reported until the next sweep.
        self.moved: set[str] = set()

    def note_deletion(self, topic_id: str, level: int) -> None:
        """Takes the id as the command line shows it, and the cluster's format level."""
        if level < REMEMBERING_LEVEL:
            self._ids.add(base64.urlsafe_b64decode(f"{topic_id}==")[::-1])

    def resolve(self, problems: list[str]) -> list[str]:
        """Moves the reported objects that have records of such a topic, and returns all other problems."""
        return [problem for problem in problems if not ((report := UNKNOWN_OBJECT.fullmatch(problem)) and self._move(report[1]))]

    def _move(self, name: str) -> bool:
        """Returns whether the object is moved, by this call or by an earlier one."""
        if name not in self.moved and self._ids & self._topics(name):
            say(f"moving {name} out of the store: the cluster has forgotten the deletion of its topic")
            (self._store / name).rename(self._aside / name.replace("/", "-"))
            self.moved.add(name)
        return name in self.moved

    def _topics(self, name: str) -> set[bytes]:
        try:
            content = (self._store / name).read_bytes()
        except FileNotFoundError:
            return set()
        end = len(content) - TRAILER.size
        (length,) = TRAILER.unpack(content[end:])
        return {topic for (topic,) in DIRECTORY_ENTRY.iter_unpack(content[end - length : end])}
