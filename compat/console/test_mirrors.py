"""Mirrors: the pages of a real mirror between two clusters."""

import os
import re
from collections.abc import Callable

from harness import MARKUP, Cluster, Console, eventually
from playwright.sync_api import expect

Open = Callable[..., Console]


def test_a_mirror_shows_its_lag_and_its_faults_and_can_be_paused(
    dev: Cluster, start_cluster: Callable[..., Cluster], open_console: Open
) -> None:
    source, target = dev, start_cluster(secured=True)
    console = open_console(target)
    page = console.page
    console.goto("#/mirrors")
    expect(page.get_by_text("ailurus mirror create NAME")).to_be_visible()

    taken = target.create_topic("mirrored-taken")
    orders = source.create_topic("mirrored-orders")
    for _ in range(30):
        source.produce(orders, [os.urandom(50_000)])
    target.ailurus("mirror", "create", "old", "--from", source.bootstrap, "--limit", "50KiB", "--topics", "mirrored-*")
    source.create_topic(taken)
    api = target.api()
    eventually(lambda: api.get("/mirrors")["mirrors"][0]["figures"]["remaining_ms"])
    console.goto("#/topics")
    expect(console.row(orders)).to_contain_text("mirrored, read-only")
    console.goto("#/mirrors")
    expect(console.row("old")).to_contain_text(source.bootstrap)
    console.screenshot("mirrors")
    page.get_by_role("link", name="old").click()
    expect(page.locator(".figure", has_text="Time left")).to_contain_text("expected end")
    expect(page.locator(".figure", has_text="Lag").first).to_contain_text(re.compile(r"Lag[1-9]"))
    expect(page.get_by_role("meter", name="Progress of old")).not_to_have_attribute("aria-valuenow", "100")
    expect(page.get_by_text("limited to 50 KiB/s")).to_be_visible()
    console.screenshot("mirrors-copying")

    page.get_by_role("button", name="Pause").click()
    expect(page.get_by_role("button", name="Resume")).to_be_visible()
    page.get_by_role("button", name="Resume").click()
    console.toast("Resumed the mirror old")
    expect(page.locator(".notice.is-bad")).to_contain_text(taken)
    page.get_by_role("link", name=orders).click()
    expect(page.get_by_text("mirrored, read-only")).to_be_visible()
    expect(page.get_by_role("button", name="Add partitions")).to_have_count(0)

    # A real fault is reported only after some seconds, so the tests in the simulator cover it.
    answer = api.get("/mirrors")
    mirror = answer["mirrors"][0]
    mirror |= {"source": [MARKUP], "source_cluster_id": MARKUP, "problems": [MARKUP], "notes": [MARKUP]}
    mirror["topics"][0]["fault"] = MARKUP
    page.route("**/api/v1/mirrors?*", lambda route: route.fulfill(json=answer))
    console.goto("#/mirrors/old")
    expect(page.get_by_text(MARKUP, exact=True)).to_have_count(5)
    console.check()

    viewer = open_console(target, target.add_user("viewer"))
    viewer.goto("#/mirrors")
    expect(viewer.page.get_by_text("You may not see mirrors")).to_be_visible()
    target.allow("viewer", "cluster", "", "describe")
    viewer.goto("#/mirrors/old")
    expect(viewer.row(orders)).to_have_count(1)
    expect(viewer.page.get_by_role("button", name="Pause")).to_have_count(0)
