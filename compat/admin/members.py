"""Members that join and leave groups, so that requests also meet groups that are in use."""

import struct

from . import clusters
from .clusters import Target

MEMBER = "member-of-the-admin-suite"


def join_classic(each: Target, group: str, topics: list[str]) -> tuple[int, str]:
    """Joins an empty group with the classic protocol. Returns the error code and the member's id."""
    names = b"".join(struct.pack(">h", len(name)) + name.encode() for name in topics)
    protocol = {"name": "range", "metadata": struct.pack(">hi", 0, len(topics)) + names + struct.pack(">i", -1)}
    join = {"group_id": group, "session_timeout_ms": 600_000, "rebalance_timeout_ms": 60_000, "protocol_type": "consumer", "protocols": [protocol]}
    joined = each.at_coordinator("JoinGroup", 3, group, 0, join)
    assignments = [{"member_id": joined["member_id"], "assignment": struct.pack(">hii", 0, 0, -1)}]
    synced = each.at_coordinator("SyncGroup", 2, group, 0, joined | {"group_id": group, "assignments": assignments})
    return joined["error_code"] or synced["error_code"], joined["member_id"]


def join_consumer(each: Target, group: str, topics: list[str] | None, regex: str | None = None) -> tuple[int, str]:
    """Joins an empty group with the protocol of KIP-848. Returns the error code and the member's id."""
    subscription = {"subscribed_topic_names": topics, "subscribed_topic_regex": regex}
    body = {"group_id": group, "member_id": MEMBER, "rebalance_timeout_ms": 600_000, "topic_partitions": [], **subscription}
    return each.at_coordinator("ConsumerGroupHeartbeat", 1, group, 0, body)["error_code"], MEMBER


def leave(each: Target, group: str, member: str) -> set[int]:
    """Leaves a group of either protocol. Returns the error codes."""
    if member == MEMBER:
        return clusters.error_codes(each.at_coordinator("ConsumerGroupHeartbeat", 1, group, 0, {"group_id": group, "member_id": member, "member_epoch": -1}))
    return clusters.error_codes(each.at_coordinator("LeaveGroup", 2, group, 0, {"group_id": group, "member_id": member}))
