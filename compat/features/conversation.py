"""The requests and commands that both clusters get. Each part leaves the levels as it found them."""

from admin.clusters import GROUP as GROUP_RESOURCE
from admin.clusters import Target, error_codes
from admin.codec import Message

from . import latest
from .transcript import (
    OWN_FEATURE,
    SAFE_DOWNGRADE,
    SOFTWARE,
    UNSAFE_DOWNGRADE,
    UPGRADE,
    Transcript,
)

GROUP, SHARE, TRANSACTION, METADATA = "group.version", "share.version", "transaction.version", "metadata.version"
STREAMS = "streams.version"
#: The features that Ailurus supports only at level 0.
ABSENT = ["eligible.leader.replicas.version", "kraft.version"]
UNKNOWN = "no.such.version"
TOPIC = "features"
#: A user of PLAIN who has no rights.
GUEST, PASSWORD = "guest", "guest-password"
UNSUPPORTED_VERSION = 35

#: The requests that need a feature, with a version and a body.
NEEDING: dict[str, list[tuple[str, int, Message]]] = {
    GROUP: [
        ("ConsumerGroupHeartbeat", 1, {"group_id": "none", "member_id": "m", "member_epoch": 1}),
        ("ConsumerGroupHeartbeat", 0, {"group_id": "", "member_id": "m", "member_epoch": -1}),
        ("ConsumerGroupDescribe", 1, {"group_ids": ["none", "first"]}),
    ],
    STREAMS: [
        ("StreamsGroupHeartbeat", 1, {"group_id": "none", "member_id": "m", "member_epoch": 1}),
        ("StreamsGroupDescribe", 1, {"group_ids": ["none", "first"]}),
    ],
    SHARE: [
        ("ShareGroupHeartbeat", 1, {"group_id": "none", "member_id": "m", "member_epoch": 1}),
        ("ShareGroupDescribe", 1, {"group_ids": ["none", "shared-first"]}),
        ("ShareFetch", 1, {"group_id": "none", "member_id": "A" * 21 + "Q", "share_session_epoch": 1}),
        ("ShareAcknowledge", 1, {"group_id": "none", "member_id": "A" * 21 + "Q", "share_session_epoch": 1}),
        ("DescribeShareGroupOffsets", 0, {"groups": [{"group_id": "none", "topics": [{"topic_name": TOPIC, "partitions": [0]}]}]}),
        ("AlterShareGroupOffsets", 0, {"group_id": "none", "topics": [{"topic_name": TOPIC, "partitions": [{"partition_index": 0}]}]}),
        ("DeleteShareGroupOffsets", 0, {"group_id": "none", "topics": [{"topic_name": TOPIC}]}),
    ],
}


def run(it: Transcript) -> None:
    """Runs all parts."""
    for part in (advertised_features, intended_broker, authentication, updates, invalid_updates, fixed_features, commands, effects, latest_versions):
        it.log(f"== {part.__name__}")
        part(it)


def advertised_features(it: Transcript) -> None:
    """ApiVersions lists the features that its version allows."""
    for version in (3, 4, 5):
        response = it.target.call("ApiVersions", version, **SOFTWARE)
        supported = {each["name"]: (each["min_version"], each["max_version"]) for each in response["supported_features"]}
        finalized = {each["name"]: (each["min_version_level"], each["max_version_level"]) for each in response["finalized_features"]}
        for name in [GROUP, SHARE, STREAMS, TRANSACTION, METADATA, *ABSENT, OWN_FEATURE]:
            it.record(f"ApiVersions v{version} supports {name}", supported.pop(name, None))
            it.record(f"ApiVersions v{version} has finalized {name}", finalized.pop(name, None))
        it.expect(f"ApiVersions v{version} has other features", supported | finalized, {})
        versions = {each["api_key"]: (each["min_version"], each["max_version"]) for each in response["api_keys"]}
        it.expect(f"ApiVersions v{version} has ApiVersions and UpdateFeatures", [versions.get(18), versions.get(57)], [(0, 5), (0, 2)])


