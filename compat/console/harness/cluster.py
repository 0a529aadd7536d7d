"""Real brokers, and Kafka clients that prepare their data without the console."""

import contextlib
import functools
import json
import os
import pathlib
import shutil
import subprocess
import sys
from collections.abc import Iterable
from typing import Any

import confluent_kafka as kafka  # type: ignore[import-not-found]
import requests
from confluent_kafka import admin
from driver import brokers, secure
from driver import cluster as clusters

from .api import Api
from .values import eventually

#: The time that a request of a Kafka client may take.
SECONDS = 30
MECHANISM = "SCRAM-SHA-256"
#: The largest page of a list in the API.
PAGE_MAX = 500
SHARDS = 2
SMALL = {
    "offsets.topic.num.partitions": "4",
    "transaction.state.log.num.partitions": "4",
    "group.initial.rebalance.delay.ms": "0",
    **{f"group.{kind}.{bound}heartbeat.interval.ms": "500" for kind in ("consumer", "share") for bound in ("min.", "")},
}
SECURED = {
    **secure.AUTHORIZER,
    "sasl.bootstrap.user": "admin",
    "sasl.bootstrap.password": "admin-secret",
    "super.users": "User:admin",
    "audit.enable": "true",
    "audit.merge.ms": "0",
}
RESOURCES = {
    "topic": admin.ResourceType.TOPIC,
    "group": admin.ResourceType.GROUP,
    # librdkafka's name for the cluster.
    "cluster": admin.ResourceType.BROKER,
    "transactional_id": admin.ResourceType.TRANSACTIONAL_ID,
}


