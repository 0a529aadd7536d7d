"""The steps in which clients exchange records through topics that require schemas."""

import contextlib
import dataclasses
import itertools
import typing
import urllib.parse
import uuid
from collections.abc import Callable

from confluent_kafka import (  # type: ignore[import-not-found]
    OFFSET_BEGINNING,
    Consumer,
    KafkaError,
    Producer,
    TopicPartition,
)
from confluent_kafka.admin import NewTopic  # type: ignore[import-not-found]
from driver import observe
from driver.checks import require, require_equal

from ..suites import DEADLINE_SECONDS
from . import catalog
from .catalog import AVRO, FORMATS, JSON, PROTOBUF, Revision, Sample
from .clients import HEADER, Client, Record, Refused
from .site import Endpoint, Site

CHECKS_ID = {"confluent.value.schema.validation": "true"}
DECODES = CHECKS_ID | {"schema.validation.decode": "true"}


@dataclasses.dataclass(frozen=True)
class Written:
    """A record with its origin."""

    writer: Client
    topic: str
    sample: Sample
    record: Record

    def suits(self, reader: Client) -> bool:
        """Returns whether the reader knows the framing of this record."""
        if self.record.header and not reader.has_headers:
            return False
        if self.sample.format != PROTOBUF or reader is self.writer:
            return True
        # A client without indexes skips zeros, and always decodes the first message of the file.
        return self.writer.has_indexes and (reader.has_indexes or self.sample.index == [0])


