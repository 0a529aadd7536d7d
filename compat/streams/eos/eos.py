"""Runs Kafka's EosTestDriver with two instances of its application, while instances and brokers are
killed.

The application commits every five seconds, so a kill nearly always hits an open transaction. The
driver then computes each intermediate result from the input, and compares it with the output.
"""

import argparse
import contextlib
import pathlib
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent.parent))

from confluent_kafka import Consumer, IsolationLevel, TopicPartition  # noqa: E402

from driver import observe, scenarios, tools, transactions  # noqa: E402
from driver.cluster import Cluster  # noqa: E402

TOPICS = "data echo min sum repartition max cnt".split()
#: The application would ask for three replicas of its changelogs, which one broker cannot provide.
CHANGELOGS = [f"EosTest-KSTREAM-AGGREGATE-STATE-STORE-{number:010}-changelog" for number in (3, 7, 14, 18)]
PARTITIONS = 3
#: Each round kills one broker and one instance.
ROUNDS, ROUNDS_FULL = 3, 12
#: Long enough for the other brokers to elect new leaders.
DOWN_SECONDS = 3
#: The folder of the jars for each `group.protocol`. Kafka Streams 4.0 has no streams groups.
JARS = {"classic": "streams-eos", "streams": "groups-eos"}


def start(cluster: Cluster, folder: pathlib.Path, name: str, command: str, protocol: str) -> scenarios.Program:
    settings = {"bootstrap.servers": cluster.bootstrap, "state.dir": folder / name, "processing.guarantee": "exactly_once_v2"}
    if protocol == "classic":
        # The driver waits until the group is empty, and an instance does not leave it when it stops.
        settings |= {"session.timeout.ms": 10_000, "heartbeat.interval.ms": 1000}
    else:
        settings["group.protocol"] = protocol
    properties = folder / f"{name}.properties"
    properties.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
    return scenarios.Program(f"streams-eos.{name}", JARS[protocol], "org.apache.kafka.streams.tests.StreamsEosTest", properties, command)


def committed(cluster: Cluster, topic: str) -> int:
    """Returns the sum of the application's committed offsets in a topic."""
    # The admin client of librdkafka crashes if it is told NOT_COORDINATOR; see docs/operations/clients.md.
    # With read_committed, a consumer would wait for the offsets of open transactions.
    settings = {"bootstrap.servers": cluster.bootstrap, "group.id": "EosTest", "isolation.level": "read_uncommitted", "log_level": 0}
    with contextlib.closing(Consumer(settings)) as consumer:
        offsets = consumer.committed([TopicPartition(topic, number) for number in range(PARTITIONS)], timeout=10)
    return sum(max(each.offset, 0) for each in offsets)


def wait_until_processed(cluster: Cluster, instances: list[scenarios.Program]) -> int:
    """Waits until the application has committed the input that exists now, and returns its size."""
    written = sum(transactions.end_offsets(cluster, "data", IsolationLevel.READ_UNCOMMITTED))

    def is_processed() -> bool:
        for instance in instances:
            instance.check_running()
            if "EOS-TEST-CLIENT-EXCEPTION" in instance.output():
                raise tools.Failed(f"a thread of the application has failed; see {instance.log}")
        return committed(cluster, "data") >= max(written, 1)

    observe.until(f"the application commits {written} records", is_processed, 240, 1)
    return written


def verify(cluster: Cluster, folder: pathlib.Path, protocol: str) -> None:
    with start(cluster, folder, "verify", "verify-complex", protocol) as verifier:
        observe.until("the driver has verified the results", verifier.has_finished, 300)
    if "ALL-RECORDS-DELIVERED" not in verifier.output().splitlines():
        raise tools.Failed(f"the results are wrong; see {verifier.log}")


def aggregate(cluster: Cluster, options: argparse.Namespace, protocol: str = "classic") -> str:
    for topic in TOPICS:
        scenarios.create(cluster, topic, PARTITIONS)
    for topic in CHANGELOGS:
        scenarios.create(cluster, topic, PARTITIONS, {"cleanup.policy": "compact"})
    rounds = ROUNDS_FULL if options.full else ROUNDS
    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        generator = stack.enter_context(start(cluster, folder, "run", "run", protocol))
        instances = [stack.enter_context(start(cluster, folder, f"process-{number}", "process-complex", protocol)) for number in (0, 1)]
        for turn in range(rounds):
            wait_until_processed(cluster, instances)
            scenarios.kill_broker(cluster, turn, "data", DOWN_SECONDS)
            wait_until_processed(cluster, instances)
            instances[turn % 2].kill()
            instances[turn % 2].start()
        generator.stop()
        records = wait_until_processed(cluster, instances)
        for instance in instances:
            instance.stop()
        verify(cluster, folder, protocol)
    return f"all results of {records} records are exact, {rounds} kills of brokers and {rounds} of instances"


if __name__ == "__main__":
    scenarios.main("streams-eos", {"aggregates": aggregate})
