"""The page Requests and its API."""

from collections.abc import Callable
from typing import Any

from confluent_kafka import Producer  # type: ignore[import-not-found]
from harness import MARKUP, Api, Cluster, Console, eventually, unique
from playwright.sync_api import expect

ALL_SAMPLED = {"slow.request.sample.interval": "1"}


def produce(cluster: Cluster, topic: str, client: str) -> None:
    producer = Producer(cluster.client_config() | {"client.id": client})
    producer.produce(topic, b"value")
    assert producer.flush(60) == 0


def slowest_write(api: Api) -> Any:
    return eventually(lambda: api.get("/requests", sampled="true", search="produce")["requests"])[0]


def test_a_request_shows_its_client_and_its_stages(
    start_cluster: Callable[..., Cluster], open_console: Callable[..., Console]
) -> None:
    broker = start_cluster(settings=ALL_SAMPLED | {"shard.direct": "true"}, secured=True)
    topic = broker.create_topic(unique("timed"))
    console = open_console(broker)
    console.goto("#/requests?q=produce")
    produce(broker, topic, MARKUP)
    request = slowest_write(broker.api())
    assert (request["broker"], request["topic"], request["client_id"]) == (1, topic, MARKUP)
    assert sum(stage["duration_us"] for stage in request["stages"]) == request["duration_us"]

    console.page.get_by_text("Sampled", exact=True).click()
    expect(console.row(topic).first).to_contain_text(MARKUP)
    assert "sampled=1" in console.page.url
    console.row(topic).first.get_by_role("button", name="Stages").click()
    expect(console.dialog).to_contain_text("User:admin")
    expect(console.dialog.locator("tbody tr")).to_have_count(len(request["stages"]))
    console.check()
    console.screenshot("request-stages")


def test_names_need_their_rights(start_cluster: Callable[..., Cluster], open_console: Callable[..., Console]) -> None:
    broker = start_cluster(settings=ALL_SAMPLED, secured=True)
    topic, user = broker.create_topic(unique("hidden")), broker.add_user(unique("watcher"))
    console = open_console(broker, user)
    console.goto("#/requests")
    expect(console.page.get_by_text("Requests need the right Describe on the cluster.")).to_be_visible()
    broker.allow(user, "cluster", "", "describe")
    produce(broker, topic, "hidden-client")
    api = broker.api(user)
    request = slowest_write(api)
    assert [request[name] for name in ("topic", "client_id", "principal", "client_address")] == [None] * 4
    assert api.get("/requests", sampled="true", search="hidden")["total"] == 0
