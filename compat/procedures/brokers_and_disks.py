"""The procedures for the brokers of a cluster: restarts, departures, and lost disks."""

import shutil
import subprocess

from driver import tools
from driver.checks import require
from tiered.ledger import DEADLINE_SECONDS, TOPIC

from .sites import Stage, require_says

LOST_DATA = "lost-data.md"
DECOMMISSIONED = 72


def rolling_restart(stage: Stage) -> None:
    """Each broker restarts under load."""
    require_says("rolling-restart.md", "/safe-to-restart", "/healthz")
    site, ledger = stage.filled(3)
    with site.writing(ledger):
        for id in site.brokers:
            site.until_probe(id, "/safe-to-restart")
            site.stop(id)
            site.start(id)
            site.until_probe(id, "/healthz")
    site.check_whole(ledger)


def decommission(stage: Stage) -> None:
    """One of four brokers is drained, resumed and decommissioned under load."""
    site, ledger = stage.filled(4)
    with site.writing(ledger):
        site.follow("balancing.md", "ailurus cluster drain 2")
        site.follow("balancing.md", "ailurus cluster resume 2")
        site.follow("balancing.md", "ailurus cluster decommission 2 --dry-run")
        site.follow("balancing.md", "ailurus cluster decommission 2", "--yes")
        child = site.brokers[2].child
        require(child and child.wait(DEADLINE_SECONDS) == DECOMMISSIONED, "broker 2 has ended with another exit code")
        site.kill(2)
    site.check_whole(ledger)


def lost_disk(stage: Stage) -> None:
    """One of three brokers starts with an empty directory, under load."""
    site, ledger = stage.filled(3)
    with site.writing(ledger):
        site.lose(2)
        site.start(2)
        site.until_healthy()
    site.check_whole(ledger)


def lost_only_replica(stage: Stage) -> None:
    """A broker with the only replica of a partition starts with an empty directory."""
    site, ledger = stage.filled(3, replicas=1)
    lost = site.ask("partition", "list", TOPIC)[0]["replicas"][0]
    site.lose(lost)
    site.start(lost)
    site.check_whole(ledger)


def lost_majority(stage: Stage) -> None:
    """Partitions with two replicas lose one for good, and are recovered."""
    site, ledger = stage.filled(3, replicas=2)
    site.until_healthy()
    partitions = [it["partition"] for it in site.ask("partition", "list", TOPIC) if 3 in it["replicas"]]
    require(partitions, "broker 3 has no replica")
    site.lose(3)
    for partition in partitions:
        site.until_ends_with(0, "partition", "recover", f"{TOPIC}:{partition}", "--dry-run")
    site.follow(LOST_DATA, "ailurus partition recover --dry-run")
    for partition in partitions:
        site.follow(LOST_DATA, "ailurus partition recover orders:3", "--yes", given={"orders:3": f"{TOPIC}:{partition}"})
    site.compare(ledger)
    site.start(3)
    site.check_whole(ledger)


def rescue(stage: Stage) -> None:
    """Two of three brokers lose their disks, and the third one is rescued."""
    require_says(LOST_DATA, "--rescue")
    site, ledger = stage.filled(3)
    site.until_healthy()
    site.lose(2, 3)
    site.stop(1)
    shutil.copytree(site.data(1), site.brokers[1].folder / "copy")
    for flag in ("--dry-run", "--yes"):
        command = [*site.brokers[1].command(), "--rescue", flag]
        ended = subprocess.run(command, check=False, input="", capture_output=True, text=True, timeout=DEADLINE_SECONDS)
        if ended.returncode != 0:
            raise tools.Failed(f"the rescue with {flag} ended with {ended.returncode}: {ended.stderr}")
    site.start(1)
    site.start(2, 3)
    site.check_whole(ledger)


PROCEDURES = [rolling_restart, decommission, lost_disk, lost_only_replica, lost_majority, rescue]
