"""Runs the smoke test of Kafka Streams while brokers are killed.

Kafka's SmokeTestDriver writes records, an application aggregates them, and the driver verifies the
results. With `exactly_once_v2`, the application is killed too. With `at_least_once`, it is not. Its
results must then be exact even without transactions, because its producers are idempotent.
"""

import pathlib
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent))

from driver import observe, scenarios, tools  # noqa: E402
from driver.cluster import Cluster  # noqa: E402

TOPICS = "data echo max min min-suppressed min-raw dif sum sws-raw sws-suppressed cnt avg tagg fk".split()
#: The driver writes for 90 seconds. No broker is killed later than this after its start.
KILLING_SECONDS = 85
#: Long enough for the other brokers to elect new leaders.
DOWN_SECONDS = 5
#: The time in which the application can work between two kills.
UP_SECONDS = 5
#: The application is killed once in this many kills of brokers. It needs time to restore its state.
BROKER_KILLS_PER_APPLICATION_KILL = 3


def start(properties: pathlib.Path, guarantee: str, role: str) -> scenarios.Program:
    return scenarios.Program(f"streams.{guarantee}.{role}", "streams", "org.apache.kafka.streams.tests.StreamsSmokeTest", properties, role)


def kill_in_turn(cluster: Cluster, application: scenarios.Program, is_transactional: bool) -> str:
    """Kills and restarts each broker, and continues while the driver writes."""
    deadline = time.monotonic() + KILLING_SECONDS
    brokers = applications = 0
    while brokers < len(cluster.members) or time.monotonic() < deadline:
        application.wait_for("processed")
        scenarios.kill_broker(cluster, brokers, "data", DOWN_SECONDS)
        time.sleep(UP_SECONDS)
        if is_transactional and brokers % BROKER_KILLS_PER_APPLICATION_KILL == 0:
            application.check_running()
            application.kill()
            application.start()
            applications += 1
        brokers += 1
    return f"{brokers} kills of brokers and {applications} of the application"


def smoke(cluster: Cluster, guarantee: str, protocol: str = "classic") -> str:
    for topic in TOPICS:
        # The driver ends its windows with records whose time is two days ahead.
        scenarios.create(cluster, topic, 3, {"message.timestamp.after.max.ms": str(2**63 - 1)})
    is_transactional = guarantee == "exactly_once_v2"
    with tempfile.TemporaryDirectory() as folder:
        settings = {"bootstrap.servers": cluster.bootstrap, "state.dir": folder, "processing.guarantee": guarantee, "commit.interval.ms": 1000}
        settings["group.protocol"] = protocol
        if is_transactional and protocol == "classic":
            # A restarted application takes the place of the killed one at once. A streams group
            # would refuse its instance id until the session ends.
            settings["group.instance.id"] = "application"
        properties = pathlib.Path(folder) / "streams.properties"
        properties.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
        with start(properties, guarantee, "process") as application, start(properties, guarantee, "run") as driver:
            kills = kill_in_turn(cluster, application, is_transactional)
            observe.until("the driver has verified the results", lambda: application.check_running() or driver.has_finished(), 500)
    print(f"the driver says:\n{driver.output().rpartition('Result Verification')[2][:2000]}")
    if not {"ALL-RECORDS-DELIVERED", "SUCCESS"} <= set(driver.output().splitlines()):
        raise tools.Failed(f"the results are wrong; see {driver.log}")
    return f"all results are exact, {kills}"


if __name__ == "__main__":
    scenarios.main(
        "streams",
        {
            "at_least_once": lambda cluster, _: smoke(cluster, "at_least_once"),
            "exactly_once_v2": lambda cluster, _: smoke(cluster, "exactly_once_v2"),
        },
    )
