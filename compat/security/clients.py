"""Runs the cases of cases.py with each client."""

import concurrent.futures
import contextlib
import dataclasses
import json
import re
import sys
import time

from confluent_kafka import Consumer, TopicPartition
from confluent_kafka.admin import AclOperation, ResourceType

import slow_link
from cases import OWNERS, PARTITIONS, WRITER, Cases, Outcome
from driver import observe, scenarios, secure, tools
from secured import Secured

FOLDER = tools.COMPAT / "security"
JAVA = [*tools.JAVA, "-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-cp", f"{tools.CACHE / 'java'}/*:{tools.CACHE / 'security-classes'}"]
PROBES = {
    "java": [*JAVA, "Probe"],
    "librdkafka": [sys.executable, FOLDER / "probe_confluent.py"],
    "franz-go": [tools.CACHE / "franz-probe"],
    "kafka-python": [sys.executable, FOLDER / "probe_kafka_python.py"],
    "kafkajs": ["env", f"NODE_PATH={tools.CACHE / 'kafkajs' / 'node_modules'}", "node", FOLDER / "probe.js"],
}
#: Patterns for the errors that each client reports, with Apache Kafka too.
REPORTS = {
    "java": {
        Outcome.UNTRUSTED_BROKER: "SslAuthenticationException.*PKIX path",
        Outcome.UNTRUSTED_CLIENT: "SslAuthenticationException.*Received fatal alert",
        Outcome.BAD_CREDENTIALS: "SaslAuthenticationException",
        Outcome.BAD_TOKEN: "SaslAuthenticationException.*invalid_token",
        Outcome.BAD_MECHANISM: r"UnsupportedSaslMechanismException.*\[SCRAM-SHA-512\]",
        Outcome.NO_WRITE: "^write.*TopicAuthorizationException",
        Outcome.NO_READ: "^read.*TopicAuthorizationException",
        Outcome.NO_GROUP: "GroupAuthorizationException",
        Outcome.NO_TRANSACTION: "TransactionalIdAuthorizationException",
    },
    "librdkafka": {
        Outcome.UNTRUSTED_BROKER: "certificate verify failed",
        Outcome.UNTRUSTED_CLIENT: "SSL alert number",
        Outcome.BAD_CREDENTIALS: "code=_AUTHENTICATION.*Authentication failed",
        Outcome.BAD_TOKEN: "code=_AUTHENTICATION.*invalid_token",
        Outcome.BAD_MECHANISM: "Unsupported SASL mechanism.*SCRAM-SHA-512",
        Outcome.NO_WRITE: "^write.*TOPIC_AUTHORIZATION_FAILED",
        Outcome.NO_READ: "^read.*TOPIC_AUTHORIZATION_FAILED",
        Outcome.NO_GROUP: "GROUP_AUTHORIZATION_FAILED",
        Outcome.NO_TRANSACTION: "TRANSACTIONAL_ID_AUTHORIZATION_FAILED",
    },
    "franz-go": {
        Outcome.UNTRUSTED_BROKER: "certificate signed by unknown authority",
        Outcome.UNTRUSTED_CLIENT: "remote error: tls",
        Outcome.BAD_CREDENTIALS: "SASL_AUTHENTICATION_FAILED",
        Outcome.BAD_TOKEN: "SASL_AUTHENTICATION_FAILED.*invalid_token",
        Outcome.BAD_MECHANISM: "UNSUPPORTED_SASL_MECHANISM",
        Outcome.NO_WRITE: "^write.*TOPIC_AUTHORIZATION_FAILED",
        Outcome.NO_READ: "^read.*TOPIC_AUTHORIZATION_FAILED",
        Outcome.NO_GROUP: "GROUP_AUTHORIZATION_FAILED",
        Outcome.NO_TRANSACTION: "TRANSACTIONAL_ID_AUTHORIZATION_FAILED",
    },
    "kafka-python": {
        Outcome.UNTRUSTED_BROKER: "CERTIFICATE_VERIFY_FAILED",
        Outcome.UNTRUSTED_CLIENT: "SSL.*ALERT",
        Outcome.BAD_CREDENTIALS: "SaslAuthenticationFailedError",
        Outcome.BAD_TOKEN: "SaslAuthenticationFailedError.*invalid_token",
        Outcome.BAD_MECHANISM: "UnsupportedSaslMechanismError",
        Outcome.NO_WRITE: "^write.*TopicAuthorizationFailedError",
        Outcome.NO_READ: "^read.*TopicAuthorizationFailedError",
        Outcome.NO_GROUP: "GroupAuthorizationFailedError",
        Outcome.NO_TRANSACTION: "TransactionalIdAuthorizationFailedError",
    },
    "kafkajs": {
        Outcome.UNTRUSTED_BROKER: "unable to verify|self-signed certificate|certificate signature failure",
        Outcome.UNTRUSTED_CLIENT: "SSL alert number",
        Outcome.BAD_CREDENTIALS: "KafkaJSSASLAuthenticationError",
        # The client mistakes the broker's error message for a success, and sends its next request.
        Outcome.BAD_TOKEN: "not valid given the current SASL state",
        Outcome.BAD_MECHANISM: "does not support the requested SASL mechanism",
        Outcome.NO_WRITE: "^write.*Topic authorization failed",
        Outcome.NO_READ: "^read.*Topic authorization failed",
        Outcome.NO_GROUP: "^read.*Failed to find group coordinator",
        Outcome.NO_TRANSACTION: "^write.*Failed to find group coordinator",
    },
}
#: In these cases, the broker sends an error and closes the connection.
REFUSED_BY_SASL = {Outcome.BAD_CREDENTIALS, Outcome.BAD_TOKEN, Outcome.BAD_MECHANISM}
#: In these cases, the broker accepts the records.
WRITTEN = {Outcome.OK, Outcome.NO_READ, Outcome.NO_GROUP}


