"""The step with Basic authentication and ACLs on subjects."""

import dataclasses
import itertools
import os
import subprocess

from driver import cluster as clusters
from driver import observe, secure
from driver.checks import require, require_equal
from driver.options import Options

from ..suites import DEADLINE_SECONDS
from . import catalog
from .clients import Client
from .records import status_of
from .site import Endpoint, Site

ADMIN, WRITER, READER, STRANGER = "admin", "writer", "reader", "stranger"
#: A password may contain the colon that separates it from the user's name.
PASSWORD = "pass:word"
#: The beginning of the subjects for which `WRITER` and `READER` have rights.
PREFIX = "shop"
SETTINGS = secure.AUTHORIZER | {
    "sasl.enabled.mechanisms": "SCRAM-SHA-512",
    "sasl.bootstrap.user": ADMIN,
    "sasl.bootstrap.password": PASSWORD,
    "super.users": f"User:{ADMIN}",
}
#: KafkaJS sets the level of a subject after its first registration, which needs AlterConfigs.
RIGHTS = {WRITER: ("read", "write", "alter-configs"), READER: ("read",)}
SECRET = "/subjects/payroll-value/versions"


def check(options: Options, clients: list[Client]) -> str:
    """Starts a cluster that needs credentials, and uses it as several users."""
    site = Site("schemas-rights", SETTINGS, options)
    for member in site.cluster.members.values():
        member.configure("listeners", f"SASL_PLAINTEXT://{member.address}")
    with clusters.started(site.cluster):
        secret_id = _prepare(site)
        for client, registry in zip(clients, itertools.cycle(site.registries.values())):
            _check_client(client, registry)
        for registry in site.registries.values():
            _check_routes(registry, secret_id)
        _require_command(site, "acl", "remove", "--yes", *_acl(READER))
        _until_status(site, READER, f"/subjects/{PREFIX}-{clients[0].name}-value/versions/1", 403)
    return f"{len(clients)} clients as {len(RIGHTS) + 1} users"


def _prepare(site: Site) -> int:
    """Creates the users and their ACLs, and returns the id of a schema for which none has a right."""
    observe.until("the cluster is healthy", lambda: _command(site, "cluster", "health").returncode == 0)
    for user in (WRITER, READER, STRANGER):
        _require_command(site, "user", "create", user)
    for user in RIGHTS:
        _require_command(site, "acl", "add", *_acl(user))
    # A broker that has the last ACL also has all earlier changes.
    _until_status(site, READER, f"/subjects/{PREFIX}-absent/versions", 404)
    return int(_as(ADMIN, site.registries[1]).ask("POST", SECRET, {"schema": '"double"'})["id"])


def _check_client(client: Client, registry: Endpoint) -> None:
    topic, sample = f"{PREFIX}-{client.name}", catalog.order(catalog.AVRO, f"{PREFIX}_{client.name}", catalog.Revision.FIRST)
    record = client.write(_as(WRITER, registry), topic, sample)
    require_equal(f"the value that {client.name} reads", client.read(_as(READER, registry), topic, sample, record), sample.value)
    for what, status, expected in [
        ("writes without credentials", status_of(client.write, registry, topic, sample), 401),
        ("reads without credentials", status_of(client.read, registry, topic, sample, record), 401),
        ("reads with a wrong password", status_of(client.read, _as(READER, registry, "pass"), topic, sample, record), 401),
        ("reads without a right", status_of(client.read, _as(STRANGER, registry), topic, sample, record), 403),
        ("writes with the right to read", status_of(client.write, _as(READER, registry), f"{topic}-other", sample), 403),
        ("writes to another subject", status_of(client.write, _as(WRITER, registry), "elsewhere", sample), 403),
    ]:
        require_equal(f"the status when {client.name} {what}", status, expected)


def _check_routes(registry: Endpoint, secret_id: int) -> None:
    subjects = _as(ADMIN, registry).ask("GET", "/subjects")
    own = [subject for subject in subjects if subject.startswith(PREFIX)]
    require_equal("the other subjects", sorted(set(subjects) - set(own)), ["payroll-value"])
    require(not any("-other" in subject for subject in own), f"a refused client has registered one of {own}")
    require_equal(f"the subjects that {READER} sees", _as(READER, registry).ask("GET", "/subjects"), own)
    require_equal(f"the schemas that {READER} sees", sorted(it["subject"] for it in _as(READER, registry).ask("GET", "/schemas")), sorted(own))
    require_equal(f"the subjects that {STRANGER} sees", _as(STRANGER, registry).ask("GET", "/subjects"), [])
    borrowing = {"schema": '"int"', "references": [{"name": "secret", "subject": "payroll-value", "version": 1}]}
    for user, method, path, body in [
        (WRITER, "GET", f"{SECRET}/1", None),
        (WRITER, "GET", f"/schemas/ids/{secret_id}", None),
        (WRITER, "POST", f"/subjects/{PREFIX}-borrowing/versions", borrowing),
        (WRITER, "DELETE", f"/subjects/{own[0]}", None),
        (WRITER, "PUT", "/config", {"compatibility": "NONE"}),
        (WRITER, "PUT", f"/mode/{own[0]}", {"mode": "READONLY"}),
        (READER, "PUT", f"/config/{own[0]}", {"compatibility": "NONE"}),
    ]:
        require_equal(f"the status of {method} {path} for {user}", _as(user, registry).call(method, path, body).status, 403)


def _as(user: str, registry: Endpoint, password: str = PASSWORD) -> Endpoint:
    return dataclasses.replace(registry, user=user, password=password)


def _acl(user: str) -> list[str]:
    return ["--allow", f"User:{user}", "--subject", PREFIX, "--prefixed", *(f"--operation={name}" for name in RIGHTS[user])]


def _until_status(site: Site, user: str, path: str, status: int) -> None:
    def has_status() -> bool:
        return all(_as(user, registry).call("GET", path).status == status for registry in site.registries.values())

    observe.until(f"all brokers answer {path} for {user} with {status}", has_status)


def _command(site: Site, *words: str) -> subprocess.CompletedProcess[str]:
    command = [str(site.program), *words, "--bootstrap", site.cluster.bootstrap, "--sasl-user", ADMIN, "--profile", "none"]
    variables = os.environ | {"AILURUS_SASL_PASSWORD": PASSWORD, "AILURUS_NEW_PASSWORD": PASSWORD}
    return subprocess.run(command, check=False, env=variables, input="", capture_output=True, text=True, timeout=DEADLINE_SECONDS)


def _require_command(site: Site, *words: str) -> None:
    ended = _command(site, *words)
    require(ended.returncode == 0, f"{words} ended with {ended.returncode}: {ended.stderr}")
