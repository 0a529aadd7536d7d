"""Several brokers that form one cluster."""

import contextlib
import dataclasses
import pathlib
import shutil
import time
import typing

from . import brokers, tools, wire


@dataclasses.dataclass
class Wish:
    """The properties of a suite that a broker needs."""

    name: str
    settings: dict[str, str]


class Cluster(brokers.Broker):
    """Brokers with the ids 1, 2 and so on. `address` is that of the first one."""

    def __init__(self, members: list[brokers.Process]):
        super().__init__(members[0].address)
        self.members = dict(enumerate(members, 1))

    @property
    def bootstrap(self) -> str:
        """The addresses of all brokers."""
        return ",".join(member.address for member in self.members.values())

    def start(self, ids: typing.Iterable[int]) -> None:
        """Starts some brokers, and waits until they accept clients."""
        members = [self.members[id] for id in ids]
        for member in members:
            member.start()
        for member in members:
            member.wait_ready()

    def wait_formed(self) -> None:
        """Waits until each broker knows all others, so that new topics can have all their replicas."""
        deadline = time.monotonic() + brokers.READY_SECONDS
        addresses = {member.address for member in self.members.values()}
        for id, member in self.members.items():
            with contextlib.closing(wire.Client(member.address)) as client:
                while missing := addresses - client.addresses():
                    if time.monotonic() > deadline:
                        raise tools.Failed(f"broker {id} does not know {', '.join(missing)}; see {member.log}")
                    time.sleep(0.02)

    def check_running(self) -> None:
        """Fails if a broker has ended."""
        for id, member in self.members.items():
            if member.child.poll() is not None:
                raise tools.Failed(f"broker {id} ended by itself with {member.child.returncode}; see {member.log}")


def _settings(suite: typing.Any, id: int) -> dict[str, str]:
    """Returns the suite's settings for one broker. librdkafka's tests expect these names of racks."""
    return suite.settings | ({"broker.rack": f"RACK{id}"} if getattr(suite, "has_racks", False) else {})


def of_ailurus(program: pathlib.Path, suite: typing.Any, hosts: list[str], shards: int, out: typing.TextIO, kind: type[brokers.Ailurus] = brokers.Ailurus) -> Cluster:
    """Returns one Ailurus broker for each of `hosts`, all with the same seeds."""
    seeds = [f"{host}:{brokers.free_port()}" for host in hosts]
    members = []
    for id, (host, seed) in enumerate(zip(hosts, seeds), 1):
        own = {"node.id": str(id), "cluster.listener": seed, "cluster.seeds": ",".join(seeds)}
        member = kind(program, Wish(f"{suite.name}-{id}", _settings(suite, id) | own), shards, out)
        member.address = f"{host}:{member.port}"
        members.append(member)
    return Cluster(members)


def add_ailurus(cluster: Cluster, name: str, out: typing.TextIO) -> int:
    """Adds a broker like the last one on 127.0.0.1, and returns its id. It joins when it is started."""
    last, id = cluster.members[max(cluster.members)], max(cluster.members) + 1
    own = {"node.id": str(id), "cluster.listener": f"127.0.0.1:{brokers.free_port()}"}
    cluster.members[id] = brokers.Ailurus(last.program, Wish(f"{name}-{id}", last.settings | own), last.shards, out)
    return id


def of_kafka(suite: typing.Any, count: int, out: typing.TextIO, kind: type[brokers.Kafka] = brokers.Kafka) -> Cluster:
    """Returns brokers of Apache Kafka, each of which is a controller, too."""
    controllers = {id: f"127.0.0.1:{brokers.free_port()}" for id in range(1, count + 1)}
    factors = dict.fromkeys(["default.replication.factor", "offsets.topic.replication.factor"], str(min(count, 3)))
    wishes = {id: Wish(f"{suite.name}-{id}", factors | _settings(suite, id)) for id in controllers}
    return Cluster([kind(wish, out, id, controllers) for id, wish in wishes.items()])


@contextlib.contextmanager
def started(cluster: Cluster) -> typing.Iterator[Cluster]:
    """Runs the cluster for the duration of the `with` block. Its files are kept if the block fails.
    """
    try:
        cluster.start(cluster.members)
        yield cluster
        cluster.check_running()
        for member in cluster.members.values():
            # The last broker of Apache Kafka would wait for a controller for minutes.
            member.kill() if isinstance(member, brokers.Kafka) else member.stop()
            shutil.rmtree(member.folder, ignore_errors=True)
    finally:
        for member in cluster.members.values():
            if member.child is not None and member.child.poll() is None:
                member.kill()
