"""Checks of listeners and connections that need no particular client."""

import contextlib
import socket
import ssl
import time

from confluent_kafka.admin import AdminClient

from driver import observe, tools, wire
from secured import PASSWORDS, SESSION_SECONDS, Secured


def check_addresses(secured: Secured) -> str:
    """Each listener must name the brokers by their advertised addresses of the same listener."""
    keystore = str(secured.authority.issue_client("visitor"))
    for name, listener in secured.listeners.items():
        identity = {"ssl.key.location": keystore, "ssl.certificate.location": keystore} if listener.protocol == "SSL" else {}
        settings = secured.librdkafka(name, None if identity else "admin") | ({} if name == "STORES" else identity)
        admin = AdminClient(settings | {"broker.address.family": "v4"})
        expected = {id: addresses[name] for id, addresses in secured.addresses.items()}
        answers = {"Metadata": admin.list_topics(timeout=60).brokers.values(), "DescribeCluster": admin.describe_cluster().result().nodes}
        for api, nodes in answers.items():
            if (found := {node.id: f"{node.host}:{node.port}" for node in nodes}) != expected:
                raise tools.Failed(f"{api} on the listener {name} has {found} instead of {expected}")
    return f"{len(secured.listeners)} listeners"


def check_versions(secured: Secured) -> str:
    """A listener must accept only the versions of TLS that it is configured for."""
    versions = {"TLSv1.2": ssl.TLSVersion.TLSv1_2, "TLSv1.3": ssl.TLSVersion.TLSv1_3}
    keystore = secured.authority.issue_client("versions")
    for listener, expected in {"TLS12": ["TLSv1.2"], "TLS13": ["TLSv1.3"], "SASL": list(versions)}.items():
        accepted = []
        for version in versions.values():
            context = ssl.create_default_context(cafile=secured.authority.certificate)
            context.load_cert_chain(keystore)
            context.minimum_version = context.maximum_version = version
            with contextlib.suppress(ssl.SSLError, ConnectionError), _connect(secured.address(listener), context) as connection:
                accepted.append(connection.version())
        if accepted != expected:
            raise tools.Failed(f"the listener {listener} accepts {accepted} instead of {expected}")
    return "TLS 1.2 and 1.3"


def check_sessions(secured: Secured) -> str:
    """A connection must not be served before it has authenticated, or after its session has ended."""
    with contextlib.closing(wire.Client(secured.address("REAUTH"))) as client:
        _expect_closed(client, "before its authentication")
    with contextlib.closing(wire.Client(secured.address("REAUTH"))) as client:
        lifetime_ms = client.authenticate("alice", PASSWORDS["alice"])
        if not 0 < lifetime_ms <= 1000 * SESSION_SECONDS:
            raise tools.Failed(f"a session lasts {lifetime_ms} ms")
        client.addresses()
        time.sleep(SESSION_SECONDS + 0.1)
        _expect_closed(client, "after the end of its session")
    return "no response without a session"


def check_reload(secured: Secured) -> str:
    """Each broker must present a new certificate without a restart, and keep its connections."""
    if secured.options.oracle:
        return "left out: Apache Kafka does not watch its files"
    context = ssl.create_default_context(cafile=secured.authority.certificate)

    def serial_number(address: str) -> str:
        with _connect(address, context) as connection:
            return connection.getpeercert()["serialNumber"]

    old = serial_number(secured.address("SASL"))
    with contextlib.closing(wire.Client(secured.address("SASL"))) as client:
        client.socket = context.wrap_socket(client.socket, server_hostname=secured.authority.HOST)
        client.authenticate("alice", PASSWORDS["alice"])
        secured.authority.renew_broker()
        for address in (addresses[listener] for addresses in secured.addresses.values() for listener in ("SASL", "OPTIONAL")):
            observe.until(f"{address} has the new certificate", lambda: serial_number(address) != old, interval=0.2)
        client.addresses()
    return "a new certificate without a restart"


def _connect(address: str, context: ssl.SSLContext) -> ssl.SSLSocket:
    host, _, port = address.rpartition(":")
    return context.wrap_socket(socket.create_connection((host, int(port)), 60), server_hostname=host)


def _expect_closed(client: wire.Client, when: str) -> None:
    with contextlib.suppress(wire.Broken, ConnectionError):
        if client.addresses():
            raise tools.Failed(f"a connection has learned the addresses of brokers {when}")
