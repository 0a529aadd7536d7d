"""An idempotent producer and a member of a group, with librdkafka.

    confluent.py BROKERS TOPIC RECORDS_PER_SECOND METADATA_AGE_MS

Prints the events of Kafka's VerifiableProducer and VerifiableConsumer, and `consumer_error`.
Produces at most 720,000 records.
"""

import json
import sys
import time
import typing

from confluent_kafka import Consumer, KafkaError, Message, Producer

from implicit import ImplicitAcks


def say(name: str, error: object, record: object, offset_of: typing.Callable[[object], int | None]) -> None:
    if error:
        event = {"name": "producer_send_error", "message": str(error)}
    else:
        event = {"name": name, "partition": record.partition(), "offset": offset_of(record), "value": record.value().decode()}
    print(json.dumps(event), flush=True)


def main(bootstrap: str, topic: str, per_second: str, metadata_age_ms: str) -> None:
    shared = {"bootstrap.servers": bootstrap, "reconnect.backoff.max.ms": 1000}
    shared |= {"topic.metadata.refresh.interval.ms": metadata_age_ms, "metadata.max.age.ms": 900_000}
    acks = ImplicitAcks()
    producer = Producer(shared | acks.settings())
    consumer = Consumer(shared | {"group.id": "confluent", "auto.offset.reset": "earliest", "session.timeout.ms": 10_000})
    consumer.subscribe([topic])
    for number in range(720_000):
        value = f"1.{number}"
        delivered = lambda error, record: say("producer_send_success", error, record, acks.offset)
        producer.produce(topic, value, key=value, headers={"padding": bytes(4000)}, on_delivery=delivered)
        producer.poll(0)
        for record in consumer.consume(1000, 0):
            if record.error():
                print(record.error(), file=sys.stderr)
                print(json.dumps({"name": "consumer_error", "message": str(record.error())}), flush=True)
                # librdkafka does not repeat an OffsetFetch after this error (its issue 5586).
                if record.error().code() == KafkaError.NOT_COORDINATOR:
                    consumer.unsubscribe()
                    consumer.subscribe([topic])
            else:
                say("record_data", None, record, Message.offset)
        time.sleep(1 / int(per_second))  # the pace of the load


if __name__ == "__main__":
    main(*sys.argv[1:])
