"""The procedures with copies of data directories, and of topics."""

import json
import pathlib
import shutil

from driver import tools
from driver.checks import require
from tiered.ledger import PARTITIONS, TOPIC

from .sites import Site, Stage, require_kept, require_says, typed

BACKUP, TIERED_STORAGE = "backup.md", "tiered-storage.md"


def _back_up(site: Site) -> dict[int, pathlib.Path]:
    """Stops all brokers, packs their directories, and starts them again."""
    archives = {id: broker.folder / "backup.tar" for id, broker in site.brokers.items()}
    site.stop()
    for id, archive in archives.items():
        tools.output("tar", "--create", "--file", archive, "--directory", site.data(id).parent, "data")
    site.start()
    site.until_healthy()
    return archives


def _put_back(site: Site, archives: dict[int, pathlib.Path]) -> None:
    """Replaces the directories of stopped brokers, and starts them."""
    for id, archive in archives.items():
        shutil.move(site.data(id), site.data(id).with_suffix(".old"))
        tools.output("tar", "--extract", "--file", archive, "--directory", site.data(id).parent)
        tools.output("sync", "--file-system", site.data(id))
    site.start()


def backup_of_a_broker(stage: Stage) -> None:
    """The backup of a single broker is put back after further uploads."""
    _continue_from_the_store(stage, 1)


def backup_of_a_cluster(stage: Stage) -> None:
    """The backups of three brokers are put back after further uploads."""
    _continue_from_the_store(stage, 3)


def _continue_from_the_store(stage: Stage, size: int) -> None:
    require_says(BACKUP, "tar --create", "tar --extract", "sync --file-system", "(tiered-storage.md#continue-from-a-store-that-is-ahead)")
    site, ledger = stage.filled(size)
    archives = _back_up(site)
    site.fill(ledger)
    site.create("later")
    site.ask("produce", "later", stdin="after the backup\n")
    site.upload()
    site.stop()
    objects = site.bucket.records()
    _put_back(site, archives)
    site.until_ends_with(1, "cluster", "health", saying="storage restore")
    require_kept(site.bucket, objects)
    first = site.run(*typed(TIERED_STORAGE, "ailurus storage restore"), "--yes", "--force")
    outdated = [it["topic"] for it in json.loads(first.stdout or "{}").get("topics", []) if it["error"]]
    require(outdated == [TOPIC], f"the restore does not name the topic of which the store has a later state: {first}")
    site.ask("topic", "delete", TOPIC, "--yes")
    site.follow(TIERED_STORAGE, "ailurus storage restore", "--yes")
    site.follow(TIERED_STORAGE, "ailurus storage restore --finish", "--yes")
    site.check_whole(ledger)
    require(site.values("later") == ["after the backup"], "the topic that the backup lacks has lost its record")


def trial_of_a_backup(stage: Stage) -> None:
    """A second broker starts with a backup while the first one runs: without a store, and read-only."""
    require_says(BACKUP, "Give it neither `remote.storage.url` nor `iceberg.storage.url`, or add `--set remote.storage.read.only=true`")
    site, ledger = stage.filled(1)
    (archive,) = _back_up(site).values()
    for is_read_only in (False, True):
        trial = stage.prepare(1, {"remote.storage.read.only": "true"} if is_read_only else {})
        if not is_read_only:
            del trial.brokers[1].settings["remote.storage.url"]
        tools.output("tar", "--extract", "--file", archive, "--directory", trial.data().parent)
        trial.start()
        require([it["topic"] for it in trial.ask("topic", "list")] == [TOPIC], "the backup lacks the topic")
        site.check_whole(ledger)
        trial.stop()
    site.until_healthy()


def copy_of_a_topic(stage: Stage) -> None:
    """A topic is copied through the broker, as JSON."""
    site, ledger = stage.filled(1)
    consume = "ailurus consume orders --isolation read_committed --exit-at-end -f json"
    file = site.brokers[1].folder / "orders.json"
    file.write_text(site.run(*typed(BACKUP, consume)).stdout)
    site.follow(BACKUP, "ailurus topic create copy --partitions 12", given={"12": str(len(PARTITIONS))})
    ended = site.run(*typed(BACKUP, "ailurus produce copy -f json --file orders.json", {"orders.json": str(file)}))
    require(ended.returncode == 0, f"the copy was not written: {ended.stderr}")
    copied = [json.loads(line) for line in site.run(*typed(BACKUP, consume, {"orders": "copy"})).stdout.splitlines()]
    for partition in PARTITIONS:
        expected = [(it.key, it.timestamp) for it in ledger.records(partition) if it.key not in ledger.aborted]
        found = [(it["key"], it["timestamp"]) for it in copied if it["partition"] == partition]
        require(found == expected, f"the copy of {TOPIC}:{partition} has {found} instead of {expected}")


PROCEDURES = [backup_of_a_broker, backup_of_a_cluster, trial_of_a_backup, copy_of_a_topic]
