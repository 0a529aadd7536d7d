"""The clients during an upgrade: the workers of compat/torn, a probe, and a share group."""

import contextlib
import dataclasses
import functools
import itertools
import json
import re
import threading
import time
import typing
from collections.abc import Iterator

import confluent_kafka as kafka  # type: ignore[import-not-found]
import outcome
from driver import observe, tiering, tools
from history import Outcome, violations
from torn import Rounds
from workers import JOBS, PARTITIONS, Workers

from .fleet import Fleet
from .forgotten import ForgottenTopics

#: The jobs for a cluster with brokers of the previous release. There, a copier of librdkafka can
#: block for ever when its group's coordinator restarts (docs/operations/clients.md).
COMPATIBLE_JOBS = [dataclasses.replace(job, client="franz") if job.role == "copier" else job for job in JOBS]
#: Time limits within which no restart disturbs a client. Nothing delays requests here, so
#: producers need no new epoch after a slow one.
SESSION_MS = 12_000
PATIENT_JOBS = [
    dataclasses.replace(job, keeps_epoch=True, request_ms=8000, session_ms=SESSION_MS, transaction_ms=15_000)
    for job in COMPATIBLE_JOBS
]
#: The copier that joins once all brokers run the tested program.
LATE_JOB = dataclasses.replace(next(job for job in PATIENT_JOBS if job.group == "classic"), client="librdkafka", protocol=1)
#: Matches the lines in which a worker reports an error of its client. The others are the clients'
#: own logs.
WORKER_ERROR = re.compile(r"^\S+#\d+ \d{4}/\d\d/\d\d .*", re.MULTILINE)
#: franz-go keeps the leader epoch of the last record that it has returned, while its offset also
#: passes markers and aborted records. If those have a later epoch, it reports them as lost at the
#: next change of the leader. Such a report is an error only if it covers a committed record.
LOSS_REPORT = re.compile(r"topic (\w+) partition (\d+) lost records; the client consumed to offset (\d+) .* reset to offset (\d+)")
PROBE_TOPIC, SHARE_GROUP = "probe", "share"
#: The time between two records of the probe for one partition, and so the precision of its figure.
PROBE_INTERVAL_SECONDS = 0.02

#: A partition and an offset.
Position = tuple[int, int]


class Background(contextlib.AbstractContextManager["Background"]):
    """A client in a thread, for the duration of a `with` block."""

    def __init__(self) -> None:
        self.errors: list[str] = []
        self._is_stopping = False
        self._thread = threading.Thread(target=self._guard, daemon=True)

    def __enter__(self) -> typing.Self:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def stop(self) -> None:
        self._is_stopping = True
        self._thread.join()

    def _guard(self) -> None:
        try:
            self._run()
        except kafka.KafkaException as error:
            self.errors.append(f"{type(self).__name__} ended with {error}")

    def _run(self) -> None:
        raise NotImplementedError


class Probe(Background):
    """A producer that measures interruptions, with the client settings of `bench/cluster rolling`.

    Each partition has at most one record under way. Otherwise a slow machine would build up a
    backlog, which would look like an interruption.
    """

    def __init__(self, bootstrap: str):
        super().__init__()
        self.acknowledged: dict[Position, bytes] = {}
        #: For each record, the seconds from its sending until its acknowledgement.
        self.waits: list[float] = []
        self._busy_partitions: set[int] = set()
        # Short pauses, so that the figure is that of the brokers and not of the client's backoff.
        pauses = {"retry.backoff.ms": 10, "retry.backoff.max.ms": 100, "reconnect.backoff.max.ms": 100}
        pauses |= {"topic.metadata.refresh.interval.ms": 100, "metadata.max.age.ms": 900_000, "linger.ms": 1}
        self._producer = kafka.Producer({"bootstrap.servers": bootstrap, "log_level": 0, **pauses})

    def _run(self) -> None:
        numbers = itertools.count()
        while not self._is_stopping:
            now = time.monotonic()
            for partition in set(range(PARTITIONS)) - self._busy_partitions:
                self._busy_partitions.add(partition)
                note = functools.partial(self._note, now)
                self._producer.produce(PROBE_TOPIC, str(next(numbers)), partition=partition, on_delivery=note)
            while (left_seconds := now + PROBE_INTERVAL_SECONDS - time.monotonic()) > 0:
                self._producer.poll(max(left_seconds, 0.001))
        if left := self._producer.flush(30):
            self.errors.append(f"{left} records of the probe were never acknowledged")

    def _note(self, sent: float, error: object, record: typing.Any) -> None:
        self.waits.append(time.monotonic() - sent)
        self._busy_partitions.discard(record.partition())
        if error:
            self.errors.append(f"the probe got {error}")
        else:
            self.acknowledged[record.partition(), record.offset()] = record.value()


class ShareMember(Background):
    """A member of a share group that reads the probe's topic."""

    def __init__(self, bootstrap: str):
        super().__init__()
        self.received: dict[Position, bytes] = {}
        #: Records that arrived again after a broker had confirmed their acknowledgement.
        self.repeated: list[Position] = []
        self._confirmed: set[Position] = set()
        self._settings = {"bootstrap.servers": bootstrap, "group.id": SHARE_GROUP, "log_level": 0, "reconnect.backoff.max.ms": 1000}

    def _run(self) -> None:
        with kafka.ShareConsumer(self._settings) as consumer:
            consumer.subscribe([PROBE_TOPIC])
            while not self._is_stopping:
                positions = list(self._receive(consumer))
                # An acknowledgement fails if the leader has changed. Its records then arrive again.
                confirmed = {place.partition for place, error in consumer.commit_sync(10.0).items() if error is None}
                self._confirmed.update(position for position in positions if position[0] in confirmed)
                time.sleep(0.1)

    def _receive(self, consumer: typing.Any) -> Iterator[Position]:
        for record in consumer.poll(0.2):
            if record.error():
                self.errors.append(f"the share group got {record.error()}")
                continue
            position = record.partition(), record.offset()
            if position in self._confirmed:
                self.repeated.append(position)
            self.received[position] = record.value()
            yield position


