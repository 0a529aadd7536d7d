"""Takes the same steps with tiered topics in Apache Kafka and in Ailurus, and compares the answers.

Each broker plays all steps on its own, and notes what it answers. The run fails with a list of all
notes that differ, except those that intended.py accepts. README.md describes the steps.
"""

import concurrent.futures
import itertools
import struct
import sys
import time
import typing
from collections.abc import Callable, Iterator

from admin import servers
from admin.clusters import TOPIC, Target, until
from admin.codec import Message
from driver import brokers, stores, tools, wire
from driver.cluster import Wish
from driver.options import Options
from driver.tools import Failed

from . import intended
from .intended import INVALID_CONFIG, Difference, Offset

COMMON = {"auto.create.topics.enable": "false", "log.retention.check.interval.ms": "100"}
KAFKA = {
    "log.initial.task.delay.ms": "0",
    "remote.log.storage.system.enable": "true",
    "remote.log.storage.manager.class.name": "org.apache.kafka.server.log.remote.storage.LocalTieredStorage",
    "remote.log.metadata.manager.listener.name": "PLAINTEXT",
    "remote.log.manager.task.interval.ms": "200",
    "rlmm.config.remote.log.metadata.topic.num.partitions": "1",
    "rlmm.config.remote.log.metadata.topic.replication.factor": "1",
    "rlmm.config.remote.log.metadata.topic.min.isr": "1",
}
AILURUS = {"remote.storage.upload.interval.ms": "100", "remote.storage.sweep.interval.ms": "300", "log.remote.delete.delay.ms": "0"}

#: The settings of a topic. `None` deletes a setting.
Settings = dict[str, str | None]
ENABLE, PAUSE, DELETE = "remote.storage.enable", "remote.log.copy.disable", "remote.log.delete.on.disable"
PLAIN: Settings = {"retention.ms": "-1", "segment.bytes": str(1 << 20)}
#: Kafka closes a segment whose local retention has passed, so it then uploads all records too.
UPLOADING: Settings = {ENABLE: "true", PAUSE: "false", "local.retention.ms": "1"}
PAUSED: Settings = {PAUSE: "true", "local.retention.ms": "-2"}

REPLICA_NOT_AVAILABLE = 9
MAX_TIMESTAMP = -3
#: The first version of ListOffsets with each special timestamp.
VERSIONS = {wire.LATEST: 1, wire.EARLIEST: 1, MAX_TIMESTAMP: 7, wire.EARLIEST_LOCAL: 8, wire.LATEST_TIERED: 9, wire.EARLIEST_PENDING: 11}
#: The times of the records of a batch, and of the batches of one write, in milliseconds after their
#: base. Neither is sorted. The batches fill two segments and begin a third.
RECORD_TIMES, BATCH_TIMES = (10, 30, 20), (100, 900, 300, 200, 500, 400, 600)
RECORD_BYTES = 100_000
RECORDS = len(RECORD_TIMES) * len(BATCH_TIMES)
#: The base of all timestamps. Kafka keeps records with a time in the future on the disk.
ORIGIN_MS = int(time.time() - 3600) * 1000


class TieredKafka(servers.SmallKafka):
    """Apache Kafka with `LocalTieredStorage`, which keeps its objects in a folder."""

    def __init__(self, out: typing.TextIO) -> None:
        super().__init__(Wish("tiered-oracle-kafka", COMMON | KAFKA), out)
        self.java[-1] += f":{tools.CACHE / 'tiered-oracle'}/*"
        self.configure("rsm.config.dir", str(self.folder / "store"))


class Player:
    """A broker, and its answers so far by the names of the questions."""

    def __init__(self, name: str, address: str) -> None:
        self.target = Target(name, [address])
        self.notes: dict[str, object] = {}

    def create(self, topic: str, settings: Settings, validate_only: bool = False) -> int:
        """Returns the error code of CreateTopics."""
        configs = [{"name": name, "value": value} for name, value in settings.items()]
        entry = {"name": topic, "num_partitions": 1, "replication_factor": 1, "configs": configs}
        return int(self.target.call("CreateTopics", 7, topics=[entry], validate_only=validate_only)["topics"][0]["error_code"])

    def alter(self, topic: str, settings: Settings, validate_only: bool = False, api: str = "IncrementalAlterConfigs") -> int:
        """Returns the error code of a change of settings."""
        configs = [{"name": name, "value": value, "config_operation": int(value is None)} for name, value in settings.items()]
        resource = {"resource_type": TOPIC, "resource_name": topic, "configs": configs}
        return int(self.target.call(api, 1, resources=[resource], validate_only=validate_only)["responses"][0]["error_code"])