class Exchange:
    """The clients at a running cluster. Each call of a client goes to the next broker's registry."""

    def __init__(self, site: Site, clients: list[Client]) -> None:
        self._site, self._clients = site, clients
        self._registries = itertools.cycle(site.registries.values())
        self._kafka = {"bootstrap.servers": site.cluster.bootstrap, "log_level": 3}

    def evolve(self) -> str:
        """Lets each client write two versions in each format and fail with a third, and lets all read them."""
        topics = {(client, format): f"{client.name}-{format.lower()}" for client in self._clients for format in FORMATS}
        self._create({topic: DECODES if client.has_indexes or format != PROTOBUF else CHECKS_ID for (client, format), topic in topics.items()})
        written = []
        for (client, format), topic in topics.items():
            first, second, third = (catalog.order(format, client.name, revision) for revision in Revision)
            written += [self._write(client, topic, first), self._write(client, topic, second)]
            status = status_of(client.write, self._registry(), topic, third)
            require_equal(f"the status for an incompatible schema in {topic}", status, 409)
            written += [self._write(client, topic, second, in_header=True)] if client.has_headers else []
        for topic in topics.values():
            self._check_versions(topic, [it for it in written if it.topic == topic])
        return f"{self._pass_on(written)} reads of {len(written)} records"

    def compare_descriptors(self) -> str:
        """Registers each schema of Protobuf with all clients, of which some send texts and others descriptors."""
        writers = [client for client in self._clients if client.has_indexes]
        self._create({f"parcels-{first.name}": DECODES for first in writers})
        written = []
        for first in writers:
            topic, sample = f"parcels-{first.name}", catalog.parcel(f"parcels_{first.name}")
            written += [self._write(client, topic, sample) for client in sorted(writers, key=lambda client: client is not first)]
            require_equal(f"the versions of {topic}", self._registry().ask("GET", f"/subjects/{topic}-value/versions"), [1])
            order = catalog.order(PROTOBUF, f"orders_{first.name}", Revision.FIRST)
            ids = {client.name: _id_of(client.write(self._registry(), f"orders-{first.name}-{client.name}", order)) for client in [first, *self._clients]}
            require(len(set(ids.values())) == 1, f"one schema with a reference has the ids {ids}")
        return f"{self._pass_on(written)} reads of {len(written)} records"

    def validate(self) -> str:
        """Sends valid and invalid records to topics that check ids, and to topics that also decode."""
        writer = self._clients[0]
        topics = {(format, decodes): f"{'decoded' if decodes else 'checked'}-{format.lower()}" for format in FORMATS for decodes in (False, True)}
        self._create({topic: DECODES if decodes else CHECKS_ID for (_, decodes), topic in topics.items()})
        refused = 0
        accepted: dict[str, list[Record]] = {topic: [] for topic in topics.values()}
        # The client must not put several cases into one batch, because a batch is refused as a whole.
        for codec in ("none", "lz4"):
            cases = []
            for (format, decodes), topic in topics.items():
                sample = catalog.order(format, "validated", Revision.FIRST)
                prefixed, with_header = (writer.write(self._registry(), topic, sample, in_header) for in_header in (False, True))
                foreign = writer.write(self._registry(), f"foreign-{format.lower()}", catalog.order(format, "foreign", Revision.FIRST))
                cases += [(topic, *case) for case in _cases(format, decodes, prefixed, with_header, foreign)]
            errors = self._produce([(topic, record) for topic, _, record, _ in cases], {"compression.type": codec, "batch.num.messages": 1})
            for (topic, what, record, is_valid), error in zip(cases, errors, strict=True):
                require_equal(f"the error for {what} in {topic} with the codec {codec}", error, None if is_valid else KafkaError.INVALID_RECORD)
                accepted[topic] += [record] if is_valid else []
                refused += not is_valid
        require_equal("the stored records", self._consume(list(accepted)), accepted)
        return f"{sum(map(len, accepted.values()))} records accepted, {refused} refused"

    def _registry(self) -> Endpoint:
        return next(self._registries)

    def _create(self, topics: dict[str, dict[str, str]]) -> None:
        admin = observe.admin(self._site.cluster.address)
        for creation in admin.create_topics([NewTopic(topic, 1, 3, config=settings) for topic, settings in topics.items()]).values():
            creation.result()
        observe.until("the topics are in sync", lambda: observe.is_whole(self._site.cluster, list(topics)[-1]))

    def _write(self, client: Client, topic: str, sample: Sample, in_header: bool = False) -> Written:
        record = client.write(self._registry(), topic, sample, in_header)
        require_equal(f"whether a record of {client.name} has the header", record.header is not None, in_header)
        return Written(client, topic, sample, record)

    def _check_versions(self, topic: str, written: list[Written]) -> None:
        """Checks that the subject has the ids, the GUID and the reference of a client's records."""
        path, (reference,) = f"/subjects/{topic}-value/versions", written[0].sample.references
        require_equal(f"the versions of {topic}", self._registry().ask("GET", path), [1, 2])
        versions = [self._registry().ask("GET", f"{path}/{number}") for number in (1, 2)]
        ids = [version["id"] for version in versions]
        require_equal(f"the ids in the records of {topic}", [_id_of(it.record) for it in written[:2]], ids)
        for header in filter(None, (it.record.header for it in written)):
            require_equal(f"the GUID in the header of {topic}", str(uuid.UUID(bytes=header[1:17])), versions[1]["guid"])
        referrers = self._registry().ask("GET", f"/subjects/{urllib.parse.quote(reference.name, safe='')}/versions/1/referencedby")
        require_equal(f"the schemas that refer to {reference.name}", sorted(referrers), sorted(ids))

    def _pass_on(self, written: list[Written]) -> int:
        """Sends records through their topics to all clients that they suit. Returns the number of reads."""
        errors = self._produce([(it.topic, it.record) for it in written], {})
        require_equal("the errors of producing", [(it.topic, error) for it, error in zip(written, errors, strict=True) if error], [])
        reads = 0
        for topic, records in self._consume(sorted({it.topic for it in written})).items():
            sent = [it for it in written if it.topic == topic]
            require_equal(f"the records of {topic}", records, [it.record for it in sent])
            for (it, record), reader in itertools.product(zip(sent, records, strict=True), self._clients):
                if it.suits(reader):
                    # The reader's class of Protobuf is that of the latest version, also for older records.
                    value = reader.read(self._registry(), topic, sent[-1].sample, record)
                    require_equal(f"the value that {reader.name} reads from {topic}", value, it.sample.value)
                    reads += 1
        return reads

    def _produce(self, records: list[tuple[str, Record]], settings: dict[str, object]) -> list[int | None]:
        """Returns the error code of each record, or None if it was stored."""
        producer, errors = Producer(self._kafka | {"max.in.flight": 1, "log_level": 0} | settings), {}
        # Otherwise librdkafka may wait for a second before it asks for the leaders.
        producer.list_topics(timeout=DEADLINE_SECONDS)
        for number, (topic, record) in enumerate(records):

            def note(error: typing.Any, _: object, number: int = number) -> None:
                errors[number] = error.code() if error else None

            # The key makes the batch compressible. librdkafka sends other batches without their codec.
            producer.produce(topic, record.value, b"k" * 200, 0, note, headers={HEADER: record.header} if record.header else {})
        require(producer.flush(DEADLINE_SECONDS) == 0, "records were neither stored nor refused")
        return [errors[number] for number in range(len(records))]

    def _consume(self, topics: list[str]) -> dict[str, list[Record]]:
        """Returns all records of each topic."""
        found: dict[str, list[Record]] = {topic: [] for topic in topics}
        unfinished = set(topics)
        settings = {"group.id": "unused", "enable.auto.commit": False, "enable.partition.eof": True, "fetch.wait.max.ms": 20}
        with contextlib.closing(Consumer(self._kafka | settings)) as consumer:
            consumer.assign([TopicPartition(topic, 0, OFFSET_BEGINNING) for topic in topics])

            def is_at_end() -> bool:
                for message in consumer.consume(100, 0.02):
                    if message.error() == KafkaError._PARTITION_EOF:
                        unfinished.discard(message.topic())
                    else:
                        require(not message.error(), f"a consumer got {message.error()}")
                        found[message.topic()].append(Record(message.value(), dict(message.headers() or []).get(HEADER)))
                return not unfinished

            observe.until("a consumer reaches the ends of the topics", is_at_end, interval=0)
        return found


