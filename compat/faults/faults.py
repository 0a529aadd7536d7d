"""Lets the brokers of a cluster fail while real clients write and read, and checks the history.

Each round is one fault. All producers must go on *during* a fault that leaves a majority, and all
replicas must be in sync after it. No producer may give up a record. Started by `compat/run faults`,
in namespaces of its own.
"""

import argparse
import contextlib
import pathlib
import random
import shutil
import signal
import sys
import time
import typing
import urllib.request

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent))

from confluent_kafka import Producer  # noqa: E402

import clients  # noqa: E402
import machines  # noqa: E402
from driver import cluster as clusters, observe, stores, tiering  # noqa: E402

TOPIC, PARTITIONS = "faults", 6
#: A topic whose records get the time of their leader.
CLOCKS = "clocks"
#: Small files and tails, so that a broker that was away must copy segments.
SETTINGS = {
    # Each broker has its own network namespace, so this program is not on its loopback address.
    "admin.anonymous.access": "all",
    "offsets.topic.num.partitions": "4",
    "journal.file.bytes": str(1 << 20),
    "journal.max.bytes": str(4 << 20),
    "storage.tail.max.bytes": str(2 << 20),
    "log.segment.bytes": str(1 << 20),
}


class Rounds:
    """The faults. Each method gets the id of a random broker."""

    def __init__(self, cluster: clusters.Cluster, hosts: dict[int, machines.Machine], load: clients.Load):
        self.cluster, self.brokers, self.machines, self.load = cluster, cluster.members, hosts, load

    def kill(self, id: int) -> None:
        """Each broker leads some partitions and follows others."""
        self.brokers[id].kill()
        self.until_written()
        self.cluster.start([id])

    def kill_controller(self, _: int) -> None:
        self.kill(observe.until("a controller", lambda: next(filter(self.is_controller, self.brokers), None)))

    def kill_all(self, _: int) -> None:
        for broker in self.brokers.values():
            broker.child.kill()
        for broker in self.brokers.values():
            broker.child.wait()
            broker.shards = broker.shards % 3 + 1
        self.cluster.start(self.brokers)

    def pause(self, id: int) -> None:
        self.brokers[id].child.send_signal(signal.SIGSTOP)
        time.sleep(10)  # the fault itself
        self.brokers[id].child.send_signal(signal.SIGCONT)

    def cut(self, id: int, hooks: tuple[str, ...] = ("input", "output")) -> None:
        with self.machines[id].dropping(hooks):
            self.until_left_out(id)
            self.until_written()

    def cut_one_way(self, id: int) -> None:
        self.cut(id, (random.choice(["input", "output"]),))

    def cut_link(self, id: int) -> None:
        """Only two brokers cannot reach each other."""
        other = machines.host(random.choice([other for other in self.brokers if other != id]))
        with self.machines[id].dropping(["input"], f"ip saddr {other}"):
            time.sleep(4)  # the fault itself, until the connections have ended
            self.until_written()

    def slow_link(self, id: int) -> None:
        with self.machines[id].dropping(["input"], "limit rate over 100 kbytes/second"):
            time.sleep(3)  # the fault itself
            self.until_written()

    def full_disk(self, id: int) -> None:
        with self.machines[id].full_disk():
            self.until_left_out(id)
            self.until_written()

    def clock_jump(self, id: int) -> None:
        # Brokers refuse records that are more than an hour ahead of their clocks.
        seconds = random.choice([-1800, 1800])
        self.machines[id].shift_clock(seconds)
        observe.until("a leader has the new time", lambda: any(abs(shift - seconds) < 60 for shift in self.clock_shifts()))
        self.until_written()
        self.machines[id].shift_clock(0)

    def empty_disk(self, id: int) -> None:
        self.brokers[id].kill()
        shutil.rmtree(self.brokers[id].folder / "data")
        self.cluster.start([id])

    def rolling_restart(self, _: int) -> None:
        for id, broker in self.brokers.items():
            broker.stop()
            self.cluster.start([id])
            self.until_whole()

    ALL = [kill, kill_controller, kill_all, pause, cut, cut_one_way, cut_link, slow_link, full_disk, clock_jump, empty_disk, rolling_restart]

    def is_controller(self, id: int) -> bool:
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with direct.open(f"http://{machines.host(id)}:{self.brokers[id].admin_port}/metrics") as metrics:
            return any(b"activecontroller" in line.replace(b"_", b"") and line.endswith(b" 1\n") for line in metrics)

    def clock_shifts(self) -> list[float]:
        """Returns by how many seconds the clocks of the leaders are ahead."""
        shifts: list[float] = []
        producer = Producer({"bootstrap.servers": self.cluster.bootstrap})
        note = lambda _, record: shifts.append(record.timestamp()[1] / 1000 - time.time())
        for partition in range(len(self.brokers)):
            producer.produce(CLOCKS, b"", partition=partition, on_delivery=note)
        producer.flush(10)
        return shifts

    def until_left_out(self, id: int) -> None:
        is_left_out = lambda: all(each.leader > 0 and id not in each.isrs for each in observe.partitions(self.cluster, TOPIC).values())
        observe.until(f"all partitions go on without broker {id}", is_left_out)

    def until_whole(self) -> None:
        observe.until("all replicas are in sync", lambda: observe.is_whole(self.cluster, TOPIC))

    def until_written(self) -> None:
        self.load.until_written(PARTITIONS)

    def play(self, count: int, after_round: typing.Callable[[], None]) -> None:
        """Plays `count` rounds. Each fault occurs once before any occurs again."""
        order = [fault for _ in range(count) for fault in random.sample(self.ALL, len(self.ALL))][:count]
        self.until_written()
        self.load.until_read(PARTITIONS)
        for number, fault in enumerate(order, 1):
            id = random.choice(list(self.brokers))
            print(f"{time.strftime('%H:%M:%S')} round {number}: {fault.__name__}, broker {id}", flush=True)
            fault(self, id)
            self.until_whole()
            self.until_written()
            after_round()
        self.load.until_read(PARTITIONS)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=pathlib.Path)
    parser.add_argument("--brokers", type=int, required=True)
    parser.add_argument("--rounds", type=int, required=True)
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 32))
    parser.add_argument("--tiered", action="store_true", help="the topic keeps its records in MinIO")
    options = parser.parse_args()
    print("seed", options.seed)
    random.seed(options.seed)
    machines.create_bridge()
    addresses = [machines.host(id) for id in range(1, options.brokers + 1)]
    # A broker that is cut off still reaches the clients' address, so a former leader can use the store.
    store = tiering.create_store(machines.host(254)) if options.tiered else None
    wish = clusters.Wish("tiered-faults", SETTINGS | tiering.broker_settings(store)) if store else clusters.Wish("faults", SETTINGS)
    cluster = clusters.of_ailurus(options.program, wish, addresses, 2, sys.stdout)
    hosts = {id: machines.Machine(id, broker) for id, broker in cluster.members.items()}
    try:
        with stores.started(store) if store else contextlib.nullcontext(), clusters.started(cluster):
            observe.create(cluster, TOPIC, PARTITIONS, tiering.TOPIC_SETTINGS if store else {})
            observe.create(cluster, CLOCKS, options.brokers, {"message.timestamp.type": "LogAppendTime"})
            with clients.running(clients.Load(wish.name, cluster.bootstrap, TOPIC), clients.KINDS) as load:
                Rounds(cluster, hosts, load).play(options.rounds, lambda: tiering.until_only_remote(cluster, TOPIC, PARTITIONS) if store else None)
            print(f"{load.judge(PARTITIONS)} records, no violation")
            if store:
                tiering.verify(options.program, cluster, PARTITIONS)
    finally:
        for machine in hosts.values():
            machine.remove()


if __name__ == "__main__":
    main()
