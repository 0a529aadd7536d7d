"""The page of a broker."""

import json
import re
from collections.abc import Callable

from harness import Api, Cluster, Console, eventually, unique
from playwright.sync_api import expect


def test_a_broker_shows_its_addresses_version_and_settings(cluster: Cluster, api: Api, console: Console) -> None:
    page, member = console.page, cluster.members[1]
    console.goto("#/cores")
    page.get_by_role("link", name="Broker 2").first.click()
    expect(page.get_by_role("heading", level=1)).to_have_text("Broker 2")
    # The help of the settings, in the other table, has the same words.
    addresses = page.get_by_role("table", name="Addresses").get_by_role("row")
    expect(addresses.filter(has_text="Kafka clients")).to_contain_text(member.address)
    expect(addresses.filter(has_text="Console and metrics")).to_contain_text(str(member.admin_port))
    expect(page.locator(".figure", has_text="Version")).to_contain_text(api.get("/session")["version"])
    console.check()
    console.screenshot("broker")
    page.get_by_label("Search settings").fill("sasl.bootstrap.password")
    expect(console.row("sasl.bootstrap.password").filter(has_text="hidden")).to_have_count(1)
    assert cluster.password("admin") not in json.dumps(api.get("/brokers/2/settings"))
    console.goto("#/brokers/9")
    expect(page.get_by_role("alert").filter(has_text="no broker 9")).to_be_visible()


def test_the_settings_need_a_right_of_their_own(
    cluster: Cluster, nobody: Api, open_console: Callable[..., Console]
) -> None:
    assert [nobody.refused("GET", path).status for path in ("/brokers/1", "/brokers/2/settings")] == [403, 403]
    user = cluster.add_user(unique("watcher"))
    cluster.allow(user, "cluster", "", "describe")
    eventually(lambda: cluster.api(user).get("/brokers/2"))
    console = open_console(cluster, user)
    console.goto("#/brokers/2")
    expect(console.row("Kafka clients")).to_be_visible()
    expect(console.page.get_by_text("They need the right DescribeConfigs")).to_be_visible()


def test_the_node_of_a_shard_leads_to_its_broker(
    start_cluster: Callable[..., Cluster], open_console: Callable[..., Console]
) -> None:
    broker = start_cluster(settings={"shard.direct": "true"})
    topic, console = broker.create_topic(unique("direct")), open_console(broker)
    console.goto(f"#/topics/{topic}")
    console.page.get_by_role("link", name=re.compile(r"Broker \d{4}")).click()
    expect(console.page.get_by_role("heading", level=1)).to_have_text("Broker 1")
    expect(console.row("Kafka clients (PLAINTEXT, shard")).to_have_count(2)
    expect(console.row("shard.direct").first).to_be_visible()
