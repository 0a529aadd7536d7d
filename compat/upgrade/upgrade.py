"""Upgrades a cluster of the previous release under load, goes back twice, and finalizes.

The pass `orderly` allows no client error. The pass `kills` has the same steps, with a `kill -9` in
each of them. Started by `compat/run upgrade`.
"""

import contextlib
import pathlib
import random
import statistics
import sys
import tempfile
import time

import torn
from driver import brokers, secure, stores, tiering, tools
from driver import cluster as clusters
from driver.options import Options

from . import levels
from .changes import Changes
from .fleet import Fleet, Kill, Program, say
from .forgotten import ForgottenTopics
from .traffic import PROBE_TOPIC, SESSION_MS, Traffic

PASSES = ["orderly", "kills"]
SETTINGS = torn.SETTINGS | secure.AUTHORIZER
SETTINGS |= {"allow.everyone.if.no.acl.found": "true", "group.consumer.session.timeout.ms": str(SESSION_MS)}
SETTINGS |= {"group.share.min.heartbeat.interval.ms": "750", "group.share.heartbeat.interval.ms": "750"}
#: A kill falls within this time after the beginning of a restart.
RESTART_SECONDS = 1.5
DOWN_SECONDS_MAX = 1.5


class Pass:
    """The steps of an upgrade, for a cluster that runs the old program."""

    def __init__(self, fleet: Fleet, traffic: Traffic, forgotten: ForgottenTopics, seed: int, has_kills: bool):
        self._fleet, self._traffic, self._has_kills = fleet, traffic, has_kills
        self._changes, self._forgotten = Changes(fleet, forgotten), forgotten
        #: Decides the order of the restarts and the kills, whatever the timing is.
        self._random = random.Random(seed)
        #: The kind of victim for each of the six steps.
        self._victims = self._random.sample(["controller", "addressed", "any"] * 2, 6)
        self._raises_level = fleet.new.level > fleet.old.level
        #: The longest wait of a partition during each restart, in seconds.
        self.interruptions: list[float] = []

    def play(self) -> None:
        old, new = self._fleet.old, self._fleet.new
        self._changes.make(old.level)
        self._end_step(old)
        first = self._shuffled()[:1]
        self._roll("upgrade one", first, new)
        self._roll("go back", first, old)
        self._roll("upgrade all", self._shuffled(), new, adds_broker=True)
        self._roll("go back", self._shuffled(), old)
        self._roll("upgrade all", self._shuffled(), new)
        self._finalize()
        self._restart_under_librdkafka()
        self._try_old_program()

    def _roll(self, step: str, ids: list[int], program: Program, adds_broker: bool = False) -> None:
        say(f"STEP {step}: brokers {ids}")
        disturbed = self._random.choice(ids)
        kill = self._draw_kill(disturbed, self._fleet.running, 0, RESTART_SECONDS)
        for id in ids:
            self._restart(id, program, kill if id == disturbed else None)
            if adds_broker and id == ids[0]:
                self._fleet.start(self._fleet.add(), program)
                self._settle()
            if self._raises_level and self._fleet.using(self._fleet.old):
                levels.check_finalize_is_refused(self._fleet)
            self._changes.make(self._fleet.old.level)
            self._changes.check([id])
        self._end_step(self._fleet.old)

    def _restart(self, id: int, program: Program, kill: Kill | None = None) -> None:
        """Restarts a broker as docs/operations/rolling-restart.md says."""
        fleet = self._fleet
        fleet.until_safe(id)
        with self._traffic.measure(self.interruptions):
            fleet.plan(kill)
            fleet.stop(id)
            if self._raises_level and fleet.using(fleet.old) == [id]:
                levels.check_finalize_is_refused(fleet)
            fleet.start(id, program)
            self._settle()
        say(f"the longest interruption was {_milliseconds(self.interruptions[-1])} ms")

    def _finalize(self) -> None:
        """Finalizes while one broker is stopped, which then tries both programs."""
        fleet, (absent, *present) = self._fleet, self._shuffled()
        say(f"STEP finalize: without broker {absent}")
        fleet.until_safe(absent)
        fleet.stop(absent)
        kills, began = len(fleet.victims), time.monotonic()
        fleet.ask(*levels.FINALIZE, "--dry-run", through=present[0])
        # The command begins like its dry run, and changes the cluster after that.
        seconds = time.monotonic() - began
        levels.check_status(fleet, fleet.old)
        say(f"finalizing; the dry run took {_milliseconds(seconds)} ms")
        fleet.plan(self._draw_kill(present[0], present, 0.7 * seconds, 2 * seconds))
        ended = fleet.attempt(*levels.FINALIZE, through=present[0])
        say(f"finalize: {ended}")
        if ended.code != 0:
            if len(fleet.victims) == kills:
                raise tools.Failed(f"finalizing ended with {ended}")
            fleet.until_healthy()
            fleet.ask(*levels.FINALIZE)
        for id in set(present) - set(fleet.victims[kills:]):
            if (version := fleet.directory_version(id)) != fleet.new.directory:
                raise tools.Failed(f"finalizing has returned, but the directory of broker {id} has version {version}")
        fleet.until_healthy()
        levels.check_status(fleet, fleet.new)
        if self._raises_level:
            levels.check_old_program_ends(fleet, absent)
        fleet.start(absent, fleet.new)
        self._settle()
        fleet.ask(*levels.FINALIZE)  # it can be repeated
        self._changes.make(fleet.new.level)
        self._end_step(fleet.new)

    def _restart_under_librdkafka(self) -> None:
        """Restarts each broker, and so the coordinator of each group, under a copier of librdkafka."""
        say("STEP restart all with a copier of librdkafka")
        self._traffic.add_librdkafka_copier()
        for id in self._shuffled():
            self._restart(id, self._fleet.new)
        self._end_step(self._fleet.new)

    def _try_old_program(self) -> None:
        """The old program is refused after finalizing, unless both programs have the same level."""
        fleet, id = self._fleet, self._shuffled()[0]
        say(f"STEP the old program after finalizing: broker {id}")
        if self._raises_level:
            levels.check_old_program_cannot_join(fleet)
            fleet.until_safe(id)
            fleet.stop(id)
            levels.check_old_program_changes_nothing(fleet, id)
            fleet.start(id, fleet.new)
            self._settle()
        else:
            self._restart(id, fleet.old)
        self._end_step(fleet.new)

    def _end_step(self, current: Program) -> None:
        """Checks the cluster, which must be at the level of `current`."""
        levels.check_status(self._fleet, current)
        self._changes.check(self._fleet.running)
        self._traffic.until_progress()
        self._traffic.check_store(self._forgotten)
        self._fleet.check_logs()
        if not self._has_kills and (errors := self._traffic.errors()):
            print(*errors[:30], sep="\n")
            raise tools.Failed(f"clients have reported {len(errors)} errors, the first: {errors[0]}")

    def _settle(self) -> None:
        """Waits until the probe's partitions are in sync and have their preferred leaders."""

        def unsettled() -> list[object]:
            rows = self._fleet.ask("partition", "list", PROBE_TOPIC)
            return [row for row in rows if row["leader"] != row["replicas"][0] or len(row["isr"]) < len(row["replicas"])]

        self._fleet.until_healthy()
        self._fleet.until_equal("partitions that are not in sync under their preferred leader", unsettled, [])

    def _draw_kill(self, addressed: int, ids: list[int], earliest: float, latest: float) -> Kill | None:
        """Returns the kill of a step, or None in an orderly pass. The bounds are in seconds."""
        victim = {"controller": None, "addressed": addressed, "any": self._random.choice(ids)}[self._victims.pop()]
        kill = Kill(victim, self._random.uniform(earliest, latest), self._random.uniform(0, DOWN_SECONDS_MAX))
        return kill if self._has_kills else None

    def _shuffled(self) -> list[int]:
        return self._random.sample(self._fleet.running, len(self._fleet.running))


