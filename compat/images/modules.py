"""The Kafka modules of Testcontainers start the compatible image.

Each module starts a shell that waits for a script, and writes that script when it knows the
published port. `sequences` repeats these steps for each module. `library` runs the real module for
Python.
"""

import dataclasses
import os
import pathlib
import re
import sys

from .podman import COMPATIBLE, Container, api, expect, produce, run, variables

ADDRESS = "127.0.0.1:29092"
CONFLUENT = "/etc/confluent/docker"
RUNNING, STARTED, STARTED_WITH_ZOOKEEPER = (
    "Transitioning from RECOVERY to RUNNING",
    "Kafka Server started",
    r"\[KafkaServer id=\d+\] started",
)
BASE = {
    "KAFKA_BROKER_ID": "1",
    "KAFKA_INTER_BROKER_LISTENER_NAME": "BROKER",
    "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR": "1",
    "KAFKA_LOG_FLUSH_INTERVAL_MESSAGES": str(2**63 - 1),
    "KAFKA_LISTENERS": "PLAINTEXT://0.0.0.0:9092,BROKER://0.0.0.0:9093",
    "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
}
ZOOKEEPER = BASE | {"KAFKA_ZOOKEEPER_CONNECT": "localhost:2181"}
QUORUM = BASE | {
    "CLUSTER_ID": "4L6g3nShT-eMCtK--X86sw",
    "KAFKA_NODE_ID": "1",
    "KAFKA_LISTENERS": "PLAINTEXT://:9092,BROKER://:9093,CONTROLLER://:9094",
    "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
    "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@localhost:9094",
}
KRAFT = QUORUM | {"KAFKA_PROCESS_ROLES": "broker,controller", "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER"}
ADVERTISE = f"export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://{ADDRESS},BROKER://$(hostname -i):9093"
WITH_ZOOKEEPER = f"""echo '' > {CONFLUENT}/ensure
echo clientPort=2181 > zookeeper.properties
zookeeper-server-start zookeeper.properties &
until nc -z localhost 2181; do sleep 0.1; done
"""
WITH_FORMAT = f"""source {CONFLUENT}/bash-config
sed -i /KAFKA_ZOOKEEPER_CONNECT/d {CONFLUENT}/configure
echo 'kafka-storage format --ignore-formatted -t "$(kafka-storage random-uuid)" -c a' >> {CONFLUENT}/configure
{CONFLUENT}/configure
{CONFLUENT}/launch
"""


@dataclasses.dataclass
class Module:
    name: str
    environment: dict[str, str]
    #: The shell that replaces the entry point. Without one, only the command is replaced.
    entrypoint: str | None
    path: str
    script: str
    line: str


MODULES = [
    Module("Java, Apache", KRAFT, None, "/tmp/start.sh", f"{ADVERTISE}\n/etc/kafka/docker/run", RUNNING),
    Module("Java, Confluent", KRAFT, None, "/tmp/start.sh", f"{ADVERTISE}\n{CONFLUENT}/run", RUNNING),
    Module("Node", ZOOKEEPER, "sh", "/tmp/start.sh", f"{ADVERTISE}\n{WITH_ZOOKEEPER}{CONFLUENT}/run", STARTED),
    Module(
        "Go",
        KRAFT | {"KAFKA_REST_BOOTSTRAP_SERVERS": KRAFT["KAFKA_LISTENERS"]},
        "sh",
        "/usr/sbin/start.sh",
        f"{ADVERTISE}\n{WITH_FORMAT}",
        RUNNING,
    ),
    Module(".NET, Apache", KRAFT, "/bin/sh", "/start.sh", f"{ADVERTISE},\nexec /etc/kafka/docker/run", RUNNING),
    Module(
        ".NET, Confluent",
        ZOOKEEPER | QUORUM,
        "/bin/sh",
        "/start.sh",
        f"{WITH_ZOOKEEPER}{ADVERTISE},\nexec {CONFLUENT}/run",
        STARTED_WITH_ZOOKEEPER,
    ),
    Module("Rust, Apache", KRAFT, "bash", "/opt/kafka/start.sh", f"{ADVERTISE}\n/etc/kafka/docker/run", STARTED),
]


def sequence(module: Module) -> None:
    print("module:", module.name, flush=True)
    shell = [f"--entrypoint={module.entrypoint}", COMPATIBLE] if module.entrypoint else [COMPATIBLE, "sh"]
    wait = f"until [ -x {module.path} ]; do sleep 0.1; done; {module.path}"
    with Container(f"--publish={ADDRESS}:9092", *variables(module.environment), *shell, "-c", wait) as broker:
        script = pathlib.Path("/run/start.sh")
        script.write_text(f"#!/usr/bin/env bash\n{module.script}\n")
        script.chmod(0o755)
        # The module for Rust writes the script as the container's user.
        broker.shell("test -w /opt/kafka")
        run("podman", "cp", script, f"{broker.id}:{module.path}.new")
        run("podman", "exec", "--user=0", broker.id, "mv", f"{module.path}.new", module.path)
        broker.wait_for(module.line, lambda: re.search(module.line, run("podman", "logs", broker.id)))
        expect(ADDRESS, produce(ADDRESS))


def sequences() -> None:
    for module in MODULES:
        sequence(module)


def library() -> None:
    # The module refuses KRaft for a tag that is not a recent version of Confluent's image.
    image = COMPATIBLE.replace("latest", "8.0.0")
    run("podman", "tag", COMPATIBLE, image)
    with api() as address:
        os.environ.update(DOCKER_HOST=address, TESTCONTAINERS_RYUK_DISABLED="true")
        os.environ.update(TESTCONTAINERS_HOST_OVERRIDE="127.0.0.1", TESTCONTAINERS_CONNECTION_MODE="docker_host")
        print(run(sys.executable, "-P", "-m", "images.library", image))
