"""aiokafka: the protocol in Python on asyncio."""

import asyncio

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, TopicPartition
from aiokafka.admin import AIOKafkaAdminClient, NewTopic
from aiokafka.errors import CommitFailedError, IllegalGenerationError, ProducerFenced, RebalanceInProgressError, TopicAlreadyExistsError
from records import PARTITIONS, Record

from . import base


def _records(polled) -> list[Record]:
    return [
        Record(m.partition, m.offset, m.timestamp, m.key, m.value, list(m.headers))
        for messages in polled.values()
        for m in messages
    ]


def _now(work):
    """Runs a coroutine method to its end."""

    def run(self, *arguments, **named):
        return asyncio.run(asyncio.wait_for(work(self, *arguments, **named), base.PATIENCE))

    return run


class Client(base.Client):
    async def _with_admin(self, work):
        admin = AIOKafkaAdminClient(bootstrap_servers=self.bootstrap)
        await admin.start()
        try:
            return await work(admin)
        finally:
            await admin.close()

    @_now
    async def create_topic(self, name, partitions):
        # aiokafka cannot ask for the default replication factor.
        cluster = await self._with_admin(lambda admin: admin.describe_cluster())
        topic = NewTopic(name, partitions, min(3, len(cluster["brokers"])), topic_configs=base.KEEP)
        answer = await self._with_admin(lambda admin: admin.create_topics([topic]))
        code = answer.topic_errors[0][1]
        if code == TopicAlreadyExistsError.errno:
            raise base.TopicExists
        assert code == 0, answer

    @_now
    async def topics(self):
        described = await self._with_admin(lambda admin: admin.describe_topics())
        return {topic["topic"]: len(topic["partitions"]) for topic in described}

    @_now
    async def delete_topic(self, name):
        answer = await self._with_admin(lambda admin: admin.delete_topics([name]))
        assert answer.topic_error_codes[0][1] == 0, answer

    @_now
    async def produce(self, topic, records, codec, idempotent):
        producer = AIOKafkaProducer(
            bootstrap_servers=self.bootstrap,
            compression_type=None if codec == "none" else codec,
            enable_idempotence=idempotent,
            linger_ms=5,
            acks="all",
        )
        await producer.start()
        futures = [
            await producer.send(topic, value, key, partition, timestamp, headers)
            for partition, timestamp, key, value, headers in records
        ]
        acked = [await future for future in futures]
        await producer.stop()
        return [(ack.partition, ack.offset) for ack in acked]

    async def _consumer(self, group, *topics) -> AIOKafkaConsumer:
        consumer = AIOKafkaConsumer(
            *topics,
            bootstrap_servers=self.bootstrap,
            group_id=group,
            enable_auto_commit=False,
            auto_offset_reset="earliest",
            isolation_level="read_committed",
            heartbeat_interval_ms=300,
        )
        await consumer.start()
        return consumer

    @_now
    async def read(self, topic, starts, count):
        consumer = await self._consumer(None)
        consumer.assign([TopicPartition(topic, p) for p in starts])
        for p, offset in starts.items():
            consumer.seek(TopicPartition(topic, p), offset)
        records = await self._take(consumer, count)
        await consumer.stop()
        return records

    async def _take(self, consumer, count):
        records = []
        while len(records) < count:
            records += _records(await consumer.getmany(timeout_ms=200, max_records=count - len(records)))
        return records

    @_now
    async def ends(self, topic, partitions):
        consumer = await self._consumer(None)
        found = await consumer.end_offsets([TopicPartition(topic, p) for p in range(partitions)])
        await consumer.stop()
        return {tp.partition: offset for tp, offset in found.items()}

    @_now
    async def offsets_for_time(self, topic, partitions, timestamp):
        consumer = await self._consumer(None)
        found = await consumer.offsets_for_times({TopicPartition(topic, p): timestamp for p in range(partitions)})
        await consumer.stop()
        return {tp.partition: offset and offset.offset for tp, offset in found.items()}

    @_now
    async def consume(self, topic, group, count):
        consumer = await self._consumer(group, topic)
        records = await self._take(consumer, count)
        await consumer.commit(_next_offsets(topic, records))
        await consumer.stop()
        return records

    @_now
    async def committed(self, topic, group, partitions):
        # This consumer does not subscribe, so that it does not join the group.
        consumer = await self._consumer(group)
        consumer.assign([TopicPartition(topic, p) for p in range(partitions)])
        found = {p: await consumer.committed(TopicPartition(topic, p)) or 0 for p in range(partitions)}
        await consumer.stop()
        return found

    def transactional(self, id):
        return Transactional(self.bootstrap, id)

    def member(self, topic, group):
        return Member(self, topic, group)


class Transactional(base.Transactional):
    """The producer lives across calls, so it has an event loop of its own."""

    def __init__(self, bootstrap, id):
        self.runner = asyncio.Runner()
        self._run(self._start(bootstrap, id))

    def _run(self, work):
        return self.runner.run(asyncio.wait_for(work, base.PATIENCE))

    async def _start(self, bootstrap, id):
        self.producer = AIOKafkaProducer(bootstrap_servers=bootstrap, transactional_id=id)
        await self.producer.start()

    def write(self, topic, value, group, offset):
        self._run(self.producer.begin_transaction())
        for partition in range(PARTITIONS):
            self._run(self.producer.send_and_wait(topic, value, partition=partition))
        self._run(self.producer.send_offsets_to_transaction({TopicPartition(topic, 0): offset}, group))

    def end(self, commit):
        try:
            self._run(self.producer.commit_transaction() if commit else self.producer.abort_transaction())
        except ProducerFenced as failure:
            raise base.Fenced from failure

    def close(self):
        self._run(self.producer.stop())
        self.runner.close()


def _next_offsets(topic, records):
    return {TopicPartition(topic, record.partition): record.offset + 1 for record in records}


class Member(base.Member):
    def __init__(self, client, topic, group):
        super().__init__()
        self.client, self.topic, self.group = client, topic, group

    def consume_until_leaving(self):
        asyncio.run(self._consume_until_leaving())

    async def _consume_until_leaving(self):
        consumer = await self.client._consumer(self.group, self.topic)
        while not self.leaving.is_set():
            records = _records(await consumer.getmany(timeout_ms=50, max_records=500))
            self.records += records
            self.assigned = {tp.partition for tp in consumer.assignment()}
            if records:
                await self._commit(consumer, records)
        await consumer.stop()

    async def _commit(self, consumer, records):
        try:
            await consumer.commit(_next_offsets(self.topic, records))
        except (CommitFailedError, IllegalGenerationError, RebalanceInProgressError):
            # There was a rebalance between the poll and the commit. The new owner receives the
            # records again.
            pass
