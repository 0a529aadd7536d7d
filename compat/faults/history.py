"""Checks what the clients have seen of one partition against its log, in linear time.

A value is `PRODUCER.NUMBER`, and the numbers of each producer ascend.
"""

import typing

#: An offset, and the value that a client has seen there.
Seen = tuple[int, str]
#: The offset and the value of an acknowledged record. Only an implicit acknowledgement of
#: librdkafka has no offset: see `implicit.py`.
Acknowledged = tuple[int | None, str]


def violations(log: list[Seen], acknowledged: typing.Sequence[Acknowledged], readers: dict[str, list[Seen]]) -> typing.Iterator[str]:
    """Yields a sentence for each violation. `log` was read after all faults had ended."""
    last: dict[str, int] = {}
    for place, (offset, value) in enumerate(log):
        producer, number = value.split(".")
        if offset != place:
            yield f"record {place} of the log has the offset {offset}"
        if int(number) <= last.get(producer, -1):
            yield f"{value} at offset {offset} is duplicated or out of order"
        last[producer] = int(number)
    stored, values = dict(log), {value for _, value in log}
    for promised, value in acknowledged:
        if promised is None and value not in values:
            yield f"{value} was acknowledged without an offset, and is not in the log"
        if promised is not None and stored.get(promised) != value:
            yield f"{value} was acknowledged at offset {promised}, where the log has {stored.get(promised)}"
    for reader, read in readers.items():
        # A member of a group may go back to its committed offset, but never skip a record.
        end = 0
        for offset, value in read:
            if stored.get(offset) != value:
                yield f"{reader} read {value} at offset {offset}, where the log has {stored.get(offset)}"
            if offset > end:
                yield f"{reader} skipped the offsets {end} to {offset - 1}"
            end = max(end, offset + 1)
