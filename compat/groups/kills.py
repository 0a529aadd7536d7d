"""The scenarios of the suites `streams` and `streams-eos`, in streams groups on three brokers."""

import argparse

from admin.clusters import Target
from driver import checks, cluster
from driver.options import Options
from streams import smoke
from streams.eos import eos

from . import clients

#: A killed instance keeps its tasks until its session ends.
SETTINGS = clients.SETTINGS | {"group.streams.min.session.timeout.ms": "10000", "group.streams.session.timeout.ms": "10000"}


def smoke_test(options: Options) -> None:
    for guarantee in options.select(["at_least_once", "exactly_once_v2"]):
        # Without transactions, a session that ends during a kill would repeat results.
        settings = SETTINGS if guarantee == "exactly_once_v2" else clients.SETTINGS
        with cluster.started(options.cluster(f"streams-groups-smoke.{guarantee}", settings)) as running:
            running.wait_formed()
            summary = smoke.smoke(running, guarantee, "streams")
            require_streams_group(running, "SmokeTest")
        print(f"result: {guarantee}: {summary}")


def eos_test(options: Options) -> None:
    with cluster.started(options.cluster("streams-groups-eos", SETTINGS)) as running:
        running.wait_formed()
        summary = eos.aggregate(running, argparse.Namespace(full=options.full), "streams")
        require_streams_group(running, "EosTest")
    print(f"result: {summary}")


def require_streams_group(running: cluster.Cluster, group: str) -> None:
    """Fails if the application has used the classic protocol."""
    target = Target("Ailurus", running.bootstrap.split(","))
    described = target.at_coordinator("StreamsGroupDescribe", 0, group, 0, {"group_ids": [group]})
    checks.require_equal(f"the error of the streams group {group}", described["groups"][0]["error_code"], 0)
