"""The framework for workloads: which subjects are measured, in which order, and one measured
window.

A row is one measurement of one subject: a flat dictionary of `subject`, `class`, `setup`, `case`,
`repeat` and numbers.
"""

import argparse
import contextlib
import dataclasses
import itertools
import json
import time
import traceback
import typing

from driver import tools, wire

import clients
import probe
import subjects
from subjects import D, R

Row = dict[str, typing.Any]
MB = 1_000_000
WARM_PARTITIONS = 12
#: Prefix of numbers that are printed during the run and not stored.
SAID = "said_"
#: Seconds between the last acknowledgement and the end of the measurement, because work that a
#: broker does later belongs to its cost.
TAIL_SECONDS = 2
#: Number of warm-ups for Kafka, whose cost per GB still fell after the first.
WARM_REPEATS_KAFKA = 4
#: Kafka's settings for deleted topics. By default, it would remove their files a minute later, during
#: another window.
KAFKA_DELETES_AT_ONCE = {"log.segment.delete.delay.ms": "200", "log.initial.task.delay.ms": "200"}
#: The machine is quiet if it uses less than this share of one CPU during this time. A window begins
#: after the time limit even if it is not.
QUIET_SHARE, QUIET_SECONDS, QUIET_SECONDS_MAX = 0.15, 0.25, 3

#: A subject's name, and the classes in which it is measured.
Entrants = dict[str, typing.Iterable[str]]


