"""The bytes of records that a second of CPU time turns into a table, beside Iceberg's sink."""

import dataclasses
import signal
import statistics
from collections.abc import Callable, Iterator

import probe
import summaries
from driver import tools
from samples import AILURUS, middle, row, take_turns

from . import orders, sink
from .plan import WITH_TABLE, Plan, TableBroker, one_broker, total

PARTITIONS = 4
SPEED_MIN, RATIO_MIN = 50, 5


@dataclasses.dataclass
class Backlogs:
    """Writes backlogs, and measures the MB per second of CPU time in which they become rows."""

    plan: Plan
    broker: TableBroker
    worker: sink.Sink
    #: The topic of the broker's latest table.
    topic: str = ""

    def by_broker(self) -> float:
        """Turns the table of a filled topic on."""
        self.topic = f"backlog{len(self.broker.topics)}"
        self.broker.create(self.topic, PARTITIONS, {"iceberg.maintenance.enable": "false"})

        def convert() -> None:
            changes = [f"--set={name}={value}" for name, value in WITH_TABLE.items()]
            tools.output(self.plan.program, "topic", "alter", self.topic, *changes, "--bootstrap", self.broker.subject.address)
            self.broker.wait_covered(self.topic, self.plan.sizes.records)

        speed = self._measure(self.topic, convert)
        self.broker.verify(self.topic, self.plan.sizes.records)
        return speed

    def by_sink(self) -> float:
        """Lets the sink catch up. A signal pauses it, because a restart would discard its compiled code."""

        def convert() -> None:
            self.worker.process.send_signal(signal.SIGCONT)
            self.worker.wait_for(self.broker.end(sink.TOPIC))
            self.worker.process.send_signal(signal.SIGSTOP)

        return self._measure(sink.TOPIC, convert)

    def _measure(self, topic: str, convert: Callable[[], None]) -> float:
        self.broker.produce("write", topic, records=self.plan.sizes.records)
        self.broker.wait_idle(seconds=1)
        before = self._cpu_seconds()
        convert()
        return self.plan.sizes.records * orders.RECORD_BYTES / 1e6 / (self._cpu_seconds() - before)

    def _cpu_seconds(self) -> float:
        return probe.cpu_seconds(self.broker.subject.pid) + probe.cpu_seconds(self.worker.process.pid)


def measure(plan: Plan) -> Iterator[summaries.Row]:
    """Lets the broker and the sink take turns."""
    with one_broker(plan, "cost") as broker, sink.started(broker, PARTITIONS) as worker:
        backlogs = Backlogs(plan, broker, worker)
        for _ in range(plan.sizes.warm_ups):
            backlogs.by_sink()
        speeds = take_turns({AILURUS: backlogs.by_broker, sink.name(): backlogs.by_sink}, plan.sizes.repeats)
        sizes = {AILURUS: total(broker.metadata(backlogs.topic), "files-size") / plan.sizes.records, sink.name(): worker.total("files-size") / worker.total("records")}
    ratios = [ours / theirs for ours, theirs in zip(*speeds.values(), strict=True)]
    measured = {name: middle(values, "MB/s", 0) for name, values in speeds.items()}
    yield summaries.Row("records per core", measured, f">= {SPEED_MIN} MB/s", statistics.median(speeds[AILURUS]) >= SPEED_MIN)
    yield row("against the sink", middle(ratios, "x", 1), f">= {RATIO_MIN} x", statistics.median(ratios) >= RATIO_MIN)
    yield summaries.Row("stored size of a record", {name: f"{size:.0f} bytes" for name, size in sizes.items()})
