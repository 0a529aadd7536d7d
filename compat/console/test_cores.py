"""The page Cores and its API."""

import contextlib
import re
from collections.abc import Callable, Iterator
from typing import Any

import pytest
from harness import MARKUP, Api, Cluster, Console, eventually, unique
from playwright.sync_api import Browser, Locator, expect

#: Remembers that something has flown over the map.
WATCH_FLIGHTS = """() => { new MutationObserver(() => { document.body.dataset.flown = "yes"; })
  .observe(document.querySelector(".cores-overlay"), { childList: true }); }"""
#: Remembers the status at each flight of a replica, because the next move replaces the status.
WATCH_REPLICAS = """() => { new MutationObserver((changes) => {
  if (changes.some((it) => [...it.addedNodes].some((node) => node.matches(".cores-flight:not(.cores-spark)"))))
    document.body.dataset.moves += document.querySelector(".cores-status").textContent;
}).observe(document.querySelector(".cores-overlay"), { childList: true }); document.body.dataset.moves = ""; }"""
DECOMMISSIONED_EXIT_CODE = 72


def shards_of(cores: Any) -> list[Any]:
    return [shard for broker in cores["brokers"] for shard in broker["shards"]]


def replicas_of(cores: Any) -> list[Any]:
    return [replica for shard in shards_of(cores) for replica in shard["replicas"]]


def broker_box(console: Console, id: int) -> Locator:
    return console.page.get_by_role("region", name=f"Broker {id}")


def under_load(cluster: Cluster, topic: str, condition: Callable[[], object]) -> None:
    """Writes to partition 4 until the condition holds. The load of a single burst could fade unseen."""

    def attempt() -> object:
        cluster.produce(topic, [{"value": "x" * 100_000, "partition": 4}])
        return condition()

    eventually(attempt)


def open_plan(console: Console, broker: int, action: str, step: str) -> None:
    """Opens a plan until it has this step. A dialog keeps a plan that was made during an election."""

    def attempt() -> bool:
        console.page.keyboard.press("Escape")
        broker_box(console, broker).get_by_role("button", name=action).click()
        assert step in console.dialog.inner_text()
        return True

    eventually(attempt)


@pytest.fixture(scope="module")
def topic(cluster: Cluster) -> str:
    """A topic whose six partitions have all their replicas in sync."""
    name = cluster.create_topic(unique("placed"), 6)

    def roles() -> list[str]:
        return sorted(replica["role"] for replica in replicas_of(cluster.api().get("/cores", search=name)))

    eventually(lambda: roles() == ["follower"] * 12 + ["leader"] * 6)
    return name


def test_the_map_shows_where_replicas_are_and_their_load(api: Api, cluster: Cluster, topic: str) -> None:
    cores = api.get("/cores", search=topic.upper())
    assert [[shard["id"] for shard in broker["shards"]][:2] for broker in cores["brokers"]] == [[0, 1]] * 3
    assert {replica["topic"] for replica in replicas_of(cores)} == {topic} and cores["may_change"]
    assert replicas_of(api.get("/cores", search="__audit")) == []
    assert replicas_of(api.get("/cores", search="__audit", internal="true")) != []

    cluster.produce(topic, [{"value": "x" * 500_000, "partition": 4}] * 4)

    def busiest() -> Any:
        return max(replicas_of(api.get("/cores", search=topic)), key=lambda replica: replica["load_percent"])

    under_load(cluster, topic, lambda: busiest()["partition"] == 4)
    explained = api.get(f"/cores/partitions/{topic}/4")
    assert explained["reason"] and explained["leader"] in explained["from"]
    assert max(replica["size_bytes"] for replica in explained["replicas"]) >= 2_000_000


def test_a_crowded_shard_names_only_some_replicas(start_cluster: Callable[..., Cluster]) -> None:
    own = start_cluster()
    own.create_topic("wide", 300)
    cores = eventually(lambda: len(shards_of(found := own.api().get("/cores"))) == 2 and found)
    assert [(shard["matching_count"], len(shard["replicas"])) for shard in shards_of(cores)] == [(150, 120)] * 2
    for action in ("drain", "decommission"):
        assert "last one" in own.api().refused("POST", "/cores/brokers/1/change/preview", {"action": action}).message


