"""The answers for tiered topics in which Ailurus may differ from Apache Kafka.

A difference is accepted only while docs/protocol.md has a row with its subject.
"""

import pathlib
import re
import typing

PAGE = pathlib.Path(__file__).resolve().parents[2] / "docs" / "protocol.md"


class Offset(typing.NamedTuple):
    """An answer to ListOffsets. The time is relative to the base of the run's timestamps, and the
    epoch to that of the leader, because the brokers begin with different epochs. -1 stands for none.
    """

    error: int
    offset: int
    time: int
    epoch: int


NONE = Offset(0, -1, -1, -1)
INVALID_CONFIG = 40
#: The subject of the row by which Ailurus accepts settings that Kafka accepts only without compaction.
COMPACTED = "compacted tiered topics"

#: The answers of Ailurus by the subject of their row and by the question. The questions are named one
#: by one, so that the same difference in another state of the log fails the run.
ANSWERS: dict[str, dict[str, Offset | int]] = {
    # Retention does not apply to a topic that is only compacted, so it does not limit the lag of uploads.
    COMPACTED: {
        f"compacted: IncrementalAlterConfigs {{'remote.storage.enable': 'true', {pause}"
        f"'retention.{unit}': '2000', 'local.retention.{unit}': '-2', 'remote.copy.lag.{unit}': '2001'}}": 0
        for pause in ("", "'remote.log.copy.disable': 'true', ")
        for unit in ("ms", "bytes")
    },
    "ListOffsets -6 if no record awaits its upload": {
        "keep-local: empty: ListOffsets -6": Offset(0, 0, -1, 0),
        "upload: only remote: ListOffsets -6": Offset(0, 21, -1, 0),
        "upload: ListOffsets -6 by version 11": Offset(0, 21, -1, 0),
        "upload: resumed: ListOffsets -6": Offset(0, 42, -1, 0),
        "delete-records: after DeleteRecords -1: ListOffsets -6": Offset(0, 42, -1, 0),
        "turn-off: uploaded again: ListOffsets -6": Offset(0, 42, -1, 0),
        "expire: expired: ListOffsets -6": Offset(0, 21, -1, 0),
    },
    "ListOffsets -5 if all uploaded records are deleted": {
        **{f"delete-records: after DeleteRecords {offset}: ListOffsets -5": NONE for offset in (21, 25, 2, 43, -1)},
        "turn-off: on again: ListOffsets -5": NONE,
        "expire: expired: ListOffsets -5": NONE,
    },
    "ListOffsets -3 of a tiered topic": {
        "upload: only remote: ListOffsets -3": Offset(0, 4, 930, 0),
        "upload: ListOffsets -3 by version 7": Offset(0, 4, 930, 0),
        "upload: resumed: ListOffsets -3": Offset(0, 25, 1930, 0),
        "turn-off: uploaded again: ListOffsets -3": Offset(0, 25, 1930, 0),
    },
    "ListOffsets -3 after DeleteRecords": {
        "delete-records: after DeleteRecords -1: ListOffsets -3": NONE,
    },
    "search by time in the store after DeleteRecords": {
        "delete-records: after DeleteRecords 7: searches 331": Offset(0, 12, 510, 0),
        "delete-records: after DeleteRecords 7: searches 510": Offset(0, 12, 510, 0),
        "delete-records: after DeleteRecords 7: searches 511": Offset(0, 13, 530, 0),
        "delete-records: after DeleteRecords 7: searches 531": Offset(0, 18, 610, 0),
    },
}


class Difference(typing.NamedTuple):
    """A question with the two answers."""

    question: str
    kafka: object
    ailurus: object


def objection(difference: Difference, kafka: dict[str, object]) -> str | None:
    """Returns a line for the report, or `None` if the difference is intended and documented.

    `kafka` has all answers of Apache Kafka by their questions.
    """
    line = f"{difference.question}: Kafka {difference.kafka}, Ailurus {difference.ailurus}"
    subjects = [subject for subject, answers in ANSWERS.items() if answers.get(difference.question) == difference.ailurus]
    if difference.kafka == INVALID_CONFIG and difference.ailurus == kafka.get(_without_compaction(difference.question)) == 0:
        subjects.append(COMPACTED)
    if not subjects:
        return line
    return None if f"\n| {subjects[0]} |" in PAGE.read_text() else f'{line}; docs/protocol.md has no row "{subjects[0]}"'


def _without_compaction(question: str) -> str:
    """Returns the same validation of settings for a topic that is not compacted."""
    return re.sub("'compact(,delete)?'", "'delete'", re.sub("^compacted: ", "plain: ", question))
