"""A cluster with a tiered topic, and an operator who types the commands of the manual."""

import contextlib
import json
import pathlib
import shlex
import shutil
import subprocess
import sys
import time
import typing
import urllib.request
from collections.abc import Iterable, Iterator

from driver import brokers, observe, stores, tiering, tools, wire
from driver import cluster as clusters
from driver.checks import NotYet, eventually, require
from tiered.ledger import DEADLINE_SECONDS, PARTITIONS, TOPIC, Ledger

from .buckets import Bucket

#: The manual's name for the topic of the ledger.
EXAMPLE = "orders"
#: Sweeps are frequent and objects do not wait for their deletion, so a wrong deletion shows at once.
SETTINGS = {
    "remote.storage.upload.interval.ms": "300",
    "remote.storage.sweep.interval.ms": "200",
    "log.remote.delete.delay.ms": "0",
    "log.retention.check.interval.ms": "200",
    "transaction.state.log.num.partitions": "1",
    "offsets.topic.num.partitions": "1",
    "auto.create.topics.enable": "false",
    "journal.file.bytes": "1048576",
}
#: The time in which a cluster that wrongly deletes objects has done so, in seconds.
SWEEPS_SECONDS = 3
#: An idempotent producer, and one that aborts every second transaction. See `ledger.WRITERS`.
WRITERS = {"lz4": 0, "zstd": 2}


class Stage:
    """The buckets and the clusters of one procedure."""

    def __init__(self, name: str, program: pathlib.Path, server: stores.Minio, stack: contextlib.ExitStack) -> None:
        self.name, self.program, self._server, self._stack = name, program, server, stack
        self._buckets, self._sites = 0, 0
        self.bucket = self.add_bucket()

    def add_bucket(self) -> Bucket:
        self._buckets += 1
        return Bucket(self._server, f"{self.name}-{self._buckets}")

    def prepare(self, size: int, settings: dict[str, str] | None = None, bucket: Bucket | None = None) -> Site:
        """Returns a cluster with empty directories that is not started."""
        self._sites += 1
        bucket = bucket or self.bucket
        wish = clusters.Wish(f"procedures.{self.name}-{self._sites}", SETTINGS | {"remote.storage.url": bucket.url} | (settings or {}))
        if size == 1:
            cluster = clusters.Cluster([brokers.Ailurus(self.program, wish, 1, sys.stdout)])
        else:
            cluster = clusters.of_ailurus(self.program, wish, ["127.0.0.1"] * size, 1, sys.stdout)
        return self._stack.enter_context(Site(self.program, cluster, bucket))

    def empty(self, size: int, settings: dict[str, str] | None = None, bucket: Bucket | None = None) -> Site:
        """Returns a running cluster without topics."""
        site = self.prepare(size, settings, bucket)
        site.start()
        site.cluster.wait_formed()
        return site

    def filled(self, size: int, settings: dict[str, str] | None = None, replicas: int | None = None) -> tuple[Site, Ledger]:
        """Returns a running cluster whose records are only in the bucket, and their ledger."""
        site = self.empty(size, settings)
        site.create(TOPIC, replicas=replicas or min(size, 3))
        ledger = Ledger(site.cluster.bootstrap, writers={})
        site.fill(ledger)
        return site, ledger


