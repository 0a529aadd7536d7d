"""Looks for torn transactions: real clients use transactions while brokers, clients and requests fail.

Each round has every fault once, in a random order. After it, each producer must commit again and
each reader must catch up. The proxy disturbs requests all the time. Started by `compat/run torn`.
"""

import argparse
import collections
import contextlib
import dataclasses
import pathlib
import random
import signal
import sys
import time
import typing

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent))

import outcome  # noqa: E402
from driver import brokers, cluster as clusters, observe, tools  # noqa: E402
from history import History, violations  # noqa: E402
from workers import JOBS, PARTITIONS, Job, Workers  # noqa: E402

#: The time in which progress is expected without faults. It allows for an overloaded machine.
PATIENCE_SECONDS = 180
SETTINGS = {
    "offsets.topic.num.partitions": "4",
    "transaction.state.log.num.partitions": "4",
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": "1000",
    "group.consumer.min.session.timeout.ms": str(Job.session_ms),
    "group.consumer.session.timeout.ms": str(Job.session_ms),
    "group.consumer.min.heartbeat.interval.ms": "750",
    "group.consumer.heartbeat.interval.ms": "750",
    # Small files, so that transactions cross segments, and recovery starts from checkpoints.
    "log.segment.bytes": str(1 << 20),
    "journal.file.bytes": str(1 << 20),
    "journal.max.bytes": str(4 << 20),
}


class Rounds:
    """The faults. The sleeps are the faults themselves."""

    def __init__(self, cluster: clusters.Cluster, workers: Workers):
        self.cluster, self.workers, self.history = cluster, workers, workers.history
        self.producers = [job for job in workers.current if job.role != "reader"]

    def kill_broker(self) -> None:
        self.restart([random.choice(list(self.cluster.members))])

    def kill_brokers(self) -> None:
        """Kills any number of brokers at once."""
        self.restart(random.sample(list(self.cluster.members), random.randint(1, len(self.cluster.members))))

    def pause_broker(self) -> None:
        child = random.choice(list(self.cluster.members.values())).child
        child.send_signal(signal.SIGSTOP)
        self.sleep(random.uniform(1, 5))
        child.send_signal(signal.SIGCONT)

    def kill_producer(self) -> None:
        self.workers.current[random.choice(self.producers)].kill()

    def pause_producer(self) -> None:
        """The pause may outlast the producer's transaction and its membership in a group."""
        child = self.workers.current[random.choice(self.producers)]
        child.send_signal(signal.SIGSTOP)
        self.sleep(random.uniform(0, 1.5 * Job.transaction_ms / 1000))
        child.send_signal(signal.SIGCONT)

    def fence_producer(self) -> None:
        """A producer wakes up after a successor has taken its transactional id."""
        job, since = random.choice(self.producers), self.history.now
        zombie, name = self.workers.current[job], self.workers.names[job]
        zombie.send_signal(signal.SIGSTOP)
        self.workers.start(job)
        is_successor = lambda process: process.id == job.name and since < process.started and process.ready <= self.history.now
        self.until(f"{job.name} is initialized", lambda: any(map(is_successor, self.history.processes.values())))
        # Its first result may be from before the pause. A zombie that was not yet initialized goes on.
        enough = self.history.ends[name] + 2
        zombie.send_signal(signal.SIGCONT)
        self.until(f"{name} fails or ends a transaction", lambda: zombie.poll() is not None or self.history.ends[name] >= enough)
        zombie.kill()

    def faults(self) -> list[typing.Callable[[], None]]:
        """Apache Kafka is not killed, because it has then failed this test (compat/README.md)."""
        kills = [] if isinstance(self.cluster.members[1], brokers.Kafka) else [self.kill_broker, self.kill_brokers]
        return [*kills, self.pause_broker, self.kill_producer, self.pause_producer, self.fence_producer]

    def restart(self, ids: list[int]) -> None:
        for id in ids:
            self.cluster.members[id].kill()
        self.sleep(random.uniform(0, 3))
        self.cluster.start(ids)

    def play(self, seconds: float) -> int:
        """Begins rounds until the time is over, and returns the number of faults."""
        deadline, count = time.monotonic() + seconds, 0
        self.until_progress()
        while count == 0 or time.monotonic() < deadline:
            for fault in random.sample(self.faults(), len(self.faults())):
                count += 1
                print(f"{time.strftime('%H:%M:%S')} fault {count}, after event {self.history.now}: {fault.__name__}", flush=True)
                fault()
                self.sleep(random.uniform(0, 2))
            self.until_progress()
        return count

    def until_progress(self) -> None:
        before = self.history.commits.copy()
        for job in self.producers:
            self.until(f"{job.name} commits", lambda: self.history.commits[job.name] > before[job.name])
        committed = (each for each in self.history.transactions.values() if each.committed)
        lasts: dict[str, int] = {}
        for transaction in committed:
            for value, offset in transaction.offsets.items():
                lasts[transaction.places[value]] = max(offset, lasts.get(transaction.places[value], 0))
        self.until_read(lasts)

    def until_read(self, lasts: dict[str, int]) -> None:
        """Waits until all readers have reached these offsets, which no open transaction may prevent."""
        readers = sum(job.role == "reader" for job in self.workers.current)
        for place, last in lasts.items():
            arrived = lambda: sum(at == place and read[-1][0] >= last for (_, at), read in self.history.reads.items())
            self.until(f"all readers reach {place}@{last}", lambda: arrived() == readers)

    def until(self, what: str, condition: typing.Callable[[], bool]) -> None:
        observe.until(what, lambda: self.cluster.check_running() or self.workers.tend() or condition(), PATIENCE_SECONDS, 0.2)

    def sleep(self, seconds: float) -> None:
        deadline = time.monotonic() + seconds
        while (left := deadline - time.monotonic()) > 0:
            self.workers.tend()
            time.sleep(min(left, 0.2))


