"""Classic, consumer and share groups: the API, and the views and actions of the page."""

import contextlib
import time
import urllib.parse
from collections.abc import Iterator
from typing import Any

import confluent_kafka as kafka  # type: ignore[import-not-found]
import pytest
from harness import MARKUP, Api, Cluster, Console, eventually, unique
from playwright.sync_api import expect

MINUTE_MS = 60_000
#: The time of the first record in each partition of `topic`.
FIRST_MS = int(time.time() * 1000) - 100 * MINUTE_MS


@pytest.fixture(scope="module")
def topic(cluster: Cluster) -> str:
    """A topic with two partitions of ten records, ten minutes apart."""
    name = cluster.create_topic(unique("read"), 2)
    times = [FIRST_MS + 10 * number * MINUTE_MS for number in range(10)]
    cluster.produce(name, [{"value": "v", "partition": each, "timestamp": at} for each in (0, 1) for at in times])
    return name


def stopped(cluster: Cluster, topic: str, *offsets: int, name: str = "stopped") -> str:
    """Creates a group without members that has these offsets in the first partitions."""
    group = unique(name)
    places = [kafka.TopicPartition(topic, partition, offset) for partition, offset in enumerate(offsets)]
    cluster.admin.alter_consumer_group_offsets([kafka.ConsumerGroupTopicPartitions(group, places)])[group].result(30)
    return group


@contextlib.contextmanager
def member(cluster: Cluster, topic: str, group: str, kind: str) -> Iterator[None]:
    """Runs a member that has all partitions of the topic, and commits nothing."""
    settings = cluster.client_config() | {"group.id": group, "client.id": "reader"}
    if kind == "share":
        consumer = kafka.ShareConsumer(settings)
    else:
        consumer = kafka.Consumer(settings | {"group.protocol": kind, "enable.auto.commit": False})

    def is_assigned() -> bool:
        consumer.poll(0.05)
        details = cluster.api().get("/groups/details", id=group)
        is_started = kind != "share" or details["lag"] is not None
        return is_started and [each["readers"] for each in details["partitions"]] == [[0], [0]]

    with contextlib.closing(consumer):
        consumer.subscribe([topic])
        eventually(is_assigned)
        yield


def offsets_of(api: Api, group: str) -> list[int]:
    return [each["offset"] for each in api.get("/groups/details", id=group)["partitions"]]


def new_offsets(group: str, topic: str, *offsets: int) -> Any:
    return {"id": group, "offsets": [{"topic": topic, "partition": n, "offset": at} for n, at in enumerate(offsets)]}


@pytest.mark.parametrize("kind", ["classic", "consumer", "share"])
def test_a_topic_lists_a_group_that_has_not_committed(cluster: Cluster, api: Api, console: Console, kind: str) -> None:
    topic, group, user = cluster.create_topic(unique("waited"), 2), unique(kind), cluster.add_user(unique("partial"))
    cluster.allow(user, "group", group, "describe")
    with member(cluster, topic, group, kind):
        for broker in range(3):
            (row,) = cluster.api("admin", broker).get("/groups", topic=topic)["groups"]
            assert (row["id"], row["topics"], row["lag"]) == (group, [topic], 0 if kind == "share" else None)
        assert api.get("/topics", search=topic)["topics"][0]["groups"] == 1
        # The partitions of a share group get their start offsets one by one.
        eventually(lambda: api.get("/groups/details", id=group)["uncommitted_count"] == (0 if kind == "share" else 2))
        assert eventually(lambda: cluster.api(user).get("/groups")["groups"])[0]["topics"] == []
        console.goto(f"#/topics/{topic}?tab=consumers")
        expect(console.row(group)).to_be_visible()
    if kind != "share":
        eventually(lambda: api.get("/groups", topic=topic)["total"] == 0)


def test_lag_in_records_and_seconds(cluster: Cluster, api: Api, topic: str) -> None:
    prefix = unique("lagging")
    far, done = stopped(cluster, topic, 4, 10, name=prefix), stopped(cluster, topic, 10, 10, name=prefix)
    for broker in range(3):
        page = cluster.api("admin", broker).get("/groups", search=prefix, sort="lag")
        rows = [(each["id"], each["type"], each["state"], each["topics"], each["lag"]) for each in page["groups"]]
        assert rows == [(done, "classic", "Empty", [topic], 0), (far, "classic", "Empty", [topic], 6)]
    assert api.get("/groups", search=prefix, type="share")["total"] == 0
    assert api.get("/groups", search=prefix, topic=cluster.create_topic(unique("unread")))["total"] == 0
    details = api.get("/groups/details", id=far)
    assert [each["lag"] for each in details["partitions"]] == [6, 0]
    age = (details["timestamp_ms"] - FIRST_MS - 40 * MINUTE_MS) / 1000
    assert details["lag_seconds"] == pytest.approx(age, abs=30) and details["partitions"][1]["lag_seconds"] == 0
    assert api.get("/groups/details", id=done)["lag_seconds"] == 0


