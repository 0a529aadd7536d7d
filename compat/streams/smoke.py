"""Runs the smoke test of Kafka Streams while brokers are killed: `smoke.py PROGRAM`.

Kafka's SmokeTestDriver writes records, an application aggregates them, and the driver verifies the
results. Without transactions, a record may be processed twice, which the driver reports apart from
a loss.
"""

import itertools
import pathlib
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent))

from driver import cluster as clusters, observe, tools  # noqa: E402

TOPICS = "data echo max min min-suppressed min-raw dif sum sws-raw sws-suppressed cnt avg tagg fk".split()
KILLS = 6


def start(properties: pathlib.Path, role: str) -> subprocess.Popen:
    java = ["java", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", f"{tools.CACHE / 'streams'}/*"]
    with (tools.LOGS / f"streams.{role}.log").open("w") as log:
        return subprocess.Popen([*java, "org.apache.kafka.streams.tests.StreamsSmokeTest", properties, role], stdout=log, stderr=log)


def said(role: str) -> str:
    return (tools.LOGS / f"streams.{role}.log").read_text()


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
        try:
            observe.until("the application processes records", lambda: "processed" in said("process"))
            for id in itertools.islice(itertools.cycle(cluster.members), KILLS):
                cluster.members[id].kill()
                time.sleep(4)  # the fault itself
                cluster.start([id])
                observe.until("all replicas are in sync", lambda: observe.is_whole(cluster, "data"))
            driver.wait(500)
        finally:
            application.kill()
            driver.kill()
    verdicts = [line for line in said("run").splitlines() if line in ("SUCCESS", "PROCESSED-MORE-THAN-GENERATED")]
    print(f"{KILLS} kills; the driver says: {verdicts or said('run')[-2000:]}")
    sys.exit(0 if verdicts else 1)


if __name__ == "__main__":
    main(*sys.argv[1:])
