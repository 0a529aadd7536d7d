"""Starts the containers of one environment, and checks it.

    unshare --net --mount --pid --fork --mount-proc python3 -m environments.one_environment PROGRAM FILE CREDENTIALS
"""

import json
import os
import pathlib
import re
import string
import subprocess
import sys
import time
import typing

from .compose_container import Container
from .compose_network import HOSTS, Network
from .environment_file import Environment, load

CLIENT = pathlib.Path(__file__).resolve().with_name("round_trip.py")
SECONDS = 30
#: The exit code for a wrong configuration.
REFUSED = 64


class Project:
    """The running containers of an environment."""

    def __init__(self, environment: Environment, program: pathlib.Path, credentials: pathlib.Path) -> None:
        self.environment, self.program, self.credentials = environment, program, credentials
        self.network = Network()
        self.containers: list[Container] = []

    def check(self) -> None:
        self.up()
        if self.environment.refusal:
            self.check_refusal()
            return
        self.run_clients(is_written=False)
        self.down()
        if any(service.volumes for service in self.environment.services):
            self.up()
            self.run_clients(is_written=True)
            self.down()

    def up(self) -> None:
        self.network.forget_names()
        self.containers = [Container(service, self.program, self.network) for service in self.environment.services]

    def down(self) -> None:
        for container in self.containers:
            container.child.terminate()
        for container in self.containers:
            code = container.child.wait(SECONDS)
            assert code == 0, f"{container.service.name} ended with {code}"
            if self.environment.data:
                data = container.path(self.environment.data)
                assert (data / "node.properties").exists(), f"the data is not in {self.environment.data}"
        self.check_logs()

    def check_refusal(self) -> None:
        for container in self.containers:
            code = container.child.wait(SECONDS)
            assert code == REFUSED, f"{container.service.name} ended with {code}"
            assert re.search(self.environment.refusal, container.log.read_text()), "the error does not name the cause"
        self.check_logs()

    def check_logs(self) -> None:
        for container in self.containers:
            log, names = container.log.read_text(), self.environment.one_line
            assert not any(secret in log for secret in self.environment.hidden), "the log shows a secret"
            lines = [line for line in log.splitlines() if any(name in line for name in names)]
            if names:
                assert len(lines) == 1 and all(name in lines[0] for name in names), f"not in one line: {names}"

    def run_clients(self, is_written: bool) -> None:
        for number, client in enumerate(self.environment.clients):
            task = {"topic": f"topic-{number}", "is_written": is_written, **client}
            hostnames = {it.service.name.replace("-", "_"): it.hostname for it in self.containers}
            brokers = task.get("brokers", {}).items()
            task["brokers"] = {id: string.Template(address).substitute(hostnames) for id, address in brokers}
            self.run_client(task)

    def run_client(self, task: dict[str, typing.Any]) -> None:
        """Runs a client on the host if it connects to localhost, and in a container otherwise."""
        print("client:", task, flush=True)
        words = [sys.executable, str(CLIENT)]
        if not task["bootstrap"].startswith("localhost:"):
            resolving = ["unshare", "--mount", "sh", "-c", f'mount --bind {HOSTS} /etc/hosts && exec "$@"', "sh"]
            words = [*self.network.join(["client"], []), *resolving, *words]
        client = subprocess.Popen(words, cwd=self.credentials, stdin=subprocess.PIPE)
        assert client.stdin is not None
        with client.stdin:
            client.stdin.write(json.dumps(task).encode())
        while client.poll() is None:
            for container in self.containers:
                assert container.child.poll() is None, f"{container.service.name} ended with {container.child.poll()}"
            time.sleep(0.02)
        assert client.returncode == 0, "the client has failed"


def main(program: pathlib.Path, file: pathlib.Path, credentials: pathlib.Path) -> None:
    # All other processes of a PID namespace end with its first one.
    assert os.getpid() == 1, __doc__
    os.umask(0o022)
    project = Project(load(file, credentials), program, credentials)
    try:
        project.check()
    finally:
        for container in project.containers:
            print(f"---- {container.service.name}\n{container.log.read_text()}", flush=True)


if __name__ == "__main__":
    main(*(pathlib.Path(word).resolve() for word in sys.argv[1:]))