class Site(contextlib.AbstractContextManager["Site"]):
    """A cluster. Its processes end with the `with` block, and its files are kept if that fails."""

    def __init__(self, program: pathlib.Path, cluster: clusters.Cluster, bucket: Bucket) -> None:
        self.program, self.cluster, self.bucket = program, cluster, bucket
        self.brokers = typing.cast(dict[int, brokers.Ailurus], dict(cluster.members))
        # The cluster has only the running brokers, so that clients and checks use no others.
        cluster.members.clear()

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        try:
            if kind is None:
                self.cluster.check_running()
        finally:
            self.kill(*self.cluster.members)
        for broker in self.brokers.values() if kind is None else ():
            shutil.rmtree(broker.folder)

    def data(self, id: int = 1) -> pathlib.Path:
        return self.brokers[id].folder / "data"

    def start(self, *ids: int) -> None:
        """Starts these brokers, or all."""
        self.cluster.members |= {id: self.brokers[id] for id in ids or self.brokers}
        self.cluster.start(ids or self.brokers)

    def stop(self, *ids: int) -> None:
        """Stops these brokers, or all, with SIGTERM."""
        for id in ids or list(self.cluster.members):
            self.cluster.members[id].stop()
            del self.cluster.members[id]

    def kill(self, *ids: int) -> None:
        for id in ids:
            broker = self.cluster.members.pop(id)
            if broker.child is not None:
                broker.kill()

    def lose(self, *ids: int) -> None:
        """Kills these brokers, or all, and deletes their data directories."""
        for id in ids or list(self.cluster.members):
            self.kill(id)
            shutil.rmtree(self.data(id))

    def configure(self, name: str, value: str) -> None:
        """Changes a setting of all brokers for their next start."""
        for broker in self.brokers.values():
            broker.configure(name, value)

    def run(self, *words: object, stdin: str = "") -> subprocess.CompletedProcess[str]:
        """Runs an `ailurus` command. Its output is JSON, unless `words` choose a format."""
        form = () if "-f" in words else ("--format", "json")
        command = [self.program, *words, "--bootstrap", self.cluster.bootstrap, "--profile", "none", *form]
        return subprocess.run(list(map(str, command)), check=False, input=stdin, capture_output=True, text=True, timeout=2 * DEADLINE_SECONDS)

    def ask(self, *words: object, code: int = 0, stdin: str = "") -> typing.Any:
        """Returns the parsed output of a command, which must end with this exit code."""
        ended = self.run(*words, stdin=stdin)
        require(ended.returncode == code, f"`{shlex.join(map(str, words))}` ended with {ended.returncode}: {ended.stderr}{ended.stdout}")
        return json.loads(ended.stdout or "null")

    def follow(self, page: str, command: str, *more: object, code: int = 0, given: dict[str, str] | None = None) -> typing.Any:
        """Runs a command of the manual. `given` replaces its examples, and `more` stands for answers."""
        return self.ask(*typed(page, command, given), *more, code=code)

    def create(self, topic: str, settings: dict[str, str] | None = None, replicas: int = 1) -> None:
        """Creates a tiered topic that keeps everything, and nothing on the disks that is uploaded."""
        configs = [f"--config={name}={value}" for name, value in (tiering.TOPIC_SETTINGS | (settings or {})).items()]
        self.ask("topic", "create", topic, "--partitions", len(PARTITIONS), "--replicas", replicas, *configs)
        self.until_healthy()

    @contextlib.contextmanager
    def writing(self, ledger: Ledger) -> Iterator[None]:
        """Runs new producers before, during and after the `with` block."""
        ledger.settings["bootstrap.servers"] = self.cluster.bootstrap
        ledger.restart_writers(WRITERS)
        try:
            with ledger.writing():
                yield
        finally:
            ledger.writers.clear()

    def fill(self, ledger: Ledger) -> None:
        """Writes records, and waits until all are uploaded and some have left the disks."""
        with self.writing(ledger):
            tiering.until_only_remote(self.cluster, TOPIC, len(PARTITIONS))
        self.upload()

    def upload(self) -> None:
        """Brings all records and their lists into the bucket."""
        self.follow("tiered-storage.md", "ailurus storage upload")

    def until_sound(self) -> None:
        """Waits until `storage verify` finds no problem."""
        self.until_ends_with(0, "storage", "verify")

    def until_healthy(self) -> None:
        self.until_ends_with(0, "cluster", "health")

    def until_ends_with(self, code: int, *words: str, saying: str = "") -> None:
        """Repeats a command until it ends with this exit code, and has printed `saying`."""

        def check() -> None:
            if (ended := self.run(*words)).returncode != code or saying not in ended.stdout + ended.stderr:
                self.cluster.check_running()
                raise NotYet(f"`{' '.join(words)}` still ends with {ended.returncode}: {ended.stderr}{ended.stdout}")

        eventually(check, DEADLINE_SECONDS, 0.2)

    def until_probe(self, id: int, path: str) -> None:
        """Waits until a broker's admin port answers with the status 200."""

        def succeeds() -> bool:
            with contextlib.suppress(OSError), urllib.request.urlopen(f"http://127.0.0.1:{self.brokers[id].admin_port}{path}", timeout=5):
                return True
            return False

        observe.until(f"{path} of broker {id} succeeds", succeeds)

    def local_start(self, topic: str) -> int | None:
        """Returns the first offset on the disk, in the first partition of a single broker."""
        with contextlib.closing(wire.Client(self.cluster.address)) as client:
            return client.list_offsets(topic, 1, wire.EARLIEST_LOCAL).get(0)

    def values(self, topic: str) -> list[str]:
        """Returns the values of all records in a topic."""
        ended = self.run("consume", topic, "--exit-at-end", "-f", "%s\\n")
        require(ended.returncode == 0, f"{topic} cannot be read: {ended.stderr}")
        return ended.stdout.splitlines()

    def compare(self, ledger: Ledger, starts: dict[int, int] | None = None) -> None:
        """Fails unless consumers get exactly the records of the ledger."""
        ledger.settings["bootstrap.servers"] = self.cluster.bootstrap
        ledger.check(starts or dict.fromkeys(PARTITIONS, 0))

    def check_whole(self, ledger: Ledger, starts: dict[int, int] | None = None) -> None:
        """Checks that the cluster is healthy, uploads further records, and has all after its sweeps."""
        self.until_healthy()
        self.fill(ledger)
        time.sleep(SWEEPS_SECONDS)
        self.compare(ledger, starts)
        self.until_sound()


def typed(page: str, command: str, given: dict[str, str] | None = None) -> list[str]:
    """Returns the arguments of an `ailurus` command, which must stand on this page of the manual."""
    require_says(page, command)
    replaced = {EXAMPLE: TOPIC} | (given or {})
    return [replaced.get(word, word) for word in shlex.split(command)[1:]]


def require_says(page: str, *texts: str) -> None:
    """Fails if a page of the manual lacks a text on which a procedure relies."""
    content = " ".join((tools.ROOT / "docs" / "operations" / page).read_text().split())
    for text in texts:
        require(text in content, f"{page} does not say `{text}`, so the procedure differs from the manual")


def require_kept(bucket: Bucket, names: Iterable[str]) -> None:
    """Fails if one of these objects is missing after some sweeps."""
    time.sleep(SWEEPS_SECONDS)
    missing = set(names) - bucket.names()
    require(not missing, f"objects were deleted: {sorted(missing)}")
