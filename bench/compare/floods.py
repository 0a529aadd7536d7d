"""The loads of prebuilt batches over plain sockets, and their windows.

A *flood* sends the same batch as fast as it is acknowledged, with acks=all and five requests in
flight on each connection. The client does little more than copy bytes to its sockets, so the rate is
that of the broker or of its disk.
"""

import dataclasses
import json
import time
import typing
from collections.abc import Callable, Sequence

from clients import FLOOD_SECONDS_MAX
from driver import disks, tools
from subjects import Subject, flush_disk

from bench import (
    MB,
    WARM_PARTITIONS,
    WARM_REPEATS_KAFKA,
    Bench,
    Row,
    Window,
    costs,
    cpu_per,
)

#: The share of all batches that a broker may refuse, for example while a leader changes. Beyond it,
#: the figures would be those of refusals, and the subject has no row.
REFUSED_MAX = 0.01
#: A little more than the default of `journal.max.bytes`.
JOURNAL_MB = 300
#: The CPU times of a window for each request, in microseconds.
REQUEST_COLUMNS = {"cpu_us": "broker CPU us/request", "without_load_us": "machine without load", "machine_us": "machine"}
RATE_COLUMNS = {"mb_per_s_in": "MB/s in", "publish_p50_ms": "publish p50 ms", "publish_p99_ms": "p99", "errors": "batches refused"}
DISK_COLUMNS = {"disk_bytes_per_byte": "bytes written per byte and broker", "disk_writes_per_s": "writes/s per broker"}


@dataclasses.dataclass(frozen=True)
class Flood:
    """The requests of a flood."""

    #: Partitions of each topic.
    partitions: int
    #: The records of 1 KiB in a batch. With their headers, the batch is about 1 % larger.
    batch_kib: int
    #: Batches in a request.
    batches: int = 1
    #: Connections to all brokers together.
    connections: int = 4
    #: Number of topics with numbered names. `None` means a single topic with the given name.
    topics: int | None = None

    def words(self) -> list[object]:
        """Returns the arguments of `ailurus-load flood`."""
        topics = ["--topics", self.topics] if self.topics else []
        return ["--partitions", self.partitions, "--records", self.batch_kib, "--batches", self.batches, "--connections", self.connections, *topics]


def warm_with_bytes(bench: Bench, subject: Subject, klass: str) -> None:
    """Sends `--warm-gb` in large batches. Ailurus also gets small ones, which pass its journal, so
    that the journal has all its files afterwards.
    """
    megabytes = max(1, round(bench.options.warm_gb * 1000))
    for _ in range(WARM_REPEATS_KAFKA if subject.name == "kafka" else 1):
        with bench.topic(subject, klass, WARM_PARTITIONS) as topic:
            send(bench, subject, topic, Flood(WARM_PARTITIONS, batch_kib=64), "--megabytes", megabytes)
            if subject.name == "ailurus":
                send(bench, subject, topic, Flood(WARM_PARTITIONS, batch_kib=4), "--megabytes", min(megabytes, JOURNAL_MB * subject.setup.shards))


def send(bench: Bench, subject: Subject, topic: str, flood: Flood, *end: object, marks: dict[str, Callable[[], None]] | None = None) -> Row:
    """Runs a flood until `end`, and returns its report. Calls the `marks` by their lines."""
    report = _run(bench, subject, topic, ["flood", *flood.words(), *end], marks or {})
    if not report["batches"] or sum(report["refused"].values()) > REFUSED_MAX * report["batches"]:
        raise tools.Failed(f"{report['batches']} batches were acknowledged; refused by error code: {report['refused']}")
    return report


def whole(bench: Bench, subject: Subject, topic: str, flood: Flood, megabytes: int) -> Row:
    """Measures a flood of `megabytes`, with the work that the broker does in the seconds after it."""
    window = DiskWindow(bench, subject)
    window.begin()
    report = send(bench, subject, topic, flood, "--megabytes", megabytes)
    acknowledged = time.monotonic()
    flush_disk()
    seconds = report["seconds"] + time.monotonic() - acknowledged
    window.end_after_tail()
    return {**_numbers(window, report), "on_disk_mb_per_s": round(report["bytes"] / seconds / MB, 2)}


def fio(bench: Bench, prefix: Sequence[str], block_kib: int, megabytes: int) -> Row:
    """Measures how fast fio fills a new, allocated file with direct writes and flushes it once.
    `prefix` has the words before the command.
    """
    tools.need_program(bench.log, "fio", "fio")
    file, result = bench.clients.scratch / "fio.data", bench.clients.scratch / "fio.json"
    job = {"rw": "write", "bs": f"{block_kib}k", "size": megabytes * MB, "direct": 1, "ioengine": "libaio", "iodepth": 8, "end_fsync": 1}
    options = [f"--{name}={value}" for name, value in {"name": "fill", "filename": file, **job}.items()]
    bench.settle()
    try:
        tools.run(bench.log, *prefix, "fio", "--output-format=json", f"--output={result}", *options, timeout=FLOOD_SECONDS_MAX)
    finally:
        file.unlink(missing_ok=True)
    return {"mb_per_s_in": round(json.loads(result.read_text())["jobs"][0]["write"]["bw_bytes"] / MB, 2)}


class DiskWindow(Window):
    """A window that also counts the writes to the brokers' device, whichever process makes them."""

    def __init__(self, bench: Bench, subject: Subject):
        super().__init__(subject)
        self.device = disks.Device.below(bench.clients.scratch)
        self.written_before = self.written_after = self.device.written()

    def begin(self) -> None:
        self.written_before = self.device.written()
        super().begin()

    def end(self) -> None:
        self.written_after = self.device.written()
        super().end()


def _numbers(window: DiskWindow, report: Row) -> Row:
    """Returns the values of a window and of the flood's report, as numbers for a row."""
    found, written, brokers = window.close(), window.written_after - window.written_before, window.subject.setup.brokers
    return {
        **found,
        **costs(found, report["bytes"]),
        **cpu_per(found, report["requests"] / 1e6, REQUEST_COLUMNS),
        **{f"publish_{quantile}_ms": report["publish_us"][quantile] / 1000 for quantile in ("p50", "p99")},
        "mb_per_s_in": round(report["bytes"] / report["seconds"] / MB, 2),
        "requests_per_s": round(report["requests"] / report["seconds"]),
        "errors": sum(report["refused"].values()),
        # The client's own share of one core. Brokers that fill shared cores do not make it the limit.
        "load_busy": round(report["cores"], 3),
        "disk_bytes_per_byte": round(written.size_bytes / report["bytes"] / brokers, 3),
        "disk_writes_per_s": round(written.operations / report["seconds"] / brokers),
    }


def _run(bench: Bench, subject: Subject, topic: str, words: list[object], marks: dict[str, Callable[[], None]]) -> Row:
    """Runs a command of ailurus-load, and returns its report."""
    file = bench.clients.scratch / "load.json"
    with bench.clients.child(bench.clients.load, *words, "--brokers", subject.address, "--topic", topic, "--marks", "--out", file) as child:
        for line in child.read(FLOOD_SECONDS_MAX):
            if line in marks:
                marks[line]()
        child.finish(FLOOD_SECONDS_MAX)
    return typing.cast(Row, json.loads(file.read_text()))
