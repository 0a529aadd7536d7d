"""One round of the example of docs/operations/balancing.md. The simulator's is sim/src/example.rs."""

import concurrent.futures
import itertools
import pathlib
import shutil
import sys
import time
import typing

from confluent_kafka.admin import NewPartitions

import clients
from driver import brokers, cluster as clusters, observe, tools
from timeline import Place, Placement, Timeline

TOPIC = "example"
SHARDS, PARTITIONS, PARTITIONS_LATER = 4, 8, 14
#: Small files, because several clusters run at a time. The settings of balancing are the defaults.
SETTINGS = {
    "shards.max": "8",
    "memory.bytes": str(1 << 30),
    "offsets.topic.num.partitions": "4",
    "journal.file.bytes": str(1 << 20),
    "journal.max.bytes": str(4 << 20),
}
#: The broker that is removed, the broker that is killed, and the client. Rounds take them in turn.
VARIANTS = list(itertools.product(itertools.permutations([1, 2, 3], 2), clients.KINDS))
POLL_SECONDS = 0.3


def run(program: pathlib.Path, name: str, number: int, timeline: Timeline) -> str:
    """Plays the round with this number, and returns a summary."""
    (removed, killed), kind = VARIANTS[(number - 1) % len(VARIANTS)]
    with clusters.started(clusters.of_ailurus(program, clusters.Wish(name, SETTINGS), ["127.0.0.1"] * 2, SHARDS, sys.stdout)) as cluster:
        observe.create(cluster, TOPIC, PARTITIONS, replicas=1)
        # franz-go asks its seeds in turn with the brokers, so none of them may be removed.
        seeds = ",".join(member.address for id, member in cluster.members.items() if id != removed)
        load = clients.Load(name, seeds, TOPIC, per_second=50, metadata_age_ms=5000)
        with clients.running(load, [kind]):
            steps = Steps(cluster, load, timeline)
            steps.start()
            steps.join(name)
            steps.remove(removed)
            steps.kill(killed)
            resized = list(cluster.members)[number % 2]
            steps.resize(resized, 8)
            steps.resize(resized, 3)
            steps.add_partitions()
        return f"{kind}, {load.judge(PARTITIONS_LATER)} records"


