"""Quotas apply to the API, and no user gains rights or delays others through it."""

import base64
import contextlib
import http.client
import json
import os
import select
import urllib.parse
from collections.abc import Callable

from harness import Api, Cluster, Refusal, eventually, unique

#: More than the eight requests on which a broker works at a time.
TAILS = 10


def limited_user(cluster: Cluster, api: Api, topic: str, quota: str) -> str:
    """Returns a user who may read and write the topic, at 1,000 bytes a second."""
    user = cluster.add_user(unique("limited"))
    cluster.allow(user, "topic", topic, "describe", "read", "write")
    api.put("/security/quotas", {"entity": {"user": user}, "limits": {quota: 1000}})
    for broker in range(3):
        eventually(lambda broker=broker: cluster.api("admin", broker).get("/security/quotas", search=user)["quotas"])
    return user


def follower_of(cluster: Cluster, topic: str) -> int:
    """Returns the index of a broker that does not lead the topic's only partition."""
    return cluster.admin.list_topics(topic, timeout=30).topics[topic].partitions[0].leader % 3


def test_a_user_in_debt_stores_no_further_record(cluster: Cluster, api: Api) -> None:
    topic = cluster.create_topic(unique("debt"))
    own = cluster.api(limited_user(cluster, api, topic, "producer_byte_rate"), follower_of(cluster, topic))
    record = {"value": {"base64": base64.b64encode(os.urandom(900_000)).decode()}}
    # As for new connections of Kafka clients, the debt begins 1 MiB above the burst.
    assert [own.post(f"/topics/{topic}/records", record)["offset"] for _ in range(2)] == [0, 1]
    assert own.refused("POST", f"/topics/{topic}/records", record).status == 503
    assert api.post(f"/topics/{topic}/records", {"value": {"text": "next"}})["offset"] == 2


def test_a_large_record_of_another_broker_is_charged_once(cluster: Cluster, api: Api) -> None:
    topic = cluster.create_topic(unique("large"))
    cluster.produce(topic, ["x" * 900_000])
    own = cluster.api(limited_user(cluster, api, topic, "consumer_byte_rate"), follower_of(cluster, topic))
    assert own.get(f"/topics/{topic}/records/0/0")["value"]["text"] == "x" * 900_000


def test_waiting_searches_leave_room_for_other_requests(dev: Cluster) -> None:
    topic = dev.create_topic(unique("quiet"))
    # The producer connects now, so that this takes none of the time for which the searches wait.
    dev.produce(topic, ["old"])
    path, request = f"/topics/{topic}/records/search", {"start": "offset", "offset": 1, "wait_ms": 10_000}
    with contextlib.ExitStack() as stack:
        host = urllib.parse.urlsplit(dev.urls[0]).netloc
        tails = [stack.enter_context(contextlib.closing(http.client.HTTPConnection(host))) for _ in range(TAILS)]
        for tail in tails:
            tail.request("POST", f"/api/v1{path}", json.dumps(request), {"Content-Type": "application/json"})
        # A later search waits and ends first. Otherwise the next request could overtake the searches.
        assert dev.api().post(path, request | {"wait_ms": 400})["records"] == []
        dev.api().get(f"/topics/{topic}")
        assert not select.select([tail.sock for tail in tails], [], [], 0)[0], "a search has ended first"
        dev.produce(topic, ["new"])
        for tail in tails:
            page = dev.api().search_page(topic, request, json.load(tail.getresponse()))
            assert [record["value"]["text"] for record in page["records"]] == ["new"]


def test_a_password_that_no_listener_accepts_opens_only_the_metrics(start_cluster: Callable[..., Cluster]) -> None:
    cluster = start_cluster(secured=True, settings={"authorizer.class.name": ""})
    assert cluster.api("admin").get("/session")["principal"] == "User:admin"
    cluster.kill(0)
    users = 'org.apache.kafka.common.security.plain.PlainLoginModule required user_other="other-secret";'
    cluster.members[0].configure("sasl.enabled.mechanisms", "PLAIN")
    cluster.members[0].configure("listener.name.sasl_plaintext.plain.sasl.jaas.config", users)
    cluster.start(0)
    session, login = Api(cluster.urls[0]).http, ("admin", cluster.password("admin"))
    assert session.get(f"{cluster.urls[0]}/metrics", auth=login, timeout=30).ok
    assert Refusal.of(session.get(f"{cluster.urls[0]}/api/v1/topics", auth=login, timeout=30)).status == 401