def check(secured: Secured) -> str:
    """Compares the outcomes of all cases, and the records in the topics, with the expected ones."""
    _prepare(secured)
    cases = Cases(secured)
    # The probes mostly wait. More of them at once would only make their clients time out.
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        surprises = [surprise for found in pool.map(lambda client: _probe(secured, cases, client), PROBES) for surprise in found]
    everything = [row for client in PROBES for row in cases.of(client)]
    stored = _stored_names(secured)
    surprises += [f"{case.name} has written records" for case, outcome in everything if outcome not in WRITTEN and case.name in stored]
    if surprises:
        raise tools.Failed("\n  ".join(["", *surprises]))
    return f"{len(everything) // len(PROBES)} cases with each of {', '.join(PROBES)}"


def _prepare(secured: Secured) -> None:
    """Creates the topics and the ACLs."""
    types = [ResourceType.TOPIC, ResourceType.GROUP, ResourceType.TRANSACTIONAL_ID]
    rights = [(user, AclOperation.ALL, type, user) for user in OWNERS for type in types]
    rights += [(WRITER, AclOperation.WRITE, ResourceType.TOPIC, "alice"), (WRITER, AclOperation.READ, ResourceType.GROUP, WRITER)]
    secure.allow(secured.cluster, rights)
    # Brokers that know these topics also know the ACLs.
    for topic in OWNERS:
        scenarios.create(secured.cluster, topic, PARTITIONS)


def _probe(secured: Secured, cases: Cases, client: str) -> list[str]:
    """Runs the probe of a client, and returns a line for each unexpected outcome."""
    rows, file = cases.of(client), secured.folder / f"{client}.json"
    started = time.monotonic()
    with contextlib.ExitStack() as links:
        for case, expected in rows:
            # kafka-python drops a response if it reads the end of the connection together with it.
            if client == "kafka-python" and expected in REFUSED_BY_SASL:
                split = slow_link.tls_records if "SSL" in case.protocol else slow_link.as_received
                case.address = links.enter_context(slow_link.to(case.address, split))
        file.write_text(json.dumps([dataclasses.asdict(case) for case, _ in rows]))
        outcomes = json.loads(tools.output(*PROBES[client], file, timeout=180))
    print("".join(f"{case.name}: {outcomes[case.name]}\n" for case, _ in rows) + f"{client} took {time.monotonic() - started:.0f} s")
    patterns = REPORTS[client] | {Outcome.OK: "^ok$"}
    wrong = [(case.name, expected) for case, expected in rows if not re.search(patterns[expected], outcomes[case.name])]
    return [f"{name}: expected {expected.name}, got {outcomes[name]}" for name, expected in wrong]


def _stored_names(secured: Secured) -> set[str]:
    """Returns the names of the cases that have records in the topics."""
    settings = {"bootstrap.servers": secured.cluster.address, "group.id": "judge", "isolation.level": "read_uncommitted"}
    starts = [TopicPartition(topic, partition, 0) for topic in OWNERS for partition in range(PARTITIONS)]
    names, ended = set(), set()

    def has_all() -> bool:
        for record in consumer.consume(1000, 0.1):
            ended.add((record.topic(), record.partition())) if record.error() else names.add(record.value().decode())
        return len(ended) == len(starts)

    with contextlib.closing(Consumer(settings | {"enable.partition.eof": True, "fetch.wait.max.ms": 50})) as consumer:
        consumer.assign(starts)
        observe.until("the topics are read", has_all)
    return names
