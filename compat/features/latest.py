"""The part of the conversation about requests and versions that few clients send."""

import itertools

from admin.clusters import Target, error_codes
from admin.codec import NO_ID, Message

from .transcript import Transcript

TOPIC, GROUP, PRODUCER = "latest", "latest-group", "latest-producer"


def run(it: Transcript, guest: Target) -> None:
    """Sends the requests, some of them also as `guest`, who has no rights."""
    created = it.target.call("CreateTopics", 7, topics=[{"name": TOPIC, "num_partitions": 1, "replication_factor": 1}], timeout_ms=60_000)
    it.target.catch_up()
    _transactional_offsets(it, guest, created["topics"][0]["topic_id"])
    for group in (GROUP, "missing"):
        it.record(f"DeleteGroups v3 of {group}", it.target.at_coordinator("DeleteGroups", 3, group, 0, {"groups_names": [group]})["results"])
    it.record("DeleteGroups v3 without rights", guest.call("DeleteGroups", 3, groups_names=[GROUP])["results"])
    it.expect("DescribeLogDirs v5", [each["is_cordoned"] for each in it.target.call("DescribeLogDirs", 5)["results"]], [False])
    for who, target in (("with rights", it.target), ("without rights", guest)):
        for id in (-1, 99):
            it.record(f"UnregisterBroker of {id} {who}", target.call("UnregisterBroker", 0, broker_id=id)["error_code"])
        for group in (GROUP, ""):
            response = target.call("StreamsGroupTopologyDescriptionUpdate", 0, group_id=group, member_id="m", topology_description={})
            it.record(f"a topology description for {group!r} {who}", response["error_code"])


def _transactional_offsets(it: Transcript, guest: Target, topic_id: bytes) -> None:
    """Versions 5 and 6 of TxnOffsetCommit have different errors for topics, groups and members."""
    join = {"group_id": GROUP, "member_id": "m", "rebalance_timeout_ms": 60_000, "subscribed_topic_names": [TOPIC], "topic_partitions": []}
    epoch = it.target.at_coordinator("ConsumerGroupHeartbeat", 1, GROUP, 0, join)["member_epoch"]
    given = it.target.at_coordinator("InitProducerId", 5, PRODUCER, 1, {"transactional_id": PRODUCER, "transaction_timeout_ms": 60_000})
    producer = {"transactional_id": PRODUCER, "producer_id": given["producer_id"], "producer_epoch": given["producer_epoch"]}
    names = {topic_id: TOPIC, b"?" * 16: "unknown", NO_ID: "zero"}
    topics = [{"name": name, "topic_id": id, "partitions": [{"partition_index": 0}, {"partition_index": 1}]} for id, name in names.items()]

    def errors(response: Message) -> list[tuple[str, int, int]]:
        named = [(topic.get("name") or names[topic["topic_id"]], topic["partitions"]) for topic in response["topics"]]
        return sorted((name, each["partition_index"], each["error_code"]) for name, partitions in named for each in partitions)

    members: dict[str, Message] = {
        "a member": {},
        "an earlier epoch": {"generation_id": epoch - 1},
        "a later epoch": {"generation_id": epoch + 1},
        "an unknown member": {"member_id": "other"},
        "no member": {"member_id": "", "generation_id": -1},
        "a missing group": {"group_id": "missing"},
    }
    valid: Message = producer | {"group_id": GROUP, "member_id": "m", "generation_id": epoch, "topics": topics}
    for version, (case, fields) in itertools.product((5, 6), members.items()):
        body = valid | fields
        it.record(f"TxnOffsetCommit v{version} of {case}", errors(it.target.at_coordinator("TxnOffsetCommit", version, body["group_id"], 0, body)))
    it.record("TxnOffsetCommit v6 without rights", errors(guest.call("TxnOffsetCommit", 6, **valid)))
    it.expect("EndTxn after the offsets", error_codes(it.target.at_coordinator("EndTxn", 5, PRODUCER, 1, producer)), {0})
    it.expect("the offset that a Java producer commits", it.java.run("offsets", it.address, TOPIC, "copier", 7), ["7"])
