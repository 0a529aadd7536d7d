"""A writer of a topic must not be able to use the producer id of another one."""

import contextlib
import struct

from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition  # type: ignore[import-not-found]
from confluent_kafka.admin import AclOperation, ResourceType  # type: ignore[import-not-found]
from driver import observe, scenarios, secure, tools, wire
from secured import PASSWORDS, Secured

TOPIC = "joint"
OWNER, OTHER = "alice", "walter"
#: Positions in a batch. The checksum covers all bytes from the attributes on.
CHECKSUM, ATTRIBUTES, SEQUENCE = 17, 21, 53


def check(secured: Secured) -> str:
    """Another user sends a batch of librdkafka again, with the producer's next sequence number."""
    if secured.options.oracle:
        return "left out: Apache Kafka does not check the owners of producer ids"
    for user in (OWNER, OTHER):
        resources = {ResourceType.TOPIC: TOPIC, ResourceType.TRANSACTIONAL_ID: f"{TOPIC}-{user}"}
        secure.allow(secured.cluster, [(user, AclOperation.WRITE, kind, name) for kind, name in resources.items()])
    # Brokers that know the topic also know the rights.
    scenarios.create(secured.cluster, TOPIC, 1)
    settings = secured.librdkafka("SCRAM", OWNER)
    _write_twice(secured, Producer(settings | {"enable.idempotence": "true"}), 0, KafkaError.CLUSTER_AUTHORIZATION_FAILED)
    producer = Producer(settings | {"transactional.id": f"{TOPIC}-{OWNER}"})
    producer.init_transactions(60)
    producer.begin_transaction()
    _write_twice(secured, producer, 2, KafkaError.INVALID_PRODUCER_ID_MAPPING)
    producer.commit_transaction(60)
    with contextlib.closing(Consumer(secured.librdkafka("SCRAM", "admin") | {"group.id": TOPIC})) as consumer:
        consumer.assign([TopicPartition(TOPIC, 0, 0)])
        if (values := [record.value() for record in consumer.consume(4, 60)]) != [b"first", b"second"] * 2:
            raise tools.Failed(f"the topic has {values}")
    return "another writer can use neither an idempotent nor a transactional producer's id"


def _write_twice(secured: Secured, producer: Producer, offset: int, expected: int) -> None:
    """Writes two records from `offset` on. Between them, the other user must get the `expected` error."""
    producer.produce(TOPIC, b"first")
    producer.flush(60)
    addresses = secured.addresses[observe.partitions(secured.cluster, TOPIC)[0].leader]
    with contextlib.closing(wire.Client(addresses["PLAINTEXT"])) as reader:
        batch = bytearray(reader.fetch(TOPIC, 0, offset)[1])
    struct.pack_into(">q", batch, 0, 0)
    struct.pack_into(">i", batch, SEQUENCE, 1)
    struct.pack_into(">I", batch, CHECKSUM, wire.crc32c(bytes(batch[ATTRIBUTES:])))
    with contextlib.closing(_TransactionalClient(addresses["REAUTH"])) as client:
        client.authenticate(OTHER, PASSWORDS[OTHER])
        if (codes := client.produce_codes(TOPIC, bytes(batch), [0])) != [expected]:
            raise tools.Failed(f"a batch with the producer id of {OWNER} gets {codes} instead of {expected}")
    producer.produce(TOPIC, b"second")
    producer.flush(60)


class _TransactionalClient(wire.Client):
    """A client whose Produce requests name the other user's transactional id."""

    def _call(self, api: tuple[int, int], body: bytes) -> wire.Answer:
        name = f"{TOPIC}-{OTHER}".encode()
        return super()._call(api, struct.pack(">h", len(name)) + name + body[2:] if api == wire.PRODUCE else body)
