"""Inspects and ends open transactions with `kafka-transactions`, after each broker was killed."""

import argparse
import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent))

from confluent_kafka import IsolationLevel, KafkaError, KafkaException, Producer  # noqa: E402

from driver import observe, scenarios, tools, transactions  # noqa: E402
from driver.cluster import Cluster  # noqa: E402

TOPIC = "orders"


def tool(cluster: Cluster, *words: object) -> list[dict[str, str]]:
    """Runs the tool, and returns the rows of the table that it prints."""
    text = tools.output(*tools.kafka_tool("TransactionsCommand"), "--bootstrap-server", cluster.bootstrap, *words)
    print("$ kafka-transactions", *words, f"\n{text}")
    lines = [[cell.strip() for cell in line.split("\t")] for line in text.splitlines()]
    return [dict(zip(lines[0], line)) for line in lines[1:]]


def expect(what: str, found: object, wanted: object) -> None:
    if found != wanted:
        raise tools.Failed(f"{what}: expected {wanted}, found {found}")


def states(cluster: Cluster, *filters: object) -> dict[str, str]:
    return {row["TransactionalId"]: row["TransactionState"] for row in tool(cluster, "list", *filters)}


def write(cluster: Cluster, transactional_id: str, partitions: list[int]) -> Producer:
    """Writes the id to some partitions in a transaction, which stays open."""
    producer = transactions.producer(cluster, transactional_id)
    producer.begin_transaction()
    for partition in partitions:
        producer.produce(TOPIC, transactional_id, partition=partition)
    expect("records without an acknowledgement", producer.flush(transactions.CALL_SECONDS), 0)
    return producer


def stable_offsets(cluster: Cluster) -> list[int]:
    return transactions.end_offsets(cluster, TOPIC, IsolationLevel.READ_COMMITTED)


def inspect(cluster: Cluster) -> None:
    expect("list", states(cluster), {"done": "CompleteCommit", "narrow": "Ongoing", "wide": "Ongoing"})
    expect("list by pattern", states(cluster, "--transactional-id-pattern", "w.*"), {"wide": "Ongoing"})
    expect("list by duration", states(cluster, "--duration-filter", 3_600_000), {})
    [wide] = tool(cluster, "describe", "--transactional-id", "wide")
    expect("state and timeout", (wide["TransactionState"], wide["TransactionTimeoutMs"]), ("Ongoing", "600000"))
    expect("partitions", sorted(wide["TopicPartitions"].split(",")), [f"{TOPIC}-1", f"{TOPIC}-2"])
    producers = tool(cluster, "describe-producers", "--topic", TOPIC, "--partition", 1)
    open_ones = [(row["ProducerId"], row["ProducerEpoch"], row["CurrentTransactionStartOffset"]) for row in producers]
    open_ones = [row for row in open_ones if row[2] != "None"]
    expect("producers", (len(producers), open_ones), (2, [(wide["ProducerId"], wide["ProducerEpoch"], "2")]))
    # Without a minimum age, the tool compares each open transaction with its coordinator's state.
    expect("hanging transactions", tool(cluster, "find-hanging", "--topic", TOPIC, "--max-transaction-timeout", 0), [])
    expect("hanging transactions", tool(cluster, "find-hanging", "--broker-id", 1, "--max-transaction-timeout", 0), [])


def expect_fenced(producer: Producer) -> None:
    try:
        producer.commit_transaction(transactions.CALL_SECONDS)
    except KafkaException as refusal:
        return expect("the error of the commit", refusal.args[0].code(), KafkaError._FENCED)
    raise tools.Failed("a terminated transaction was committed")


def operate(cluster: Cluster, _: argparse.Namespace) -> str:
    scenarios.create(cluster, TOPIC, 3)
    write(cluster, "done", [0, 1, 2]).commit_transaction(transactions.CALL_SECONDS)
    observe.until("the markers are written", lambda: stable_offsets(cluster) == [2, 2, 2])
    write(cluster, "narrow", [0])
    wide = write(cluster, "wide", [1, 2])
    for turn in range(len(cluster.members)):
        scenarios.kill_broker(cluster, turn, TOPIC, 0)
    expect("stable offsets", stable_offsets(cluster), [2, 2, 2])
    inspect(cluster)

    tool(cluster, "abort", "--topic", TOPIC, "--partition", 0, "--start-offset", 2)
    expect("stable offsets after the abort", stable_offsets(cluster), [4, 2, 2])
    tool(cluster, "forceTerminateTransaction", "--transactionalId", "wide")
    expect_fenced(wide)
    expect("committed records", transactions.read_committed(cluster, TOPIC), [["done"]] * 3)
    return "list, describe, describe-producers, find-hanging, abort and forceTerminateTransaction"


if __name__ == "__main__":
    scenarios.main("transactions-tool", {"commands": operate})
