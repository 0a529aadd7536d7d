"""The figures of balancing: joins, moves, relocations, shards and drains."""

import argparse
import concurrent.futures
import contextlib
import dataclasses
import gzip
import itertools
import re
import statistics
import sys
import threading
import time
import typing

from driver import observe, tools, wire
from driver.cluster import Cluster, add_ailurus

from .load import PARTITIONS, Line, Writer, cpu_seconds, flood, p99, spread, until_balanced

#: The number of partitions that move at the same time in `moves`.
MOVING = 4
#: Kafka's number for the codec.
GZIP = 1


@dataclasses.dataclass
class Shape:
    """The cluster with which a figure begins."""

    brokers: int = 3
    settings: dict[str, str] = dataclasses.field(default_factory=dict)
    #: The log filter of the brokers.
    log: str | None = None


def join(cluster: Cluster, _: argparse.Namespace) -> typing.Iterator[Line]:
    observe.create(cluster, "t", PARTITIONS)
    observe.create(cluster, "idle", 120 - PARTITIONS)
    until_balanced(cluster)
    flood(cluster, "t", 100)
    with Writer(cluster, "t", 600) as writer:
        begun = time.monotonic()
        cluster.start([add_ailurus(cluster, "bench-ailurus", sys.stderr)])
        until_leaders_even(cluster, "t", "idle")
        even = time.monotonic() - begun
        until_nothing_moves(cluster)
        ended = time.monotonic() - begun
    measured = f"{even:.1f} s; the moves end after {ended:.1f} s; {writer.errors} errors"
    yield Line("a fourth broker starts beside 120 partitions x 3, until leaders are even", measured, "<= 10 s", even <= 10)


def moves(cluster: Cluster, _: argparse.Namespace) -> typing.Iterator[Line]:
    """Measures before, during and after moves of the partitions that the producer writes to."""
    observe.create(cluster, "t", PARTITIONS)
    until_balanced(cluster)
    flood(cluster, "t", 200)

    def p99_ms() -> float:
        writer.waits.clear()
        time.sleep(5)  # the window
        return 1000 * p99(sum(list(writer.waits.values()), []))

    with Writer(cluster, "t", 2000) as writer:
        time.sleep(3)  # until the logs are drained
        line, ratio = around_moves(cluster, p99_ms, "ms")
    yield Line("publish p99 at 2 MB/s during moves", f"{line}; {writer.errors} errors", "<= 2x", ratio <= 2)
    line, ratio = around_moves(cluster, lambda: flood(cluster, "t", 400), "MB/s")
    yield Line("throughput during moves", line, ">= 90 %", ratio >= 0.9)


def around_moves(cluster: Cluster, measure: typing.Callable[[], float], unit: str) -> tuple[str, float]:
    numbers, ended = itertools.cycle(range(PARTITIONS)), []

    def move_some() -> None:
        """Replaces the leaders of some partitions by the brokers that have no replica of them."""
        before, chosen = observe.partitions(cluster, "t"), list(itertools.islice(numbers, MOVING))
        for number in chosen:
            replicas = before[number].replicas
            target = [*(cluster.members.keys() - replicas), *replicas[1:]]
            cluster.members[1].ask("partition", "move", f"t:{number}", "--to", ",".join(map(str, target)))
        until_nothing_moves(cluster)
        ended.extend(chosen)

    before = measure()
    with repeating([move_some]):
        during, count = measure(), len(ended)
    after = measure()
    ratio = during / statistics.mean([before, after])
    return (
        f"{during:.1f} {unit} while {MOVING} of {PARTITIONS} partitions move ({count} moves ended), "
        f"{before:.1f} before, {after:.1f} after: {ratio:.2f}x"
    ), ratio


def relocation(cluster: Cluster, options: argparse.Namespace) -> typing.Iterator[Line]:
    """Switches the brokers between one shard and two, and reads the pauses from their logs."""

    def pauses() -> list[list[str]]:
        return [re.findall(r"replica relocated .*pause_us=(\d+)", member.log.read_text()) for member in cluster.members.values()]

    for replicas in (1, 3):
        # Each broker has the same number of replicas in both cases.
        topic, partitions = f"t{replicas}", 72 // replicas
        observe.create(cluster, topic, partitions, replicas=replicas)
        earlier = pauses()
        with Writer(cluster, topic, 2000, partitions=partitions) as writer:
            for shards, id in itertools.product([2, 1] * (options.repeats + 1), cluster.members):
                set_shards(cluster, id, shards)
        seconds = [int(micros) / 1e6 for old, new in zip(earlier, pauses()) for micros in new[len(old) :]]
        yield Line(f"pause of a relocation at 2 MB/s, replication factor {replicas}", f"{spread(seconds)}; {writer.errors} errors", "p99 <= 10 ms", p99(seconds) <= 0.01)
        cluster.members[1].ask("topic", "delete", topic, "--yes")


