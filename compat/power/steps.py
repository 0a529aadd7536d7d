"""The rounds of cuts for one setup."""

import collections
import contextlib
import itertools
import multiprocessing.pool
import random
import threading
import time
from collections.abc import Iterator

from driver import checks, observe, tiering, tools, wire
from driver.options import Options
from tiered import ledger

from . import clients, controls, flushes, sites, starts
from .sites import Setup, Site
from .volumes import Cut

#: Each round has the next of these cuts, and of the seconds for which the brokers outlive it.
ROUNDS = [(cut, seconds) for seconds in (0, 0.5) for cut in Cut]
#: The steps of each client before a cut, and the longest further time until the cut.
STEPS_MIN, DELAY_SECONDS_MAX = 5, 2
#: Producers of the tiered topic, with short and with long transactions. See `ledger.WRITERS`.
WRITERS = {"none": 1, "lz4": 3}
#: The steps that are not setups.
OTHER_STEPS = {"controls": controls.run, "flushes": flushes.run, "starts": starts.run}


def main(options: Options) -> None:
    tools.output("ip", "link", "set", "lo", "up")
    (name,) = options.only
    random.seed(f"{options.seed} {name}")
    checks.run_step(name, lambda: OTHER_STEPS[name](options) if name in OTHER_STEPS else run(options, sites.SETUPS[name]))


def run(options: Options, setup: Setup) -> str:
    rounds = list(itertools.islice(itertools.cycle(ROUNDS), options.rounds))
    with sites.started(options, str(setup), setup) as site:
        for cut, _ in rounds:
            site.cut_start(cut, is_first=True)
            site.start()
            observe.create(site.cluster, "first", 1, replicas=setup.size)
        load = Load(site)
        for cut, survival_seconds in rounds:
            play_round(options, site, load, cut, survival_seconds)
        counts = load.counts()
        tiering.verify(options.bin, site.cluster, len(ledger.PARTITIONS))
        site.check_undamaged()
        for broker in site.brokers:
            broker.stop()
    print(f"the brokers of {setup} have counted {dict(site.counters)}")
    absent = [name for name, count in {**counts, **site.counters}.items() if not count]
    checks.require(not absent, f"these counts are 0: {absent}")
    return f"{len(rounds)} cuts each in a first start, under load and in a recovery; " + ", ".join(f"{count} {name}" for name, count in counts.items())


def play_round(options: Options, site: Site, load: Load, cut: Cut, survival_seconds: float) -> None:
    """Cuts the load and the recovery, and checks the state after the next start."""
    with load.running() as last_step:
        time.sleep(random.uniform(0, DELAY_SECONDS_MAX))
        site.inspect()
        site.cut(cut, survival_seconds)
        # Further steps would overwrite the evidence of a loss.
        last_step.set()
        # With another number of shards, the recovery moves all logs.
        random.choice(site.brokers).shards = random.randint(1, options.shards)
        site.cut_start(random.choice(list(Cut)))
        site.start()
    load.check()


class Load:
    """All clients of a site."""

    def __init__(self, site: Site) -> None:
        self._cluster = cluster = site.cluster
        observe.create(cluster, ledger.TOPIC, len(ledger.PARTITIONS), tiering.TOPIC_SETTINGS | {"segment.bytes": "16384"}, len(site.brokers))
        self._ledger = ledger.Ledger(cluster.bootstrap, writers=WRITERS)
        self._clients = [
            clients.TrimmedStream(cluster, clients.SMALL),
            clients.Stream(cluster, clients.LARGE),
            clients.Stream(cluster, clients.COMPACTED),
            clients.Offsets(cluster),
            clients.TransactionalOffsets(cluster),
            clients.Topics(cluster),
        ]

    @contextlib.contextmanager
    def running(self) -> Iterator[threading.Event]:
        """Yields once all clients make progress. After the event, they begin no further step."""
        last_step = threading.Event()
        goals = {client: client.steps + STEPS_MIN for client in self._clients}

        def repeat(client: clients.Client) -> None:
            while not last_step.wait(client.pause_seconds):
                client.step()
                client.steps += 1

        def has_progress() -> bool:
            for future in filter(multiprocessing.pool.AsyncResult.ready, futures):
                future.get()
            return all(client.steps >= goal for client, goal in goals.items())

        # This pool does not join its threads, which may wait for dead brokers after a failure.
        with self._ledger.writing(), multiprocessing.pool.ThreadPool(len(goals)) as pool:
            futures = [pool.apply_async(repeat, [client]) for client in goals]
            try:
                checks.until("all clients make progress", has_progress, ledger.DEADLINE_SECONDS)
                yield last_step
            finally:
                last_step.set()
            for future in futures:
                future.get()

    def check(self) -> None:
        observe.until("all replicas are in sync", lambda: observe.is_whole(self._cluster, ledger.TOPIC), interval=0.3)
        violations = [violation for client in self._clients for violation in client.violations()]
        checks.require(not violations, "; ".join(violations))
        self._ledger.check(dict.fromkeys(ledger.PARTITIONS, 0))

    def counts(self) -> collections.Counter[str]:
        """Returns the counts of all clients."""
        counts = collections.Counter({"records": sum(map(len, self._ledger.acknowledged.values()))})
        counts["transactions"] = sum(writer.rounds for writer in self._ledger.writers)
        counts["offsets only in the store"] = sum(clients.offsets(self._cluster, ledger.TOPIC, len(ledger.PARTITIONS), wire.EARLIEST_LOCAL).values())
        for client in self._clients:
            counts.update(client.counts)
        return counts
