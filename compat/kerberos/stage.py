"""A KDC, a broker that accepts its tickets, and the clients of that broker."""

import contextlib
import json
import os
import pathlib
import re
import sys
import tempfile
import typing
from collections.abc import Callable

from admin import servers
from driver import checks, cluster, secure, tools
from driver.options import Options

from .clients import MODULE, OK, Account, Clients
from .kdc import REALM, started

SERVICE = "kafka/localhost"
#: Each of these users may use the topic with its name.
USERS = ("alice", "etl", "partner-guest")
RULES = ["RULE:[2:$1@$0](ETL@EXAMPLE.TEST)s/@.*///L", "RULE:[1:partner-$1@$0](.*guest@PARTNER.TEST)s/@.*//", "DEFAULT"]
SETTINGS = secure.AUTHORIZER | {
    "super.users": "User:ANONYMOUS;User:mirror",
    "sasl.kerberos.service.name": "kafka",
    "sasl.kerberos.principal.to.local.rules": ",".join(RULES),
    "delegation.token.secret.key": "the key of this suite",
}


class Stage:
    """The servers run until `stack` ends. With Apache Kafka, the command line is the only client."""

    def __init__(self, options: Options, is_kafka: bool, stack: contextlib.ExitStack):
        self.options, self.is_kafka = options, is_kafka
        self.folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="compat-kerberos-")))
        self.kdc = stack.enter_context(started(self.folder))
        os.environ.update(self.kdc.environment)
        self.kdc.add("alice")
        self.cluster = self._kafka() if is_kafka else options.cluster("kerberos", SETTINGS, ["127.0.0.1"])
        self.addresses = secure.add_listeners(self.cluster.members[1], _listeners(self.kdc.add(SERVICE)))
        stack.enter_context(cluster.started(self.cluster)).wait_formed()
        self.clients = Clients(options.bin, self.kdc, self.addresses["SASL"], stack)
        self.writers: list[Callable[[Account, str], str]] = [self.clients.ailurus]
        if not is_kafka:
            self.writers += [self.clients.kcat, self.clients.java]
        for user in USERS:
            self.ask("acl", "add", "--allow", f"User:{user}", "--operation", "all", "--topic", user)
            self.ask("topic", "create", user, "--partitions", 1)

    def ask(self, *words: object, account: Account | None = None) -> typing.Any:
        """Runs a command with an account, or else as a super user, and returns its JSON."""
        login = ["--command-config", self.clients.java_properties(account)] if account else ["--bootstrap", self.cluster.address]
        return json.loads(tools.output(self.options.bin, *words, *login, "--format", "json"))

    def count(self, topic: str, address: str | None = None) -> int:
        """Returns the number of records in a topic."""
        return len(tools.output(self.options.bin, "consume", topic, "--exit-at-end", "--bootstrap", address or self.cluster.address).splitlines())

    def all_write(self, account: Account, topic: str = "alice") -> None:
        """Checks that each client can write."""
        before = self.count(topic)
        for write in self.writers:
            checks.require_equal(f"{write.__name__} with {account}", write(account, topic), OK)
        checks.require_equal("new records", self.count(topic) - before, len(self.writers))

    def all_fail(self, account: Account, pattern: str) -> None:
        """Checks that no client can write to the topic of alice."""
        for write in self.writers:
            require_error(write(account, "alice"), pattern)

    def _kafka(self) -> cluster.Cluster:
        kafka = cluster.of_kafka(cluster.Wish("kerberos-kafka", SETTINGS | servers.KAFKA), 1, sys.stdout, servers.SmallKafka)
        kafka.members[1].prefix = ["env", f"JDK_JAVA_OPTIONS=-Djava.security.krb5.conf={self.kdc.config}"]
        return kafka


def require_error(outcome: str, pattern: str) -> None:
    """Checks the error of a client."""
    print(outcome.strip()[:500])
    checks.require(re.search(pattern, outcome, re.IGNORECASE), f"expected an error with `{pattern}`, but found: {outcome}")


def _listeners(keytab: pathlib.Path) -> list[secure.Listener]:
    logins = secure.scram_settings("SCRAM-SHA-512") | {
        "sasl.enabled.mechanisms": "GSSAPI,SCRAM-SHA-512",
        "gssapi.sasl.jaas.config": f'{MODULE} required useKeyTab=true storeKey=true keyTab="{keytab}" principal="{SERVICE}@{REALM}";',
    }
    brief = logins | {"gssapi.connections.max.reauth.ms": "1500"}
    return [secure.Listener("SASL", "SASL_PLAINTEXT", logins, "localhost"), secure.Listener("BRIEF", "SASL_PLAINTEXT", brief, "localhost")]
