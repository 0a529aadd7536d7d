"""The notes in which a search says what its result lacks."""

import confluent_kafka as kafka  # type: ignore[import-not-found]
from harness import Api, Cluster, eventually, unique

HIDDEN = "An open transaction hides partition 0 from offset 0 on."


def begin_transaction(cluster: Cluster, topic: str, partitions: int) -> kafka.Producer:
    producer = kafka.Producer(cluster.client_config() | {"transactional.id": topic})
    producer.init_transactions(30)
    producer.begin_transaction()
    for partition in range(partitions):
        producer.produce(topic, "open", partition=partition)
    assert producer.flush(30) == 0
    return producer


def test_a_tail_names_a_transaction_for_as_long_as_it_is_open(cluster: Cluster, api: Api) -> None:
    topic = cluster.create_topic(unique("held"))
    path, request = f"/topics/{topic}/records/search", {"start": "end", "wait_ms": 0}
    request["cursor"] = eventually(lambda: (page := api.post(path, request))["outcome"] == "end" and page["cursor"])
    producer = begin_transaction(cluster, topic, 1)
    eventually(lambda: api.post(path, request)["notes"] == [HIDDEN])
    producer.commit_transaction(30)
    eventually(lambda: (page := api.post(path, request))["records"] and page["notes"] == [])


def test_open_transactions_do_not_displace_the_note_on_skipped_records(cluster: Cluster, api: Api) -> None:
    topic = cluster.create_topic(unique("crowded"), 4)
    large = kafka.Producer(cluster.client_config() | {"compression.type": "zstd", "message.max.bytes": 20 << 20})
    large.produce(topic, bytes(9 << 20), partition=3)
    assert large.flush(30) == 0
    producer = begin_transaction(cluster, topic, 3)

    def has_both_notes() -> bool:
        notes = api.post(f"/topics/{topic}/records/search", {"start": "oldest"})["notes"]
        return HIDDEN in notes and any("of partition 3 were skipped" in note for note in notes)

    eventually(has_both_notes)
    producer.abort_transaction(30)
