"""The marks, sizes and counts in the list of topics, on the overview and on the map of cores."""

import os
import pathlib
from collections.abc import Callable

from harness import Cluster, Console, eventually
from playwright.sync_api import expect

RECORDS, RECORD_BYTES = 12, 500_000
TIERED = {"remote.storage.enable": "true", "segment.bytes": str(1 << 20), "local.retention.ms": "1000"}


def test_lists_mark_topics_and_count_the_whole(
    start_cluster: Callable[..., Cluster], open_console: Callable[..., Console], tmp_path: pathlib.Path
) -> None:
    store = {"remote.storage.url": tmp_path.as_uri(), "remote.storage.upload.interval.ms": "100"}
    broker = start_cluster(settings=store | {"log.retention.check.interval.ms": "200"}, secured=True)
    api = broker.api()
    broker.create_topic("archive", config=TIERED)
    broker.produce(broker.create_topic("state", 2, {"cleanup.policy": "compact"}), [{"key": "k", "value": "v"}])

    def archive() -> dict[str, int]:
        return api.get("/topics", sort="size", descending=True)["topics"][0]

    def produce_and_check(rounds: int) -> None:
        broker.produce("archive", [os.urandom(RECORD_BYTES) for _ in range(RECORDS)])
        eventually(lambda: 1 <= archive()["total_bytes"] / (rounds * RECORDS * RECORD_BYTES) < 1.05)

    produce_and_check(1)
    eventually(lambda: archive()["size_bytes"] < RECORDS * RECORD_BYTES / 2, 60)
    # From here on, some records are only in the store, and others only on the disk.
    api.patch("/topics/archive/settings", {"settings": {"remote.copy.lag.ms": "-1", "local.retention.ms": "1h"}})
    produce_and_check(2)

    console = open_console(broker)
    page = console.page
    console.goto("#/topics")
    expect(console.row("archive")).to_contain_text("tiered")
    expect(console.row("archive")).to_contain_text("11.4 MiB")
    expect(console.row("state")).to_contain_text("compacted")
    expect(page.get_by_text("2 topics with 3 partitions, without 1 internal topic.")).to_be_visible()
    console.check()
    console.screenshot("topics-marks")
    console.goto("#/topics/archive")
    console.check()
    console.screenshot("topic-tiered")
    internal = api.get("/overview")["internal_partitions"]
    console.goto("#/overview")
    health = page.get_by_role("region", name="Health")
    expect(health).to_contain_text(f"2 topics with 3 partitions. 1 internal topic adds {internal} partition")
    console.goto("#/cores")
    expect(page.locator(".cores-status")).to_contain_text(f"Showing 3 replicas, without {internal} replica of internal")
    console.screenshot("cores-counts")

    user = broker.add_user("partial")
    broker.allow(user, "cluster", "", "describe")
    broker.allow(user, "topic", "state", "describe")
    assert broker.api(user).get("/overview")["hidden_topics"] == 1
    assert broker.api(user).get("/topics")["topics"][0]["compacted"] is None