class Log:
    """The only partition of a new topic."""

    def __init__(self, player: Player, topic: str, settings: Settings) -> None:
        self.player, self.topic, self.call = player, topic, player.target.call
        self.writes = self.epoch = 0
        self.note("create", player.create(topic, PLAIN | settings))
        self.wait("has a leader", lambda: not self.find(wire.LATEST).error)
        self.epoch = self.find(wire.LATEST).epoch

    def note(self, question: str, answer: object) -> None:
        """Notes an answer that must be the same with both brokers."""
        name = f"{self.topic}: {question}"
        assert name not in self.player.notes, f"{name} is asked twice"
        self.player.notes[name] = answer

    def wait(self, what: str, condition: Callable[[], bool]) -> None:
        """Waits for a condition, and fails after a deadline."""
        try:
            until(f"{self.topic} {what}", condition)
        except Failed as failure:
            offsets = {timestamp: self.find(timestamp).offset for timestamp in VERSIONS}
            raise Failed(f"{self.player.target.name}: {failure}; its offsets are {offsets}") from None

    def write(self) -> None:
        """Appends `RECORDS` records, which are later than all earlier ones."""
        for batch_time in BATCH_TIMES:
            data = [{"index": 0, "records": _batch(ORIGIN_MS + 1000 * self.writes + batch_time)}]
            response = self.call("Produce", 9, acks=-1, timeout_ms=30_000, topic_data=[{"name": self.topic, "partition_data": data}])
            if code := response["responses"][0]["partition_responses"][0]["error_code"]:
                raise Failed(f"{self.player.target.name} refuses records for {self.topic} with the error {code}")
        self.writes += 1

    def configure(self, step: str, settings: Settings) -> None:
        """Changes settings, and waits until the partition has them."""
        self.note(step, self.player.alter(self.topic, settings))
        self.player.target.catch_up()

    def delete_records(self, offset: int) -> None:
        """Sends DeleteRecords."""
        topics = [{"name": self.topic, "partitions": [{"partition_index": 0, "offset": offset}]}]
        self.note(f"DeleteRecords {offset}", self.call("DeleteRecords", 2, topics=topics, timeout_ms=30_000)["topics"][0]["partitions"][0])

    def find(self, timestamp: int, version: int = 11) -> Offset:
        """Sends ListOffsets. Repeats it while Kafka loads the partition's list of objects."""
        topics = [{"name": self.topic, "partitions": [{"partition_index": 0, "timestamp": timestamp}]}]

        def ask() -> Message | None:
            found: Message = self.call("ListOffsets", version, replica_id=-1, topics=topics, timeout_ms=30_000)["topics"][0]["partitions"][0]
            return None if found["error_code"] == REPLICA_NOT_AVAILABLE else found

        found = until(f"{self.player.target.name} answers ListOffsets for {self.topic}", ask)
        epoch = found.get("leader_epoch", -1)
        return Offset(found["error_code"], found["offset"], max(-1, found["timestamp"] - ORIGIN_MS), epoch - self.epoch if epoch >= 0 else -1)

    def wait_only_remote(self) -> None:
        """Waits until all records are in the store, and none is on the disk."""
        end = RECORDS * self.writes
        self.wait("has left the disk", lambda: self.find(wire.LATEST_TIERED).offset + 1 == self.find(wire.EARLIEST_LOCAL).offset == end)

    def look(self, step: str, is_settled: bool = True) -> None:
        """Notes all offsets. Unless `is_settled`, the borders of the tiers depend on the broker, and
        only their relations are noted.
        """
        # A border only moves forwards, so this order keeps the relations true during uploads.
        borders = (wire.EARLIEST_LOCAL, wire.LATEST_TIERED, wire.EARLIEST_PENDING)
        found = {timestamp: self.find(timestamp) for timestamp in (wire.EARLIEST, *borders, wire.LATEST, MAX_TIMESTAMP)}
        for timestamp, answer in found.items():
            self.note(f"{step}: ListOffsets {timestamp}", answer if is_settled or timestamp not in borders else answer._replace(offset=0))
        start, local, last, pending, end, _ = (answer.offset for answer in found.values())
        if not is_settled:
            self.note(f"{step}: -2 <= -4 <= -5 + 1 <= -6 <= -1", start <= local <= last + 1 <= pending <= end)
        times = [1000 * write + batch + record for write in range(self.writes) for batch in (100, 300, 500, 900) for record in (10, 11, 31)]
        self.note(f"{step}: searches", {time: self.find(ORIGIN_MS + time) for time in [0, *times]})
        offsets = sorted({0, max(0, start - 1), start, min(RECORDS, end), max(0, end - 1), end, end + 1})
        self.note(f"{step}: fetches", {offset: self._fetch(offset) for offset in offsets})

    def _fetch(self, offset: int) -> dict[str, object]:
        """Returns the error code, the log start, and the offsets of the first batch."""
        topics = [{"topic": self.topic, "partitions": [{"partition": 0, "fetch_offset": offset, "partition_max_bytes": 1}]}]
        found: Message = {}

        def is_answered() -> bool:
            found.update(self.call("Fetch", 12, max_wait_ms=100, min_bytes=1, topics=topics)["responses"][0]["partitions"][0])
            return bool(found["error_code"] or found["records"] or offset >= found["high_watermark"])

        self.wait(f"answers a fetch of offset {offset}", is_answered)
        if found["error_code"]:
            return {"error": found["error_code"]}
        return {"start": found["log_start_offset"], "batch": wire.offsets(found["records"] or b"")[:1]}


