"""Real Kafka-compatible brokers for tests, without Docker.

    with ailurus.start(brokers=3, settings={"num.partitions": 4}) as cluster:
        run_application(cluster.bootstrap_servers)

The fixtures for pytest are in `ailurus.pytest_plugin`, which pytest loads by itself.
"""

from ._cluster import Broker, Cluster, Settings, start
from ._errors import Error, StartError
from ._program import find_program

__all__ = ["Broker", "Cluster", "Error", "Settings", "StartError", "find_program", "start"]
