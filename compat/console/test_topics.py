"""Topics: the API, and the views and actions of the page."""

from typing import Any

import confluent_kafka as kafka  # type: ignore[import-not-found]
import pytest
from harness import MARKUP, Api, Cluster, Console, eventually, unique
from playwright.sync_api import expect

HOUR_MS = 3_600_000
NOON_MS = 1_767_268_800_000  # 2026-01-01 12:00 UTC


def filled(cluster: Cluster, prefix: str, count: int = 10) -> str:
    """Creates a topic with two partitions. The first has one record for each hour from NOON_MS on."""
    topic = cluster.create_topic(unique(prefix), 2, {"retention.ms": "-1"})
    cluster.produce(topic, [{"value": "v", "partition": 0, "timestamp": NOON_MS + n * HOUR_MS} for n in range(count)])
    return topic


def commit(cluster: Cluster, group: str, topic: str, offset: int) -> None:
    offsets = kafka.ConsumerGroupTopicPartitions(group, [kafka.TopicPartition(topic, 0, offset)])
    cluster.admin.alter_consumer_group_offsets([offsets])[group].result(30)


def setting(api: Api, topic: str, name: str) -> Any:
    return next(each for each in api.get(f"/topics/{topic}/settings")["settings"] if each["name"] == name)


def starts(api: Api, topic: str) -> list[int]:
    return [each["start_offset"] for each in api.get(f"/topics/{topic}")["partitions"]]


def test_the_list_has_size_rate_and_lag(cluster: Cluster, api: Api) -> None:
    prefix = unique("listed")
    large, small = filled(cluster, prefix, 30), filled(cluster, prefix, 3)
    commit(cluster, unique("near"), large, 28)
    commit(cluster, unique("far"), large, 5)

    def is_listed(broker: int) -> bool:
        page = cluster.api("admin", broker).get("/topics", search=prefix, sort="size")
        assert [(t["name"], t["records"], t["groups"], t["lag"]) for t in page["topics"]] == [
            (small, 3, 0, None),
            (large, 30, 2, 25),
        ]
        assert 0 < page["topics"][0]["size_bytes"] < page["topics"][1]["size_bytes"] and page["notes"] == []
        return True

    eventually(lambda: all(map(is_listed, range(3))))
    page = api.get("/topics", search=prefix, sort="lag", descending=True, offset=1, limit=1)
    assert (page["total"], [t["name"] for t in page["topics"]]) == (2, [small])
    assert api.get("/topics", search="__consumer_offsets")["total"] == 0
    assert api.get("/topics", search="__consumer_offsets", internal=True)["topics"][0]["internal"]

    def has_rate() -> bool:
        cluster.produce(small, ["more"])
        topic = api.get("/topics", search=small)["topics"][0]
        return bool(topic["records_per_second"] and topic["bytes_per_second"] > topic["records_per_second"])

    eventually(has_rate)


def test_a_topic_from_creation_to_deletion(api: Api) -> None:
    name = unique("life")
    body = {"name": name, "partitions": 2, "replicas": 3, "settings": {"retention.ms": "7d"}}
    assert api.post("/topics", body) == {"name": name, "partitions": 2, "replicas": 3}
    assert api.refused("POST", "/topics", body).status == 409
    retention = setting(api, name, "retention.ms")
    assert (retention["value"], retention["source"], retention["unit"]) == ("604800000", "topic", "ms")
    assert retention["help"]
    api.patch(f"/topics/{name}/settings", {"settings": {"retention.ms": None, "max.message.bytes": "2MiB"}})
    assert setting(api, name, "retention.ms")["source"] == "default"
    assert setting(api, name, "max.message.bytes")["value"] == str(2 << 20)
    api.post(f"/topics/{name}/partitions", {"total": 5})
    assert api.refused("POST", f"/topics/{name}/partitions", {"total": 4}).status == 400
    topic = api.get(f"/topics/{name}", offset=3)
    assert (topic["partition_count"], [each["partition"] for each in topic["partitions"]]) == (5, [3, 4])
    api.delete(f"/topics/{name}")
    for method, path in [("GET", ""), ("GET", "/settings"), ("DELETE", "")]:
        assert api.refused(method, f"/topics/{name}{path}").status == 404