def _batch(base_ms: int) -> bytes:
    """Returns a batch with one record for each of `RECORD_TIMES`."""
    records = b""
    for delta, record_time in enumerate(RECORD_TIMES):
        # The record's length has three bytes. Its attributes and the delta of its time follow.
        plain = wire.record(delta, None, bytes(RECORD_BYTES))
        records += plain[:4] + bytes([2 * record_time]) + plain[5:]
    count = len(RECORD_TIMES)
    tail = struct.pack(">hiqqqhii", 0, count - 1, base_ms, base_ms + max(RECORD_TIMES), -1, -1, -1, count) + records
    head = struct.pack(">ibI", -1, 2, wire.crc32c(tail))
    return struct.pack(">qi", 0, len(head) + len(tail)) + head + tail


def _across_tiers(player: Player, topic: str) -> Log:
    """Returns a paused log with one write only in the store, and one only on the disk."""
    log = Log(player, topic, {})
    # Local retention would close Kafka's segments at random offsets during the write.
    log.write()
    log.configure("turn on", UPLOADING)
    log.wait_only_remote()
    log.configure("pause", PAUSED)
    log.write()
    return log


def upload(player: Player) -> None:
    """Turns tiering on for a topic with records, pauses its uploads, and resumes them."""
    log = Log(player, "upload", {})
    log.look("empty")
    log.write()
    log.look("not tiered")
    log.configure("turn on with a pause", {ENABLE: "true"} | PAUSED)
    log.look("nothing uploaded")
    log.configure("start uploads", UPLOADING)
    log.wait_only_remote()
    log.look("only remote")
    for timestamp, version in VERSIONS.items():
        log.note(f"ListOffsets {timestamp} by version", {it: log.find(timestamp, it) for it in (max(1, version - 1), version)})
    log.note("ListOffsets -7", log.find(-7))
    log.configure("pause", PAUSED)
    log.write()
    log.look("paused")
    log.configure("resume", UPLOADING)
    log.wait_only_remote()
    log.look("resumed")


def keep_local(player: Player) -> None:
    """Uploads records that also stay on the disk. Kafka does not upload the last segment."""
    log = Log(player, "keep-local", {ENABLE: "true"})
    log.look("empty")
    log.write()
    log.wait("has an object", lambda: log.find(wire.LATEST_TIERED).offset >= 0)
    log.look("in both tiers", is_settled=False)
    log.note("ListOffsets -4", log.find(wire.EARLIEST_LOCAL))


def delete_records(player: Player) -> None:
    """Moves the log start through the store, to the border, and through the disk."""
    log = _across_tiers(player, "delete-records")
    for offset in (1, 7, 10, RECORDS, RECORDS + 4, 2, 2 * RECORDS + 1, -1):
        log.delete_records(offset)
        log.look(f"after DeleteRecords {offset}")


def turn_off(player: Player) -> None:
    """Turns tiering off without and with the deletion of objects, and then on again."""
    log = _across_tiers(player, "turn-off")
    log.configure("without deletion", {ENABLE: "false"})
    log.look("refused")
    log.configure("with deletion", {ENABLE: "false", DELETE: "true"})
    log.wait("starts on the disk", lambda: log.find(wire.EARLIEST).offset == RECORDS)
    log.look("off")
    log.configure("turn on with a pause", {ENABLE: "true"})
    log.look("on again")
    log.configure("resume", UPLOADING)
    log.wait_only_remote()
    log.look("uploaded again")


