"""Runs the Compose files with `docker compose` and Docker's engine, while a client writes and reads.

The suite pulls no image. An image with Debian's Prometheus takes the name of the published one,
and the service `grafana` is not started.
"""

import functools
import json
import os
import pathlib
import re
import shutil
import typing
import urllib.parse

from driver import checks, tools
from driver.options import Options
from helm.client_traffic import PARTITIONS, TOPIC

from . import harness, isolation, suites
from .harness import expect, until
from .isolation import SCRATCH, attempt, run
from .load import Load

IMAGE = "localhost/ailurus:latest"


def start_engine() -> None:
    """Starts dockerd with the minimal image, and points `docker` at it."""
    os.environ["DOCKER_HOST"] = f"unix://{SCRATCH}/docker.sock"
    plugins = SCRATCH / ".docker" / "cli-plugins"
    plugins.mkdir(parents=True)
    (plugins / "docker-compose").symlink_to(suites.CONDA / "bin" / "docker-compose")
    # The engine would pass the names that it does not know to the machine's name server.
    isolation.replace_file("/etc/resolv.conf", "nameserver 127.0.0.1\n")
    settings = {
        "hosts": [os.environ["DOCKER_HOST"]],
        "data-root": str(SCRATCH / "docker"),
        "deprecated-key-path": str(SCRATCH / "key.json"),
        "storage-driver": "overlay2",
        "exec-opts": ["native.cgroupdriver=cgroupfs"],
    }
    (SCRATCH / "daemon.json").write_text(json.dumps(settings))
    isolation.start("dockerd", "dockerd", f"--config-file={SCRATCH}/daemon.json")
    checks.until("dockerd answers", lambda: attempt("docker", "version").returncode == 0, 30, 1)
    run("docker", "load", "--input", suites.minimal_image())


class Project:
    """The services of one file."""

    def __init__(self, file: str):
        self.command = ["docker", "compose", "--file", tools.ROOT / "packaging" / "compose" / file]
        self.config = json.loads(self.run("config", "--format=json"))
        self.brokers = [name for name in self.config["services"] if name.startswith("broker")]

    def run(self, *words: str, text: str = "") -> str:
        return run(*self.command, *words, text=text)

    def up(self, *flags: str) -> None:
        self.run("up", "--wait", *flags, *(name for name in self.config["services"] if name != "grafana"))

    def state(self, service: str) -> typing.Any:
        return json.loads(run("docker", "inspect", self.run("ps", "--all", "--quiet", service).strip()))[0]["State"]

    def ailurus(self, *words: str, text: str = "") -> str:
        return self.run("exec", "--no-TTY", self.brokers[0], "ailurus", *words, text=text)

    def settle(self) -> None:
        """Waits until the cluster is healthy, and each broker has all records."""
        health = [*self.command, "exec", self.brokers[0], "ailurus", "cluster", "health"]
        until("the cluster is healthy", lambda: attempt(*health).returncode == 0)

        def is_in_sync() -> bool:
            partitions = json.loads(self.ailurus("partition", "list", TOPIC, "--format=json"))
            return all(len(partition["isr"]) == len(self.brokers) for partition in partitions)

        until("all replicas are in sync", is_in_sync)

    def start_load(self) -> Load:
        self.up()
        self.ailurus("topic", "create", TOPIC, f"--partitions={PARTITIONS}")
        # A command in a container, and another container in the same network.
        self.ailurus("produce", "greetings", text="hello\n")
        other = ["docker", "run", "--rm", f"--network={self.config['name']}_default", "--entrypoint=ailurus", IMAGE]
        read = run(*other, "consume", "greetings", "--exit-at-end", f"--bootstrap={self.brokers[0]}:19092")
        checks.require_equal("the records that another service reads", read, "hello\n")
        expect("http://localhost:9644/console/", "<html")
        expect("http://localhost:9644/api/v1/topics", TOPIC)
        return Load({"bootstrap.servers": "localhost:9092"})


def restart(it: Project) -> None:
    for broker in it.brokers:
        it.run("restart", broker)
        it.up()
        it.settle()


def kill(it: Project, *brokers: str) -> None:
    it.run("kill", *brokers)
    it.up()
    it.settle()


def stop(it: Project) -> None:
    it.run("stop")
    checks.require_equal("the exit codes", {it.state(broker)["ExitCode"] for broker in it.brokers}, {0})
    it.up()
    it.settle()


def recreate(it: Project) -> None:
    it.run("down")
    it.up()
    it.settle()