class Cluster:
    """Brokers on 127.0.0.1. If `secured`, clients need SCRAM and rights, and `admin` is a super user."""

    def __init__(self, name: str, size: int, settings: dict[str, str], secured: bool):
        self._nodes = SHARDS if settings.get("shard.direct") == "true" else 1
        wish = clusters.Wish(f"console-{name}", SMALL | (SECURED if secured else {}) | settings)
        program = pathlib.Path(os.environ["CONSOLE_BIN"])
        cluster = clusters.of_ailurus(program, wish, ["127.0.0.1"] * size, SHARDS, sys.stdout)
        self.members = [member for member in cluster.members.values() if isinstance(member, brokers.Ailurus)]
        self._cluster, self._name = cluster, wish.name
        self.secured, self.bootstrap = secured, cluster.bootstrap
        self.urls = [f"http://127.0.0.1:{member.admin_port}" for member in self.members]
        self._apis: dict[tuple[str, int], Api] = {}
        for member in self.members if secured else []:
            member.configure("listeners", f"SASL_PLAINTEXT://{member.address}")

    def launch(self) -> None:
        """Starts all brokers, and waits until they form a cluster."""
        for member in self.members:
            member.start()
        for index in range(len(self.members)):
            self._wait_ready(index)
        eventually(lambda: len(self.admin.list_topics(timeout=SECONDS).brokers) == len(self.members) * self._nodes)

    def close(self) -> None:
        """Ends the brokers and removes their data. Fails if one has ended by itself."""
        running = [(member, member.child) for member in self.members if member.child is not None]
        ended = [str(member.log) for member, child in running if child.poll() is not None]
        for member, _ in running:
            member.kill()
        for member in self.members:
            shutil.rmtree(member.folder, ignore_errors=True)
        assert not ended, f"brokers ended by themselves; see {ended}"

    def kill(self, index: int) -> None:
        """Kills a broker with SIGKILL."""
        self.members[index].kill()
        self.members[index].child = None
        self._apis = {key: api for key, api in self._apis.items() if key[1] != index}

    def start(self, index: int) -> None:
        """Starts a broker that does not run."""
        self.members[index].start()
        self._wait_ready(index)

    def add_broker(self) -> None:
        """Starts a further broker, and waits until it has joined."""
        assert not self.secured, "the new broker would inherit the listener of the last one"
        member = self._cluster.members[clusters.add_ailurus(self._cluster, self._name, sys.stdout)]
        assert isinstance(member, brokers.Ailurus)
        self.members.append(member)
        self.urls.append(f"http://127.0.0.1:{member.admin_port}")
        self.start(len(self.members) - 1)

    def wait_ended(self, index: int) -> int:
        """Waits until a broker ends by itself, and returns its exit code."""
        child = self.members[index].child
        assert child is not None, "the broker does not run"
        code: int = child.wait(SECONDS)
        self.members[index].child = None
        return code

    def api(self, user: str = "admin", broker: int = 0) -> Api:
        """Returns a client with a session of the user. Without security, it is anonymous."""
        credentials = (user, self.password(user)) if self.secured else None
        if (user, broker) not in self._apis:
            # A new user may not have reached this broker yet.
            self._apis[user, broker] = eventually(lambda: Api(self.urls[broker], credentials))
        return self._apis[user, broker]

    @staticmethod
    def password(user: str) -> str:
        return f"{user}-secret"

    def client_config(self, user: str = "admin") -> dict[str, Any]:
        """Returns the settings of a confluent_kafka client."""
        sasl = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": MECHANISM}
        sasl |= {"sasl.username": user, "sasl.password": self.password(user)}
        return {"bootstrap.servers": self.bootstrap, "log_level": 0, **(sasl if self.secured else {})}

    @functools.cached_property
    def admin(self) -> Any:
        """An AdminClient with all rights."""
        return admin.AdminClient(self.client_config())

    def ailurus(self, *words: str, text: str = "") -> None:
        """Runs a command of the program as `admin` of a secured cluster, with `text` as its input."""
        command = [os.environ["CONSOLE_BIN"], *words, "--bootstrap", self.bootstrap, "--profile", "none"]
        command += ["--sasl-user", "admin", "--sasl-mechanism", MECHANISM]
        environment = {"AILURUS_SASL_PASSWORD": self.password("admin")}
        subprocess.run(command, input=text, text=True, env=environment, timeout=60, check=True)

    def create_topic(self, name: str, partitions: int = 1, config: dict[str, str] | None = None) -> str:
        """Creates a topic, and waits until each running broker knows the leaders of its partitions."""
        _wait(self.admin.create_topics([admin.NewTopic(name, partitions, config=config or {})]))

        def is_led(api: Api) -> bool:
            pages = [api.get(f"/topics/{name}", offset=at, limit=PAGE_MAX) for at in range(0, partitions, PAGE_MAX)]
            return sum(each["leader"] is not None for page in pages for each in page["partitions"]) == partitions

        # librdkafka cannot ask a particular broker for metadata.
        apis = [self.api(broker=index) for index, member in enumerate(self.members) if member.child is not None]
        eventually(lambda: all(map(is_led, apis)))
        return name

    def produce(self, topic: str, records: Iterable[str | bytes | dict[str, Any] | None]) -> None:
        """Writes values, or records with the arguments of `Producer.produce`, and waits for the brokers."""
        errors: list[object] = []
        for record in records:
            fields = record if isinstance(record, dict) else {"value": record}
            self._producer.produce(topic, on_delivery=lambda error, _: errors.append(error), **fields)
        assert self._producer.flush(SECONDS) == 0, f"records for {topic} were not delivered"
        assert not any(errors), next(filter(None, errors))

    def add_user(self, name: str) -> str:
        """Creates a user without rights."""
        info = admin.ScramCredentialInfo(admin.ScramMechanism.SCRAM_SHA_256, secure.SCRAM_ITERATIONS)
        user = admin.UserScramCredentialUpsertion(name, info, self.password(name).encode())
        _wait(self.admin.alter_user_scram_credentials([user]))
        return name

    def allow(self, user: str, resource: str, name: str, *operations: str) -> None:
        """Allows a user operations on one resource, and waits until the rules are listed."""
        target = (RESOURCES[resource], "kafka-cluster" if resource == "cluster" else name)
        subject = (admin.ResourcePatternType.LITERAL, f"User:{user}", "*")
        rules = [(admin.AclOperation[operation.upper()], admin.AclPermissionType.ALLOW) for operation in operations]
        _wait(self.admin.create_acls([admin.AclBinding(*target, *subject, *rule) for rule in rules]))
        last = admin.AclBindingFilter(*target, *subject, *rules[-1])
        eventually(lambda: self.admin.describe_acls(last).result(SECONDS))

    def audit(self) -> list[dict[str, Any]]:
        """Returns the records that the audit topic has at this moment."""
        settings = self.client_config() | {"group.id": "auditor", "enable.partition.eof": True, "fetch.wait.max.ms": 10}
        records: list[dict[str, Any]] = []
        with contextlib.closing(kafka.Consumer(settings | {"enable.auto.commit": False})) as consumer:
            unread = set(consumer.list_topics("__audit_log", SECONDS).topics["__audit_log"].partitions)
            consumer.assign([kafka.TopicPartition("__audit_log", each, kafka.OFFSET_BEGINNING) for each in unread])
            while unread:
                message = consumer.poll(SECONDS)
                assert message is not None, "the audit topic does not answer"
                if message.error():
                    assert message.error().code() == kafka.KafkaError._PARTITION_EOF, message.error()
                    unread.discard(message.partition())
                else:
                    records.append(json.loads(message.value()))
        return records

    @functools.cached_property
    def _producer(self) -> Any:
        return kafka.Producer(self.client_config() | {"enable.idempotence": True, "linger.ms": 2})

    def _wait_ready(self, index: int) -> None:
        self.members[index].wait_ready()
        http = Api(self.urls[index]).http

        def is_ready() -> bool:
            with contextlib.suppress(requests.ConnectionError):
                return http.get(f"{self.urls[index]}/readyz", timeout=SECONDS).ok
            return False

        eventually(is_ready, brokers.READY_SECONDS)


def _wait(futures: dict[Any, Any]) -> None:
    for future in futures.values():
        future.result(SECONDS)