def test_a_trim_does_what_its_preview_shows(cluster: Cluster, api: Api) -> None:
    topic = filled(cluster, "trim")
    path = f"/topics/{topic}/trim"
    plan = api.post(f"{path}/preview", {"before": {"kind": "time", "timestamp_ms": NOON_MS + 4 * HOUR_MS}})
    assert [each["new_start_offset"] for each in plan["partitions"]] == [4, 0] and starts(api, topic) == [0, 0]
    beyond = api.refused("POST", f"{path}/preview", {"before": {"kind": "offset", "offset": 5}})
    assert beyond.status == 400 and "partition 1 ends at offset 0" in beyond.message
    # To Kafka, -1 means all records. A refusal for one partition leaves the others as they are.
    for offsets, status in [([(0, -1)], 400), ([(0, 3), (1, 1)], 400), ([(0, 1), (0, 2)], 400), ([(2, 0)], 404)]:
        body = {"offsets": [{"partition": partition, "offset": offset} for partition, offset in offsets]}
        assert api.refused("POST", path, body).status == status
    assert starts(api, topic) == [0, 0]
    order = {"offsets": [{"partition": 0, "offset": 4}]}
    assert api.post(path, order) == order and starts(api, topic) == [4, 0]
    api.patch(f"/topics/{topic}/settings", {"settings": {"cleanup.policy": "compact"}})
    assert "cleanup.policy" in eventually(lambda: api.refused("POST", path, order)).message


@pytest.mark.parametrize(
    "body",
    [
        {"name": MARKUP},
        {"name": ""},
        {"name": "x" * 250},
        {"name": "bad", "partitions": -1},
        {"name": "bad", "replicas": 4},
        {"name": "bad", "colour": "red"},
        {"name": "bad", "settings": {"no.such.setting": "1"}},
        {"name": "bad", "settings": {"retention.ms": "soon"}},
        {"name": "bad", "settings": {"retention.ms": "1" * 40_000}},
        {"name": "bad", "settings": {str(number): "" for number in range(201)}},
    ],
    ids=lambda body: str(body)[:50],
)
def test_a_bad_topic_is_refused(api: Api, body: Any) -> None:
    assert api.refused("POST", "/topics", body).status == 400


def test_rights_apply(cluster: Cluster, api: Api, nobody: Api) -> None:
    topic = filled(cluster, "guarded")
    commit(cluster, unique("secret"), topic, 1)
    path = f"/topics/{topic}"
    changes = [
        ("POST", "/topics", {"name": unique("forbidden")}),
        ("GET", f"{path}/settings", None),
        ("PATCH", f"{path}/settings", {"settings": {"retention.ms": "1"}}),
        ("POST", f"{path}/partitions", {"total": 9}),
        ("POST", f"{path}/trim", {"offsets": [{"partition": 0, "offset": 1}]}),
        ("DELETE", path, None),
    ]
    assert nobody.get("/topics", internal=True)["total"] == 0
    for request in [*changes, ("GET", path, None), ("POST", f"{path}/trim/preview", {"before": {"kind": "latest"}})]:
        assert nobody.refused(*request).status == 403, request
    user = cluster.add_user(unique("viewer"))
    cluster.allow(user, "topic", topic, "describe")
    viewer = cluster.api(user)
    (seen,) = eventually(lambda: viewer.get("/topics")["topics"])
    assert (seen["records"], seen["size_bytes"], seen["groups"], seen["lag"]) == (10, None, 0, None)
    for request in changes:
        assert viewer.refused(*request).status == 403, request
    assert starts(api, topic) == [0, 0]