def test_a_transaction_marker_has_no_age(cluster: Cluster, api: Api) -> None:
    topic = cluster.create_topic(unique("marked"))
    producer = kafka.Producer(cluster.client_config() | {"transactional.id": topic})
    producer.init_transactions(30)
    producer.begin_transaction()
    producer.produce(topic, "v", timestamp=FIRST_MS)
    producer.commit_transaction(30)
    group = stopped(cluster, topic, 1)
    eventually(lambda: api.get("/groups/details", id=group)["lag"] == 1)
    assert api.get("/groups/details", id=group)["lag_seconds"] == 0


def test_a_preview_resolves_each_position(cluster: Cluster, api: Api, topic: str) -> None:
    group = stopped(cluster, topic, 2, 8)
    for position, expected in [
        ({"kind": "earliest"}, [(0, False), (0, False)]),
        ({"kind": "latest"}, [(10, False), (10, False)]),
        ({"kind": "time", "timestamp_ms": FIRST_MS + 25 * MINUTE_MS}, [(3, False), (3, False)]),
        ({"kind": "time", "timestamp_ms": 2**62}, [(10, False), (10, False)]),
        ({"kind": "offset", "offset": 99}, [(10, True), (10, True)]),
        ({"kind": "shift", "by": -5}, [(0, True), (3, False)]),
    ]:
        plan = api.post("/groups/offsets/preview", {"id": group, "to": position})["partitions"]
        assert [(each["new_offset"], each["limited"]) for each in plan] == expected, position
    question = {"id": group, "to": {"kind": "earliest"}, "topic": topic, "partitions": [1]}
    (move,) = api.post("/groups/offsets/preview", question)["partitions"]
    assert (move["partition"], move["offset"], move["lag"], move["new_lag"]) == (1, 8, 2, 10)
    assert offsets_of(api, group) == [2, 8]


@pytest.mark.parametrize("kind", ["classic", "consumer", "share"])
def test_a_group_is_changed_only_without_members(cluster: Cluster, api: Api, topic: str, kind: str) -> None:
    group = unique(kind) if kind == "share" else stopped(cluster, topic, 1, 1)
    with member(cluster, topic, group, kind):
        (row,) = api.get("/groups", search=group, type=kind)["groups"]
        (reader,) = api.get("/groups/details", id=group)["members"]
        assert (row["members"], reader["client_id"], sorted(reader["assignment"][topic])) == (1, "reader", [0, 1])
        assert api.post("/groups/offsets/preview", {"id": group, "to": {"kind": "latest"}})["members"] == 1
        assert api.refused("PUT", "/groups/offsets", new_offsets(group, topic, 3, 4)).status == 409
        assert api.refused("DELETE", "/groups", id=group).status == 409
    eventually(lambda: api.put("/groups/offsets", new_offsets(group, topic, 3, 4)) is None)
    assert offsets_of(api, group) == [3, 4]
    assert api.get("/groups", search=group)["groups"][0]["lag"] == api.get("/groups/details", id=group)["lag"] == 13
    api.delete("/groups", id=group)
    assert api.refused("GET", "/groups/details", id=group).status == 404


def test_bad_requests_change_nothing(cluster: Cluster, api: Api, topic: str) -> None:
    group = stopped(cluster, topic, 1, 1)
    for body, status in [
        (new_offsets(group, topic), 400),
        (new_offsets(group, topic, 2, -1), 400),
        (new_offsets(group, topic, *[2] * 10_001), 400),
        (new_offsets(group, MARKUP, 2), 400),
        (new_offsets("x" * 40_000, topic, 2), 400),
        (new_offsets(group, topic, 2, 2, 2), 404),
        (new_offsets(group, "no-such-topic", 2), 404),
        (new_offsets("no-such-group", topic, 2), 404),
    ]:
        assert api.refused("PUT", "/groups/offsets", body).status == status, str(body)[:200]
    for to in [{"kind": "soon"}, {"kind": "time", "timestamp_ms": -2}, {"kind": "latest", "offset": 1}]:
        assert api.refused("POST", "/groups/offsets/preview", {"id": group, "to": to}).status == 400
    assert api.refused("GET", "/groups", sort="colour").status == 400
    assert api.refused("DELETE", "/groups", id="no-such-group").status == 404
    assert offsets_of(api, group) == [1, 1]


