"""Starts an image with the Kafka module of Testcontainers for Python, in both of its modes."""

import sys

from testcontainers.community.kafka import KafkaContainer  # type: ignore[import-not-found, unused-ignore]

from .podman import expect, produce

for container in (KafkaContainer(sys.argv[1]), KafkaContainer(sys.argv[1]).with_kraft()):
    with container as broker:
        expect(broker.get_bootstrap_server(), produce(broker.get_bootstrap_server()))