def intended_broker(it: Transcript) -> None:
    """ApiVersions 5 checks the cluster and the node that the client intends to reach (KIP-1242)."""
    for cluster in (None, "own", "other", ""):
        for node in (None, "own", "other", "negative"):
            broker = next(it.brokers)
            body = _intent(it, cluster, node, broker)
            it.record(f"ApiVersions v5, cluster {cluster!r}, node {node!r}", _outline(it.target.call("ApiVersions", 5, broker, **SOFTWARE, **body)))
    invalid = SOFTWARE | {"client_software_name": "-"} | _intent(it, "other", "other", 1)
    it.record("ApiVersions v5, another cluster and an invalid name", _outline(it.target.call("ApiVersions", 5, **invalid)))


def authentication(it: Transcript) -> None:
    """The intent is checked only after authentication. Changes need a right."""
    for cluster, node in (("own", "own"), ("other", "own"), ("own", "other"), ("own", None)):
        response = Target(GUEST, [it.sasl_address]).call("ApiVersions", 5, **SOFTWARE, **_intent(it, cluster, node, 1))
        it.record(f"ApiVersions v5 before authentication, cluster {cluster!r}, node {node!r}", _outline(response))
    guest = _guest(it)
    for cluster in ("other", "own"):
        response = guest.call("ApiVersions", 5, **SOFTWARE, **_intent(it, cluster, "own", 1))
        it.record(f"ApiVersions v5 after authentication, cluster {cluster!r}", _outline(response))
    for version in (0, 1, 2):
        it.update(version, (GROUP, 0, SAFE_DOWNGRADE), through=guest)
    it.update(1, (UNKNOWN, 1, UPGRADE), validate_only=True, through=guest)
    it.update(1, through=guest)


def updates(it: Transcript) -> None:
    """Levels go down and up, alone and together."""
    it.update(0, (GROUP, 0, SAFE_DOWNGRADE))
    it.update(0, (GROUP, 1, UPGRADE))
    for version in (1, 2):
        it.update(version, (GROUP, 0, SAFE_DOWNGRADE), (TRANSACTION, 1, SAFE_DOWNGRADE), validate_only=True)
        it.update(version, (TRANSACTION, 1, SAFE_DOWNGRADE), (GROUP, 0, UNSAFE_DOWNGRADE))
        it.update(version, (TRANSACTION, 0, UNSAFE_DOWNGRADE), (GROUP, 1, UPGRADE), (SHARE, 0, SAFE_DOWNGRADE))
        it.update(version, (TRANSACTION, 1, SAFE_DOWNGRADE))
        it.update(version, (SHARE, 1, UNSAFE_DOWNGRADE))
        it.update(version, (SHARE, 1, UPGRADE), validate_only=True)
        it.update(version - 1, (TRANSACTION, 2, UPGRADE), (SHARE, 2, UPGRADE))
        it.update(version, (SHARE, 1, SAFE_DOWNGRADE), (STREAMS, 0, SAFE_DOWNGRADE))
        it.update(version, (SHARE, 2, UPGRADE), (STREAMS, 1, UPGRADE))
    for kind in (UPGRADE, SAFE_DOWNGRADE, UNSAFE_DOWNGRADE):
        it.update(1, (TRANSACTION, 2, kind), (METADATA, 25, kind), *((name, 0, kind) for name in ABSENT))
    # The last entry of a feature counts.
    it.update(1, (GROUP, 9, UPGRADE), (GROUP, 0, SAFE_DOWNGRADE))
    it.update(1, (GROUP, 1, UPGRADE), (GROUP, 9, UPGRADE))
    it.update(1, (GROUP, 0, SAFE_DOWNGRADE), (GROUP, 1, UPGRADE))


def invalid_updates(it: Transcript) -> None:
    """One invalid entry prevents all changes of its request."""
    for version in (0, 1, 2):
        it.update(version)
        it.update(version, (GROUP, 0, UPGRADE))
        it.update(version, (GROUP, 1, UPGRADE), (UNKNOWN, 1, UPGRADE))
    invalid = [("", 0, UPGRADE), ("", 1, UPGRADE), (UNKNOWN, 0, UPGRADE), (UNKNOWN, 0, SAFE_DOWNGRADE), ("Group.Version", 1, UPGRADE)]
    invalid += [(GROUP, -1, SAFE_DOWNGRADE), (GROUP, 2, UPGRADE), (TRANSACTION, 32767, UPGRADE), (GROUP, 1, 0), (GROUP, 0, 4), (GROUP, 1, -1)]
    for update in invalid:
        it.update(1, (SHARE, 0, SAFE_DOWNGRADE), update)
        it.update(2, update, validate_only=True)


