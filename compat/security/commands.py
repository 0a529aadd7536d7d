"""Kafka's `kafka-acls` and `kafka-configs`, and the effect of their changes on clients."""

import contextlib
import json
import subprocess

from confluent_kafka import KafkaError, Producer

from clients import JAVA
from driver import observe, scenarios, tools
from driver.secure import JAAS_PACKAGE
from secured import PASSWORDS, Secured


class Tools:
    """Kafka's tools in one JVM (Tools.java). They connect with TLS and SCRAM."""

    def __init__(self, secured: Secured):
        self._secured = secured
        self._child = subprocess.Popen([*JAVA, "Tools"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def close(self) -> None:
        self._child.kill()
        self._child.wait()

    def run(self, tool: str, words: str, user: str = "admin") -> tuple[int, str]:
        """Returns the exit code and the output of a tool."""
        secured, properties = self._secured, self._secured.folder / f"{user}.properties"
        login = f'{JAAS_PACKAGE}.scram.ScramLoginModule required username="{user}" password="{PASSWORDS[user]}";'
        settings = {"security.protocol": "SASL_SSL", "sasl.mechanism": "SCRAM-SHA-256", "sasl.jaas.config": login}
        settings |= {"ssl.truststore.type": "PEM", "ssl.truststore.location": secured.authority.certificate}
        properties.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
        connection = ["--bootstrap-server", secured.address("SASL"), "--command-config", str(properties)]
        return self.run_with(tool, words, connection)

    def run_with(self, tool: str, words: str, connection: list[str]) -> tuple[int, str]:
        """Like `run`, with these flags for the connection."""
        print(json.dumps([tool, *connection, *words.split()]), file=self._child.stdin, flush=True)
        code, output = json.loads(self._child.stdout.readline())
        print(f"$ {tool} {words}\n{output}")
        return code, output

    def change(self, tool: str, words: str) -> None:
        code, output = self.run(tool, words)
        if code != 0:
            raise tools.Failed(f"`{tool} {words}` ended with {code}: {output}")

    def expect(self, tool: str, words: str, *texts: str, absent: str | None = None) -> None:
        """Waits until the output of a tool has all `texts`, and does not have `absent`."""
        def holds() -> bool:
            code, output = self.run(tool, words)
            return code == 0 and all(text in output for text in texts) and not (absent and absent in output)

        observe.until(f"`{tool} {words}` prints {texts} and not {absent}", holds, 20, 0.5)

    def expect_refusal(self, tool: str, words: str, user: str, text: str) -> None:
        code, output = self.run(tool, words, user)
        if code == 0 or text not in output:
            raise tools.Failed(f"`{tool} {words}` of {user} ended with {code}, and should report {text}: {output}")


def check(secured: Secured) -> str:
    scenarios.create(secured.cluster, "orders", 1)
    with contextlib.closing(Tools(secured)) as kafka:
        for part in (_users, _acls, _quotas, _refusals):
            part(secured, kafka)
    return "kafka-acls, and kafka-configs for users, clients and addresses"


def _await_write(secured: Secured, user: str, password: str, expected: int | None) -> None:
    """Waits until a new connection of a user gets this error for a record, or none."""
    def attempt() -> int | None:
        errors: list[KafkaError | None] = []
        login = {"sasl.mechanism": "SCRAM-SHA-512", "sasl.username": user, "sasl.password": password}
        producer = Producer(secured.librdkafka("SCRAM") | login | {"error_cb": errors.append, "log_level": 0})
        producer.produce("orders", "1", on_delivery=lambda error, _: errors.append(error))
        observe.until("a response to a record", lambda: producer.poll(0.05) and errors, interval=0)
        producer.purge()
        return errors[0] and errors[0].code()

    observe.until(f"a record of {user} gets the error {expected}", lambda: attempt() == expected, 30)


def _users(secured: Secured, kafka: Tools) -> None:
    dave = "--entity-type users --entity-name dave"
    kafka.change("ConfigCommand", f"--alter {dave} --add-config SCRAM-SHA-512=[iterations=8192,password=first]")
    kafka.expect("ConfigCommand", f"--describe {dave}", "SCRAM-SHA-512=iterations=8192", absent="SCRAM-SHA-256")
    _await_write(secured, "dave", "first", KafkaError.TOPIC_AUTHORIZATION_FAILED)
    kafka.change("ConfigCommand", f"--alter {dave} --add-config SCRAM-SHA-512=[password=second]")
    _await_write(secured, "dave", "first", KafkaError._AUTHENTICATION)
    _await_write(secured, "dave", "second", KafkaError.TOPIC_AUTHORIZATION_FAILED)
    kafka.expect("ConfigCommand", "--describe --entity-type users", "'dave'", "'alice'", absent="second")
    kafka.change("ConfigCommand", f"--alter {dave} --delete-config SCRAM-SHA-512")
    _await_write(secured, "dave", "second", KafkaError._AUTHENTICATION)
    kafka.expect("ConfigCommand", "--describe --entity-type users", "'alice'", absent="'dave'")


def _acls(secured: Secured, kafka: Tools) -> None:
    def await_write(expected: int | None) -> None:
        _await_write(secured, "mallory", PASSWORDS["mallory"], expected)

    allow = "--allow-principal User:mallory --producer --topic ord --resource-pattern-type prefixed"
    deny = "--deny-principal User:mallory --deny-host 127.0.0.1 --operation Write --topic orders"
    kafka.change("AclCommand", f"--add {allow}")
    await_write(None)
    kafka.change("AclCommand", "--add --deny-principal User:mallory --deny-host 192.0.2.1 --operation All --topic orders")
    kafka.expect("AclCommand", "--list --topic orders", "host=192.0.2.1, operation=ALL, permissionType=DENY", absent="ALLOW")
    await_write(None)
    kafka.change("AclCommand", f"--add {deny}")
    await_write(KafkaError.TOPIC_AUTHORIZATION_FAILED)
    matching = "--topic orders --resource-pattern-type match"
    kafka.expect("AclCommand", f"--list {matching}", "name=ord, patternType=PREFIXED", "host=127.0.0.1, operation=WRITE, permissionType=DENY")
    kafka.change("AclCommand", f"--remove --force {deny}")
    await_write(None)
    kafka.change("AclCommand", f"--remove --force {matching}")
    await_write(KafkaError.TOPIC_AUTHORIZATION_FAILED)
    kafka.expect("AclCommand", "--list --principal User:mallory", absent="permissionType")


def _quotas(_: Secured, kafka: Tools) -> None:
    quotas = {
        "--entity-type users --entity-name dave": "producer_byte_rate=1001",
        "--entity-type users --entity-default": "controller_mutation_rate=1002",
        "--entity-type clients --entity-name app": "consumer_byte_rate=1003",
        "--entity-type clients --entity-default": "request_percentage=1004",
        "--entity-type users --entity-name dave --entity-type clients --entity-name app": "producer_byte_rate=1005",
        "--entity-type ips --entity-name 192.0.2.1": "connection_creation_rate=1006",
    }
    for entity, quota in quotas.items():
        kafka.change("ConfigCommand", f"--alter {entity} --add-config {quota}")
    for entity, quota in quotas.items():
        kafka.expect("ConfigCommand", f"--describe {entity}", f"{quota}.0")
        kafka.change("ConfigCommand", f"--alter {entity} --delete-config {quota.partition('=')[0]}")
    for type in ("users", "clients", "ips"):
        kafka.expect("ConfigCommand", f"--describe --entity-type {type}", absent="=100")


def _refusals(_: Secured, kafka: Tools) -> None:
    commands = [
        ("AclCommand", "--list"),
        ("AclCommand", "--add --allow-principal User:mallory --operation All --cluster"),
        ("ConfigCommand", "--alter --entity-type users --entity-name admin --add-config SCRAM-SHA-256=[password=mine]"),
        ("ConfigCommand", "--describe --entity-type clients"),
    ]
    for tool, words in commands:
        kafka.expect_refusal(tool, words, "mallory", "ClusterAuthorizationException")
