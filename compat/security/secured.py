"""The cluster of the suites `security` and `security-tests`: a listener for each way to connect,
an authorizer, and some users.

The plaintext listener is for the driver, whose principal `User:ANONYMOUS` is a super user. Apache
Kafka also uses it between brokers.
"""

import argparse
import contextlib
import dataclasses
import pathlib
import sys
import tempfile
import time
import typing

from driver import brokers, cluster as clusters, issuer as issuers, secure, tools
from driver.secure import JAAS_PACKAGE, Listener

PASSWORDS = {name: f"{name}-secret" for name in ("admin", "alice", "walter", "mallory", "quentin")}
MECHANISMS = ["PLAIN", *secure.SCRAM_MECHANISMS, "OAUTHBEARER"]
#: The lifetime of a session on the listener REAUTH.
SESSION_SECONDS = 4
#: The stores of the listener STORES and of its clients, which have a CA of their own.
STORES = pathlib.Path(__file__).resolve().parents[2] / "crates/security/testdata/stores"
STORE_PASSWORD, KEY_PASSWORD = "XYZZY-store", "XYZZY-key"


@dataclasses.dataclass
class Secured:
    """A running cluster, and everything that its clients need."""

    cluster: clusters.Cluster
    options: argparse.Namespace
    #: For temporary files.
    folder: pathlib.Path
    authority: secure.Authority
    issuer: issuers.Issuer
    listeners: dict[str, Listener]
    #: The advertised addresses of each broker, by the names of the listeners.
    addresses: dict[int, dict[str, str]]

    def address(self, listener: str) -> str:
        """Returns the address of a listener of the first broker."""
        return self.addresses[1][listener]

    def librdkafka(self, listener: str, user: str | None = None, mechanism: str = "SCRAM-SHA-512") -> dict[str, str]:
        """Returns librdkafka's settings for a listener, with the password of a user if one is named."""
        protocol = self.listeners[listener].protocol
        settings = {"bootstrap.servers": self.address(listener), "security.protocol": protocol}
        settings |= {"ssl.ca.location": str(self.authority.certificate)} if "SSL" in protocol else {}
        if listener == "STORES":
            settings |= {"ssl.keystore.location": str(STORES / "java11.p12"), "ssl.keystore.password": STORE_PASSWORD}
            settings |= {"ssl.ca.location": str(STORES / "ca.pem")}
        return settings | ({"sasl.mechanism": mechanism, "sasl.username": user, "sasl.password": PASSWORDS[user]} if user else {})


Check = typing.Callable[[Secured], str]


