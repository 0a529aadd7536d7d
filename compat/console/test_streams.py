"""Streams groups: their tasks and processes on the page."""

from collections.abc import Callable

from admin.clusters import Target
from groups.members import LEAVING, Member
from harness import MARKUP, Cluster, Console, eventually, unique
from playwright.sync_api import expect

SETTINGS = {"group.streams.num.standby.replicas": "1", "group.streams.initial.rebalance.delay.ms": "0"}


def member_of(name: str, instance: str) -> Member:
    """Returns a static member with its own process, whose tasks read the topic `name` and have state."""
    part = {"subtopology_id": "0", "source_topics": [name], "state_changelog_topics": [{"name": f"{name}-changelog"}]}
    profile = {"topology": {"subtopologies": [part]}, "process_id": f"process-{instance}"}
    return Member(unique("thread"), instance, profile | {"user_endpoint": {"host": "localhost", "port": 7070}})


def beat(target: Target, group: str, members: list[Member]) -> None:
    for member in members:
        request = member.heartbeat() if member.epoch else member.join()
        response = target.at_coordinator("StreamsGroupHeartbeat", 1, group, 0, request | {"group_id": group})
        assert response["error_code"] == 0, response
        member.follow(response)


def test_the_page_shows_tasks(start_cluster: Callable[..., Cluster], open_console: Callable[..., Console]) -> None:
    cluster = start_cluster(settings=SETTINGS)
    name, api, target = cluster.create_topic("app", 4), cluster.api(), Target("Ailurus", [cluster.bootstrap])
    cluster.produce(name, [{"value": "v", "partition": 1}] * 17)
    offsets = [{"name": name, "partitions": [{"partition_index": 1, "committed_offset": 0}]}]
    target.at_coordinator("OffsetCommit", 8, name, 0, {"group_id": name, "topics": offsets})
    members = [member_of(name, "first"), member_of(name, MARKUP)]

    def is_stable() -> bool:
        beat(target, name, members)
        return all(it.tasks["standby_tasks"] for it in members) and api.get("/groups")["groups"][0]["state"] == "Stable"

    eventually(is_stable)
    console = open_console(cluster, None)
    console.goto("#/groups?type=streams")
    expect(console.row(name)).to_contain_text("17")
    console.goto(f"#/groups?id={name}")
    expect(console.page.locator(".figure", has_text="Tasks")).to_contain_text("in 2 processes")
    for part in ("assigned", "17", "first", MARKUP):
        expect(console.row("0_1")).to_contain_text(part)
    console.check()
    console.screenshot("groups-tasks")
    beat(target, name, members)
    console.goto(f"#/groups?id={name}&tab=members")
    expect(console.row("process-first")).to_contain_text("localhost:7070")
    console.check()
    console.screenshot("groups-processes")

    reset = {"id": name, "offsets": [{"topic": name, "partition": 1, "offset": 7}]}
    assert api.refused("PUT", "/groups/offsets", reset).status == api.refused("DELETE", "/groups", id=name).status == 409
    for member in members:
        member.epoch = LEAVING
    beat(target, name, members)
    api.put("/groups/offsets", reset)
    task = api.get("/groups/details", id=name)["streams"]["tasks"][0]
    assert (task["id"], task["state"], task["lag"]) == ("0_1", "unassigned", 10)
    api.delete("/groups", id=name)
    assert api.get("/groups")["total"] == 0
