"""Certificates, listeners and users for Ailurus and Apache Kafka, with the settings that both
share. Needs the interpreter of `tools.python`.
"""

import dataclasses
import pathlib

from confluent_kafka.admin import AclBinding, AclOperation, AclPermissionType, ResourcePatternType, ResourceType
from confluent_kafka.admin import ScramCredentialInfo, ScramMechanism, UserScramCredentialUpsertion

from . import brokers, observe, tools
from .cluster import Cluster

SCRAM_MECHANISMS = {"SCRAM-SHA-256": ScramMechanism.SCRAM_SHA_256, "SCRAM-SHA-512": ScramMechanism.SCRAM_SHA_512}
#: The lowest number that brokers accept.
SCRAM_ITERATIONS = 4096
AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
JAAS_PACKAGE = "org.apache.kafka.common.security"


class Authority:
    """A CA from `ailurus security init`, with one certificate for all brokers on this machine."""

    HOST, ALIAS = "127.0.0.1", "localhost"

    def __init__(self, program: pathlib.Path, folder: pathlib.Path):
        self._program, self.folder = program, folder
        self.certificate = folder / "ca.pem"
        self.broker_keystore = folder / "brokers" / self.HOST / "keystore.pem"
        self._run("init", f"{self.HOST},{self.ALIAS}")

    def issue_client(self, name: str) -> pathlib.Path:
        """Returns a file with the key and the certificate of a new client."""
        self._run("issue-client", name)
        return self.folder / "clients" / name / "keystore.pem"

    def renew_broker(self) -> None:
        """Replaces `broker_keystore` with a new key and certificate."""
        self._run("issue-broker", "--renew", f"{self.HOST},{self.ALIAS}")

    def settings(self) -> dict[str, str]:
        """Returns the settings with which a broker uses its certificate and trusts the CA."""
        stores = {"ssl.keystore.location": str(self.broker_keystore), "ssl.truststore.location": str(self.certificate)}
        return stores | {"ssl.keystore.type": "PEM", "ssl.truststore.type": "PEM"}

    def _run(self, verb: str, *words: str) -> None:
        tools.output(self._program, "security", verb, "--dir", self.folder, *words)


@dataclasses.dataclass(frozen=True)
class Listener:
    """A listener that each broker has in addition to its plaintext one."""

    name: str
    protocol: str
    #: Settings of this listener, without the prefix `listener.name.NAME.`.
    settings: dict[str, str] = dataclasses.field(default_factory=dict)
    advertised_host: str = Authority.HOST


def scram_settings(*mechanisms: str) -> dict[str, str]:
    """Returns the settings of a listener with these SCRAM mechanisms."""
    modules = {f"{mechanism.lower()}.sasl.jaas.config": f"{JAAS_PACKAGE}.scram.ScramLoginModule required;" for mechanism in mechanisms}
    return modules | {"sasl.enabled.mechanisms": ",".join(mechanisms)}


def add_listeners(broker: brokers.Process, listeners: list[Listener]) -> dict[str, str]:
    """Configures listeners on free ports, and returns their advertised addresses by name."""
    ports = {listener.name: brokers.free_port() for listener in listeners}
    advertised = {"PLAINTEXT": broker.address} | {each.name: f"{each.advertised_host}:{ports[each.name]}" for each in listeners}
    bound = {"PLAINTEXT": broker.address} | {name: f"{broker.host}:{port}" for name, port in ports.items()}
    if isinstance(broker, brokers.Kafka):
        bound["CONTROLLER"] = broker.controllers[broker.id]
    protocols = dict.fromkeys(bound, "PLAINTEXT") | {listener.name: listener.protocol for listener in listeners}
    broker.configure("listener.security.protocol.map", ",".join(f"{name}:{protocol}" for name, protocol in protocols.items()))
    for setting, addresses in (("listeners", bound), ("advertised.listeners", advertised)):
        broker.configure(setting, ",".join(f"{name}://{address}" for name, address in addresses.items()))
    for listener in listeners:
        for name, value in listener.settings.items():
            broker.configure(f"listener.name.{listener.name.lower()}.{name}", value)
    return advertised


def create_users(cluster: Cluster, passwords: dict[str, str]) -> None:
    """Creates users with both SCRAM mechanisms, and waits until all brokers know them."""
    admin = observe.admin(cluster.address)
    # A request may name each user only once.
    for mechanism in SCRAM_MECHANISMS.values():
        info = ScramCredentialInfo(mechanism, SCRAM_ITERATIONS)
        users = [UserScramCredentialUpsertion(name, info, password.encode()) for name, password in passwords.items()]
        for created in admin.alter_user_scram_credentials(users, request_timeout=60).values():
            created.result()
    # Brokers apply changes in order, so those that know this topic also know the users.
    observe.create(cluster, "after-the-users", 1, replicas=1)


def allow(cluster: Cluster, rights: list[tuple[str, AclOperation, ResourceType, str]]) -> None:
    """Allows users an operation on the resources of a type whose names have a prefix."""
    acls = [
        AclBinding(type, prefix, ResourcePatternType.PREFIXED, f"User:{user}", "*", operation, AclPermissionType.ALLOW)
        for user, operation, type, prefix in rights
    ]
    admin = observe.admin(cluster.address)
    for created in admin.create_acls(acls, request_timeout=60).values():
        created.result()
