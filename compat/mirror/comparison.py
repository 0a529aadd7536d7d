"""Compares the two sides without the help of `ailurus mirror verify`. The source must be quiet."""

import concurrent.futures
import dataclasses
import functools

from driver.checks import require, require_equal

from .checks import eventually, require_same_items
from .logs import Batch
from .side import Partition, Record, Side


def wait_for_same_bounds(source: Side, target: Side, partitions: list[Partition]) -> None:
    """Waits until the log starts, the last stable offsets and the ends are equal."""

    def check(partition: Partition) -> None:
        require_equal(f"the bounds of {partition}", target.bounds(partition), source.bounds(partition))

    for partition in partitions:
        eventually(functools.partial(check, partition))


def _wait_until_settled(source: Side, target: Side, partitions: list[Partition]) -> None:
    # Kafka writes the markers of a transaction after it has confirmed the commit.
    for partition in partitions:
        source.wait_until_stable(partition)
    wait_for_same_bounds(source, target, partitions)


def compare_batches(source: Side, target: Side, partitions: list[Partition]) -> int:
    """Fails unless all batches are equal, and consumers get the same records. Returns the number
    of equal batches.
    """
    _wait_until_settled(source, target, partitions)
    count = 0
    for partition in partitions:
        batches, copied = source.batches(partition), target.batches(partition)
        if batches and copied and _is_erased_form(copied[0], batches[0], source.bounds(partition).start):
            batches, copied = batches[1:], copied[1:]
        require_same_items(f"the batches of {partition}", copied, batches)
        count += len(batches)
    for isolation in ("read_committed", "read_uncommitted"):
        originals, copies = _read_both(source, target, partitions, isolation)
        for partition in partitions:
            require_same_items(f"the records of {partition} with {isolation}", copies[partition], originals[partition])
    return count


def compare_by_key(source: Side, target: Side, partitions: list[Partition]) -> int:
    """Compares partitions that each side compacts by itself, and returns the number of keys.

    Committed records at the same offset must be equal, and each key must end with the same record.
    """
    _wait_until_settled(source, target, partitions)
    originals, copies = _read_both(source, target, partitions, "read_committed")
    for partition in partitions:
        by_offset = {record.offset: record for record in originals[partition]}
        for copy in copies[partition]:
            require_equal(f"a record of {partition}", copy, by_offset.get(copy.offset, copy))
        require(by_offset, f"{partition} is empty")
        require_same_items(f"the last records of the keys in {partition}", _latest(copies[partition]), _latest(originals[partition]))
    return sum(len(_latest(records)) for records in originals.values())


def _read_both(source: Side, target: Side, partitions: list[Partition], isolation: str) -> list[dict[Partition, list[Record]]]:
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        return list(pool.map(lambda side: side.read(partitions, isolation=isolation), (source, target)))


def _is_erased_form(copy: Batch, original: Batch, start: int) -> bool:
    """Returns whether a copy has only lost the records before the log start. Ailurus erases them
    after a while, and Kafka keeps them.
    """
    rest = dataclasses.replace(original, records=original.last + 1 - start, data=copy.data)
    return original.first < start and rest.records < original.records and copy == rest


def _latest(records: list[Record]) -> list[Record]:
    return sorted({record.key: record for record in records}.values())
