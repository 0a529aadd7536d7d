"""Distinguishes librdkafka's implicit acknowledgements from responses without an offset.

If a request fails and the next one succeeds, the sequence numbers imply that the log has both
batches. librdkafka then acknowledges the first batch without an offset. Only its debug log says
that this is the reason.
"""

import collections
import logging
import re
import sys
import typing

ANNOUNCEMENT = re.compile(r"^IMPLICITACK .* (\S+) \[(\d+)\] (\d+) message\(s\) implicitly acked ")
#: No record has this offset, so the checker of histories refuses it.
INVALID_OFFSET = -1


class Report(typing.Protocol):
    """The delivery report of a record."""

    def topic(self) -> str: ...
    def partition(self) -> int: ...
    def offset(self) -> int | None: ...


class ImplicitAcks(logging.Handler):
    """The implicit acknowledgements that a producer has announced in its log.

    `poll` delivers each line of the log before the reports that it announces.
    """

    def __init__(self, printed_level: int = logging.INFO) -> None:
        super().__init__()
        self._printed_level = printed_level
        #: The announced reports that have not arrived, by topic and partition.
        self._announced: collections.Counter[tuple[str, int]] = collections.Counter()

    def settings(self) -> dict[str, object]:
        """Returns the settings of an idempotent producer that logs to this handler."""
        logger = logging.getLogger(f"librdkafka-{id(self)}")
        logger.propagate = False
        logger.setLevel(logging.DEBUG)
        logger.addHandler(self)
        return {"enable.idempotence": True, "debug": "eos", "log_level": 7, "logger": logger}

    def emit(self, record: logging.LogRecord) -> None:
        line = record.getMessage()
        if found := ANNOUNCEMENT.search(line):
            self._announced[found[1], int(found[2])] += int(found[3])
        if found or record.levelno >= self._printed_level:
            print(f"{record.created:.3f} {line}", file=sys.stderr)

    def offset(self, report: Report) -> int | None:
        """Returns the offset of a delivered record, or None if its acknowledgement is implicit.

        Returns `INVALID_OFFSET` if the offset is missing without an announcement.
        """
        place, offset = (report.topic(), report.partition()), report.offset()
        if offset is not None:
            return offset
        if self._announced[place] == 0:
            return INVALID_OFFSET
        self._announced[place] -= 1
        return None