def fixed_features(it: Transcript) -> None:
    """Levels that Ailurus does not support. Requests that Kafka accepts are only validated."""
    for update in [(METADATA, 0, SAFE_DOWNGRADE), (METADATA, 7, UPGRADE), (METADATA, 7, SAFE_DOWNGRADE), (METADATA, 7, UNSAFE_DOWNGRADE), (METADATA, 99, UPGRADE)]:
        it.update(1, update)
    for update in [(METADATA, 24, SAFE_DOWNGRADE), (METADATA, 26, UPGRADE), (SHARE, 3, UPGRADE), (STREAMS, 2, UPGRADE), *((name, 1, UPGRADE) for name in ABSENT)]:
        it.update(2, update, validate_only=True)
    for update in [(OWN_FEATURE, 3, UPGRADE), (OWN_FEATURE, 4, UPGRADE), (OWN_FEATURE, 1, UNSAFE_DOWNGRADE), (OWN_FEATURE, 0, SAFE_DOWNGRADE)]:
        it.update(2, update)


def commands(it: Transcript) -> None:
    """All commands of kafka-features that reach a broker."""
    for command in [
        "describe",
        "describe --node-id 1",
        f"downgrade --feature {TRANSACTION}=1 --dry-run",
        f"downgrade --feature {TRANSACTION}=1",
        f"disable --feature {GROUP} --dry-run",
        f"disable --feature {GROUP} --feature {SHARE}",
        f"downgrade --feature {TRANSACTION}=0 --unsafe",
        "describe",
        f"downgrade --feature {GROUP}=1",
        f"upgrade --feature {GROUP}=1 --feature {TRANSACTION}=3",
        f"upgrade --feature {GROUP}=1 --dry-run",
        "upgrade --release-version 4.0 --dry-run",
        f"upgrade --feature {GROUP}=1 --feature {TRANSACTION}=2",
        # Kafka would raise `kraft.version`, although it refuses the request.
        "upgrade --release-version 3.9 --dry-run",
        f"upgrade --feature {SHARE}=1",
        f"upgrade --feature {TRANSACTION}=1",
        f"upgrade --feature {UNKNOWN}=1 --dry-run",
        "upgrade --metadata 4.0-IV3",
        "downgrade --release-version 3.3 --unsafe",
        "downgrade --release-version 4.0 --dry-run",
        f"disable --feature {METADATA} --unsafe",
        f"disable --feature {UNKNOWN}",
        f"disable --feature {SHARE} --unsafe",
        f"upgrade --feature {SHARE}=2",
        "describe",
    ]:
        it.tool(command)


def effects(it: Transcript) -> None:
    """Java clients and the requests of groups follow the levels."""
    it.target.call("CreateTopics", 7, topics=[{"name": TOPIC, "num_partitions": 1, "replication_factor": 1}], timeout_ms=60_000)
    for group in ("shared-first", "shared-again"):
        setting = {"name": "share.auto.offset.reset", "value": "earliest"}
        it.target.call("IncrementalAlterConfigs", 1, resources=[{"resource_type": GROUP_RESOURCE, "resource_name": group, "configs": [setting]}])
    it.target.catch_up()
    written = _transactions(it)

    def consume(group: str, protocol: str = "consumer") -> list[str]:
        return it.java.run("consume", it.address, TOPIC, group, protocol, len(written))

    everything, first, refused = [" ".join(written)], written[:1], ["UnsupportedVersionException"]
    it.expect("a consumer", consume("first"), everything)
    it.expect("a share consumer", it.java.run("share", it.address, TOPIC, "shared-first"), first)
    for feature in NEEDING:
        _without(it, feature)
    it.update(2, (GROUP, 0, SAFE_DOWNGRADE), (SHARE, 0, SAFE_DOWNGRADE))
    it.expect("a consumer at level 0", consume("first"), refused)
    it.expect("a classic consumer at level 0", consume("classic", "classic"), everything)
    it.expect("a share consumer at level 0", it.java.run("share", it.address, TOPIC, "shared-first"), refused)
    it.update(2, (GROUP, 1, UPGRADE), (SHARE, 2, UPGRADE))
    it.expect("a consumer after the upgrade", consume("first"), everything)
    it.expect("a share consumer after the upgrade", it.java.run("share", it.address, TOPIC, "shared-again"), first)