def expire(player: Player) -> None:
    """Lets retention delete all records from the store."""
    log = Log(player, "expire", UPLOADING)
    log.write()
    log.wait_only_remote()
    log.configure("shorten the retention", {"retention.ms": "1"})
    log.wait("has expired", lambda: log.find(wire.EARLIEST).offset == RECORDS)
    log.look("expired")


def _combinations() -> Iterator[Settings]:
    """Yields valid and invalid combinations of the settings that depend on each other."""
    switches: list[Settings] = [{}, {ENABLE: "true"}, {ENABLE: "true", PAUSE: "true"}, {ENABLE: "false"}, {ENABLE: "false", DELETE: "true"}]
    others: list[Settings] = [{}, {PAUSE: "true"}, {DELETE: "true"}]
    others += [{"cleanup.policy": policy} for policy in ("delete", "compact", "compact,delete", "")]
    for unit in ("ms", "bytes"):
        total, local, lag = f"retention.{unit}", f"local.retention.{unit}", f"remote.copy.lag.{unit}"
        others += [{total: one, local: other} for one in ("-1", "0", "1000") for other in ("-3", "-2", "-1", "0", "999", "1000", "1001")]
        others += [{total: "2000", local: one, lag: other} for one in ("-2", "1000") for other in ("-2", "-1", "0", "1000", "1001", "2001")]
    for switch, other in itertools.product(switches, others):
        yield switch | other


def validate(player: Player) -> None:
    """Validates each combination of settings for a new topic, and as a change of existing ones."""
    topics: dict[str, Settings] = {"plain": {}, "compacted": {"cleanup.policy": "compact"}, "tiered": {ENABLE: "true"}, "paused": {ENABLE: "true", PAUSE: "true"}}
    for settings in _combinations():
        player.notes[f"CreateTopics {settings}"] = player.create("new", settings, validate_only=True)
    for topic, initial in topics.items():
        Log(player, topic, initial)
        for api, settings in itertools.product(("AlterConfigs", "IncrementalAlterConfigs"), _combinations()):
            player.notes[f"{topic}: {api} {settings}"] = player.alter(topic, settings, True, api)
        removals: list[Settings] = [{ENABLE: None}, {ENABLE: None, DELETE: "true"}]
        for settings in removals:
            player.notes[f"{topic}: IncrementalAlterConfigs {settings}"] = player.alter(topic, settings, True)


STEPS = {step.__name__: step for step in (validate, upload, keep_local, delete_records, turn_off, expire)}


def play(player: Player, steps: list[str]) -> dict[str, object]:
    """Plays steps with one broker, and returns its answers."""
    for step in steps:
        STEPS[step](player)
    return player.notes


def differences(name: str, kafka: object, ours: object) -> Iterator[Difference]:
    """Yields each part of an answer that differs."""
    if isinstance(kafka, dict) and isinstance(ours, dict) and kafka.keys() == ours.keys():
        for key in kafka:
            yield from differences(f"{name} {key}", kafka[key], ours[key])
    elif kafka != ours:
        yield Difference(name, kafka, ours)


def main(options: Options) -> None:
    steps = options.select(STEPS)
    stores.use_test_credentials()
    store = stores.Folder()
    wish = Wish("tiered-oracle", COMMON | AILURUS | {"remote.storage.url": store.url})
    with (
        stores.started(store),
        brokers.started(TieredKafka(sys.stdout)) as kafka,
        brokers.started(brokers.Ailurus(options.bin, wish, options.shards, sys.stdout)) as ailurus,
        concurrent.futures.ThreadPoolExecutor(2) as pool,
    ):
        players = [Player("Kafka", kafka.address), Player("Ailurus", ailurus.address)]
        theirs, ours = pool.map(lambda player: play(player, steps), players)
    found = [it for name in theirs for it in differences(name, theirs[name], ours[name])]
    if lines := [line for it in found if (line := intended.objection(it, theirs))]:
        raise Failed("\n".join([*lines, f"{len(lines)} answers differ"]))
    refused = sum(answer == INVALID_CONFIG for answer in theirs.values())
    print(f"result: {len(theirs)} answers, of which {refused} refuse settings; {len(found)} documented differences, and no other")
