"""The client that writes and reads during all steps of a scenario."""

import time
import typing
from collections.abc import Callable

from helm.client_traffic import Traffic

from .harness import until


class Load(Traffic):
    """Also reports how long records wait. A wait is never a failure, unless a record times out."""

    def __init__(self, settings: dict[str, typing.Any]):
        self.waits: list[float] = []
        super().__init__(settings)
        self.flows()

    def _delivered(self, error: typing.Any, record: typing.Any) -> None:
        super()._delivered(error, record)
        self.waits.append(record.latency() or 0)

    def during(self, name: str, step: Callable[[], object]) -> None:
        """Runs a step, and waits until all partitions take records again."""
        begun, first = time.monotonic(), len(self.waits)
        print(f"{time.strftime('%T')} {name} begins")
        step()
        self.flows()
        sent = self.sent
        until("the records of the step are answered", lambda: len(self.waits) >= sent)
        assert not self.failures, f"records were refused: {self.failures[:3]}"
        print(f"result: {name}: {time.monotonic() - begun:.0f} s; a record waited at most {max(self.waits[first:]):.1f} s")

    def finish(self, name: str) -> None:
        print(f"result: {name}: {self.verify()} records, none lost, repeated or out of order")
        # An open producer would create its topic in the next cluster.
        self.producer.close()
