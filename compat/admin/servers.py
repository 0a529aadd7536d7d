"""The settings of the compared clusters, and an Apache Kafka that starts quickly."""

import typing

from driver import brokers

#: Settings of both clusters. Nothing expires during a run, and only requests create topics.
COMMON = {
    "auto.create.topics.enable": "false",
    "default.replication.factor": "3",
    "group.consumer.max.session.timeout.ms": "900000",
    "group.consumer.min.session.timeout.ms": "600000",
    "group.consumer.session.timeout.ms": "600000",
    "group.consumer.assignment.interval.ms": "0",
    "group.initial.rebalance.delay.ms": "0",
    "num.partitions": "2",
    "offsets.retention.check.interval.ms": "86400000",
    "offsets.topic.num.partitions": "3",
    "offsets.topic.replication.factor": "3",
    "transaction.state.log.num.partitions": "1",
    "transaction.state.log.replication.factor": "1",
}
#: Kafka answers without delays, and neither a busy machine nor a paused broker changes its leaders.
KAFKA = {
    "auto.leader.rebalance.enable": "false",
    "broker.session.timeout.ms": "600000",
    "controller.quorum.append.linger.ms": "0",
    "controller.quorum.fetch.timeout.ms": "60000",
    "group.consumer.assignor.offload.enable": "false",
    "group.coordinator.append.linger.ms": "0",
    "log.cleaner.dedupe.buffer.size": "2097152",
    "replica.fetch.backoff.ms": "20",
    "replica.fetch.wait.max.ms": "100",
}
#: Only requests move partitions.
AILURUS = {"balance.enable": "false"}


class SmallKafka(brokers.Kafka):
    """Apache Kafka that starts quickly, with the features that Ailurus advertises."""

    jvm: typing.ClassVar[list[str]] = ["-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"]
    features: typing.ClassVar[list[str]] = ["eligible.leader.replicas.version=0"]
