"""Starts and stops the brokers of a test."""

import dataclasses
import json
import os
import pathlib
import shutil
import signal
import typing
from collections.abc import Mapping

from ._errors import Error, StartError
from ._process import STOP_SECONDS, Process
from ._program import find_program

#: Settings of a broker, by their names in docs/reference/settings.md.
Settings = Mapping[str, str | int | float | bool | os.PathLike[str]]

#: Variables with these prefixes are meant for other brokers, for clients or for a service manager.
FOREIGN_VARIABLES = ("AILURUS_", "KAFKA_", "CLUSTER_ID", "NOTIFY_SOCKET")
#: The ends that are no failure: an orderly stop, and signals with which a test ends a broker.
EXPECTED_CODES = (0, -signal.SIGKILL, -signal.SIGTERM, 128 + signal.SIGTERM)


@dataclasses.dataclass(frozen=True)
class Broker:
    """One broker of a cluster."""

    id: int
    #: The process id at the start. A cluster starts a killed broker again, with another one.
    pid: int
    #: `HOST:PORT` of the first listener.
    address: str
    #: `HOST:PORT` of each listener, by its name.
    listeners: Mapping[str, str]
    #: The URL of metrics and health checks, without a path. It is empty if the port is off.
    admin_url: str
    #: The URL of the schema registry. It is empty if the port is off.
    registry_url: str = ""
    #: The URL of the HTTP proxy. It is empty if the port is off.
    proxy_url: str = ""
    #: The URL of the catalog of Iceberg tables. It is empty if the port is off.
    iceberg_url: str = ""


class Cluster:
    """One or more running brokers, which `start` returns. The end of a `with` block stops them."""

    def __init__(self, process: Process, brokers: tuple[Broker, ...], data_dir: pathlib.Path) -> None:
        self._process = process
        #: The brokers, in the order of their ids.
        self.brokers = brokers
        #: The temporary directory with the data of all brokers.
        self.data_dir = data_dir

    @property
    def bootstrap_servers(self) -> str:
        """The addresses of the brokers, separated by commas, for a client's `bootstrap.servers`."""
        return ",".join(broker.address for broker in self.brokers)

    @property
    def admin_url(self) -> str:
        """The URL of the first broker's metrics and health checks, without a path."""
        return self.brokers[0].admin_url

    @property
    def registry_url(self) -> str:
        """The URL of the schema registry at the first broker."""
        return self.brokers[0].registry_url

    @property
    def proxy_url(self) -> str:
        """The URL of the HTTP proxy at the first broker."""
        return self.brokers[0].proxy_url

    @property
    def iceberg_url(self) -> str:
        """The URL of the catalog of Iceberg tables at the first broker."""
        return self.brokers[0].iceberg_url

    @property
    def pids(self) -> tuple[int, ...]:
        """The process ids of the brokers at their start."""
        return tuple(broker.pid for broker in self.brokers)

    def log(self) -> str:
        """Returns the log of all brokers. It stays available after the stop."""
        return self._process.log()

    def stop(self) -> None:
        """Stops the brokers and removes their data. A second call or one in a fork does nothing.

        Raises `Error` if a broker has failed by itself or does not stop.
        """
        if not self._process.needs_stop:
            return
        code = self._process.stop()
        # A process that was killed could not remove the directory itself.
        if self.data_dir.exists():
            shutil.rmtree(self.data_dir)
        if code is None:
            raise Error(f"ailurus did not stop within {STOP_SECONDS} s and was killed:\n{self.log()}")
        if code not in EXPECTED_CODES:
            raise Error(f"ailurus failed with exit code {code}:\n{self.log()}")

    def __enter__(self) -> typing.Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def __repr__(self) -> str:
        return f"<ailurus.Cluster at {self.bootstrap_servers}>"


def start(
    brokers: int = 1,
    settings: Settings | None = None,
    *,
    log_filter: str = "info",
    timeout: float = 60,
    program: str | os.PathLike[str] | None = None,
) -> Cluster:
    """Starts brokers on free loopback ports, and returns when all of them serve clients.

    The brokers run until `Cluster.stop` or the end of this process. `log_filter` selects their log,
    as in `info,ailurus_kafka=debug`. `program` replaces the program of this package.

    Raises `StartError` if a broker ends, or is not ready after `timeout` seconds.
    """
    texts = {name: _text(name, value) for name, value in (settings or {}).items()}
    command = _command(program or find_program(), brokers, texts)
    environment = {name: value for name, value in os.environ.items() if not name.startswith(FOREIGN_VARIABLES)}
    try:
        process = Process(command, environment | {"AILURUS_LOG": log_filter})
    except OSError as error:
        raise StartError(f"cannot run {command[0]}: {error}") from error
    try:
        line = process.read_line(timeout)
        if line is not None:
            return _described(process, json.loads(line), texts)
    except TimeoutError:
        process.stop()
        raise StartError(f"ailurus was not ready after {timeout} s:\n{process.log()}") from None
    except BaseException:
        process.stop()
        raise
    code = process.stop()
    raise StartError(f"ailurus did not start (exit code {code}):\n{process.log()}")


def _command(program: str | os.PathLike[str], brokers: int, settings: Mapping[str, str]) -> list[str]:
    words = [os.fspath(program), "start", "--mode", "dev", "--ephemeral", "--stop-with-stdin", "--format", "json"]
    if brokers != 1:
        words.append(f"--brokers={brokers}")
    return words + [f"--set={name}={value}" for name, value in settings.items()]


def _text(name: str, value: object) -> str:
    """Returns the value of a setting as the command line takes it."""
    if name.strip() in ("log.dir", "log.dirs"):
        raise ValueError(f"{name} cannot be set, because the data is temporary; TMPDIR selects its place")
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, (str, int, float)):
        return str(value)
    if isinstance(value, os.PathLike):
        return os.fsdecode(value)
    raise TypeError(f"{name} must be a string, a number, a bool or a path, and not {type(value).__name__}")


def _described(process: Process, line: dict[str, typing.Any], settings: Mapping[str, str]) -> Cluster:
    """Returns the cluster that the program's line of JSON describes."""

    def url(broker: dict[str, typing.Any], listener: str) -> str:
        scheme = "https" if settings.get(f"{listener}.tls.enable", "").lower() == "true" else "http"
        return f"{scheme}://{broker[listener]}" if broker.get(listener) else ""

    brokers = tuple(
        Broker(
            id=broker["node"],
            pid=broker["pid"],
            address=broker["kafka"],
            listeners={listener["name"]: listener["address"] for listener in broker["listeners"]},
            admin_url=url(broker, "admin"),
            registry_url=url(broker, "registry"),
            proxy_url=url(broker, "proxy"),
            iceberg_url=url(broker, "iceberg"),
        )
        for broker in line.get("brokers", [line])
    )
    return Cluster(process, brokers, pathlib.Path(line["data"]))
