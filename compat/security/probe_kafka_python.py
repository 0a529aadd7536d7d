"""The probe of kafka-python. cases.py describes probes."""

import concurrent.futures
import contextlib
import json
import logging
import pathlib
import re
import sys
import threading
import time
import types

from kafka import KafkaConsumer, KafkaProducer
from kafka.errors import KafkaError, KafkaTimeoutError
from kafka.net.sasl.oauth import AbstractTokenProvider

PATIENCE = 60
ATTEMPT_SECONDS = 3


class Token(AbstractTokenProvider):
    def __init__(self, text: str):
        self._text = text

    def token(self) -> str:
        return self._text


class Refusals(logging.Handler):
    """The reasons why first connections have failed, by thread. The client only logs them, and
    tries again until its time is up.
    """

    reasons: dict[int, str] = {}

    def emit(self, record: logging.LogRecord) -> None:
        if record.msg.startswith("Bootstrap connection to"):
            self.reasons.setdefault(record.thread, repr(record.args[1]))


def connect(case: types.SimpleNamespace, **own: object) -> KafkaProducer:
    for _ in range(PATIENCE // ATTEMPT_SECONDS):
        with contextlib.suppress(KafkaTimeoutError):
            return KafkaProducer(**settings(case), **own, bootstrap_timeout_ms=1000 * ATTEMPT_SECONDS)
        reason = Refusals.reasons.pop(threading.get_ident(), "")
        if re.search("SSL|Sasl", reason):
            raise ConnectionError(reason)
    raise TimeoutError(f"no connection: {reason}")


def settings(case: types.SimpleNamespace) -> dict[str, object]:
    found = {"bootstrap_servers": case.address, "security_protocol": case.protocol}
    found |= {"ssl_cafile": case.ca, "ssl_certfile": case.keystore, "ssl_keyfile": case.keystore}
    found |= {"sasl_mechanism": case.mechanism, "sasl_plain_username": case.user, "sasl_plain_password": case.password}
    found["sasl_oauth_token_provider"] = case.token and Token(case.token)
    # A client that is refused would spend the time of an attempt on TLS handshakes.
    return {name: value for name, value in found.items() if value} | {"reconnect_backoff_ms": 1000}


def write(case: types.SimpleNamespace) -> None:
    own = {"transactional_id": case.transaction} if case.transaction else {}
    own |= {"retries": 0, "enable_idempotence": False} if case.pause_ms else {}
    producer = connect(case, **own)

    def to_each_partition() -> None:
        for sent in [producer.send(case.topic, case.name.encode(), partition=partition) for partition in range(case.partitions)]:
            sent.get(PATIENCE)

    try:
        if case.transaction:
            producer.init_transactions()
            producer.begin_transaction()
        to_each_partition()
        if case.transaction:
            producer.commit_transaction()
        if case.pause_ms:
            time.sleep(case.pause_ms / 1000)
            to_each_partition()
    finally:
        producer.close(timeout=1)


def read(case: types.SimpleNamespace) -> None:
    missing, deadline = case.partitions * (2 if case.pause_ms else 1), time.monotonic() + PATIENCE
    with contextlib.closing(KafkaConsumer(case.topic, group_id=case.group, auto_offset_reset="earliest", **settings(case))) as consumer:
        while missing:
            if time.monotonic() > deadline:
                raise TimeoutError(f"{missing} records are missing")
            missing -= sum(record.value == case.name.encode() for records in consumer.poll(1000).values() for record in records)


def outcome(case: types.SimpleNamespace) -> str:
    for step in (write, read):
        try:
            step(case)
        except (KafkaError, OSError) as error:
            return f"{step.__name__}: {error!r}"
    return "ok"


if __name__ == "__main__":
    logging.getLogger("kafka").addHandler(Refusals())
    cases = [types.SimpleNamespace(**case) for case in json.loads(pathlib.Path(sys.argv[1]).read_text())]
    with concurrent.futures.ThreadPoolExecutor(len(cases)) as pool:
        print(json.dumps(dict(zip((case.name for case in cases), pool.map(outcome, cases)))))