@dataclasses.dataclass
class Bench:
    """One run of the program."""

    options: argparse.Namespace
    programs: subjects.Programs
    clients: clients.Clients
    log: typing.TextIO
    #: Receives each row as soon as it is measured, so that an interrupted run keeps its rows.
    journal: typing.TextIO
    #: The measured rows by workload.
    rows: dict[str, list[Row]] = dataclasses.field(default_factory=dict)
    failures: list[str] = dataclasses.field(default_factory=list)
    topic_numbers: typing.Iterator[int] = dataclasses.field(default_factory=itertools.count)
    began: float = dataclasses.field(default_factory=time.monotonic)

    @property
    def quick(self) -> bool:
        return self.options.quick

    def pick(self, full: typing.Any, quick: typing.Any) -> typing.Any:
        """Returns the number for a full run or for a quick one."""
        return quick if self.quick else full

    def say(self, text: str) -> None:
        """Prints a line and writes it to the log."""
        line = f"[{time.monotonic() - self.began:6.0f} s] {text}"
        print(line, flush=True)
        print(line, file=self.log, flush=True)

    def versions(self) -> dict[str, str]:
        """Returns the versions of the brokers and of the clients."""
        return {**subjects.versions(self.programs), **self.clients.versions()}

    def wants(self, name: str) -> bool:
        """Returns whether this subject is selected and available."""
        if self.options.subjects and name not in self.options.subjects:
            return False
        optional = {"null": self.programs.null, "krabka": self.programs.krabka}
        return name not in optional or optional[name] is not None

    def classes(self, wanted: typing.Iterable[str] = (D, R)) -> list[str]:
        return [klass for klass in wanted if not self.options.classes or klass in self.options.classes]

    def turns(self, names: typing.Iterable[str]) -> typing.Iterator[tuple[int, str]]:
        """Yields pairs of repeat and subject. Each repeat has every subject once, and begins with
        another one.
        """
        chosen = [name for name in names if self.wants(name)]
        for repeat in range(self.options.repeats):
            for at in range(len(chosen)):
                yield repeat, chosen[(at + repeat) % len(chosen)]

    @contextlib.contextmanager
    def broker(self, name: str, klass: str, setup: subjects.Setup, warm: bool = True, settings: dict[str, str] | None = None) -> typing.Iterator[subjects.Subject]:
        """Runs a fresh broker that has received and sent `--warm-gb`. Kafka's code is compiled by
        then, and all brokers have allocated their memory.
        """
        self.clients.prefix = setup.load_prefix()
        settings = {**(KAFKA_DELETES_AT_ONCE if name == "kafka" else {}), **(settings or {})}
        with (
            subjects.made(name, klass, setup, self.programs, settings, self.log) as processes,
            subjects.running(name, processes, setup) as subject,
        ):
            if warm:
                self.warm_with_bytes(subject, klass)
            subjects.flush_disk()
            yield subject

    def side_by_side(self, workload: str, entrants: Entrants, setup: subjects.Setup, warm: "Warm", once: "Once") -> None:
        """Starts and warms up each subject once, and then calls `once` for each repeat, subject and
        class in turn.

        The other subjects are idle meanwhile. `once` must delete its topics, so that they stay idle.
        """
        with contextlib.ExitStack() as stack:
            turns: list[tuple[subjects.Subject, str]] = []
            for name, wanted in entrants.items():
                classes = self.classes(wanted) if self.wants(name) else []
                for together in filter(None, [[klass] for klass in classes] if name == "null" else [classes]):
                    with self.attempt(f"{workload} start of {name}"):
                        subject = stack.enter_context(self.broker(name, together[0], setup, warm=False))
                        warm(subject, together[-1])
                        turns += [(subject, klass) for klass in together]
            for repeat in range(self.options.repeats):
                for at in range(len(turns)):
                    subject, klass = turns[(at + repeat) % len(turns)]
                    with self.attempt(f"{workload} {subject.name} {klass}"):
                        once(subject, klass, repeat)

    @contextlib.contextmanager
    def topic(self, subject: subjects.Subject, klass: str, partitions: int) -> typing.Iterator[str]:
        """Yields the name of a new topic as soon as the machine is quiet. Deletes the topic afterwards."""
        name = f"topic-{next(self.topic_numbers)}"
        self.create(subject, name, partitions, klass)
        try:
            self.settle()
            yield name
        finally:
            if subject.name != "null":  # the null broker overwrites its oldest records
                self.delete(subject, name)

    def settle(self) -> None:
        """Waits until earlier work has ended, such as the removal of files or a JVM's compilation."""
        deadline = time.monotonic() + self.pick(QUIET_SECONDS_MAX, 0)
        while True:
            before = probe.machine_seconds()
            subjects.flush_disk()
            time.sleep(QUIET_SECONDS)
            if probe.machine_seconds() - before < QUIET_SHARE * QUIET_SECONDS or time.monotonic() > deadline:
                return

    @contextlib.contextmanager
    def attempt(self, what: str) -> typing.Iterator[None]:
        """Logs and records a failed measurement. The other measurements continue."""
        try:
            yield
        except Exception as failure:  # one failure must not end hours of other measurements
            self.say(f"{what} failed: {failure}")
            self.failures.append(f"{what}: {failure!r}")
            traceback.print_exception(failure, file=self.log)

    def create(self, subject: subjects.Subject, topic: str, partitions: int, klass: str, seconds: float = 60, count: int | None = None) -> None:
        """Creates a topic of this class, or `count` topics with numbered names.

        Waits until each partition reports its end offset, because Kafka lists leaders before they
        serve requests.
        """
        self.clients.create(subject.address, topic, partitions, subject.topic_settings(klass), seconds, count, subject.setup.brokers)
        if subject.setup.brokers > 1:  # no single broker knows all ends, so records are written instead
            self.clients.run(subject.address, topic, clients.Shape(partitions, producers=1, rate=2000, warmup=0, duration=0.1, keyed=True))
        elif subject.name != "null":  # the null broker is ready when it answers
            for name in [topic] if count is None else [f"{topic}-{number}" for number in range(count)]:
                wire.wait_for_ends(subject.address, name, partitions, seconds)

    def delete(self, subject: subjects.Subject, topic: str) -> None:
        """Deletes a topic to free its disk space, because a ramp may write more than the disk
        holds. By default, Kafka frees the space a minute later.
        """
        with self.clients.child(self.programs.ailurus, "topic", "delete", topic, "--yes", "--bootstrap", subject.address) as child:
            child.finish(60)

    def warm_with_bytes(self, subject: subjects.Subject, klass: str) -> None:
        """Produces and consumes `--warm-gb`. If the consumer fails, the subject is still measured."""
        records = int(self.options.warm_gb * 1e9 / clients.RECORD_BYTES)
        for _ in range((WARM_REPEATS_KAFKA if subject.name == "kafka" else 1) if records else 0):
            with self.topic(subject, klass, WARM_PARTITIONS) as topic, self.attempt(f"warm-up of {subject.name}"):
                self.clients.pass_through(subject.address, topic, WARM_PARTITIONS, records)

    def keep(self, workload: str, subject: subjects.Subject, klass: str, case: str, repeat: int, numbers: Row) -> None:
        """Prints a row and stores it at once, so that later failures do not lose it."""
        head = {"subject": subject.name, "class": klass, "setup": subject.setup.name, "case": case, "repeat": repeat}
        self.say(f"{workload} {repeat + 1}/{self.options.repeats} {subject.name} {klass} {case}: {spoken(numbers)}")
        kept = {key: value for key, value in numbers.items() if not key.startswith(SAID)}
        row = {**head, **subject.memory(), **kept}
        self.rows.setdefault(workload, []).append(row)
        print(json.dumps({"workload": workload, **row}, separators=(",", ":")), file=self.journal, flush=True)


