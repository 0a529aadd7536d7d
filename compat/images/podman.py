"""Runs containers with podman and runc, and talks to their brokers with kcat.

The calling process must have network and mount namespaces of its own. So the usual ports are free,
and no image, volume or network stays on the machine.
"""

import contextlib
import json
import os
import pathlib
import shlex
import subprocess
import typing
import uuid

from driver import checks

MINIMAL, COMPATIBLE = "localhost/ailurus:latest", "localhost/ailurus-compatible:latest"
NETWORK = "test"
SECONDS_MAX = 60
CONFIGURATION = """
[containers]
default_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]
[network]
network_backend = "netavark"
network_config_dir = "/run/networks"
[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "file"
"""
STORAGE = '[storage]\ndriver = "overlay"\ngraphroot = "/run/store"\nrunroot = "/run/state"\n'


def attempt(*command: object, input: str = "") -> subprocess.CompletedProcess[str]:
    """Runs a program that may fail."""
    words = [str(word) for word in command]
    print("$", shlex.join(words), flush=True)
    return subprocess.run(words, input=input, text=True, capture_output=True, timeout=4 * SECONDS_MAX, check=False)


def run(*command: object, input: str = "") -> str:
    """Runs a program that must succeed, and returns its standard output."""
    done = attempt(*command, input=input)
    assert done.returncode == 0, f"ended with {done.returncode}: {done.stdout}{done.stderr}"
    return done.stdout


def until(what: str, condition: typing.Callable[[], object]) -> None:
    checks.until(what, condition, SECONDS_MAX, 0.1)


def set_up(archives: list[pathlib.Path]) -> None:
    """Gives podman an empty store in memory, and loads the images."""
    run("mount", "-t", "tmpfs", "podman", "/run")
    run("ip", "link", "set", "lo", "up")
    for variable, text in (("CONTAINERS_CONF", CONFIGURATION), ("CONTAINERS_STORAGE_CONF", STORAGE)):
        os.environ[variable] = f"/run/{variable.lower()}"
        pathlib.Path(os.environ[variable]).write_text(text)
    run("podman", "network", "create", NETWORK)
    for archive in archives:
        run("podman", "load", "--input", archive)


def variables(environment: dict[str, str]) -> list[str]:
    return [f"--env={name}={value}" for name, value in environment.items()]


class Container:
    """A container with 256 MiB. The arguments are those of `podman run`."""

    def __init__(self, *arguments: object):
        limits = ["--memory=256m", "--memory-swap=256m", "--pull=never", f"--network={NETWORK}"]
        self.id = run("podman", "run", "--detach", *limits, *arguments).strip()

    def __enter__(self) -> typing.Self:
        return self

    def __exit__(self, failure: object, *_: object) -> None:
        if failure:
            logs = attempt("podman", "logs", self.id)
            print(logs.stdout, logs.stderr, flush=True)
        run("podman", "rm", "--force", "--time=0", "--volumes", self.id)

    def state(self) -> typing.Any:
        return json.loads(run("podman", "inspect", self.id))[0]["State"]

    def wait_for(self, what: str, condition: typing.Callable[[], object]) -> None:
        def holds() -> bool:
            if condition():
                return True
            assert self.state()["Running"], f"the container ended before {what}"
            return False

        until(what, holds)

    def wait_healthy(self) -> None:
        """Runs the image's health check until it passes. Without systemd, podman has no timer."""
        self.wait_for("it is healthy", lambda: attempt("podman", "healthcheck", "run", self.id).returncode == 0)

    def shell(self, script: str) -> str:
        return run("podman", "exec", self.id, "bash", "-euc", script)

    def stop(self) -> None:
        run("podman", "stop", "--time=30", self.id)
        state = self.state()
        assert (state["ExitCode"], state["OOMKilled"]) == (0, False), state


@contextlib.contextmanager
def api() -> typing.Iterator[str]:
    """Serves Docker's API for this store, and yields its address."""
    socket = pathlib.Path("/run/api.sock")
    with subprocess.Popen(["podman", "system", "service", "--time=0", f"unix://{socket}"]) as service:
        try:
            until("podman listens", socket.exists)
            yield f"unix://{socket}"
        finally:
            service.terminate()


def produce(address: str, *flags: str) -> list[str]:
    """Writes new records, and returns them. The flags are those of kcat."""
    records = [f"{uuid.uuid4()} {number}" for number in range(1000)]
    run("kcat", "-b", address, *flags, "-P", "-t", "records", "-p", "0", input="\n".join(records))
    return records


def expect(address: str, records: list[str], *flags: str) -> None:
    found = run("kcat", "-b", address, *flags, "-C", "-t", "records", "-e", "-X", "fetch.wait.max.ms=10").splitlines()
    assert found == records, f"{len(found)} records were read, and {len(records)} others were written"
