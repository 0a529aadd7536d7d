"""A cluster with tables in a folder, its catalog and its registry."""

import contextlib
import json
import os
import pathlib
import socket
import subprocess
import typing
from collections.abc import Iterator

import confluent_kafka as kafka  # type: ignore[import-not-found]
from driver import cluster, stores, tools
from driver.brokers import free_port
from driver.checks import NotYet, eventually, require, require_equal
from driver.options import Options

#: The longest wait for anything that must happen.
DEADLINE_SECONDS = 60
#: A port of loopback on which nothing listens.
NO_CLOUD = "http://127.0.0.1:9"
SMALL_INTERNAL_TOPICS = {"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1"}


def isolate() -> None:
    """Checks that only loopback exists, and gives all clients of clouds dummy credentials."""
    require_equal("the network interfaces", [name for _, name in socket.if_nameindex()], ["lo"])
    tools.output("ip", "link", "set", "lo", "up")
    for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
        del os.environ[name]
    stores.use_test_credentials()
    os.environ.update(AWS_EC2_METADATA_DISABLED="true", AWS_REGION="us-east-1", AWS_ENDPOINT_URL=NO_CLOUD)


def table(topic: str) -> str:
    """Returns the name of a topic's table, with the default namespace."""
    return "kafka." + topic.replace(".", "_")


def rejected_table(topic: str) -> str:
    """Returns the name of the table with a topic's rejected records."""
    return "kafka_rejected." + topic.replace(".", "_")


class Lake:
    """Brokers that write tables to the folder `store`. The URLs are those of the first broker."""

    def __init__(self, options: Options, name: str, settings: dict[str, str], brokers: int, store: pathlib.Path) -> None:
        self.program, self.store = options.bin, store
        settings = SMALL_INTERNAL_TOPICS | {"iceberg.storage.url": store.as_uri()} | settings
        self.cluster = options.cluster(name, settings, ["127.0.0.1"] * brokers)
        self.bootstrap = self.cluster.bootstrap
        #: The properties with which clients and commands log in.
        self.login: dict[str, str] = {}
        self.registry_url = self._listen("registry.listener")
        self.catalog_url = settings.get("iceberg.catalog.url") or self._listen("iceberg.listener")

    def _listen(self, setting: str) -> str:
        addresses = {id: f"127.0.0.1:{free_port()}" for id in self.cluster.members}
        for id, address in addresses.items():
            self.cluster.members[id].configure(setting, address)
        return f"http://{addresses[1]}"

    def run(self, *words: object, text: str = "") -> str:
        """Runs an `ailurus` command with `text` as its input, and returns its output."""
        command, variables = [str(self.program), *map(str, words), "--bootstrap", self.bootstrap, "--profile", "none"], {}
        if self.login:
            command += ["--sasl-user", self.login["sasl.username"], "--sasl-mechanism", self.login["sasl.mechanism"]]
            variables["AILURUS_SASL_PASSWORD"] = self.login["sasl.password"]
        ended = subprocess.run(command, input=text, env=variables, text=True, capture_output=True, timeout=DEADLINE_SECONDS, check=False)
        require(ended.returncode == 0, f"`{' '.join(command)}` ended with {ended.returncode}: {ended.stderr}{ended.stdout}")
        return ended.stdout

    def ask(self, *words: object) -> typing.Any:
        """Runs an `ailurus` command, and returns its JSON."""
        return json.loads(self.run(*words, "--format", "json"))

    def create_topic(self, name: str, partitions: int, settings: dict[str, str]) -> None:
        """Creates a topic with a replica on each broker, and by default with a lag of one second."""
        settings = {"iceberg.target.lag.ms": "1000"} | settings
        flags = [word for setting, value in settings.items() for word in ("-c", f"{setting}={value}")]
        self.run("topic", "create", name, "-p", partitions, "-r", len(self.cluster.members), *flags)

    def describe(self, topic: str) -> typing.Any:
        """Returns the status of a topic's table."""
        return self.ask("table", "describe", topic)

    def wait_covered(self, topic: str, seconds: float = DEADLINE_SECONDS) -> typing.Any:
        """Waits until the table covers all offsets of a topic that no one writes to, and returns its status."""

        def check() -> typing.Any:
            offsets = sum(it["end"] - it["start"] for it in self.ask("topic", "describe", topic)[0]["partitions"])
            status = self.describe(topic)
            if (status["state"], status["lag_records"], status["covered_records"]) != ("following", 0, offsets):
                raise NotYet(f"the table does not cover {offsets} offsets: {status}")
            return status

        return eventually(check, seconds, 0.5)

    def producer(self, config: dict[str, typing.Any] | None = None) -> typing.Any:
        """Returns an idempotent producer."""
        return kafka.Producer({"bootstrap.servers": self.bootstrap, "enable.idempotence": True} | self.login | (config or {}))

    def consume(self, topic: str) -> list[typing.Any]:
        """Returns the messages that a `read_committed` consumer reads, by partition and offset."""
        config = {"isolation.level": "read_committed", "enable.partition.eof": True, "enable.auto.commit": False, "fetch.wait.max.ms": 20}
        messages = []
        with kafka.Consumer({"bootstrap.servers": self.bootstrap, "group.id": "unused"} | config | self.login) as consumer:
            unread = set(consumer.list_topics(topic, DEADLINE_SECONDS).topics[topic].partitions)
            consumer.assign([kafka.TopicPartition(topic, partition, kafka.OFFSET_BEGINNING) for partition in unread])
            while unread:
                message = consumer.poll(DEADLINE_SECONDS)
                require(message is not None, f"the consumer does not reach the end of {topic}")
                if error := message.error():
                    require(error.code() == kafka.KafkaError._PARTITION_EOF, f"the consumer of {topic} fails: {error}")
                    unread.discard(message.partition())
                else:
                    messages.append(message)
        return sorted(messages, key=lambda message: (message.partition(), message.offset()))


@contextlib.contextmanager
def started(options: Options, name: str, settings: dict[str, str] | None = None, brokers: int = 1) -> Iterator[Lake]:
    """Runs brokers for the duration of the `with` block. Their files are kept if the block fails."""
    store = stores.Folder()
    lake = Lake(options, name, settings or {}, brokers, store.folder)
    with stores.started(store), cluster.started(lake.cluster):
        lake.cluster.wait_formed()
        yield lake