def test_rights_apply(cluster: Cluster, api: Api, nobody: Api, topic: str) -> None:
    group = stopped(cluster, topic, 1, 1)
    assert nobody.get("/groups")["total"] == 0
    assert nobody.refused("GET", "/groups", topic=topic).status == 403
    assert nobody.refused("GET", "/groups/details", id=group).status == 403
    assert nobody.refused("POST", "/groups/offsets/preview", {"id": group, "to": {"kind": "latest"}}).status == 403
    user = cluster.add_user(unique("watcher"))
    watcher = cluster.api(user)

    def rows() -> Any:
        groups = watcher.get("/groups", search=group)["groups"]
        return [(each["members"], each["topics"], each["lag"]) for each in groups]

    def until_listed(row: Any) -> None:
        eventually(lambda: rows() == [row])

    # Each further right shows more: the group's name, its members, and its lag.
    for resource, name, expected in [
        ("cluster", "", (None, [], None)),
        ("group", group, (0, [], None)),
        ("topic", topic, (0, [topic], 18)),
    ]:
        cluster.allow(user, resource, name, "describe")
        until_listed(expected)
    for caller in (nobody, watcher):
        assert caller.refused("PUT", "/groups/offsets", new_offsets(group, topic, 5)).status == 403
        assert caller.refused("DELETE", "/groups", id=group).status == 403
    assert offsets_of(api, group) == [1, 1]


def test_the_page_resets_and_deletes_a_group(cluster: Cluster, console: Console, api: Api, topic: str) -> None:
    group, page = stopped(cluster, topic, 4, 9, name=MARKUP), console.page
    console.goto(f"#/groups?q={urllib.parse.quote(group, safe='')}")
    console.check()
    page.get_by_role("link", name=group).click()
    expect(page.get_by_role("heading", level=1)).to_have_text(group)
    expect(page.locator(".figure", has_text="Behind by")).to_contain_text("1 h")
    expect(page.locator(".chart-legend")).to_contain_text(topic)
    console.check()

    page.get_by_role("button", name="Reset offsets").click()
    expect(console.dialog.get_by_role("heading")).to_have_text(f"Reset the offsets of {group}")
    expect(console.dialog).to_contain_text("The group will read 13 records again.")
    console.dialog.get_by_label("Move to").select_option("shift")
    expect(console.dialog).to_contain_text("Enter a number of records")
    console.dialog.get_by_label("Records", exact=True).fill("2")
    expect(console.dialog).to_contain_text("The group will skip 3 records.")
    page.set_viewport_size({"width": 400, "height": 900})
    expect(console.dialog.get_by_role("columnheader", name="New offset")).to_be_in_viewport(ratio=0.95)
    assert offsets_of(api, group) == [4, 9]
    console.dialog.get_by_role("button", name="Reset").click()
    console.toast("The offsets are reset")
    assert offsets_of(api, group) == [6, 10]
    expect(page.locator(".figure-value").first).to_have_text("4")

    page.get_by_role("button", name="Delete", exact=True).click()
    expect(console.dialog).to_contain_text(group)
    console.dialog.get_by_role("button", name="Delete group").click()
    expect(page.get_by_role("heading", level=1)).to_have_text("Groups")
    assert api.get("/groups", search=group)["total"] == 0


def test_the_page_shows_members(cluster: Cluster, console: Console, topic: str) -> None:
    group, page = unique("active"), console.page
    with member(cluster, topic, group, "consumer"):
        console.goto(f"#/groups?id={group}&tab=members")
        expect(console.row("reader")).to_contain_text(f"{topic} 0–1")
        page.get_by_role("button", name="Reset offsets").click()
        expect(console.dialog).to_contain_text("Stop all consumers")
        console.check()


def test_the_page_shows_and_resets_a_share_group(cluster: Cluster, console: Console, api: Api, topic: str) -> None:
    group, page = unique("queue"), console.page
    lag = page.locator(".figure-value").first
    with member(cluster, topic, group, "share"):
        console.goto(f"#/groups?q={group}")
        expect(console.row(group)).to_contain_text("share")
        page.get_by_role("link", name=group).click()
        expect(page.get_by_text("share group", exact=True)).to_be_visible()
        # A new share group begins at the end of its partitions.
        expect(lag).to_have_text("0")
        expect(console.row(topic)).to_contain_text(["reader", "reader"])
        console.check()
        console.screenshot("groups-share")
        console.goto(f"#/groups?id={group}&tab=members")
        expect(console.row("reader")).to_contain_text(f"{topic} 0–1")
    eventually(lambda: api.get("/groups/details", id=group)["members"] == [])
    page.get_by_role("button", name="Reset offsets").click()
    expect(console.dialog).to_contain_text("The group will read 20 records again.")
    console.dialog.get_by_role("button", name="Reset").click()
    expect(lag).to_have_text("20")
    assert offsets_of(api, group) == [0, 0]
    page.get_by_role("button", name="Delete", exact=True).click()
    expect(console.dialog).to_contain_text("share.auto.offset.reset")