def cores(cluster: Cluster, options: argparse.Namespace) -> typing.Iterator[Line]:
    """Repeats one compressed batch, which costs the client little and which the broker must check.
    The connections stay open while the number of shards changes.
    """
    observe.create(cluster, "t", PARTITIONS, {"write.caching": "true"}, replicas=1)
    records = [wire.record(number, None, b"%01000d" % number) for number in range(2000)]
    batch, acknowledged = wire.batch_of(records, GZIP, gzip.compress), []

    def write(client: wire.Client) -> None:
        if any(codes := client.produce_codes("t", batch, range(PARTITIONS))):
            raise tools.Failed(f"batches were refused with the codes {codes}")
        acknowledged.append(PARTITIONS * len(records))

    def rates() -> list[float]:
        """Returns the records per second, and the cores that the broker and the client use."""
        totals = lambda: (sum(acknowledged), cpu_seconds(cluster), time.process_time())
        time.sleep(1)  # warms up
        begun, before = time.monotonic(), totals()
        time.sleep(5)  # the window
        return [(new - old) / (time.monotonic() - begun) for old, new in zip(before, totals())]

    windows: dict[int, list[list[float]]] = {1: [], 2: []}
    with repeating([lambda client=wire.Client(cluster.address): write(client) for _ in range(8)]):
        for shards in list(windows) * options.repeats:
            set_shards(cluster, 1, shards)
            windows[shards].append(rates())
    medians = {shards: list(map(statistics.median, zip(*rows))) for shards, rows in windows.items()}
    for shards, (work, broker, client) in medians.items():
        ratio = work / medians[1][0]
        measured = f"{work / 1e6:.2f} million gzip records/s ({ratio:.2f}x); the broker uses {broker:.2f} cores, the client {client:.2f}"
        yield Line(f"work with {shards} of 2 shards active", measured, *((">= 1.9x", ratio >= 1.9) if shards == 2 else ()))


def drain(cluster: Cluster, options: argparse.Namespace) -> typing.Iterator[Line]:
    """Measures the whole command, which looks at the broker every 100 ms."""
    observe.create(cluster, "t", 3000)
    seconds = []
    for id, broker in list(cluster.members.items()) * options.repeats:
        led, begun = until_leaders_even(cluster, "t")[id], time.monotonic()
        if left := broker.ask("cluster", "drain", id)["leaders"]:
            raise tools.Failed(f"the drained broker {id} still leads {left} partitions")
        seconds.append((time.monotonic() - begun) * 1000 / led)
        broker.ask("cluster", "resume", id)
    measured = f"median {statistics.median(seconds):.2f} s, longest {max(seconds):.2f} s of {len(seconds)}"
    yield Line("drain, per 1,000 idle leaderships", measured, "<= 1 s", max(seconds) <= 1)


@contextlib.contextmanager
def repeating(actions: list[typing.Callable[[], None]]) -> typing.Iterator[None]:
    """Repeats each action in its own thread during the `with` block. Raises their failures after it."""
    stop = threading.Event()

    def repeat(action: typing.Callable[[], None]) -> None:
        while not stop.is_set():
            action()

    with concurrent.futures.ThreadPoolExecutor(len(actions)) as pool:
        outcomes = pool.map(repeat, actions)
        try:
            yield
        finally:
            stop.set()
        list(outcomes)


def set_shards(cluster: Cluster, id: int, count: int) -> None:
    """Sets the active shards of a broker, and waits until each one has most of its share of replicas."""
    ask = lambda *words: cluster.members[id].ask("cluster", "shards", "--broker", id, *words)[0]

    def is_spread() -> bool:
        replicas = [shard["replicas"] for shard in ask()["shards"]]
        return min(replicas[:count]) >= 0.8 * sum(replicas) / count

    ask("set", count)
    observe.until(f"broker {id} uses {count} shards", is_spread, interval=0.2)


def until_leaders_even(cluster: Cluster, *topics: str) -> dict[int, int]:
    """Waits until the numbers of leaderships are at most one apart, and returns them by broker."""

    def counts_if_even() -> dict[int, int] | None:
        leaders = [leader for topic in topics for leader in client.leaders(topic)]
        counts = {id: leaders.count(id) for id in cluster.members}
        return counts if -1 not in leaders and max(counts.values()) - min(counts.values()) <= 1 else None

    with contextlib.closing(wire.Client(cluster.address)) as client:
        return observe.until("the leaders are even", counts_if_even, interval=0.1)


def until_nothing_moves(cluster: Cluster) -> None:
    observe.until("nothing moves", lambda: not cluster.members[1].ask("cluster", "moves")["moves"], interval=0.2)


FIGURES = {
    join: Shape(),
    # The planner must not add moves to the windows that are measured without moves.
    moves: Shape(4, {"balance.enable": "false"}),
    relocation: Shape(3, {"shards.max": "2"}, "info,ailurus_cluster::balancing=debug"),
    cores: Shape(1, {"shards.max": "2"}),
    drain: Shape(),
}