def test_plans_change_nothing(api: Api, topic: str) -> None:
    def plan(**change: object) -> Any:
        return api.post("/cores/brokers/2/change/preview", change)

    drain = plan(action="drain")["counts"]
    assert drain[1]["after"] < drain[1]["before"]
    assert sum(count["before"] for count in drain) == sum(count["after"] for count in drain)
    first, second = plan(action="shards", shards=1)["counts"]
    assert (first["after"], second["after"]) == (first["before"] + second["before"], 0)
    assert "in normal service already" in plan(action="resume")["steps"][0]
    decommission = plan(action="decommission")
    assert "cannot leave" in decommission["warnings"][0]
    assert any("each available broker has a replica" in group["reason"] for group in decommission["blocked"])
    assert [(broker["mode"], broker["active_shards"]) for broker in api.get("/cores")["brokers"]] == [(None, 2)] * 3


def test_bad_input_is_refused(api: Api, topic: str) -> None:
    bodies = [{}, {"action": "burn"}, {"action": "shards"}, {"action": "resume", "shards": 1}]
    bodies += [{"action": "shards", "shards": count} for count in (-1, 3, 1.5)]  # type: ignore[misc]
    for path in ("change", "change/preview"):
        assert [api.refused("POST", f"/cores/brokers/1/{path}", body).status for body in bodies] == [400] * len(bodies)
        assert api.refused("POST", f"/cores/brokers/9/{path}", {"action": "drain"}).status == 404
        assert api.refused("POST", f"/cores/brokers/-1/{path}", {"action": "decommission"}).status == 404
    assert api.refused("GET", "/cores", search="x" * 250).status == 400
    paths = [f"{topic}/6", f"{topic}/-1", "missing/0", f"{topic}/x"]
    assert [api.refused("GET", f"/cores/partitions/{path}").status for path in paths] == [404, 404, 404, 400]


def test_rights_decide_what_is_named_and_changed(cluster: Cluster, nobody: Api, topic: str) -> None:
    for path in ("/cores", "/cores/moves", f"/cores/partitions/{topic}/0"):
        assert nobody.refused("GET", path).status == 403
    for path in ("change", "change/preview"):
        assert nobody.refused("POST", f"/cores/brokers/1/{path}", {"action": "resume"}).status == 403

    user = cluster.add_user(unique("watcher"))
    cluster.allow(user, "cluster", "", "describe")
    watcher = cluster.api(user)
    cores = eventually(lambda: watcher.get("/cores"))
    assert replicas_of(cores) == [] and not cores["may_change"]
    assert sum(shard["replica_count"] for shard in shards_of(cores)) >= 18
    blocked = watcher.post("/cores/brokers/1/change/preview", {"action": "decommission"})["blocked"]
    assert blocked and not any(group["partitions"] for group in blocked)
    assert watcher.refused("GET", f"/cores/partitions/{topic}/0").status == 403
    assert watcher.refused("POST", "/cores/brokers/1/change", {"action": "resume"}).status == 403
    cluster.allow(user, "topic", topic, "describe")
    eventually(lambda: {replica["topic"] for replica in replicas_of(watcher.get("/cores"))} == {topic})


def test_a_tile_is_explained_with_the_keyboard(console: Console, cluster: Cluster, topic: str) -> None:
    page, explanation = console.page, console.page.get_by_role("region", name="Explanation")
    console.goto(f"#/cores?q={topic}")
    expect(page.locator(".cores-tile")).to_have_count(18)
    tiles = page.locator(".cores-tiles:has(.cores-tile + .cores-tile)").first.get_by_role("button")
    name = (tiles.nth(1).get_attribute("aria-label") or "").split(",")[0]
    tiles.first.press("ArrowRight")
    page.keyboard.press("Enter")
    expect(explanation.get_by_role("heading")).to_have_text(name)
    expect(explanation.get_by_role("listitem")).to_have_count(3)
    expect(page.locator(".cores-marked")).to_have_count(3)
    assert page.url.endswith(f"topic={topic}&partition={name.split(':')[1]}")
    console.check()
    console.screenshot("cores-explanation")
    page.keyboard.press("Escape")
    expect(explanation).to_be_hidden()
    expect(tiles.nth(1)).to_be_focused()
    busy = page.locator(".cores-busiest").get_by_role("link", name=f"{topic}:4")
    under_load(cluster, topic, busy.is_visible)
    busy.click()
    expect(explanation.get_by_role("heading")).to_have_text(f"{topic}:4")

    page.get_by_label("Filter by topic").fill(MARKUP)
    expect(page.locator(".cores-status")).to_have_text("No topic matches the filter.")
    console.goto("#/cores?topic=%3Cb%3Egone&partition=0")
    expect(explanation.get_by_role("heading").first).to_have_text("<b>gone:0")


