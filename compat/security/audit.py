"""The audit topic must say who did what and what was refused. No output may contain a secret."""

import contextlib
import json
import urllib.request

from confluent_kafka import Consumer, KafkaError, KafkaException, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from driver import observe, tools, wire
from secured import Secured

TOPIC = "__audit_log"
SETTINGS = {"audit.enable": "true"}
#: The events that `_act` causes. A record matches if it has these fields.
EVENTS = [
    {"type": "authentication", "outcome": "succeeded", "principal": "User:admin", "listener": "SCRAM"},
    {"type": "authentication", "outcome": "failed", "listener": "REAUTH"},
    {"type": "change", "outcome": "succeeded", "principal": "User:admin", "operation": "Create", "resource": "audited"},
    {"outcome": "denied", "principal": "User:mallory", "api": "DeleteTopics", "resource": "audited"},
    {"outcome": "denied", "principal": "User:mallory", "resource": TOPIC},
]
WRONG_PASSWORD = "wrong-secret"
#: All passwords end with the first text, tokens begin with the second, and keys contain the third.
SECRETS = ["-secret", "XYZZY", "eyJhbGci", "PRIVATE KEY"]


def check(secured: Secured) -> str:
    if secured.options.oracle:
        return "left out: Apache Kafka has no audit topic"
    _act(secured)
    records: list[dict] = []
    with contextlib.closing(Consumer(secured.librdkafka("SCRAM", "admin") | {"group.id": "auditor"})) as consumer:
        consumer.assign([TopicPartition(TOPIC, 0, 0)])

        def has(event: dict[str, str]) -> bool:
            records.extend(json.loads(record.value()) for record in consumer.consume(10_000, 0.05) if not record.error())
            return any(event.items() <= record.items() for record in records)

        for event in EVENTS:
            observe.until(f"the audit has {event}", lambda: has(event), 30)
    for place, text in ({"the audit": json.dumps(records)} | _outputs(secured)).items():
        if found := [secret for secret in SECRETS if secret in text]:
            raise tools.Failed(f"{place} contains {found}")
    return f"{len(records)} records; no secrets in them, or in logs, metrics and settings"


def _act(secured: Secured) -> None:
    admin, mallory = (AdminClient(secured.librdkafka("SCRAM", user)) for user in ("admin", "mallory"))
    admin.create_topics([NewTopic("audited", 1)], request_timeout=60)["audited"].result()
    with contextlib.suppress(KafkaException):
        mallory.delete_topics(["audited"], request_timeout=60)["audited"].result()
    error = mallory.list_topics(TOPIC, timeout=60).topics[TOPIC].error
    if error is None or error.code() != KafkaError.TOPIC_AUTHORIZATION_FAILED:
        raise tools.Failed(f"a user without rights gets {error} for {TOPIC}")
    with contextlib.closing(wire.Client(secured.address("REAUTH"))) as client, contextlib.suppress(wire.Broken):
        client.authenticate("alice", WRONG_PASSWORD)


def _outputs(secured: Secured) -> dict[str, str]:
    """Returns the texts that the brokers give to their operators."""
    outputs = {}
    for id, broker in secured.cluster.members.items():
        with urllib.request.urlopen(f"http://{broker.host}:{broker.admin_port}/metrics") as metrics:
            outputs[f"/metrics of broker {id}"] = metrics.read().decode()
        outputs[f"the log of broker {id}"] = broker.log.read_text()
        outputs[f"the settings of broker {id}"] = json.dumps(broker.ask("config", "describe", "broker", id))
    return outputs
