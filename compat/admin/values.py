"""Names and values of settings for random requests."""

import random

from .clusters import BROKER, GROUP, SUBSCRIPTION, TOPIC
from .codec import Message

BOOLEAN, STRING, INT, SHORT, LONG, DOUBLE, LIST = range(1, 8)
NUMBERS = [-3, -2, -1, 0, 1, 2, 9, 10, 17, 18, 23, 99, 100, 1000, 5000, 15000, 15001, 45000, 60001, 600000, 2**20, 2**31 - 1, 2**31, 2**63 - 1, 2**63]
#: Values for each type of setting, at and beyond the usual bounds.
BY_TYPE = {
    BOOLEAN: ["true", "false", "TRUE", " False ", "1", "yes", ""],
    DOUBLE: ["0", "1", "0.25", ".5", "1.", "1e-2", "+0.50", "0.0001", "0.3d", "1.5", "-0.1", "NaN", "Infinity", "inf", "half", ""],
    **{kind: [*map(str, NUMBERS), " 2000000 ", "+2000000", "02000000", "1.0", "1e3", "0x10", "1d", "2MiB", ""] for kind in (INT, SHORT, LONG)},
}
POLICIES = ["delete", "compact", "compact,delete", "delete, compact", "delete,delete", "compact,", ",", "", "Delete", "keep"]
CODECS = ["producer", "gzip", "zstd", "uncompressed", " lz4 ", "none", "GZIP", ""]
TIMES = ["CreateTime", "LogAppendTime", "createtime", ""]
REPLICAS = ["", "*", "0:1", "0:1,1:2", "0:1, 2:3", "0:1,0:1", "0:1,", "*,0:1", "0", "a:b"]
BY_NAME = {
    "cleanup.policy": POLICIES,
    "log.cleanup.policy": POLICIES,
    "compression.type": CODECS,
    "message.timestamp.type": TIMES,
    "log.message.timestamp.type": TIMES,
    "leader.replication.throttled.replicas": REPLICAS,
    "follower.replication.throttled.replicas": REPLICAS,
    "share.auto.offset.reset": ["earliest", "latest", "none", "EARLIEST", "by_duration:PT1H", "by_duration:P1DT1.5S", "by_duration:-PT1H", "by_duration:P1M", "by_duration", ""],
    "share.isolation.level": ["read_committed", "read_uncommitted", "READ_COMMITTED", ""],
    "streams.assignor.name": ["sticky", "other", ""],
    "metrics": ["", "*", "a.b", "a.b,c.", "a.b, c.", "a,a", "a,"],
    "match": ["", "client_id=a.*", "client_id=a,client_software_name=b", r"client_id=\Qa.b\E", r"client_id=\p{Lu}+", "client_id=(", "client_id", "client_id=", "id=a"],
}
#: Broker settings that really change. Other values could stop the brokers, and are only validated.
HARMLESS = {
    "log.retention.ms": ["86400000", "-1"],
    "log.retention.bytes": ["1000000000"],
    "log.roll.ms": ["7200000"],
    "log.cleaner.min.cleanable.ratio": ["0.25", "1"],
    "log.cleaner.delete.retention.ms": ["5000"],
    "log.flush.interval.ms": ["60000"],
    "message.max.bytes": ["2000000"],
    "compression.type": ["producer", "gzip"],
}


class Values:
    """The settings that both clusters describe, with their types, for each type of resource."""

    def __init__(self, described: dict[int, list[Message]]):
        self.types: dict[int, dict[str, int]] = {kind: {it["name"]: it["config_type"] for it in entries} for kind, entries in described.items()}

    def name(self, draw: random.Random, kind: int) -> str:
        """Returns the name of a setting, or sometimes of none."""
        types = self.types.get(kind, self.types[TOPIC])
        lists = sorted(name for name in types if name in BY_NAME)
        if draw.random() < 0.04:
            return draw.choice(["no.such.setting", "", "Retention.ms", "log.retention.ms" if kind != BROKER else "retention.ms"])
        return draw.choice(lists if draw.random() < 0.25 else sorted(types))

    def all(self, kind: int, name: str) -> list[str]:
        """Returns the values that are tried for a setting."""
        return BY_NAME.get(name) or BY_TYPE.get(self.types.get(kind, {}).get(name, STRING), ["", "a", "1"])

    def value(self, draw: random.Random, kind: int, name: str) -> str | None:
        """Returns a value that the setting may accept or not."""
        return None if draw.random() < 0.03 else draw.choice(self.all(kind, name))


KINDS = (TOPIC, BROKER, GROUP, SUBSCRIPTION)