class Traffic:
    """All clients, with the checks of what they have seen."""

    def __init__(self, fleet: Fleet, clients: contextlib.ExitStack):
        """Creates the topics and starts the clients, which end with `clients`."""
        self._fleet, cluster = fleet, fleet.cluster
        for topic in (*outcome.TOPICS, PROBE_TOPIC):
            observe.create(cluster, topic, PARTITIONS, tiering.TOPIC_SETTINGS)
        fleet.ask("config", "alter", "group", SHARE_GROUP, "--set", "share.auto.offset.reset=earliest")
        routes = {member.address: member.address for member in cluster.members.values()}
        self._workers = clients.enter_context(contextlib.closing(Workers(fleet.name, routes, has_proxy=False)))
        for job in PATIENT_JOBS:
            self._workers.start(job)
        self._rounds = Rounds(cluster, self._workers)
        self._probe, self._member = Probe(cluster.bootstrap), ShareMember(cluster.bootstrap)
        clients.enter_context(self._probe)
        clients.enter_context(self._member)

    def add_librdkafka_copier(self) -> None:
        """Starts a copier of librdkafka, and waits until it has committed."""
        self._workers.start(LATE_JOB)
        self._rounds.producers.append(LATE_JOB)
        self._rounds.until_progress()

    @contextlib.contextmanager
    def measure(self, interruptions: list[float]) -> Iterator[None]:
        """Appends the longest wait of a partition during the `with` block, in seconds."""
        first = len(self._probe.waits)
        yield
        self._fleet.until("the probe writes", lambda: len(self._probe.waits) > first)
        interruptions.append(max(self._probe.waits[first:]))

    def until_progress(self) -> None:
        """Waits until each producer has committed, and the consumers have caught up."""
        self._rounds.until_progress()
        self._until_shared()

    def check_store(self, forgotten: ForgottenTopics) -> None:
        """Waits until the probe's records so far are only in the store, and verifies the store."""
        tiering.until_only_remote(self._fleet.cluster, PROBE_TOPIC, PARTITIONS)

        def problems() -> object:
            # The manifests have a new topic only after a while.
            ended = self._fleet.attempt("storage", "verify")
            if ended.code == 0:
                return []
            # `str(ended)` keeps only the end of the output, where a report lists unneeded objects.
            reported = json.loads(ended.output)["problems"] if ended.output else []
            return forgotten.resolve(reported) if reported else str(ended)

        self._fleet.until_equal("the problems of the store", problems, [])

    def errors(self) -> list[str]:
        """Returns the errors that clients have reported to their applications."""
        self._workers.tend()
        logged = [line for line in self._worker_errors() if not LOSS_REPORT.search(line)]
        first_names = {f"{job.name}#{number}" for number, job in enumerate([*PATIENT_JOBS, LATE_JOB])}
        restarted = [f"{name} replaces a worker that ended" for name in self._workers.names.values() if name not in first_names]
        return [*logged, *restarted, *self._probe.errors, *self._member.errors]

    def finish(self) -> int:
        """Ends the producers, checks the history, and returns the number of commits."""
        self._probe.stop()
        self._until_shared()
        if failures := self._probe.errors:
            raise tools.Failed(f"{len(failures)} failures, the first: {failures[0]}")
        self._workers.kill_producers()
        # A new producer with the same id aborts the open transaction long before its timeout.
        for id in {process.id for process in self._workers.history.processes.values()}:
            kafka.Producer({"bootstrap.servers": self._workers.bootstrap, "transactional.id": id, "log_level": 0}).init_transactions(60)
        final = outcome.read(self._workers.bootstrap)
        self._workers.tend()
        if not any(violations(self._workers.history, final)):
            self._rounds.until_read({place: log[-1][0] for place, log in final.logs.items() if log})
        if found := [*violations(self._workers.history, final), *self._losses(final), *self._share_violations()]:
            print(*(violation[:300] for violation in found[:30]), sep="\n")
            raise tools.Failed(f"{len(found)} violations; the history is in {self._workers.path}")
        return self._workers.history.commits.total()

    def _worker_errors(self) -> list[str]:
        return WORKER_ERROR.findall(self._workers.errors.read_text(errors="replace"))

    def _losses(self, final: Outcome) -> Iterator[str]:
        for report in filter(None, map(LOSS_REPORT.search, self._worker_errors())):
            topic, partition, end, start = report.groups()
            if any(int(start) <= offset < int(end) for offset, _ in final.logs[f"{topic}-{partition}"]):
                yield f"truncated log: {report.string}"

    def _until_shared(self) -> None:
        """Waits until the share group has received all records of the probe so far."""
        written = set(self._probe.acknowledged)
        self._fleet.until_equal("records that the share group lacks", lambda: sorted(written - set(self._member.received))[:10], [])

    def _share_violations(self) -> Iterator[str]:
        for (partition, offset), value in self._probe.acknowledged.items():
            if (received := self._member.received[partition, offset]) != value:
                yield f"moved record: {value!r} was acknowledged at {PROBE_TOPIC}-{partition}@{offset}, which has {received!r}"
        for partition, offset in self._member.repeated:
            yield f"lost acknowledgement: the share group received {PROBE_TOPIC}-{partition}@{offset} again"