def test_a_tile_keeps_the_focus_when_it_changes_the_shard(console: Console) -> None:
    script = """async () => {
      const { Board } = await import("/console/pages/cores/board.js");
      const board = new Board({ onSelect() {}, onAction() {}, signal: new AbortController().signal });
      document.querySelector("main").append(board.element);
      const replica = (topic) => ({ topic, partition: 0, role: "leader", load_percent: 0, motion: null });
      const shard = (topics, id) => ({ id, cpu_percent: 0, replicas: topics.map(replica), matching_count: 0 });
      const broker = { id: 1, state: "serving", mode: null, rack: null, disk_percent: null, active_shards: 2 };
      const show = (...shards) => board.update({ brokers: [{ ...broker, shards: shards.map(shard) }] });
      show(["a"], []);
      board.element.querySelector(".cores-tile").focus();
      show(["b"], ["a"]);
      const dimmed = [...board.element.querySelectorAll(".cores-other-topic")];
      return [document.activeElement, ...dimmed].map((tile) => tile.ariaLabel);
    }"""
    console.goto("#/blank")
    assert console.page.evaluate(script) == ["a:0, leader, idle", "b:0, leader, idle"]


@pytest.fixture(scope="module")
def joined(browser: Browser) -> Iterator[tuple[Cluster, Console]]:
    """A broker with four partitions, and a second one that has joined while the page was open."""
    with contextlib.closing(Cluster("joined", 1, {"default.replication.factor": "1"}, secured=False)) as own:
        own.launch()
        own.create_topic("orders", 4)
        console = Console(browser, own.urls[0], token=None, width=1280, dark=False)
        with console.context:
            console.goto("#/cores")
            expect(console.page.locator(".cores-tile")).to_have_count(4)
            console.page.emulate_media(reduced_motion="no-preference")
            console.page.evaluate(WATCH_REPLICAS)
            own.add_broker()
            for id in (1, 2):
                expect(broker_box(console, id).locator(".cores-tile")).to_have_count(2)
            yield own, console
        assert not console.problems


@pytest.fixture(scope="module")
def leaving(joined: tuple[Cluster, Console]) -> Iterator[tuple[Cluster, Console]]:
    """The same cluster, after the page has shown the plan for broker 2 and has decommissioned it."""
    own, console = joined
    open_plan(console, 2, "Decommission", "Broker 2 gives up its leaderships and 2 replicas.")
    expect(console.dialog.get_by_role("row")).to_contain_text(["2 → 4", "2 → 0"])
    expect(console.dialog.locator(".notice")).to_have_count(0)
    assert [broker["mode"] for broker in own.api().get("/cores")["brokers"]] == [None, None]
    console.dialog.get_by_label("Type broker 2 to confirm").fill("broker 2")
    console.dialog.get_by_role("button", name="Decommission broker 2").click()
    yield own, console
    assert own.wait_ended(1) == DECOMMISSIONED_EXIT_CODE


def test_replicas_move_to_a_broker_that_joins(joined: tuple[Cluster, Console]) -> None:
    _, console = joined
    expect(console.page.locator("body")).to_have_attribute("data-moves", re.compile("replicas? moved to broker 2"))
    expect(console.page.locator(".cores-side")).to_contain_text("Broker 1 has more than its share of the replicas.")
    console.screenshot("cores-joined")


def test_replicas_leave_a_decommissioned_broker(leaving: tuple[Cluster, Console]) -> None:
    _, console = leaving
    expect(console.page.locator("body")).to_have_attribute("data-moves", re.compile("replicas? moved to broker 1"))
    expect(console.page.locator(".cores-side")).to_contain_text("Broker 2 is being decommissioned.")