def remove_volume(it: Project, broker: str, load: Load) -> None:
    it.run("rm", "--stop", "--force", broker)
    run("docker", "volume", "rm", it.config["volumes"][broker]["name"])
    load.flows()
    it.up()
    it.settle()


def single() -> None:
    it = Project("single.yml")
    load = it.start_load()
    expect("http://localhost:8081/subjects/orders-value/versions", '"id":1', json.dumps({"schema": '"long"'}))
    expect("http://localhost:8082/topics", TOPIC)
    load.during("a restart", lambda: restart(it))
    load.during("a kill", lambda: kill(it, "broker"))
    load.during("stop and up", lambda: stop(it))
    load.during("down and up", lambda: recreate(it))
    expect("http://localhost:8081/subjects", "orders-value")
    load.finish("single")
    it.run("down", "--volumes")
    it.up()
    assert TOPIC not in it.ailurus("topic", "list"), "all data must be in the volume"
    it.run("down", "--volumes")


def import_prometheus(name: str) -> None:
    program = shutil.which("prometheus")
    assert program
    harness.pack(pathlib.Path(program), SCRATCH / "prometheus.tar")
    command = ["/bin/prometheus", "--config.file=/etc/prometheus/prometheus.yml", "--storage.tsdb.path=/prometheus"]
    run("docker", "import", f"--change=ENTRYPOINT {json.dumps(command)}", SCRATCH / "prometheus.tar", name)


def expect_scrapes() -> None:
    query = urllib.parse.quote('count(ailurus_info{job="ailurus"}) == 3')
    expect(f"http://localhost:9090/api/v1/query?query={query}", '"3"')
    expect("http://localhost:9090/api/v1/rules", "AilurusDown")


def require_own_memory(it: Project) -> None:
    """Checks that the brokers together plan with no more memory than the machine has."""
    planned = re.findall(r"memory +at most ([\d.]+) ([MG])iB", it.run("logs", *it.brokers))
    total = sum(float(number) * (1 << 30 if unit == "G" else 1 << 20) for number, unit in planned)
    assert len(planned) == len(it.brokers) and total <= int(run("docker", "info", "--format={{.MemTotal}}")), planned


def cluster() -> None:
    it = Project("cluster.yml")
    import_prometheus(it.config["services"]["prometheus"]["image"])
    load = it.start_load()
    expect_scrapes()
    require_own_memory(it)
    load.during("a restart of each broker", lambda: restart(it))
    load.during("a kill of one broker", lambda: kill(it, "broker-2"))
    load.during("a kill of all brokers", lambda: kill(it, *it.brokers))
    for broker in it.brokers:
        load.during(f"a removed volume of {broker}", functools.partial(remove_volume, it, broker, load))
    load.during("stop and up", lambda: stop(it))
    load.during("down and up", lambda: recreate(it))
    expect_scrapes()
    load.finish("cluster")
    it.run("down", "--volumes")


def plain() -> None:
    """The `docker run` of the manual's first example."""
    flags = ["--publish", "127.0.0.1:9092:9092", "--volume", "ailurus:/var/lib/ailurus"]
    start = ["docker", "run", "--detach", "--name=plain", *flags, "localhost/ailurus", "--advertise-kafka-addr", "localhost:9092"]

    def inspect(field: str) -> str:
        return run("docker", "inspect", f"--format={{{{.State.{field}}}}}", "plain").strip()

    def create() -> None:
        run(*start)
        until("the container is healthy", lambda: inspect("Health.Status") == "healthy")

    def replace() -> None:
        run("docker", "stop", "-t", "60", "plain")
        checks.require_equal("the exit code", inspect("ExitCode"), "0")
        run("docker", "rm", "plain")
        create()

    create()
    run("docker", "exec", "plain", "ailurus", "topic", "create", TOPIC, f"--partitions={PARTITIONS}")
    load = Load({"bootstrap.servers": "localhost:9092"})
    load.during("a new container", replace)
    load.finish("plain")
    run("docker", "rm", "--force", "plain")


SCENARIOS = {"plain": plain, "single": single, "cluster": cluster}


def describe() -> None:
    for name in attempt("docker", "ps", "--all", "--format={{.Names}}").stdout.split():
        logs = attempt("docker", "logs", "--tail=40", name)
        print(f"---- {name}\n{logs.stdout}{logs.stderr}")
    print(attempt("docker", "ps", "--all").stdout)


def main(options: Options) -> None:
    names = options.select(SCENARIOS)
    isolation.enter(suites.PROGRAMS)

    def test() -> None:
        start_engine()
        for name in names:
            checks.run_step(name, SCENARIOS[name])

    harness.run_and_exit(test, describe)
