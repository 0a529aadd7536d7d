"""Reads a file of cases/. Its format is in README.md."""

import dataclasses
import pathlib
import string
import tomllib
import typing


@dataclasses.dataclass(frozen=True)
class Service:
    """The description of one container."""

    name: str
    hostname: str
    ports: list[str]
    volumes: list[str]
    environment: dict[str, str]
    files: dict[str, bytes]


@dataclasses.dataclass(frozen=True)
class Environment:
    """Services, and what must happen when they start."""

    services: list[Service]
    clients: list[dict[str, typing.Any]] = dataclasses.field(default_factory=list)
    data: str = ""
    one_line: list[str] = dataclasses.field(default_factory=list)
    hidden: list[str] = dataclasses.field(default_factory=list)
    refusal: str = ""


def load(path: pathlib.Path, credentials: pathlib.Path) -> Environment:
    """Returns an environment. `credentials` has the files that it may mount or quote."""
    table = tomllib.loads(path.read_text())
    inline = {file.name.replace(".", "_"): file.read_text().replace("\n", "\\n") for file in credentials.glob("*.pem")}
    files = {name: text.encode() for name, text in table.pop("files", {}).items()}
    files |= {name: (credentials / source).read_bytes() for name, source in table.pop("mounts", {}).items()}
    variables, volumes = table.pop("environment", {}), table.pop("volumes", [])
    services = []
    for entry in table.pop("services"):
        name, ports, own = entry.pop("name"), entry.pop("ports", []), entry.pop("environment", {})
        hostname = entry.pop("hostname", "")
        words = inline | {"name": name} | entry
        environment = {key: string.Template(value).substitute(words) for key, value in (variables | own).items()}
        services.append(Service(name, hostname, ports, volumes, environment, files))
    environment_read = Environment(services, **table)
    assert environment_read.clients or environment_read.refusal, f"{path.name} expects nothing"
    return environment_read
