"""What the registry has confirmed to its clients, and the promises that follow from it."""

import dataclasses
import json
import threading
import typing

from driver.checks import require, require_equal


def schema_of(label: str) -> dict[str, str]:
    """Returns the body of a request for the schema with this label. All such schemas are compatible."""
    return {"schema": json.dumps({"type": "record", "name": "Event", "fields": [{"name": label, "type": "int", "default": 0}]})}


def label_of(body: typing.Any) -> str:
    """Returns the label of the schema in a response."""
    return str(json.loads(body["schema"])["fields"][0]["name"])


@dataclasses.dataclass(frozen=True)
class Registration:
    """A schema in a subject."""

    subject: str
    label: str
    id: int


class History:
    """The answers to all threads. Each method fails if its answer contradicts an earlier one.

    A schema that is deleted is never registered again, so each label must keep one id.
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._labels: dict[int, str] = {}
        self._ids: dict[str, int] = {}
        self._versions: dict[Registration, int] = {}
        self._owners: dict[tuple[str, int], Registration] = {}
        self.deleted: set[Registration] = set()
        self.confirmed: set[Registration] = set()

    def note_id(self, label: str, id: int) -> None:
        """Records that a response has given this id to this schema."""
        with self._lock:
            require_equal(f"the schema with the id {id}", label, self._labels.setdefault(id, label))
            require_equal(f"the id of the schema {label}", id, self._ids.setdefault(label, id))

    def note_version(self, registration: Registration, version: int) -> None:
        """Records that a response has given this version to a registration."""
        self.note_id(registration.label, registration.id)
        with self._lock:
            require_equal(f"the version of {registration}", version, self._versions.setdefault(registration, version))
            owner = self._owners.setdefault((registration.subject, version), registration)
            require_equal(f"version {version} of {registration.subject}", registration, owner)

    def check_listing(self, listing: list[typing.Any]) -> None:
        """Compares a list of all versions, also those that were never confirmed, with the history."""
        found = set()
        for entry in listing:
            registration = Registration(entry["subject"], label_of(entry), entry["id"])
            self.note_version(registration, entry["version"])
            found.add(registration)
        lost, returned = self.confirmed - self.deleted - found, self.deleted & found
        require(not lost, f"confirmed registrations are lost: {lost}")
        require(not returned, f"deleted registrations have returned: {returned}")
