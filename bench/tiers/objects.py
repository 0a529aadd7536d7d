"""The memory and the start time of a broker with many objects, against one with few."""

import contextlib
import dataclasses
import statistics
import time
from collections.abc import Iterator

import probe
import subjects
import summaries
from driver import observe, stores, tools, wire
from samples import MEBIBYTE, middle, row, take_turns

from .plan import PROMPT, TIERED, Plan, create, one_broker

TOPIC, PARTITIONS = "many", 100
#: With the least memory and these settings of a topic, an object is full at 128 KiB.
FILLING = {"remote.storage.memory.bytes": str(4 * MEBIBYTE), "remote.storage.upload.interval.ms": "100"}
SMALLEST = {"segment.bytes": "14", "retention.ms": "-1", "local.retention.ms": "1"}
VALUE = bytes(128 << 10)
#: An object of an unknown topic, whose name is the last in a listing. A sweep deletes it at its end.
LAST_OBJECT = f"topics/{'f' * 32}/0/{0:020}-{0:032x}"
RATIO_MAX = 1.5


@dataclasses.dataclass(frozen=True)
class Start:
    """The measurements of one start."""

    #: The time until all partitions answer with their last uploaded offset.
    milliseconds: float
    #: The peak of the resident memory, after a read of one partition's first record and a sweep.
    mebibytes: float


@dataclasses.dataclass(frozen=True)
class Filled:
    """A broker whose partitions have one record in each object."""

    subject: subjects.Subject
    store: stores.Folder
    objects: int

    def fill(self) -> None:
        """Writes each record after the upload of the previous one, so that no two share an object."""
        create(self.subject, TOPIC, PARTITIONS, TIERED | SMALLEST)
        batch = wire.batch(VALUE)
        with contextlib.closing(wire.Client(self.subject.address)) as client:
            for offset in range(self._end):
                if not client.produce(TOPIC, batch, range(PARTITIONS)):
                    raise tools.Failed("the broker has refused a record")
                _wait(client, wire.LATEST_TIERED, offset)
            _wait(client, wire.EARLIEST_LOCAL, self._end)
        found = sum(name.startswith("topics/") for name in self.store.names())
        if found != self.objects:
            raise tools.Failed(f"the partitions have {found:,} objects of their own instead of {self.objects:,}")

    def restart(self) -> Start:
        """Stops the broker in order, and measures its next start."""
        broker, last = self.subject.process, self.store.folder / LAST_OBJECT
        broker.stop()
        last.parent.mkdir(parents=True, exist_ok=True)
        last.touch()
        subjects.flush_disk()
        begun = time.monotonic()
        broker.start()
        broker.wait_ready()
        with contextlib.closing(wire.Client(broker.address)) as client:
            _wait(client, wire.LATEST_TIERED, self._end - 1)
            seconds = time.monotonic() - begun
            observe.until("the first record is read", lambda: client.fetch(TOPIC, 0, 0, max_bytes=1)[1])
        observe.until("a sweep ends", lambda: not last.exists(), seconds=300)
        return Start(1000 * seconds, probe.memory_bytes(self.subject.pid, "VmHWM") / MEBIBYTE)

    @property
    def _end(self) -> int:
        return self.objects // PARTITIONS


def measure(plan: Plan) -> Iterator[summaries.Row]:
    """Fills two brokers that each have a folder as their store, and restarts them in turn."""
    few, many = plan.sizes.objects
    with _filled(plan, "few", few) as small, _filled(plan, "many", many) as large:
        starts = take_turns({"few": small.restart, "many": large.restart}, plan.sizes.starts)
    for what, field, unit in (("start time", "milliseconds", "ms"), ("peak of the resident memory", "mebibytes", "MiB")):
        base, values = ([getattr(start, field) for start in starts[name]] for name in ("few", "many"))
        ratio = statistics.median(values) / statistics.median(base)
        yield row(f"{what} with {few:,} objects", middle(base, unit, 0))
        yield row(f"{what} with {many:,} objects", f"{middle(values, unit, 0)}; {ratio:.2f} x", f"<= {RATIO_MAX} x", ratio <= RATIO_MAX)


@contextlib.contextmanager
def _filled(plan: Plan, name: str, objects: int) -> Iterator[Filled]:
    store = stores.Folder()
    settings = {"remote.storage.url": store.url}
    with stores.started(store), one_broker(plan, f"objects-{name}", settings | PROMPT | FILLING) as subject:
        filled = Filled(subject, store, objects)
        filled.fill()
        assert isinstance(subject.process, subjects.Ailurus)
        subject.process.settings = settings | {"remote.storage.sweep.interval.ms": "1000", "log.remote.delete.delay.ms": "0"}
        yield filled


def _wait(client: wire.Client, timestamp: int, offset: int) -> None:
    """Waits until each partition answers ListOffsets with at least `offset`."""

    def has_reached() -> bool:
        found = client.list_offsets(TOPIC, PARTITIONS, timestamp)
        return len(found) == PARTITIONS and min(found.values()) >= offset

    observe.until(f"ListOffsets for {timestamp} reaches {offset}", has_reached, interval=0.002)