def new_cluster(program: pathlib.Path | None, count: int) -> tuple[clusters.Cluster, dict[str, str]]:
    """Returns brokers that advertise the addresses of the proxy, and the routes of the proxy."""
    wish = clusters.Wish("torn", SETTINGS | {"transaction.state.log.replication.factor": str(min(count, 3))})
    cluster = clusters.of_ailurus(program, wish, ["127.0.0.1"] * count, 2, sys.stdout) if program else clusters.of_kafka(wish, count, sys.stdout)
    routes = {}
    for member in cluster.members.values():
        front = f"127.0.0.1:{brokers.free_port()}"
        member.configure("advertised.listeners", f"PLAINTEXT://{front}")
        routes[front] = member.address
    return cluster, routes


def check_coverage(history: History) -> None:
    """Fails if the proxy has caused no faults, or the clients have silently used older protocols."""
    if not {"delayed", "unanswered"} <= {name for name, _, _ in history.requests}:
        raise tools.Failed("the proxy has not both delayed a request and lost a response")
    used = {(api, version) for _, api, version in history.requests}
    if not any(api == "EndTxn" and version >= 5 for api, version in used):
        raise tools.Failed("no client has used version 2 of the transaction protocol")
    if not any(api == "ConsumerGroupHeartbeat" for api, _ in used):
        raise tools.Failed("no client has used the group protocol of KIP-848")


def summary(history: History, faults: int) -> str:
    results = collections.Counter(each.committed for each in history.transactions.values())
    requests = collections.Counter(name for name, _, _ in history.requests.elements())
    return (
        f"{results[True]} transactions committed, {results[False]} aborted, {results[None]} interrupted; "
        f"{faults} faults, {requests['delayed']} late requests, {requests['unanswered']} lost responses"
    )


def expects_violations(options: argparse.Namespace) -> bool:
    return options.tear and options.program is None


def run(options: argparse.Namespace) -> tuple[list[str], str]:
    """Returns the violations and a summary."""
    cluster, routes = new_cluster(options.program, options.brokers)
    with contextlib.closing(Workers("torn", routes)) as workers, clusters.started(cluster):
        for topic in outcome.TOPICS:
            observe.create(cluster, topic, PARTITIONS, replicas=min(options.brokers, 3))
        for job in JOBS:
            workers.start(dataclasses.replace(job, keeps_epoch=options.tear))
        rounds = Rounds(cluster, workers)
        faults = rounds.play(options.seconds)
        workers.kill_producers()
        final = outcome.read(workers.bootstrap)
        workers.tend()
        if not any(violations(workers.history, final)):
            rounds.until_read({place: log[-1][0] for place, log in final.logs.items() if log})
        found = list(violations(workers.history, final))
        print(*(violation[:300] for violation in found[:30]), f"requests: {sorted(workers.history.requests.items())}", summary(workers.history, faults), sep="\n")
        # A failure inside the block keeps the files of the brokers.
        if found and not expects_violations(options):
            raise tools.Failed(f"{len(found)} violations; the history is in {workers.path}")
        check_coverage(workers.history)
    return found, summary(workers.history, faults)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--program", type=pathlib.Path, help="the broker; without it, Apache Kafka")
    parser.add_argument("--brokers", type=int, required=True)
    parser.add_argument("--seconds", type=float, required=True)
    parser.add_argument("--summary", type=pathlib.Path, required=True, help="the file for the result")
    parser.add_argument("--tear", action="store_true", help="provoke KAFKA-17754; Apache Kafka must then show violations")
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 32))
    options = parser.parse_args()
    print("seed", options.seed)
    random.seed(options.seed)
    found, text = run(options)
    if expects_violations(options) and not found:
        raise tools.Failed("no transaction was torn; the run may be too short")
    options.summary.write_text(f"{text}; {len(found) or 'no'} violations")


if __name__ == "__main__":
    main()