def latest_versions(it: Transcript) -> None:
    """Requests that few clients send get Kafka's answers."""
    latest.run(it, _guest(it))


def _guest(it: Transcript) -> Target:
    """Returns a connection of the user without rights."""
    guest = Target(GUEST, [it.sasl_address])
    guest.call("SaslHandshake", 1, mechanism="PLAIN")
    it.expect("SaslAuthenticate", guest.call("SaslAuthenticate", 2, auth_bytes=f"\0{GUEST}\0{PASSWORD}")["error_code"], 0)
    return guest


def _transactions(it: Transcript) -> list[str]:
    """Commits a transaction of each level after the next change of the level. Returns the records."""
    written = []
    for level, following in ((2, 1), (1, 0), (0, 2)):
        id = f"level-{level}"
        it.expect(f"the producer {id} begins", it.java.run("begin", it.address, TOPIC, id), [])
        it.update(2, (TRANSACTION, following, UPGRADE if following > level else SAFE_DOWNGRADE))
        it.expect(f"the producer {id} commits", it.java.run("commit", it.address, id), [])
        # Only in version 2 of the protocol does a commit raise the epoch.
        it.expect(f"the epoch of the producer {id}", it.epoch_of(id), int(level == 2))
        written.append(id)
    return written


def _without(it: Transcript, feature: str) -> None:
    """Disables a feature for a moment. Only its requests are refused, and its groups stay."""
    apis = it.target.call("ApiVersions", 4, **SOFTWARE)["api_keys"]
    level = it.levels[feature]
    it.update(2, (feature, 0, SAFE_DOWNGRADE))
    it.expect(f"without {feature}, the same APIs are advertised", it.target.call("ApiVersions", 4, **SOFTWARE)["api_keys"] == apis, True)
    for name, version, body in NEEDING[feature]:
        response = it.target.call(name, version, next(it.brokers), **body)
        it.expect(f"without {feature}, the errors of {name} v{version}", error_codes(response) - {0}, {UNSUPPORTED_VERSION})
        groups = [(each["group_id"], each["error_code"]) for each in response.get("groups", [])]
        it.record(f"without {feature}, {name} v{version}", {"error": response.get("error_code"), "groups": groups})
    other, group = ("ShareGroupDescribe", "shared-first") if feature == GROUP else ("ConsumerGroupDescribe", "first")
    it.expect(f"without {feature}, the errors of {other}", error_codes(it.target.at_coordinator(other, 1, group, 0, {"group_ids": [group]})), {0})
    listed = [(each["group_id"], each["group_type"]) for id in it.target.running for each in it.target.call("ListGroups", 5, id)["groups"]]
    it.expect(f"without {feature}, ListGroups", sorted(listed), [("first", "consumer"), ("shared-first", "share")])
    it.update(2, (feature, level, UPGRADE))


def _intent(it: Transcript, cluster: str | None, node: str | None, broker: int) -> Message:
    """Returns the fields of ApiVersions 5 for a request to `broker`. "own" stands for the right id."""
    cluster_id = it.target.call("Metadata", 12, topics=[])["cluster_id"] if cluster == "own" else cluster
    return {"cluster_id": cluster_id, "node_id": {None: -1, "own": broker, "other": broker % 3 + 1, "negative": -2}[node]}


def _outline(response: Message) -> Message:
    """Returns the error of a response to ApiVersions, and which of its parts are present."""
    parts = [name for name in ("api_keys", "supported_features", "finalized_features") if response[name]]
    return {"error": response["error_code"], "parts": parts, "has_epoch": response["finalized_features_epoch"] >= 0}
