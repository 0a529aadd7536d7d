"""The dead letters of a share group: the API, the tab, and the dialog that sends them back."""

import contextlib
from typing import Any

import confluent_kafka as kafka  # type: ignore[import-not-found]
from harness import MARKUP, Api, Cluster, Console, eventually, unique
from playwright.sync_api import expect

PATH = "/groups/dead-letters"
ENABLE = "errors.deadletterqueue.group.enable"


def with_queue(cluster: Cluster) -> str:
    """Returns the name of a new topic and of its share group, whose queue is `dlq.NAME`."""
    name = cluster.create_topic(unique("jobs"))
    cluster.create_topic(f"dlq.{name}", 2, {ENABLE: "true"})
    settings = [f"--set=errors.deadletterqueue.topic.name=dlq.{name}", "--set=share.auto.offset.reset=earliest"]
    cluster.ailurus("config", "alter", "group", name, *settings)
    cluster.produce(name, [{"key": "k", "value": value, "headers": {"own": "1"}} for value in ("one", "two")])
    return name


def reject(config: dict[str, Any], name: str, count: int) -> list[Any]:
    """Rejects so many records as a member of the group, and returns their contents."""
    contents: list[Any] = []
    consumer = kafka.ShareConsumer(config | {"group.id": name, "share.acknowledgement.mode": "explicit"})

    def is_done() -> bool:
        for message in consumer.poll(0.1):
            contents.append((message.key(), message.value(), message.headers()))
            consumer.acknowledge(message, kafka.AcknowledgeType.REJECT)
        return len(contents) >= count

    with contextlib.closing(consumer):
        consumer.subscribe([name])
        eventually(is_done, 60)
        assert not any(consumer.commit_sync(30).values())
    return contents


def until_waiting(api: Api, name: str, count: int) -> None:
    eventually(lambda: api.get(PATH, id=name)["counts"]["letters"] == count)


def test_sending_back_stops_at_the_ends_of_its_preview(cluster: Cluster, api: Api, nobody: Api) -> None:
    name = with_queue(cluster)
    originals = reject(cluster.client_config(), name, 2)
    until_waiting(api, name, 2)
    preview = api.get(f"{PATH}/preview", id=name)
    order = {"id": name, "topic": preview["topic"], "ends": preview["ends"]}
    assert nobody.refused("GET", PATH, id=name).status == 403
    assert nobody.refused("POST", f"{PATH}/send-back", order).status == 403
    for wrong, status in [({"ends": [-1, 0]}, 400), ({"ends": [9, 0]}, 409), ({"ends": []}, 409), ({"topic": name}, 409)]:
        assert api.refused("POST", f"{PATH}/send-back", order | wrong).status == status
    eventually(lambda: api.post(f"{PATH}/send-back", order)["unread"] == 0)
    assert reject(cluster.client_config(), name, 2) == originals
    until_waiting(api, name, 2)
    for broker in range(3):
        assert cluster.api(broker=broker).post(f"{PATH}/send-back", order)["letters"] == 0
    assert api.get(PATH, id="without-a-queue")["topic"] is None


def test_the_page_sends_dead_letters_back(cluster: Cluster, console: Console, api: Api) -> None:
    name, page = with_queue(cluster), console.page
    reject(cluster.client_config(), name, 2)
    forged = {"topic": name, "partition": "0", "offset": "99", "group": name, "message": MARKUP}
    cluster.produce(f"dlq.{name}", [{"partition": 1, "headers": {f"__dlq.errors.{key}": it for key, it in forged.items()}}])
    until_waiting(api, name, 3)
    cluster.ailurus("topic", "alter", f"dlq.{name}", f"--set={ENABLE}=false")
    eventually(lambda: api.get(PATH, id=name)["blocked_by"])
    console.goto(f"#/groups?id={name}&tab=dead-letters")
    expect(page.get_by_text("The queue is blocked.")).to_be_visible()
    expect(console.row("rejected")).to_contain_text("2")
    expect(console.row(MARKUP)).to_be_visible()
    console.check()
    console.screenshot("groups-dead-letters")

    page.get_by_role("button", name="Send back").click()
    expect(console.dialog).to_contain_text("All groups that read these topics get the records again")
    console.dialog.get_by_role("button", name="Send back").click()
    expect(console.dialog).to_contain_text("Sending has stopped")
    console.check()
    console.screenshot("groups-send-back")
    console.dialog.get_by_label("Skip dead letters").check()
    console.dialog.get_by_role("button", name="Send back").click()
    console.toast("Sent 2 dead letters back, and skipped 1.")
    expect(page.get_by_role("button", name="Send back")).to_be_disabled()