class Steps:
    """The steps of the example. Each one ends with a balanced cluster that serves the clients."""

    def __init__(self, cluster: clusters.Cluster, load: clients.Load, timeline: Timeline):
        self.cluster, self.load, self.timeline = cluster, load, timeline
        #: The expected numbers of active shards and of partitions.
        self.shards, self.partitions = dict.fromkeys(cluster.members, SHARDS), PARTITIONS
        #: The places after the latest step.
        self.places: list[Place] = []
        #: The address of the killed broker, from the step that kills it.
        self.killed: str | None = None

    def start(self) -> None:
        self.timeline.begin("2 brokers, 8 partitions")
        self._settle()

    def join(self, name: str) -> None:
        id, before = clusters.add_ailurus(self.cluster, name, sys.stdout), self.places
        self.timeline.begin(f"broker {id} joins")
        self.cluster.start([id])
        self.shards[id] = SHARDS
        self._settle()
        targets = [new.broker for old, new in zip(before, self.places) if new != old]
        require(targets in ([id] * 2, [id] * 3), "two or three partitions move to the new broker, and the others stay")

    def remove(self, id: int) -> None:
        self.timeline.begin(f"broker {id} is removed")
        del self.shards[id]
        self._watch(lambda: self._contact().ask("cluster", "decommission", id, "--yes"))
        broker = self.cluster.members[id]
        observe.until(f"broker {id} ends itself", lambda: broker.child.poll() is not None)
        require("decommissioned" in tools.tail(broker.log, 10), f"broker {id} ends because it was decommissioned")
        forgotten_at = time.monotonic() + self.load.metadata_age_ms / 1000 + 1
        shutil.rmtree(self.cluster.members.pop(id).folder)
        self._settle()
        # Until franz-go renews its metadata, it may ask the removed broker for its coordinator. If
        # the coordinator is killed meanwhile, it reports this attempt as the reason.
        if any(client.name.endswith("franz-go") for client in self.load.clients):
            time.sleep(max(0, forgotten_at - time.monotonic()))

    def kill(self, id: int) -> None:
        self.timeline.begin(f"broker {id} is killed and restarted")
        before, self.killed = self.places, self.cluster.members[id].address
        self.cluster.members[id].kill()
        self.timeline.note(Placement({other: count for other, count in self.shards.items() if other != id}, before))
        time.sleep(2)  # the fault itself, longer than an election timeout
        self.cluster.start([id])
        self._settle()
        require(self.places == before, "a restart moves nothing")

    def resize(self, id: int, shards: int) -> None:
        self.timeline.begin(f"broker {id}: {shards} shards")
        self.shards[id] = shards
        self._watch(lambda: self._contact().ask("cluster", "shards", "--broker", id, "set", shards))
        self._settle()

    def add_partitions(self) -> None:
        self.timeline.begin(f"{PARTITIONS_LATER} partitions")
        before, self.partitions, admin = self.places, PARTITIONS_LATER, observe.admin(self.cluster.bootstrap)
        admin.create_partitions([NewPartitions(TOPIC, PARTITIONS_LATER)])[TOPIC].result()
        self._settle()
        require(self.places[:PARTITIONS] == before, "the old partitions stay")

    def _settle(self) -> None:
        """Waits for an even placement, and for the clients to use each partition."""
        until_balanced = lambda: observe.until(f"the partitions are even on {self.shards}", self._balanced_places, 60, POLL_SECONDS)
        until_balanced()
        self._watch(lambda: self.load.until_written(self.partitions))
        self._watch(lambda: self.load.until_read(self.partitions))
        self.places = until_balanced()
        for client in self.load.clients:
            # franz-go reports it if its coordinator is killed while it joins, and then joins again.
            errors = client.errors + [error for error in client.read_errors if not is_join_of_killed_broker(error, self.killed)]
            require(not errors, f"{client.name} reports no error: {errors[:3]}")

    def _balanced_places(self) -> list[Place] | None:
        self.cluster.check_running()
        placement, is_quiet = self._look()
        is_expected = placement and (placement.shards, len(placement.places)) == (self.shards, self.partitions)
        return placement.places if is_expected and is_quiet and placement.is_even() else None

    def _watch(self, action: typing.Callable[[], object]) -> None:
        """Records the placement while `action` runs."""
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            outcome = pool.submit(action)
            while concurrent.futures.wait([outcome], 2 * POLL_SECONDS).not_done:
                self._look()
            outcome.result()

    def _look(self) -> tuple[Placement | None, bool]:
        """Records and returns the placement if all leaders are known. Also returns whether the
        planner is active and has nothing to do.
        """
        places = [_leader_place(partition) for partition in self._contact().ask("explain", "partition", TOPIC)]
        if not places or None in places:
            return None, False
        plan = self._contact().ask("cluster", "balance", "--dry-run")
        placement = Placement({broker["id"]: broker["active_shards"] for broker in plan["brokers"]}, places)
        self.timeline.note(placement)
        return placement, not plan["moves"] and not plan["pause"]

    def _contact(self) -> brokers.Ailurus:
        """Returns a broker that is not leaving the cluster."""
        return self.cluster.members[min(self.shards)]


def _leader_place(partition: dict[str, typing.Any]) -> Place | None:
    shard = next((replica["shard"] for replica in partition["replicas"] if replica["broker"] == partition["leader"]), None)
    return None if shard is None else Place(partition["leader"], shard)


def is_join_of_killed_broker(error: str, killed: str | None) -> bool:
    return killed is not None and error == f"unable to join group session: unable to dial: dial tcp {killed}: connect: connection refused"


def require(holds: bool, what: str) -> None:
    if not holds:
        raise tools.Failed(f"violated: {what}")
