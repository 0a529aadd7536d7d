"""A plugin for pytest that gives kafka-python's tests a running broker, instead of starting Apache
Kafka. `LISTENERS` in the environment has its addresses, and `SSL_DIR` the folder with its CA.
"""

import json
import os
import sys
import types

from kafka import KafkaAdminClient

# The published sources import this module, which starts processes, but do not contain it.
sys.modules["test.service"] = types.SimpleNamespace(ExternalService=None, SpawnedService=None)

from test.integration import fixtures  # noqa: E402


class RunningBroker(fixtures.KafkaFixture):
    """The part of the fixture that the tests use. The user `alice` must have the fixture's password."""

    def __init__(self, _id: int, transport: str = "PLAINTEXT", sasl_mechanism: str | None = None, partitions: int = 4, **_: object):
        host, _, port = json.loads(os.environ["LISTENERS"])[transport].rpartition(":")
        self.host, self.port, self.transport, self.sasl_mechanism = host, int(port), transport, sasl_mechanism
        self.partitions, self.replicas, self.ssl_dir = partitions, 1, os.environ["SSL_DIR"]
        self.zookeeper, self.child = None, types.SimpleNamespace(dump_logs=lambda: None)

    def start(self) -> None:
        """Does nothing, because the suite starts the broker."""

    def close(self) -> None:
        """Does nothing, because the suite stops the broker."""

    def get_topic_names(self) -> list[str]:
        with KafkaAdminClient(**fixtures.client_params(self)) as admin:
            return admin.list_topics()


fixtures.KafkaFixture.instance = RunningBroker
