"""The checks of the format level: what the cluster reports, and what it refuses."""

import functools
import hashlib
import json
import pathlib
import shutil

from driver import tools

from .fleet import Fleet, Program, say

STATUS = ("cluster", "upgrade", "status")
FINALIZE = ("cluster", "upgrade", "finalize", "--yes")
#: Exit codes of commands and of the broker.
REFUSED, OTHER_VERSION = 1, 66


def check_status(fleet: Fleet, current: Program) -> None:
    """Checks that the directories and the status are at the level of `current`."""
    versions = dict.fromkeys(fleet.running, current.directory)
    fleet.until_equal("the versions of the directories", lambda: {id: fleet.directory_version(id) for id in fleet.running}, versions)
    newest_level = max(program.level for program in fleet.programs.values())
    is_open = current.level < newest_level
    is_prevented = is_open and bool(fleet.using(fleet.old))
    expected = {
        "level": current.level,
        "newest_level": newest_level,
        "finalized": not is_open,
        "can_finalize": is_open and not is_prevented,
        "allows": is_open,
        "obstacles": is_prevented,
        # The release of level 1 does not announce its name.
        "brokers": {id: (program.level, program.level > 1, id in fleet.running) for id, program in fleet.programs.items()},
    }
    for id in fleet.running:
        fleet.until_equal(f"the status through broker {id}", functools.partial(_status, fleet, id), expected)


def check_finalize_is_refused(fleet: Fleet) -> None:
    """Checks that the brokers with the old program prevent finalizing, whether they run or not."""

    def is_refused() -> bool:
        ended = fleet.attempt(*FINALIZE)
        if ended.code == 0 and not fleet.using(fleet.new) and not json.loads(ended.output)["changed"]:
            return True  # no broker knows a higher level
        if ended.code == 0:
            raise tools.Failed(f"the upgrade was finalized, although the brokers {fleet.using(fleet.old)} have the old program")
        text = ended.errors + ended.output
        is_explained = not fleet.using(fleet.new) or all(f"broker {id} " in text for id in fleet.using(fleet.old))
        say(f"finalize: {ended}")
        # A kill may also make the command fail in another way.
        return ended.code == REFUSED and is_explained

    fleet.until("finalizing is refused, with the brokers that prevent it", is_refused, 0.5)


def check_old_program_changes_nothing(fleet: Fleet, id: int) -> None:
    """Starts the old program on the finalized directory of a stopped broker."""
    before = _hashes(fleet.directory(id))
    ended = fleet.start_in_vain(id, fleet.old)
    if ended.code != OTHER_VERSION:
        raise tools.Failed(f"the old program ended on a finalized directory with {ended}")
    if changed := {path for path, _ in before.items() ^ _hashes(fleet.directory(id)).items()}:
        raise tools.Failed(f"the old program has changed {', '.join(map(str, sorted(changed)))}")


def check_old_program_ends(fleet: Fleet, id: int) -> None:
    """Starts the old program on a directory that does not show that the cluster is finalized."""
    ended = fleet.start_in_vain(id, fleet.old)
    if ended.code <= 0 or "panicked" in ended.errors:
        raise tools.Failed(f"the old program ended in a finalized cluster with {ended}")


def check_old_program_cannot_join(fleet: Fleet) -> None:
    id = fleet.add()
    check_old_program_ends(fleet, id)
    shutil.rmtree(fleet.cluster.members.pop(id).folder)
    if (members := {member["id"] for member in fleet.ask("cluster", "info")["members"]}) != set(fleet.programs):
        raise tools.Failed(f"after broker {id} was refused, the members are {sorted(members)}")


def _status(fleet: Fleet, id: int) -> dict[str, object]:
    """Returns the status without its sentences."""
    status = fleet.ask(*STATUS, through=id)
    brokers = {each["id"]: (each["max_level"], each["release"] is not None, each["running"]) for each in status["brokers"]}
    values = {name: status[name] for name in ("level", "newest_level", "finalized", "can_finalize")}
    return values | {"allows": bool(status["allows"]), "obstacles": bool(status["obstacles"]), "brokers": brokers}


def _hashes(directory: pathlib.Path) -> dict[pathlib.Path, bytes]:
    return {path: hashlib.sha256(path.read_bytes()).digest() if path.is_file() else b"" for path in directory.rglob("*")}
