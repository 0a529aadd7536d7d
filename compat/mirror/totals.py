"""Feeds the application in streams/Totals.java, and checks its sums."""

import collections
import pathlib
import typing

from confluent_kafka import Producer  # type: ignore[import-not-found]
from driver import scenarios
from driver.checks import require

from .checks import DEADLINE_SECONDS, eventually, require_same_items
from .side import Side

GROUP, INPUT, OUTPUT, CHANGELOG = "totals", "amounts", "sums", "totals-sums-changelog"
PARTITIONS, ACCOUNTS = 2, 11


def start(side: Side, folder: pathlib.Path, on_error: typing.Literal["exit", "replace-thread"]) -> scenarios.Program:
    """Starts the application with the brokers of one side."""
    return scenarios.Program(f"mirror.totals-{side.name}", "mirror-streams", "-Xmx128m", "Totals", side.cluster.bootstrap, folder, on_error)


class Amounts:
    """The input of the application, and the sums that it must write for each account."""

    def __init__(self, side: Side) -> None:
        self.count = 0
        self._sums: dict[bytes, list[int]] = collections.defaultdict(list)
        self.move_to(side)

    def move_to(self, side: Side) -> None:
        """Replaces the producer with one for this side."""
        self._side, self._producer = side, Producer(side.settings | {"enable.idempotence": True})

    def write(self) -> None:
        """Writes one amount for each account."""
        errors = []
        for account in range(ACCOUNTS):
            self.count += 1
            key = f"account-{account}".encode()
            sums = self._sums[key]
            sums.append(self.count + (sums[-1] if sums else 0))
            self._producer.produce(INPUT, str(self.count), key, account % PARTITIONS, on_delivery=lambda error, _: errors.append(error))
        require(self._producer.flush(DEADLINE_SECONDS) == 0 and not any(errors), f"amounts are not written to {self._side.name}: {errors}")

    def wait_until_processed(self, application: scenarios.Program) -> None:
        """Waits until the application has committed all amounts so far."""
        written, partitions = self.count, self._side.partitions(INPUT)

        def check() -> None:
            committed = sum(offset for offset, _ in self._side.committed(GROUP, partitions).values())
            require(committed >= written, f"{application.name} has committed {committed} of {written} amounts; see {application.log}")

        try:
            eventually(check)
        finally:
            application.check_running()

    def check_sums(self) -> None:
        """Fails unless the output has each intermediate sum exactly once, and in order."""
        found = collections.defaultdict(list)
        for records in self._side.read(self._side.partitions(OUTPUT)).values():
            for record in records:
                found[record.key].append(int(record.value or b""))
        for key in found.keys() | self._sums.keys():
            require_same_items(f"the sums of {key.decode()}", found[key], self._sums[key])