def test_the_page_creates_changes_and_deletes_a_topic(console: Console, api: Api) -> None:
    name, page = unique("clicked"), console.page
    console.goto("#/topics")
    page.get_by_role("button", name="Create topic").click()
    console.dialog.get_by_label("Name").fill(MARKUP)
    console.dialog.get_by_label("Partitions").fill("3")
    console.dialog.get_by_role("button", name="Add").click()
    console.dialog.get_by_label("retention.ms", exact=True).fill("2d")
    console.dialog.get_by_role("button", name="Create").click()
    expect(console.dialog.get_by_role("alert")).to_contain_text(MARKUP)
    console.dialog.get_by_label("Name").fill(name)
    console.dialog.get_by_role("button", name="Create").click()
    expect(page.get_by_role("heading", level=1)).to_have_text(name)
    page.get_by_role("button", name="Add partitions").click()
    console.dialog.get_by_role("button", name="Add").click()
    expect(page.get_by_role("table", name="Partitions").locator("tbody tr")).to_have_count(4)

    page.get_by_role("link", name="Settings").click()
    expect(page.locator("tbody tr").first).to_contain_text("2 d")
    console.check()
    page.get_by_role("button", name="Edit cleanup.policy").click()
    console.dialog.get_by_label("Value").fill("compact")
    console.dialog.get_by_role("button", name="Save").click()
    page.get_by_role("button", name="Reset retention.ms").click()
    console.dialog.get_by_role("button", name="Reset setting").click()
    console.toast("Reset retention.ms")
    assert setting(api, name, "cleanup.policy")["value"] == "compact"
    assert setting(api, name, "retention.ms")["source"] == "default"

    page.get_by_role("button", name="Delete", exact=True).click()
    console.dialog.get_by_role("textbox").fill(name)
    console.dialog.get_by_role("button", name="Delete topic").click()
    expect(page.get_by_role("heading", level=1)).to_have_text("Topics")
    console.goto(f"#/topics/{name}")
    expect(page.get_by_role("button", name="Trim")).to_have_count(0)
    assert api.refused("GET", f"/topics/{name}").status == 404


def test_a_setting_that_was_changed_meanwhile_is_not_replaced_unseen(
    cluster: Cluster, console: Console, api: Api
) -> None:
    topic = cluster.create_topic(unique("contested"), config={"retention.ms": "1000000"})
    console.goto(f"#/topics/{topic}")
    console.page.get_by_role("link", name="Settings").click()
    console.page.get_by_role("button", name="Edit retention.ms").click()
    api.patch(f"/topics/{topic}/settings", {"settings": {"retention.ms": "2000000"}})
    eventually(lambda: setting(api, topic, "retention.ms")["value"] == "2000000")
    console.dialog.get_by_role("button", name="Save").click()
    expect(console.dialog.get_by_role("alert")).to_contain_text("has changed to “2000000”")
    assert setting(api, topic, "retention.ms")["value"] == "2000000"
    console.dialog.get_by_role("button", name="Save").click()
    eventually(lambda: setting(api, topic, "retention.ms")["value"] == "1000000")


def test_the_page_shows_and_trims_a_topic(cluster: Cluster, console: Console, api: Api) -> None:
    topic, group, page = filled(cluster, "shown"), unique(MARKUP), console.page
    commit(cluster, group, topic, 3)
    console.goto(f"#/topics?q={topic}")
    console.check()
    console.row(topic).get_by_role("link", name="7", exact=True).click()
    expect(page.get_by_role("table", name="Groups").get_by_role("link")).to_have_text(group)
    sections = page.get_by_role("navigation", name="Sections")
    expect(sections.get_by_role("link", name="Records")).to_have_attribute("href", f"#/topics/{topic}/records")
    sections.get_by_role("link", name="Overview").click()
    expect(page.get_by_role("table", name="Partitions")).to_be_visible()
    console.check()
    page.get_by_role("button", name="Trim").click()
    console.dialog.get_by_label("Time", exact=True).fill("2026-01-01T18:00")
    expect(console.dialog).to_contain_text("This deletes 6 records")
    console.dialog.get_by_role("button", name="Delete records").click()
    console.toast("Deleted 6 records")
    assert starts(api, topic) == [6, 0]
