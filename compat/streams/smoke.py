"""Runs the smoke test of Kafka Streams while brokers are killed: `smoke.py PROGRAM`.

Kafka's SmokeTestDriver writes records, an application aggregates them, and the driver verifies the
results. The results must be exact even without transactions, because the producers are idempotent
and the application is never killed.
"""

import pathlib
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent))

from driver import cluster as clusters, observe, tools  # noqa: E402

TOPICS = "data echo max min min-suppressed min-raw dif sum sws-raw sws-suppressed cnt avg tagg fk".split()
#: The driver writes for 90 seconds. No broker is killed later than this after its start.
KILLING_SECONDS = 85
#: Long enough for the other brokers to elect new leaders.
DOWN_SECONDS = 5


def start(properties: pathlib.Path, role: str) -> subprocess.Popen:
    java = ["java", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", f"{tools.CACHE / 'streams'}/*"]
    with (tools.LOGS / f"streams.{role}.log").open("w") as log:
        return subprocess.Popen([*java, "org.apache.kafka.streams.tests.StreamsSmokeTest", properties, role], stdout=log, stderr=log)


def said(role: str) -> str:
    return (tools.LOGS / f"streams.{role}.log").read_text()


def is_processing(application: subprocess.Popen) -> bool:
    if application.poll() is not None:
        raise tools.Failed(f"the application ended with {application.returncode}: {said('process')[-2000:]}")
    return "processed" in said("process")


def kill_in_turn(cluster: clusters.Cluster, deadline: float) -> int:
    """Kills and restarts each broker, and continues until `deadline`. Returns the number of kills."""
    kills = 0
    while kills < len(cluster.members) or time.monotonic() < deadline:
        id = 1 + kills % len(cluster.members)
        cluster.members[id].kill()
        kills += 1
        time.sleep(DOWN_SECONDS)
        cluster.start([id])
        observe.until("all replicas are in sync", lambda: observe.is_whole(cluster, "data"))
    return kills


def main(program: str) -> None:
    cluster = clusters.of_ailurus(pathlib.Path(program), clusters.Wish("streams", {}), ["127.0.0.1"] * 3, 2, sys.stdout)
    with clusters.started(cluster), tempfile.TemporaryDirectory() as folder:
        for topic in TOPICS:
            # The driver ends its windows with records whose time is two days ahead.
            observe.create(cluster, topic, 3, {"message.timestamp.after.max.ms": str(2**63 - 1)})
        properties = pathlib.Path(folder) / "streams.properties"
        settings = {"bootstrap.servers": cluster.bootstrap, "state.dir": folder, "processing.guarantee": "at_least_once", "commit.interval.ms": 1000}
        properties.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
        application, driver = start(properties, "process"), start(properties, "run")
        deadline = time.monotonic() + KILLING_SECONDS
        try:
            observe.until("the application processes records", lambda: is_processing(application))
            kills = kill_in_turn(cluster, deadline)
            driver.wait(500)
        finally:
            for child in (application, driver):
                child.kill()
                child.wait()
        print(f"{kills} kills; the driver says:\n{said('run').rpartition('Result Verification')[2][:2000]}")
        if not {"ALL-RECORDS-DELIVERED", "SUCCESS"} <= set(said("run").splitlines()):
            raise tools.Failed(f"the results are wrong; see {tools.LOGS / 'streams.run.log'}")


if __name__ == "__main__":
    main(*sys.argv[1:])
