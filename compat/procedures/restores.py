"""The procedures that give a bucket to another cluster, or a cluster another bucket."""

import copy
import datetime
import json
import time

from driver.checks import require
from tiered.ledger import TOPIC

from .sites import Stage, require_kept, require_says

RESTORE, TIERED_STORAGE = "restore.md", "tiered-storage.md"


def restore(stage: Stage) -> None:
    """All disks are lost, and an empty cluster is restored without force."""
    site, ledger = stage.filled(3)
    site.lose()
    new = stage.empty(3)
    new.until_ends_with(0, "storage", "restore", "--dry-run")
    new.follow(RESTORE, "ailurus storage restore --dry-run")
    new.follow(RESTORE, "ailurus storage restore", "--yes")
    new.follow(RESTORE, "ailurus storage verify")
    new.check_whole(ledger)


def restore_to_a_time(stage: Stage) -> None:
    """One topic is restored to a time, another one whole, and the restore is finished."""
    site, ledger = stage.filled(1)
    site.create("payments")
    site.ask("produce", "payments", "--partition", 0, stdin="paid\n")
    time.sleep(0.3)  # the timestamps of the ledger lie up to 200 ms in the past
    moment = datetime.datetime.now(datetime.UTC)
    earlier = copy.deepcopy(ledger)
    time.sleep(0.3)
    site.fill(ledger)
    site.lose()
    new = stage.empty(1)
    when = {"2026-01-31T12:00:00Z": moment.isoformat(timespec="milliseconds").replace("+00:00", "Z")}
    new.follow(RESTORE, "ailurus storage restore orders --to 2026-01-31T12:00:00Z", "--yes", "--force", given=when)
    new.follow(RESTORE, "ailurus storage restore payments", "--yes")
    new.follow(RESTORE, "ailurus storage restore --finish", "--yes")
    new.check_whole(earlier)
    require(new.values("payments") == ["paid"], "the second topic has lost its record")


def another_bucket(stage: Stage) -> None:
    """A stopped cluster moves to a copy of its bucket, and the first bucket is emptied."""
    require_says(TIERED_STORAGE, "To move to another bucket, stop all brokers, copy all objects")
    site, ledger = stage.filled(3)
    site.stop()
    target = stage.add_bucket()
    require(site.bucket.copy(site.bucket.names(), target), "an object of the stopped cluster has disappeared")
    for name in site.bucket.names():
        site.bucket.delete(name)
    site.configure("remote.storage.url", target.url)
    site.start()
    site.check_whole(ledger)
    require(not site.bucket.names(), "the cluster has written to its former bucket")


def restore_without_manifests(stage: Stage) -> None:
    """All disks and all manifests are lost, and the lists are rebuilt from the objects."""
    site, ledger = stage.filled(1)
    site.lose()
    for name in site.bucket.names("manifests"):
        site.bucket.delete(name)
    new = stage.empty(1)
    plan = json.loads(new.run("storage", "restore", "--dry-run").stdout)
    (name,) = [it["topic"] for it in plan["topics"]]
    require_says(RESTORE, "`--as NAME`", "`--set NAME=VALUE`")
    new.ask("storage", "restore", name, "--as", TOPIC, "--set", "local.retention.bytes=1", "--set", "segment.bytes=4096", "--yes")
    new.follow(RESTORE, "ailurus storage restore --finish", "--yes")
    new.check_whole(ledger)


def drill(stage: Stage) -> None:
    """A second cluster with read-only credentials serves the topic, while the owner runs on."""
    require_says(RESTORE, "`remote.storage.read.only=true`")
    site, ledger = stage.filled(3, {"log.remote.delete.delay.ms": "3600000"})
    second = stage.prepare(1, {"remote.storage.read.only": "true"})
    second.brokers[1].prefix = ["env", *(f"{name}={value}" for name, value in site.bucket.read_only_credentials().items())]
    second.start()
    second.follow(RESTORE, "ailurus storage restore", "--yes")
    restored = copy.deepcopy(ledger)
    site.check_whole(ledger)
    second.follow(RESTORE, "ailurus storage verify")
    second.compare(restored)
    second.ask("topic", "delete", TOPIC, "--yes")
    second.ask("storage", "restore", TOPIC, "--yes")
    second.compare(ledger)
    site.check_whole(ledger)


def deleted_owner(stage: Stage) -> None:
    """The owner object is deleted by mistake. It is put back, and after a second deletion a restore replaces it."""
    require_says(TIERED_STORAGE, "put the object back, or run `ailurus storage restore`")
    site, ledger = stage.filled(1)
    (owner,) = site.bucket.names("owner")
    content = site.bucket.get(owner) or b""
    site.bucket.delete(owner)
    site.until_ends_with(1, "cluster", "health", saying="storage restore")
    site.bucket.put(owner, content)
    site.check_whole(ledger)
    site.bucket.delete(owner)
    site.until_ends_with(1, "cluster", "health", saying="storage restore")
    site.follow(TIERED_STORAGE, "ailurus storage restore", "--yes", "--force")
    site.follow(TIERED_STORAGE, "ailurus storage restore --finish", "--yes")
    site.check_whole(ledger)


def bucket_without_owner(stage: Stage) -> None:
    """A new cluster tiers a topic into a bucket whose owner is gone. It deletes nothing, and restores."""
    site, ledger = stage.filled(1)
    site.lose()
    for name in site.bucket.names("owner"):
        site.bucket.delete(name)
    objects = site.bucket.names()
    new = stage.empty(1)
    new.ask("topic", "create", "new", "--config", "remote.storage.enable=true")
    new.ask("produce", "new", stdin="of the new cluster\n")
    new.until_ends_with(1, "cluster", "health", saying="storage restore")
    require_kept(new.bucket, objects)
    require(new.bucket.names() == objects, "the new cluster has written to the bucket")
    restored = new.follow(RESTORE, "ailurus storage restore", "--yes", "--force")
    if not restored["finished"]:
        new.follow(RESTORE, "ailurus storage restore --finish", "--yes")
    new.check_whole(ledger)
    require(new.values("new") == ["of the new cluster"], "the new cluster has lost its own record")


PROCEDURES = [restore, restore_to_a_time, restore_without_manifests, drill, another_bucket, deleted_owner, bucket_without_owner]
