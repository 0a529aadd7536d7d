"""Apache Kafka 2.8 with its ZooKeeper, a listener with TLS and SCRAM, and ACLs."""

import re
import typing

from driver import brokers, secure, tools

JAVA = [*tools.JAVA, "-Xmx256m", "-cp", f"{tools.CACHE / 'mirror-old-kafka'}/*"]
MECHANISM = "SCRAM-SHA-512"
#: Connections must authenticate again after this time, so a changed password ends them.
SESSION_MS = 5000


class JavaServer(brokers.Process):
    """A server that reads a file of properties."""

    main_class: typing.ClassVar[str]

    def __init__(self, name: str) -> None:
        super().__init__(name)
        self._properties = self.folder / "server.properties"

    def command(self, shards: object = None) -> list[str]:
        return [*JAVA, self.main_class, str(self._properties)]

    def configure(self, name: str, value: str) -> None:
        with self._properties.open("a") as file:
            print(name, value.replace("\n", "\\n"), sep="=", file=file)


class ZooKeeper(JavaServer):
    """One ZooKeeper, which listens only on 127.0.0.1."""

    main_class = "org.apache.zookeeper.server.ZooKeeperServerMain"

    def __init__(self) -> None:
        super().__init__("mirror-old-zookeeper")
        settings = {"dataDir": str(self.folder), "clientPortAddress": self.host, "clientPort": str(self.port)}
        for name, value in (settings | {"admin.enableServer": "false"}).items():
            self.configure(name, value)


class OldKafka(JavaServer):
    """One broker. The suite uses its plaintext listener as a super user, and the mirror `secure_address`."""

    main_class = "kafka.Kafka"

    def __init__(self, zookeeper: ZooKeeper, authority: secure.Authority) -> None:
        super().__init__("mirror-old-kafka")
        settings = {
            "broker.id": "1",
            "zookeeper.connect": zookeeper.address,
            "log.dirs": str(self.folder / "data"),
            "authorizer.class.name": "kafka.security.authorizer.AclAuthorizer",
            "super.users": "User:ANONYMOUS",
            "auto.create.topics.enable": "false",
            "group.initial.rebalance.delay.ms": "0",
            "log.cleaner.backoff.ms": "500",
            "log.cleaner.dedupe.buffer.size": "2097152",
            "offsets.topic.num.partitions": "2",
            "offsets.topic.replication.factor": "1",
            "transaction.state.log.min.isr": "1",
            "transaction.state.log.num.partitions": "2",
            "transaction.state.log.replication.factor": "1",
        }
        for name, value in (settings | _keystore(authority)).items():
            self.configure(name, value)
        sessions = {f"{MECHANISM.lower()}.connections.max.reauth.ms": str(SESSION_MS)}
        listener = secure.Listener("SECURE", "SASL_SSL", secure.scram_settings(MECHANISM) | sessions)
        self.secure_address = secure.add_listeners(self, [listener])[listener.name]


def _keystore(authority: secure.Authority) -> dict[str, str]:
    """Returns the broker's key and certificates as settings. In a file, Kafka 2.8 reads only encrypted keys."""
    blocks = re.findall("-----BEGIN.*?-----END[^\n]*", authority.broker_keystore.read_text(), re.DOTALL)
    key, chain = ("\n".join(block for block in blocks if kind in block) for kind in ("PRIVATE KEY-", "CERTIFICATE-"))
    return {"ssl.keystore.type": "PEM", "ssl.keystore.key": key, "ssl.keystore.certificate.chain": chain}
