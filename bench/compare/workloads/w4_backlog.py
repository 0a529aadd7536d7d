"""`backlog`: a consumer reads a backlog of 5 GB while 10 MB/s are written to the same topic, flushed.

rdkafka_performance fills 12 partitions with more data than the broker's memory. The publish latency
is measured at 10 MB/s, first without a reader, and then while Kafka's ConsumerPerformance reads
from the beginning. The second window begins during the read and should end before it. The row
contains the share of the window that the read covered, according to the times that the reader
reports. If this is less than the whole window, the latency does not decide about the goal. Writing
continues at the same rate before and after the window, as long as the reader reads. The read rate
is the one that the reader reports for the 5 GB.
"""

import contextlib
import datetime
import time
import typing

import clients
import probe
from bench import MB, MEMORY_COLUMNS, Bench, Row, costs, loaded, measured, records_per_second
from clients import Shape
from goals import Goal, latency, quotient, ratio, throughput, values
from subjects import D, ONE_AND_ONE, Subject

NAME = "backlog"
ALIAS = "W4"
ABOUT = "5 GB backlog read while 10 MB/s are written, flushed"
MINUTES = 15
COLUMNS = {
    "publish_p50_ms": "publish p50 ms",
    "publish_p99_ms": "p99",
    "publish_p999_ms": "p99.9",
    "drain_mb_per_s": "drain MB/s",
    "drain_s": "drain s",
    "cpu_s_per_gb_moved": "broker CPU s/GB in and out",
    "without_load_s_per_gb_moved": "machine without load",
    "machine_s_per_gb_moved": "machine",
    "covered": "share of the window with a reader",
    "load_busy": "load busy",
    **MEMORY_COLUMNS,
}
PARTITIONS = 12
RATE_MB = 10
ALONE, READ = "written alone", "written and drained"
#: Maximum time in seconds for reading the backlog.
DRAIN_SECONDS_MAX = 400
#: More bytes than the reader's own classes. A reader that has read this much is reading the
#: backlog.
READS_BYTES = 150 * MB


def measure(bench: Bench) -> None:
    def once(subject: Subject, klass: str, repeat: int) -> None:
        records = int(bench.pick(5e9, 1.5e9) / clients.RECORD_BYTES)
        bench.create(subject, "backlog", PARTITIONS, klass)
        with bench.clients.produce(subject.address, "backlog", records, linger_ms=20) as producer:
            producer.finish(600)
        bench.keep(NAME, subject, klass, ALONE, repeat, measured(bench, subject, "alone", klass, _shape(bench.pick(10, 2))))
        bench.keep(NAME, subject, klass, READ, repeat, _drained(bench, subject, records))

    # Filling the topic warms Kafka up: it takes 5 GB, more than `--warm-gb`.
    bench.rounds(NAME, ("ailurus", "kafka"), ONE_AND_ONE, once, classes=[D], warm=False)


def _shape(duration: float, warmup: float = 2) -> Shape:
    return Shape(PARTITIONS, producers=4, rate=records_per_second(RATE_MB), warmup=warmup, duration=duration)


def _drained(bench: Bench, subject: Subject, records: int) -> Row:
    """Measures the publish latency while the backlog is read, and the read itself."""
    words = ["--bootstrap-server", subject.address, "--topic", "backlog", "--messages", records, "--timeout", 60_000]
    with contextlib.ExitStack() as stack:

        def write() -> clients.Child:
            return stack.enter_context(bench.clients.load_on(subject.address, "backlog", _shape(DRAIN_SECONDS_MAX, warmup=0)))

        before = write()
        reader = stack.enter_context(bench.clients.java("ConsumerPerformance", *words))
        background = clients.Background(reader, DRAIN_SECONDS_MAX)
        _wait_until_it_reads(reader, background)
        before.__exit__()

        def go_on() -> None:
            write()

        numbers = loaded(bench, subject, "backlog", _shape(bench.pick(6, 1), warmup=bench.pick(2, 1)), at_end=go_on)
        drain = Drain.of(background.finish())
    begin, end = (milliseconds / 1000 for milliseconds in numbers["window_unix_ms"])
    within = max(0.0, min(end, drain.end) - max(begin, drain.begin))
    moved_mb = numbers["mb_per_s_in"] * numbers["seconds"] + drain.mb_per_s * within
    return {
        **numbers,
        "drain_mb_per_s": round(drain.mb_per_s, 1),
        "drain_s": round(drain.end - drain.begin, 1),
        "covered": round(within / (end - begin), 3),
        **{f"{key}_moved": value for key, value in costs(numbers, moved_mb * MB).items()},
        "said_drain_MB/s": round(drain.mb_per_s),
        "said_covered": f"{within / (end - begin):.0%}",
    }


def _wait_until_it_reads(reader: clients.Child, background: clients.Background) -> None:
    """Waits until the reader has loaded its classes, joined its group and begins to read."""
    deadline = time.monotonic() + clients.JAVA_START_SECONDS
    while not background.done() and probe.read_bytes(reader.process.pid) < READS_BYTES:
        if time.monotonic() > deadline:
            raise clients.tools.Failed(f"ConsumerPerformance read nothing within {clients.JAVA_START_SECONDS} s")
        time.sleep(0.02)


class Drain(typing.NamedTuple):
    """The result that ConsumerPerformance reports: the times of its first fetch and its last record
    in seconds since 1970, and MB/s (10^6).
    """

    begin: float
    end: float
    mb_per_s: float

    @classmethod
    def of(cls, lines: list[str]) -> "Drain":
        """Parses the output: a line of titles and a line of values, with sizes in MiB. The group is
        joined before the first fetch.
        """
        rows = [[cell.strip() for cell in line.split(",")] for line in lines if line.count(",") >= 8]
        for titles, cells in zip(rows, rows[1:]):
            if "data.consumed.in.MB" in titles:
                said = dict(zip(titles, cells))
                rate = float(said["data.consumed.in.MB"]) * 1.048576 / (float(said["fetch.time.ms"]) / 1000)
                return cls(_moment(said["start.time"]) + float(said["rebalance.time.ms"]) / 1000, _moment(said["end.time"]), rate)
        raise clients.tools.Failed(f"ConsumerPerformance did not say what it read: {' / '.join(lines[-3:])}")


def _moment(text: str) -> float:
    """Parses a time as Kafka's tools write it. `Clients.java` makes them use UTC."""
    return datetime.datetime.strptime(f"{text} +0000", "%Y-%m-%d %H:%M:%S:%f %z").timestamp()


def goals(rows: list[Row]) -> list[Goal]:
    during = latency(rows, "publish_p99_ms", subject="ailurus", case=READ)
    alone = latency(rows, "publish_p99_ms", subject="ailurus", case=ALONE)
    p99 = quotient("backlog: publish p99 while the backlog is read, against that without a reader", during, alone, at_most=2)
    covered = min(values(rows, "covered", subject="ailurus", case=READ), default=1)
    if during and covered < 1:
        p99.measured += f"; the reader covered only {covered:.0%} of the window"
        if p99.reached:
            p99.reached, p99.why = None, "window not inside the read"
    return [p99, ratio(rows, "backlog: read rate against Kafka", "drain_mb_per_s", D, "kafka", at_least=1, kind=throughput, case=READ)]