#: A function that measures one subject in one class and one repeat, and keeps the rows.
Once = typing.Callable[[subjects.Subject, str, int], None]
#: A function that warms a subject up with topics of a class.
Warm = typing.Callable[[subjects.Subject, str], None]


class Window:
    """Observes a subject at the beginning and at the end of a window.

    The CPU time of the subject's processes counts from `begin` to `end`. The machine's counts until
    `close`, so that it includes the kernel's write-back of the page cache. The machine's time
    *without load* leaves out all other programs: it is that of the subject and of kernel threads.
    """

    def __init__(self, subject: subjects.Subject):
        self.subject = subject
        self.before: dict[str, float] = {}
        self.first: probe.Look | None = None
        self.last: probe.Look | None = None
        self.after: dict[str, float] = {}
        self.machine_before = 0.0
        self.kernel_before: dict[int, float] | None = None

    def begin(self) -> None:
        for pid in self.subject.pids:
            probe.forget_peak(pid)
        self.before = self.subject.counters()
        self.first = probe.look(*self.subject.pids)
        self.machine_before, self.kernel_before = probe.machine_seconds(), probe.kernel_threads()

    def end(self) -> None:
        self.last = probe.look(*self.subject.pids)
        self.after = self.subject.counters()

    def end_after_tail(self) -> None:
        """Ends the window after `TAIL_SECONDS`. The page cache is written back meanwhile."""
        end = time.monotonic() + TAIL_SECONDS
        subjects.flush_disk()
        time.sleep(max(0, end - time.monotonic()))
        self.end()

    def close(self) -> Row:
        """Writes the page cache back. Returns the subject's memory, and the differences in /proc
        and, for Ailurus, in /metrics during the window.
        """
        if self.first is None or self.last is None:
            raise tools.Failed("the load did not say where its window begins and ends")
        subjects.flush_disk()
        found = probe.difference(self.first, self.last, set(self.subject.setup.load_cpus))
        found |= {"machine_cpu_seconds": round(probe.machine_seconds() - self.machine_before, 4), **self.subject.memory()}
        if self.kernel_before is not None:
            own = sum(map(probe.cpu_seconds, self.subject.pids)) - self.first.cpu_seconds
            found["without_load_cpu_seconds"] = round(own + probe.seconds_between(self.kernel_before, probe.kernel_threads()), 4)
        for key, counter in COUNTERS.items():
            if counter in self.after:
                found[key] = self.after[counter] - self.before.get(counter, 0)
        if "flushes" in found:
            found["flushes_per_s"] = round(found["flushes"] / found["seconds"], 1)
        return found


#: Counters of Ailurus that rows contain: the name in the row, and the name of the metric.
COUNTERS = {
    "flushes": "ailurus_journal_flushes_total",
    "commits": "ailurus_journal_commits_total",
    "crossings": "ailurus_crossings_total",
    "requests": "kafka_network_requestmetrics_requests_total",
    "parks": "ailurus_parks_total",
    "journal_bytes": "ailurus_journal_bytes_total",
    "drained_bytes": "ailurus_drained_bytes_total",
}