def test_partitions_move_with_their_reasons(
    start_cluster: Callable[..., Cluster], open_console: Callable[..., Console]
) -> None:
    own = start_cluster(3, {"broker.rack": "<b>rack"})
    own.create_topic("orders", 6)
    console = open_console(own)
    page, third, moves = console.page, broker_box(console, 3), console.page.locator(".cores-side")
    leaders = third.get_by_role("button", name=re.compile(", leader"))
    console.goto("#/cores")
    page.emulate_media(reduced_motion="no-preference")
    page.evaluate(WATCH_FLIGHTS)
    expect(third).to_contain_text("rack <b>rack")

    def drain() -> bool:
        """Can be repeated, because an unrelated election at the same time changes the status."""
        own.api().post("/cores/brokers/3/change", {"action": "resume"})
        expect(leaders).to_have_count(2)
        open_plan(console, 3, "Drain", "Broker 3 hands 2 leaderships to other brokers.")
        console.check()
        console.dialog.get_by_role("button", name="Drain broker 3").click()
        expect(leaders).to_have_count(0)
        assert "moved from broker 3, which is drained" in page.locator(".cores-status").inner_text()
        return True

    eventually(drain)
    expect(page.locator("body")).to_have_attribute("data-flown", "yes")
    expect(moves).to_contain_text("The preferred leader, broker 3, is drained.")
    page.emulate_media(reduced_motion="reduce")

    open_plan(console, 3, "Resume", "Broker 3 takes back 2 leaderships.")
    console.dialog.get_by_role("button", name="Resume broker 3").click()
    third.get_by_role("button", name="Shards").click()
    console.dialog.get_by_label("Active shards").select_option("1")
    expect(console.dialog).to_contain_text("It relocates 3 replicas")
    console.dialog.get_by_role("button", name="Change shards").click()
    expect(third.get_by_role("group", name="Shard 0").get_by_role("button")).to_have_count(6)
    expect(third.get_by_role("group", name="Shard 1")).to_contain_text("spare")
    expect(moves).to_contain_text("On broker 3, its shard was no longer active.")
    expect(leaders).to_have_count(2)

    own.kill(2)
    expect(third).to_contain_text("unreachable")
    expect(third.get_by_role("group", name="Shard 0").get_by_role("button")).to_have_count(6)
    expect(third.get_by_role("button", name=re.compile(", offline"))).to_have_count(6)
    expect(page.get_by_role("button", name=re.compile(", leader"))).to_have_count(6)
    third.get_by_role("button", name="Decommission").click()
    expect(console.dialog).to_contain_text("6 replicas cannot leave")
    console.dialog.get_by_label("Type broker 3 to confirm").fill("broker 3")
    console.dialog.get_by_role("button", name="Decommission broker 3").click()
    expect(moves).to_contain_text("Broker 3 is being decommissioned, but each available broker has a replica")

    console.goto("#/overview")
    health = page.get_by_role("region", name="Health")
    expect(health).to_contain_text("The cluster needs attention")
    expect(health).to_contain_text("Broker 3 is unreachable")
    expect(health).to_contain_text("Start it or repair its network")
    expect(page.locator("main")).to_contain_text("The figures leave out broker 3")
    console.check()
    console.screenshot("overview-unhealthy")

    own.kill(1)
    eventually(lambda: own.api().get("/overview")["controller"] is None)
    assert len(replicas_of(own.api().get("/cores"))) == 18
    # The list of moves and the explanation need the controller, and say that it is missing.
    eventually(lambda: "no controller" in " ".join(own.api().get("/cores/moves")["notes"]))
    assert "no controller" in own.api().refused("GET", "/cores/partitions/orders/0").message


def test_a_decommissioned_broker_leaves_the_map(leaving: tuple[Cluster, Console]) -> None:
    """The broker takes several seconds to end. This test is the last, so that another one runs meanwhile."""
    _, console = leaving
    expect(broker_box(console, 2)).to_have_count(0)
    expect(broker_box(console, 1).get_by_role("button", name=re.compile(", leader"))).to_have_count(4)
