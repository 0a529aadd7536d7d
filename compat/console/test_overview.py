"""The page Overview and its API. test_cores.py has the overview of a cluster with a dead broker."""

from collections.abc import Callable
from typing import Any

from harness import Api, Cluster, Console, eventually, unique
from playwright.sync_api import expect


def test_a_healthy_cluster_has_no_problem(api: Api, cluster: Cluster) -> None:
    cluster.create_topic(unique("counted"), 3)
    overview = eventually(lambda: (found := api.get("/overview"))["healthy"] and found)
    assert [(broker["id"], broker["state"]) for broker in overview["brokers"]] == [(id, "serving") for id in (1, 2, 3)]
    assert overview["controller"] in (1, 2, 3) and overview["seen_by"] == 1
    assert overview["topics"] >= 1 and overview["partitions"] >= 3
    assert not any(finding["problem"] for finding in overview["findings"])


def test_the_history_adds_the_traffic_of_all_brokers(api: Api, cluster: Cluster) -> None:
    topic = cluster.create_topic(unique("traffic"), 3)
    before = sum(point["produce_requests"] for point in api.get("/overview/history")["points"])
    cluster.produce(topic, [{"value": "x" * 100_000, "partition": partition} for partition in range(3)])

    def with_traffic() -> Any:
        history = api.get("/overview/history")
        assert sum(point["produce_requests"] for point in history["points"]) >= before + 3
        assert history["points"][-1]["log_bytes"] >= 9 * 100_000, "three partitions have three replicas each"
        assert history["notes"] == [] and history["points"][-1]["brokers"] == 3
        return history

    history = eventually(with_traffic)
    points = history["points"]
    assert all(point["timestamp_ms"] % history["interval_ms"] == 0 for point in points)
    assert sum(point["bytes_in_per_second"] for point in points[-3:]) >= 20_000
    for point in points:
        assert (point["produce_p99_ms"] is None) == (point["produce_requests"] == 0)
        assert (point["produce_p50_ms"] or 0) <= (point["produce_p99_ms"] or 0)
    assert [(broker["id"], broker["disk_free_bytes"] > 0) for broker in history["brokers"]] == [
        (id, True) for id in (1, 2, 3)
    ]


def test_the_page_shows_health_charts_and_brokers(console: Console) -> None:
    page = console.page
    console.goto("#/overview")
    expect(page.get_by_role("region", name="Health")).to_contain_text("The cluster is healthy")
    expect(page.get_by_role("region", name="Health")).to_contain_text("3 brokers serve")
    for chart in ("Throughput", "Produce latency", "Disk", "CPU"):
        expect(page.get_by_role("group", name=chart, exact=True)).to_be_visible()
    expect(console.row("Broker 2")).to_contain_text("free")
    console.check()
    console.screenshot("overview")
    page.get_by_text("5 min", exact=True).click()
    page.wait_for_url("**/#/overview?minutes=5")
    page.get_by_role("link", name="Broker 2").click()
    page.get_by_role("link", name="Show its cores").click()
    expect(page.get_by_role("region", name="Broker 2")).to_be_visible()


def test_a_user_without_rights_learns_what_is_missing(
    nobody: Api, cluster: Cluster, open_console: Callable[..., Console]
) -> None:
    assert [nobody.refused("GET", path).status for path in ("/overview", "/overview/history")] == [403, 403]
    console = open_console(cluster, "nobody")
    for area in ("overview", "cores"):
        console.goto(f"#/{area}")
        expect(console.page.locator("main")).to_contain_text("needs the right Describe on the cluster")


def test_a_finding_names_few_partitions_and_keeps_its_label_on_one_line(console: Console) -> None:
    page = console.page
    finding = {"problem": True, "what": "missing replicas", "why": "a", "next": "b", "age_ms": 4000}
    finding |= {"partition_count": 136, "partitions": [f"orders:{number}" for number in range(136)]}
    changes = {"healthy": False, "findings": [finding], "findings_total": 1}
    page.route("**/api/v1/overview", lambda route: route.fulfill(json=route.fetch().json() | changes))
    console.goto("#/overview")
    lines = "(label) => { const r = new Range(); r.selectNodeContents(label); return r.getClientRects().length; }"
    assert page.locator(".overview-kind").evaluate(lines) == 1
    expect(page.locator(".overview-findings")).to_contain_text("orders:7 and 128 more")
    page.unroute_all(behavior="wait")
