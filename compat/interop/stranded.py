"""A consumer of librdkafka continues after its leader has moved away and back.

The client stays with the broker in between if it learns of both moves before its thread for the first
broker has released the partition (docs/operations/clients.md). The test holds this thread with ptrace.
"""

import contextlib
import ctypes
import multiprocessing
import os
import pathlib
import sys
from collections.abc import Iterator
from multiprocessing.connection import Connection

from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition  # type: ignore[import-not-found]
from driver import checks, cluster, observe, tools
from driver.options import Options

TOPIC = "events"
#: An empty topic with a partition on each broker. For metadata, the client prefers a broker that it has
#: used recently, which without these fetches would be only the held one.
IDLE_TOPIC, IDLE_PARTITIONS = "idle", 3
#: A consumer that has not done a task within this time hangs. It is above the limit of `observe.until`.
TASK_SECONDS_MAX = 120
#: The client's debug line when it leaves a broker because of the response to a fetch.
FOLLOWED = "preferred replica updated"
CLIENT_LOG = tools.LOGS / "stranded-consumer.client.log"
PTRACE_DETACH, PTRACE_SEIZE, PTRACE_INTERRUPT = 17, 0x4206, 0x4207
#: `__WALL` of `waitpid`, which lets it wait for a thread.
ALL_THREADS = 0x4000_0000


def consume(bootstrap: str, tasks: Connection) -> None:
    """Runs in a child. A task is a leader to learn of, or `None` for a record to read."""
    os.dup2(os.open(CLIENT_LOG, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o644), sys.stderr.fileno())
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": "unused", "enable.auto.commit": False, "debug": "topic"})
    places = [(TOPIC, 0), *((IDLE_TOPIC, partition) for partition in range(IDLE_PARTITIONS))]
    consumer.assign([TopicPartition(*place, OFFSET_BEGINNING) for place in places])

    def knows_leader() -> bool:
        # A request to the held broker times out.
        return bool(consumer.list_topics(TOPIC, timeout=1).topics[TOPIC].partitions[0].leader == leader)

    while True:
        if (leader := tasks.recv()) is None:
            message = consumer.poll()
            tasks.send(str(message.error()) if message.error() else message.value())
        else:
            tasks.send(observe.until(f"the consumer knows the leader {leader}", knows_leader))


def ask(tasks: Connection, task: int | None, what: str) -> object:
    tasks.send(task)
    checks.require(tasks.poll(TASK_SECONDS_MAX), f"the consumer does not {what}")
    return tasks.recv()


def ptrace(request: int, thread: int) -> None:
    if ctypes.CDLL(None, use_errno=True).ptrace(request, thread, None, None) != 0:
        raise tools.Failed(f"ptrace {request:#x} has failed: {os.strerror(ctypes.get_errno())}")


@contextlib.contextmanager
def held(process: int | None, name: str) -> Iterator[None]:
    """Stops the thread with this name for the duration of the `with` block."""

    def find() -> pathlib.Path:
        (found,) = (it for it in pathlib.Path(f"/proc/{process}/task").iterdir() if (it / "comm").read_text().strip() == name)
        return found

    # The threads of the bootstrap addresses may end during the search.
    folder = checks.eventually(find, TASK_SECONDS_MAX, tolerated=(OSError,))
    thread = int(folder.name)
    polls = {"7", "73", "271"}  # poll on x86-64, and ppoll on aarch64 and x86-64

    def stop_in_poll() -> bool:
        """Anywhere else, the thread may have a lock that the other threads need."""
        ptrace(PTRACE_SEIZE, thread)
        ptrace(PTRACE_INTERRUPT, thread)
        os.waitpid(thread, ALL_THREADS)
        if not (is_in_poll := (folder / "syscall").read_text().split()[0] in polls):
            ptrace(PTRACE_DETACH, thread)
        return is_in_poll

    observe.until(f"{name} waits for its socket", stop_in_poll)
    try:
        yield
    finally:
        ptrace(PTRACE_DETACH, thread)


def move_away_and_back(options: Options, running: cluster.Cluster, process: int | None, tasks: Connection) -> str:
    producer = Producer({"bootstrap.servers": running.bootstrap, "enable.idempotence": True, "log_level": 0})

    def pass_on(value: bytes) -> None:
        producer.produce(TOPIC, value)
        checks.require(producer.flush(TASK_SECONDS_MAX) == 0, f"{value!r} is not written")
        checks.require_equal("the record", ask(tasks, None, f"read {value!r}"), value)

    pass_on(b"before")
    first = observe.partitions(running, TOPIC)[0].leader
    with held(process, f"rdk:broker{first}"):
        for leader in (min(running.members.keys() - {first}), first):
            tools.output(options.bin, "partition", "transfer-leadership", TOPIC, "--to", leader, "--bootstrap", running.bootstrap)
            ask(tasks, leader, f"learn of the leader {leader}")
    # The response to a fetch from before the moves may still have the first of these records.
    for value in (b"after", b"later"):
        pass_on(value)
    checks.require(FOLLOWED in CLIENT_LOG.read_text(), f"the consumer was not stranded, so the test shows nothing; see {CLIENT_LOG}")
    return "the consumer continues"


def main(options: Options) -> None:
    with cluster.started(options.cluster("stranded-consumer", {"balance.enable": "false"})) as running:
        observe.create(running, IDLE_TOPIC, IDLE_PARTITIONS)
        observe.until("each broker leads", lambda: {it.leader for it in observe.partitions(running, IDLE_TOPIC).values()} == running.members.keys())
        observe.create(running, TOPIC, 1)
        spawn = multiprocessing.get_context("spawn")
        tasks, other_end = spawn.Pipe()
        child = spawn.Process(target=consume, args=(running.bootstrap, other_end), daemon=True)
        child.start()
        other_end.close()
        checks.run_step("away-and-back", lambda: move_away_and_back(options, running, child.pid, tasks))
