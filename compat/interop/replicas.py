"""`kafka-reassign-partitions` and `kafka-replica-verification` with three brokers in shard-direct mode."""

import functools
import json
import re
import subprocess

from confluent_kafka import Producer  # type: ignore[import-not-found]
from driver import checks, cluster, observe, tools
from driver.options import Options

#: The topics, with their replication factors.
TOPICS = {"three": 3, "two": 2, "one": 1}
PARTITIONS, RECORDS = 6, 20


def write(running: cluster.Cluster) -> None:
    producer = Producer({"bootstrap.servers": running.bootstrap, "log_level": 0, "compression.type": "lz4", "enable.idempotence": True})
    for topic in TOPICS:
        for number in range(PARTITIONS * RECORDS):
            producer.produce(topic, b"value", partition=number % PARTITIONS)
    checks.require(producer.flush(60) == 0, "the records are written")


def reassign(running: cluster.Cluster, *words: object) -> str:
    return tools.output(*tools.kafka_tool("reassign.ReassignPartitionsCommand"), "--bootstrap-server", running.bootstrap, *words)


def carry_out(running: cluster.Cluster, plan: str) -> None:
    """Executes a plan with a throttle, and waits until the tool has verified it."""
    file = tools.LOGS / "replica-tools-plan.json"
    file.write_text(plan)
    printed = reassign(running, "--execute", "--additional", "--reassignment-json-file", file, "--throttle", 50 << 20)
    checks.require("Successfully started" in printed, printed)

    def verify() -> str | None:
        printed = reassign(running, "--verify", "--reassignment-json-file", file)
        checks.require("rather than" not in printed, printed)
        return printed if "Clearing topic-level throttles" in printed else None

    printed = checks.until("the reassignment ends", verify, 120)
    checks.require_equal("completed partitions", printed.count("is completed"), len(TOPICS) * PARTITIONS)
    checks.require("not found" not in printed and "not being moved" not in printed, printed)


def generate(running: cluster.Cluster) -> str:
    """Carries out a generated plan for all nodes, and then the plan that goes back."""
    nodes = sorted(observe.admin(running.bootstrap).list_topics(timeout=30).brokers)
    file = tools.LOGS / "replica-tools-topics.json"
    file.write_text(json.dumps({"version": 1, "topics": [{"topic": topic} for topic in TOPICS]}))
    printed = reassign(running, "--generate", "--topics-to-move-json-file", file, "--broker-list", ",".join(map(str, nodes)))
    current, proposed = (line for line in printed.splitlines() if line.startswith("{"))
    carry_out(running, proposed)
    carry_out(running, current)
    return f"{len(TOPICS) * PARTITIONS} partitions on {len(nodes)} nodes, there and back"


def compare(running: cluster.Cluster) -> str:
    """Lets the tool compare all replicas from their first offsets, and then new records."""
    log = tools.LOGS / "replica-tools-verification.log"
    words = ["--broker-list", running.bootstrap, "--time", "-2", "--report-interval-ms", "200", "--max-wait-ms", "200"]
    with log.open("w") as out, subprocess.Popen([*tools.kafka_tool("ReplicaVerificationTool"), *words], stdout=out, stderr=out) as tool:

        def has_reached(offset: int) -> bool:
            printed = log.read_text()
            checks.require(tool.poll() is None and "match" not in printed and "Exception" not in printed, printed)
            return bool(re.search(f"max lag is 0 for partition .* at offset {offset} among {len(TOPICS) * PARTITIONS} partitions", printed))

        try:
            checks.until("the tool has compared the replicas", lambda: has_reached(RECORDS), 90)
            write(running)
            checks.until("the tool has compared the new records", lambda: has_reached(2 * RECORDS), 90)
        finally:
            tool.kill()
    return "all replicas are equal"


def main(options: Options) -> None:
    steps = {"generate": generate, "compare": compare}
    with cluster.started(options.cluster("replica-tools", {"shard.direct": "true"})) as running:
        for topic, factor in TOPICS.items():
            observe.create(running, topic, PARTITIONS, replicas=factor)
        write(running)
        for name in options.select(steps):
            checks.run_step(name, functools.partial(steps[name], running))