def status_of(call: Callable[..., object], *arguments: object) -> int:
    """Returns the HTTP status with which the registry refuses a call of a client, or 200."""
    try:
        call(*arguments)
    except Refused as refusal:
        return refusal.status
    return 200


def _id_of(record: Record) -> int:
    assert record.value is not None, "a serializer has written the record"
    return int.from_bytes(record.value[1:5])


def _cases(format: str, decodes: bool, prefixed: Record, with_header: Record, foreign: Record) -> list[tuple[str, Record, bool]]:
    """Returns records for one topic, each with a description and with whether it must be accepted."""
    assert prefixed.value and with_header.header, "a serializer has written the records"
    # An array without an end, a text that is not UTF-8, and an order without a customer.
    mismatch = {AVRO: b"\x0e\x00\x02\x00", PROTOBUF: b"\x00\x1a\x01\xff", JSON: b'{"id": 7}'}[format]
    return [
        ("an id in the prefix", prefixed, True),
        ("no prefix", Record(with_header.value), False),
        ("an empty value", Record(b""), False),
        ("half a prefix", Record(prefixed.value[:3]), False),
        ("an unknown id", Record(b"\x00\x7f\xff\xff\xff" + prefixed.value[5:]), False),
        ("the id of another subject", foreign, False),
        ("a GUID in the header", with_header, True),
        ("an unknown GUID", Record(with_header.value, b"\x01" + bytes(range(16)) + with_header.header[17:]), False),
        ("truncated data", Record(prefixed.value[:-3]), not decodes),
        ("data of another shape", Record(prefixed.value[:5] + mismatch), not decodes),
        ("a null value", Record(None), True),
    ]