def run_pass(name: str, old: Program, new: Program, shards: int, seed: int) -> str:
    """Runs a pass with a new cluster, and returns its summary."""
    store = stores.Folder()
    wish = clusters.Wish(f"upgrade.{name}", SETTINGS | tiering.broker_settings(store))
    # Release 03f02289 does not start with this setting.
    del wish.settings["log.remote.delete.delay.ms"]
    cluster = clusters.of_ailurus(old.path, wish, ["127.0.0.1"] * 3, shards, sys.stdout)
    with stores.started(store), clusters.started(cluster), contextlib.ExitStack() as clients:
        fleet = Fleet(wish.name, cluster, old, new)
        traffic = Traffic(fleet, clients)
        forgotten = ForgottenTopics(store.folder, pathlib.Path(clients.enter_context(tempfile.TemporaryDirectory())))
        steps = Pass(fleet, traffic, forgotten, seed, has_kills=name == "kills")
        steps.play()
        summary = f"{traffic.finish()} transactions committed, no violations"
        if forgotten.moved:
            summary += f", {len(forgotten.moved)} objects of forgotten topics moved away"
        fleet.check_logs()
    if name == "kills":
        return f"{summary}; {len(fleet.victims)} kills"
    waits = steps.interruptions
    return (
        f"{summary}, no client error; longest interruption of a partition for each restart: "
        f"{', '.join(map(_milliseconds, waits))} ms (median {_milliseconds(statistics.median(waits))} ms)"
    )


def inspect(path: pathlib.Path, name: str = "new") -> Program:
    """Returns a program, with the level and the directory of a cluster that it founds."""
    broker = brokers.Ailurus(path, clusters.Wish(f"upgrade.{name}", {}), 1, sys.stdout)
    with brokers.started(broker):
        status = broker.ask(*levels.STATUS)
        if not status["finalized"]:
            raise tools.Failed(f"a new cluster is not at the newest level: {status}")
        return Program(name, path, status["level"], int((broker.folder / "data" / "ailurus.version").read_text()))


def _milliseconds(seconds: float) -> str:
    return f"{1000 * seconds:.0f}"


def main(options: Options) -> None:
    assert options.previous, "suites.py builds the previous release"
    selected, first_seed = options.select(PASSES), options.draw_seed()
    old, new = inspect(options.previous, "old"), inspect(options.bin)
    print(f"result: from {tools.output(old.path, '--version').strip()} at level {old.level} to level {new.level}")
    if (old.level == new.level) != (old.directory == new.directory):
        raise tools.Failed(f"the level and the version of the directory must rise together: {old}, {new}")
    passes = [("orderly", first_seed), *(("kills", first_seed + number) for number in range(options.rounds))]
    for name, seed in passes:
        if name not in selected:
            continue
        again = f"compat/run --bin {new.path} --previous {old.path} --shards {options.shards} --only {name} --seed {seed} upgrade"
        say(f"PASS {name}: {again}")
        random.seed(seed)
        started = time.monotonic()
        try:
            summary = run_pass(name, old, new, options.shards, seed)
        except tools.Failed as failure:
            sys.exit(f"{failure}\nrepeat this pass: {again}")
        print(f"result: {name}, seed {seed}, {time.monotonic() - started:.0f} s: {summary}")