def parse() -> argparse.Namespace:
    """Parses the arguments that the driver gives to the scripts in this folder."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--bin", type=pathlib.Path, required=True, help="the ailurus binary, which also makes the certificates")
    parser.add_argument("--oracle", action="store_true")
    parser.add_argument("--brokers", type=int, default=1)
    parser.add_argument("--shards", type=int, default=2)
    parser.add_argument("--full", action="store_true")
    parser.add_argument("--only", type=lambda names: names.split(","), default=[])
    return parser.parse_args()


def run_checks(secured: Secured, checks: dict[str, Check]) -> None:
    """Runs the selected checks and prints their summaries. A failure does not stop the others."""
    names, failed = secured.options.only or list(checks), []
    if unknown := set(names) - set(checks):
        raise tools.Failed(f"no check {', '.join(unknown)}; there are {', '.join(checks)}")
    for name in names:
        started = time.monotonic()
        try:
            summary = checks[name](secured)
            print(f"result: {name}, {time.monotonic() - started:.0f} s: {summary}")
        except tools.Failed as failure:
            failed.append(f"{name}: {failure}")
    if failed:
        raise tools.Failed("\n".join(failed))


@contextlib.contextmanager
def started(name: str, options: argparse.Namespace, settings: dict[str, str], ours: dict[str, str]) -> typing.Iterator[Secured]:
    """Runs the cluster for the duration of the `with` block. Only Ailurus gets the settings `ours`."""
    with tempfile.TemporaryDirectory(prefix=f"compat-{name}-") as path, issuers.Issuer(pathlib.Path(path)) as issuer:
        folder = pathlib.Path(path)
        authority = secure.Authority(options.bin, folder / "ca")
        settings = _settings(authority, issuer) | settings
        if options.oracle:
            brokers.Kafka.jvm = [*brokers.Kafka.jvm, f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={issuer.url}/keys"]
            cluster = clusters.of_kafka(clusters.Wish(name, settings), options.brokers, sys.stdout)
        else:
            wish = clusters.Wish(name, settings | {"cluster.ssl.mode": "require"} | ours)
            cluster = clusters.of_ailurus(options.bin, wish, ["127.0.0.1"] * options.brokers, options.shards, sys.stdout)
        listeners = _listeners()
        addresses = {id: secure.add_listeners(member, listeners) for id, member in cluster.members.items()}
        with clusters.started(cluster):
            cluster.wait_formed()
            secure.create_users(cluster, PASSWORDS)
            yield Secured(cluster, options, folder, authority, issuer, {each.name: each for each in listeners}, addresses)


def _settings(authority: secure.Authority, issuer: issuers.Issuer) -> dict[str, str]:
    return {
        **authority.settings(),
        **secure.AUTHORIZER,
        "super.users": "User:ANONYMOUS;User:admin",
        "ssl.principal.mapping.rules": "RULE:^CN=([a-z]+)$/$1/,DEFAULT",
        "sasl.oauthbearer.jwks.endpoint.url": f"{issuer.url}/keys",
        "sasl.oauthbearer.expected.audience": issuers.AUDIENCE,
        "sasl.oauthbearer.expected.issuer": issuers.ISSUER,
        "offsets.topic.num.partitions": "4",
        "transaction.state.log.num.partitions": "4",
        # Without a delay, kafka-python may wait for its first assignment for ever (docs/protocol.md).
        "group.initial.rebalance.delay.ms": "500",
    }


def _listeners() -> list[Listener]:
    users = " ".join(f'user_{name}="{password}"' for name, password in PASSWORDS.items())
    sasl = secure.scram_settings(*secure.SCRAM_MECHANISMS) | {
        "sasl.enabled.mechanisms": ",".join(MECHANISMS),
        "plain.sasl.jaas.config": f"{JAAS_PACKAGE}.plain.PlainLoginModule required {users};",
        "oauthbearer.sasl.jaas.config": f"{JAAS_PACKAGE}.oauthbearer.OAuthBearerLoginModule required;",
        "oauthbearer.sasl.server.callback.handler.class": f"{JAAS_PACKAGE}.oauthbearer.OAuthBearerValidatorCallbackHandler",
    }
    mutual = {"ssl.client.auth": "required"}
    lifetimes = {f"{mechanism.lower()}.connections.max.reauth.ms": str(1000 * SESSION_SECONDS) for mechanism in MECHANISMS}
    stores = {
        "ssl.keystore.type": "JKS",
        "ssl.keystore.location": str(STORES / "java8.jks"),
        "ssl.keystore.password": STORE_PASSWORD,
        "ssl.key.password": KEY_PASSWORD,
        "ssl.truststore.type": "PKCS12",
        "ssl.truststore.location": str(STORES / "trust.p12"),
        "ssl.truststore.password": STORE_PASSWORD,
    }
    return [
        Listener("STORES", "SSL", mutual | stores),
        Listener("TLS12", "SSL", mutual | {"ssl.enabled.protocols": "TLSv1.2"}),
        Listener("TLS13", "SSL", mutual | {"ssl.enabled.protocols": "TLSv1.3"}, secure.Authority.ALIAS),
        Listener("OPTIONAL", "SSL", {"ssl.client.auth": "requested"}),
        Listener("SASL", "SASL_SSL", sasl, secure.Authority.ALIAS),
        Listener("REAUTH", "SASL_PLAINTEXT", sasl | lifetimes),
        Listener("SCRAM", "SASL_PLAINTEXT", secure.scram_settings("SCRAM-SHA-512")),
    ]
