"""The procedures that delete records, and those that bring deleted or damaged ones back."""

import pathlib
import time

from driver import observe
from driver.checks import require
from tiered.ledger import TOPIC, Ledger

from .sites import SWEEPS_SECONDS, Site, Stage, require_says

DAMAGE, ERASURE, RESTORE = "damage.md", "erasure.md", "restore.md"
#: With the least memory, a record of this size fills a block, and so gets an object of its own.
LARGE_BYTES, LARGE_RECORDS = 140_000, 3


def erasure(stage: Stage) -> None:
    """Trimmed records and a deleted topic leave the disk and the bucket, and other records stay."""
    site, ledger = stage.filled(1, {"log.remote.delete.delay.ms": "3600000"})
    site.create("customers")
    site.follow(ERASURE, "ailurus config alter topic customers --set remote.delete.delay.ms=1h", given={"remote.delete.delay.ms=1h": "remote.delete.delay.ms=1s"})
    site.follow(ERASURE, "ailurus config alter topic customers --set file.delete.delay.ms=5000")
    for partition, name in enumerate(["trimmed customer", "deleted customer"]):
        site.ask("produce", "customers", "--partition", partition, stdin=f"{name}\n")
        site.upload()
        require(site.bucket.contains(name.encode()), f"the {name} is not in the bucket")
    site.ask("topic", "trim", "customers", "--partition", 0, "--offset", 1, "--yes")
    _until_erased(site, b"trimmed customer")
    require(site.values("customers") == ["deleted customer"], "the trim has removed another record")
    site.ask("topic", "delete", "customers", "--yes")
    _until_erased(site, b"deleted customer")
    site.check_whole(ledger)


def _until_erased(site: Site, value: bytes) -> None:
    observe.until(f"{value!r} has left the bucket", lambda: not site.bucket.contains(value), interval=0.5)
    observe.until(f"{value!r} has left the disk", lambda: not any(_has(file, value) for file in site.data().rglob("*")), interval=0.5)


def _has(file: pathlib.Path, value: bytes) -> bool:
    try:
        return file.is_file() and value in file.read_bytes()
    except FileNotFoundError:  # the broker deletes files meanwhile
        return False


def undelete(stage: Stage) -> None:
    """A topic is deleted by mistake, and is restored within its delay."""
    site, ledger = stage.filled(3, {"log.remote.delete.delay.ms": "3600000"})
    site.ask("topic", "delete", TOPIC, "--yes")
    time.sleep(SWEEPS_SECONDS)
    plan = site.follow(RESTORE, "ailurus storage restore --dry-run")
    require([it["topic"] for it in plan["topics"]] == [TOPIC], f"the plan does not list the deleted topic: {plan}")
    site.follow(RESTORE, "ailurus storage restore orders", "--yes")
    site.check_whole(ledger)


def object_put_back(stage: Stage) -> None:
    """An object is deleted by mistake, and is put back from a copy."""
    require_says(DAMAGE, "Put the object back")
    site, ledger, name = _with_own_object(stage)
    content = site.bucket.get(name)
    site.bucket.delete(name)
    site.until_ends_with(1, "storage", "verify", saying=name)
    site.until_ends_with(1, "cluster", "health", saying="damaged")
    site.bucket.put(name, content or b"")
    site.follow(DAMAGE, "ailurus storage verify TOPIC", given={"TOPIC": "large"})
    require(len(site.values("large")) == LARGE_RECORDS, "records are missing although their object is back")
    site.check_whole(ledger)


def object_given_up(stage: Stage) -> None:
    """The records of a lost object are skipped, and those before and after it stay."""
    site, ledger, name = _with_own_object(stage)
    site.bucket.delete(name)
    site.until_ends_with(1, "storage", "verify", saying=name)
    site.until_ends_with(1, "cluster", "health", saying="skip-damage")
    site.follow(DAMAGE, "ailurus topic skip-damage TOPIC", "--yes", given={"TOPIC": "large"})
    site.check_whole(ledger)
    left = [value[0] for value in site.values("large")]
    require(left == ["0", "2"], f"the records {left} are left instead of the first and the last one")


def _with_own_object(stage: Stage) -> tuple[Site, Ledger, str]:
    """Adds the topic `large`, whose records are only in one object each. Also returns the second object."""
    site, ledger = stage.filled(1, {"remote.storage.memory.bytes": str(4 << 20)})
    site.create("large", {"local.retention.bytes": "0"})  # a limit of one byte may keep the last segment
    for number in range(LARGE_RECORDS):
        site.ask("produce", "large", "--partition", 0, "--compression", "none", stdin=f"{number}" * LARGE_BYTES)
        site.upload()
    observe.until("the records have left the disk", lambda: site.local_start("large") == LARGE_RECORDS)
    site.stop()  # the cache has no copy after a restart
    site.start()
    site.until_healthy()
    names = [name for name in site.bucket.records() if b"1" * LARGE_BYTES in (site.bucket.get(name) or b"")]
    require(len(names) == 1, f"the second record is in the objects {names}")
    return site, ledger, names[0]


PROCEDURES = [erasure, undelete, object_put_back, object_given_up]
