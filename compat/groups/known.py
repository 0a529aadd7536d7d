"""The known differences from Apache Kafka. Each has a row with the same subject in the manual."""

import re

from driver import tools

PAGES = ["protocol.md", "operations/streams-groups.md", "operations/dead-letters.md"]
#: For each subject, a regular expression for `REQUEST/PATH: KAFKA'S, AILURUS'S`.
ALL = {
    "OffsetCommit of a member whose group does not exist": r"a commit of .*/error_code: 69, 22",
    "OffsetFetch of a member whose group does not exist": r"a fetch of (a member|a later epoch)/groups/error_code: 0, 69",
    "synonyms of the settings of streams groups": r"describing streams\.(assignor\.name|rack\.aware\.assignment\.tags)/synonyms/name: .*",
    "an empty or repeated tag in `streams.rack.aware.assignment.tags`": r"streams\.rack\.aware\.assignment\.tags=zone,(zone)?: 40, 0",
    "the description of a new group whose internal topics exist": r"the description/topology/subtopologies/\w+/partitions: 0, \d+",
    "a static member repeats its join": r"a repeated join/error_code: 111, 0",
    "a repeated subtopology id, or a copartition group with a wrong index": r"a topology with .*/error_code: -1, 130",
}


def explains(difference: str) -> bool:
    """Returns whether a difference is intended."""
    return any(re.fullmatch(pattern, difference) for pattern in ALL.values())


def undocumented() -> list[str]:
    """Returns the subjects that have no row in any of the pages."""
    text = "".join((tools.ROOT / "docs" / page).read_text() for page in PAGES)
    return [subject for subject in ALL if f"\n| {subject} |" not in text]