def loaded(bench: Bench, subject: subjects.Subject, topic: str, shape: clients.Shape) -> Row:
    """Runs ailurus-load on a topic, and returns the values of its window."""
    window = Window(subject)
    report = bench.clients.run(subject.address, topic, shape, window.begin, window.end)
    found = window.close()
    return {**found, **flat(report), **costs(found, report["bytes_per_second_in"] * report["seconds"])}


#: The three CPU times of a window.
CPU_TIMES = ("cpu_seconds", "without_load_cpu_seconds", "machine_cpu_seconds")
#: These times per GB, with their titles for the tables of workloads.
COST_COLUMNS = {"cpu_s_per_gb": "broker CPU s/GB", "without_load_s_per_gb": "machine without load", "machine_s_per_gb": "machine"}
MEMORY_COLUMNS = {"peak_resident_mib": "peak RSS MiB", "page_cache_mib": "page cache MiB"}


def costs(found: Row, bytes_in: float) -> Row:
    """Returns the CPU times for each GB that was produced in the window, and consumed if there were
    consumers.
    """
    return cpu_per(found, bytes_in / 1e9, COST_COLUMNS) if bytes_in else {}


def cpu_per(found: Row, divisor: float, names: typing.Iterable[str]) -> Row:
    """Returns the `CPU_TIMES` of a window, divided by `divisor`, under these names."""
    return {name: round(found[key] / divisor, 4) for key, name in zip(CPU_TIMES, names) if key in found}


def flat(report: Row) -> Row:
    """Returns the values in a report of ailurus-load that rows contain."""
    numbers = {key: report[key] for key in ("produced", "acknowledged", "consumed", "errors", "lost", "rejected_responses")}
    numbers["window_unix_ms"] = report["window_unix_ms"]
    numbers["mb_per_s_in"] = round(report["bytes_per_second_in"] / MB, 3)
    numbers["mb_per_s_out"] = round(report["bytes_per_second_out"] / MB, 3)
    for kind, key in (("publish", "publish_us"), ("e2e", "end_to_end_us")):
        if report.get(key) and report[key].get("count"):
            for quantile in ("p50", "p90", "p99", "p999", "max"):
                numbers[f"{kind}_{quantile}_ms"] = round(report[key][quantile] / 1000, 3)
    if report.get("error_kinds"):
        numbers["error_kinds"] = report["error_kinds"]
    return numbers


def spoken(numbers: Row) -> str:
    """Returns the most important numbers as text, to be printed during the run."""
    wanted = {
        "mb_per_s_in": "{:.1f} MB/s in",
        "mb_per_s_out": "{:.1f} MB/s out",
        "on_disk_mb_per_s": "{:.1f} MB/s on disk",
        "disk_bytes_per_byte": "{:.2f} bytes written per byte",
        "disk_writes_per_s": "{} writes/s",
        "publish_p99_ms": "publish p99 {:.2f} ms",
        "e2e_p99_ms": "e2e p99 {:.2f} ms",
        "cpu_s_per_gb": "{:.2f} CPU s/GB",
        "without_load_s_per_gb": "{:.2f} with kernel threads",
        "peak_resident_mib": "{} MiB",
        "load_busy": "load {:.0%} busy",
        "rejected_responses": "{} responses rejected",
        "lost": "{} lost",
        "errors": "{} errors",
    }
    hidden = {key for key in ("lost", "errors", "rejected_responses", "mb_per_s_out", "load_busy") if not numbers.get(key)}
    shown = [text.format(numbers[key]) for key, text in wanted.items() if key in numbers and key not in hidden]
    rest = {key: value for key, value in numbers.items() if key.startswith(SAID)}
    return ", ".join([*shown, *(f"{key.removeprefix(SAID).replace('_', ' ')} {value}" for key, value in rest.items())])


def of(rows: list[Row], **wanted: typing.Any) -> list[Row]:
    """Returns the rows with these values."""
    return [row for row in rows if all(row.get(key) == value for key, value in wanted.items())]


def records_per_second(mb_per_second: float, size: int = clients.RECORD_BYTES) -> float:
    return mb_per_second * MB / size

