"""Iceberg tables: the list, the page of a table, and its actions."""

import pathlib
from collections.abc import Callable

from driver.brokers import free_port
from harness import MARKUP, Cluster, Console, eventually
from playwright.sync_api import expect


def test_a_table_shows_its_figures_and_its_lines_and_can_be_repaired(
    start_cluster: Callable[..., Cluster], open_console: Callable[..., Console], tmp_path: pathlib.Path
) -> None:
    catalog = f"127.0.0.1:{free_port()}"
    cluster = start_cluster(secured=True, settings={"iceberg.storage.url": tmp_path.as_uri(), "iceberg.listener": catalog})
    console, api = open_console(cluster), cluster.api()
    page = console.page
    console.goto("#/tables")
    expect(page.get_by_text("--set iceberg.mode=raw")).to_be_visible()

    for topic, mode in [("clicks", "raw"), ("orders", "schema")]:
        cluster.produce(cluster.create_topic(topic, 1, {"iceberg.mode": mode, "iceberg.target.lag.ms": "200"}), ["a", "b", "c"])
    eventually(lambda: [(it["rows"], it["rejected_records"]) for it in api.get("/tables")["tables"]] == [(3, 0), (0, 3)])
    assert [it["topic"] for it in api.get("/tables", search="ORD")["tables"]] == ["orders"]
    expect(console.row("orders")).to_contain_text("3 rejected")
    console.screenshot("tables")
    page.get_by_role("link", name="orders").click()
    expect(page.locator(".figure", has_text="Rejected")).to_contain_text("3")
    expect(page.locator("pre", has_text=catalog).filter(has_text="USER:PASSWORD")).to_have_count(4)
    console.screenshot("tables-orders")
    page.get_by_role("button", name="Retry rejected records").click()
    console.toast("being converted again")

    viewer = open_console(cluster, cluster.add_user("viewer"))
    cluster.allow("viewer", "topic", "clicks", "describe")
    assert [it["topic"] for it in cluster.api("viewer").get("/tables")["tables"]] == ["clicks"]
    viewer.goto("#/tables/clicks")
    expect(viewer.page.locator(".figure", has_text="Rows")).to_contain_text("3")
    for action in ("Drop", "Retry rejected records"):
        expect(viewer.page.get_by_role("button", name=action)).to_have_count(0)

    cluster.ailurus("topic", "delete", "orders")
    expect(page.get_by_text("detached", exact=True)).to_be_visible()
    page.get_by_role("button", name="Drop").click()
    page.get_by_role("dialog").get_by_role("textbox").fill("orders")
    page.get_by_role("button", name="Drop table").click()
    expect(page.get_by_role("dialog")).to_contain_text(tmp_path.as_uri())
    page.keyboard.press("Escape")
    expect(console.row("clicks")).to_contain_text("following")
    expect(console.row("orders")).to_have_count(0)

    # An external catalog chooses these texts.
    answer = api.get("/tables/clicks") | {"advice": MARKUP}
    answer["status"] |= {"state": "backfilling", "progress": 0.999, "error": MARKUP, "metadata_location": MARKUP}
    page.route("**/api/v1/tables/clicks", lambda route: route.fulfill(json=answer))
    console.goto("#/tables/clicks")
    expect(page.get_by_text(MARKUP, exact=True)).to_have_count(3)
    expect(page.get_by_text("backfilling, 99 %")).to_be_visible()
    console.check()
