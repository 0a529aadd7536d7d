"""Runs the services of the Compose files, as `docker-compose config` resolves them, with podman.

No image can be pulled. So this machine's Prometheus runs with the mounts of its service, and only
the mounts of Grafana are checked.
"""

import contextlib
import json
import pathlib
import shutil
import typing
import urllib.parse
import urllib.request

from .podman import COMPATIBLE, Container, expect, produce, run, until, variables

FOLDER = pathlib.Path(__file__).resolve().parents[2] / "packaging" / "compose"


def services(file: str) -> dict[str, typing.Any]:
    found: dict[str, typing.Any] = json.loads(run("docker-compose", "-f", FOLDER / file, "config", "--format=json"))
    for service in found["services"].values():
        assert all(port["host_ip"] == "127.0.0.1" for port in service["ports"]), service
        assert all(pathlib.Path(each["source"]).is_file() for each in service["volumes"] if each["type"] == "bind")
    return dict(found["services"])


def flags(name: str, service: typing.Any) -> list[str]:
    words = [f"--network-alias={name}", *variables(service.get("environment", {}))]
    words += [f"--publish={port['host_ip']}:{port['published']}:{port['target']}" for port in service["ports"]]
    for volume in service["volumes"]:
        words.append(f"--volume={volume['source']}:{volume['target']}:{'ro' if volume.get('read_only') else 'rw'}")
    words += [f"--cap-drop={capability}" for capability in service.get("cap_drop", [])]
    return [*words, "--read-only"] if service.get("read_only") else words


@contextlib.contextmanager
def brokers(described: dict[str, typing.Any]) -> typing.Iterator[list[Container]]:
    with contextlib.ExitStack() as stack:
        names = [name for name in described if name.startswith("broker")]
        commands = [[*flags(name, described[name]), described[name]["image"]] for name in names]
        started = [stack.enter_context(Container(*command)) for command in commands]
        for broker in started:
            broker.wait_healthy()
        yield started


def query(path: str) -> typing.Any:
    url = f"http://127.0.0.1:9090/api/v1/{path}"
    with contextlib.suppress(OSError), urllib.request.urlopen(url, timeout=5) as said:
        return json.load(said)["data"]
    return None


def count(expression: str) -> int:
    found = query(f"query?query={urllib.parse.quote(expression)}")
    return len(found["result"]) if found else 0


def compose() -> None:
    with brokers(services("single.yml")) as [broker]:
        records = produce("127.0.0.1:9092")
        read = "kafka-console-consumer --bootstrap-server broker:19092 --topic records --offset 0 --max-messages 1"
        assert run("podman", "run", "--rm", "--network=test", COMPATIBLE, *read.split()) == records[0] + "\n"
        broker.stop()

    run("promtool", "check", "config", "--syntax-only", FOLDER / "prometheus.yml")
    cluster = services("cluster.yml")
    unlimited = [name for name in cluster if name.startswith("broker") and "mem_limit" not in cluster[name]]
    assert not unlimited, f"each of {unlimited} would plan with all memory of the machine"
    # Debian's program needs the libraries of this machine.
    program = [f"--volume={shutil.which('prometheus')}:/program:ro", "--volume=/usr/lib:/usr/lib:ro", "--user=0"]
    command = ["/program", "--config.file=/etc/prometheus/prometheus.yml", "--storage.tsdb.path=/prometheus"]
    prometheus = [*flags("prometheus", cluster["prometheus"]), *program, COMPATIBLE, *command]
    with brokers(cluster) as started, Container(*prometheus):
        ready = ["cub", "kafka-ready", "-b", "broker-1:19092", "3", "60"]
        run("podman", "run", "--rm", "--network=test", COMPATIBLE, *ready)
        records = produce("127.0.0.1:9092")
        until("Prometheus has scraped three brokers", lambda: count('ailurus_info{job="ailurus"}') == 3)
        assert "AilurusDown" in [rule["name"] for group in query("rules")["groups"] for rule in group["rules"]]
        # The commands of `docker compose exec` reach all brokers, although those advertise ports of the host.
        run("podman", "exec", started[1].id, "ailurus", "topic", "create", "spread", "--partitions=3")
        for partition, broker in enumerate(started):
            write = ["ailurus", "produce", "spread", f"--partition={partition}", "--timeout=20"]
            run("podman", "exec", "--interactive", broker.id, *write, input=f"{partition}\n")
        read = "ailurus consume spread --exit-at-end --timeout=20"
        assert sorted(run("podman", "exec", started[2].id, *read.split()).split()) == ["0", "1", "2"]
        started[0].stop()
        expect("127.0.0.1:9094", records + produce("127.0.0.1:9093"))
