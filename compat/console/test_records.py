"""Searching, reading, producing, replaying and exporting records."""

import base64
import csv
import io
import json
import pathlib
import random
import re
import time
from collections.abc import Callable, Iterator
from typing import Any

import confluent_kafka as kafka  # type: ignore[import-not-found]
import pytest
from harness import MARKUP, Api, Cluster, Console, eventually, unique
from playwright.sync_api import expect

EPOCH_MS = (int(time.time()) - 3600) * 1000
ORDERS = 600
#: The number of rows that a live tail keeps.
TAIL_ROWS = 200
BIG_NUMBER = "9007199254740993123"
LARGE = "é" * 30_000 + "the end"
ODD: list[dict[str, Any]] = [
    {"key": None, "value": b""},
    {"key": b"", "value": None},
    {"key": b"\xff\x00", "value": b"\x00\xfe\x80", "headers": [("a", None), ("a", b""), ("b", b"\xff")]},
    {"key": MARKUP, "value": f'{{"id":{BIG_NUMBER},"price":1.10}}', "headers": [(MARKUP, MARKUP)]},
    {"key": "=1+1", "value": '@SUM(A1);-2,"x"\n+3'},
    {"key": "large", "value": LARGE},
]


def path(topic: str, rest: str = "") -> str:
    return f"/topics/{topic}/records{rest}"


def pages(api: Api, topic: str, **request: Any) -> Iterator[dict[str, Any]]:
    """Follows a search to its end."""
    while True:
        page = api.post(path(topic, "/search"), request)
        yield page
        if page["outcome"] == "end":
            return
        assert page["outcome"] in ("limit", "budget"), page
        request["cursor"] = page["cursor"]


def search(api: Api, topic: str, **request: Any) -> list[dict[str, Any]]:
    return [record for page in pages(api, topic, **{"limit": 500, **request}) for record in page["records"]]


def data(field: dict[str, Any] | None) -> bytes | None:
    if field is None:
        return None
    return field["text"].encode() if "text" in field else base64.b64decode(field["base64"])


def values(records: list[dict[str, Any]]) -> list[bytes | None]:
    return [data(record["value"]) for record in records]


def numbers(records: list[dict[str, Any]]) -> list[int]:
    return [json.loads(record["value"]["text"])["order"] for record in records]


def consume(cluster: Cluster, topic: str, count: int, partition: int = 0) -> list[tuple[Any, ...]]:
    """Returns the key, value, headers and timestamp of the first records, as a Kafka client reads them."""
    consumer = kafka.Consumer(cluster.client_config() | {"group.id": "reader", "fetch.wait.max.ms": 10})
    consumer.assign([kafka.TopicPartition(topic, partition, 0)])
    messages = consumer.consume(count, 20)
    consumer.close()
    return [(each.key(), each.value(), each.headers(), each.timestamp()[1]) for each in messages]


@pytest.fixture(scope="module")
def orders(cluster: Cluster) -> str:
    """Orders in the order of their timestamps, spread unevenly over four partitions. A fifth is empty."""
    topic, chance = cluster.create_topic(unique("orders"), 5), random.Random(1)

    def order(number: int) -> dict[str, Any]:
        customer = {"id": number % 50, "country": chance.choice(["DE", "FR", "JP", "US"])}
        value = {"order": number, "status": "failed" if number % 97 == 3 else "paid", "customer": customer}
        return {
            "key": f"customer-{number % 50}",
            "value": json.dumps(value | {"total": chance.randrange(100_000) / 100}),
            "headers": [("source", "web" if number % 2 else "app")],
            "partition": chance.choices(range(4), [12, 4, 3, 1])[0],
            "timestamp": EPOCH_MS + 1237 * number,
        }

    for first in range(0, ORDERS, 100):
        cluster.produce(topic, map(order, range(first, first + 100)))
    return topic


@pytest.fixture(scope="module")
def odd(cluster: Cluster) -> str:
    topic = cluster.create_topic(unique("odd"))
    cluster.produce(topic, ODD)
    return topic


@pytest.mark.parametrize(
    ("request_", "expected"),
    [
        ({"limit": 71}, range(ORDERS - 1, -1, -1)),
        ({"start": "oldest", "limit": 71}, range(ORDERS)),
        ({"start": "time", "timestamp_ms": EPOCH_MS + 1237 * 590 - 1}, range(590, ORDERS)),
        ({"start": "time", "timestamp_ms": 2 * EPOCH_MS}, []),
        ({"start": "offset", "offset": 2**63 - 1}, []),
        ({"filter": 'value.status = "failed"', "limit": 2}, range(585, 0, -97)),
        ({"filter": 'value matches "fail(ed)?"', "limit": 2}, range(585, 0, -97)),
        ({"filter": 'value matches "fail(ed)?"', "limit": 2, "start": "oldest"}, range(3, ORDERS, 97)),
        ({"filter": 'key = "customer-7" and header source = "web"', "start": "oldest"}, range(7, ORDERS, 50)),
        ({"filter": '"nowhere"'}, []),
    ],
)
def test_pages_merge_the_partitions(api: Api, orders: str, request_: dict[str, Any], expected: range) -> None:
    assert numbers(search(api, orders, **request_)) == list(expected)


def test_a_cursor_continues_on_another_broker(cluster: Cluster, orders: str) -> None:
    request = {"start": "offset", "offset": 5, "partitions": [1], "limit": 3}
    first = cluster.api().search_page(orders, request)
    second = cluster.api(broker=1).search_page(orders, request | {"cursor": first["cursor"]})
    places = [(record["partition"], record["offset"]) for record in first["records"] + second["records"]]
    assert places == [(1, offset) for offset in range(5, 11)]
    assert second["progress"]["offsets_total"] - second["progress"]["offsets_left"] == 6


def test_a_dense_search_returns_each_record_once(cluster: Cluster, api: Api) -> None:
    """All partitions together have more matches than a search may hold."""
    topic, count = cluster.create_topic(unique("dense"), 12), 1200
    texts = [json.dumps({"order": number, "padding": "x" * 3000}) for number in range(count)]
    cluster.produce(topic, [{"value": texts[n], "partition": n % 12, "timestamp": EPOCH_MS + n} for n in range(count)])
    found = list(pages(api, topic, limit=500))
    assert numbers([record for page in found for record in page["records"]]) == list(range(count))[::-1]
    # The number of requests depends on the machine, so the bound is for each of them.
    assert sum(page["progress"]["scanned_records"] for page in found) <= count * (len(found) + 1)


def test_compressed_and_large_batches(cluster: Cluster, api: Api) -> None:
    topic, chance = cluster.create_topic(unique("packed"), 2), random.Random(2)
    codecs = ["none", "gzip", "snappy", "lz4", "zstd", "none"]
    for index, codec in enumerate(codecs):
        producer = kafka.Producer(cluster.client_config() | {"compression.type": codec, "linger.ms": 1000})
        for number in range(20 * index, 20 * index + 20):
            value = json.dumps({"order": number, "padding": chance.randbytes(20_000).hex()})
            producer.produce(topic, value, partition=int(number % 5 == 0), timestamp=EPOCH_MS + number)
        assert producer.flush(30) == 0
    count = 20 * len(codecs)
    assert numbers(search(api, topic, whole=True)) == list(range(count))[::-1]
    assert numbers(search(api, topic, whole=True, start="oldest")) == list(range(count))
    assert numbers(search(api, topic, whole=True, filter="value.order = 47")) == [47]


def produce_unreadable(cluster: Cluster, topic: str) -> None:
    """Writes a record that is too large to show once it is decompressed."""
    producer = kafka.Producer(cluster.client_config() | {"compression.type": "zstd", "message.max.bytes": 20 << 20})
    producer.produce(topic, bytes(9 << 20))
    assert producer.flush(30) == 0


def test_a_record_that_decompresses_too_far_is_reported(cluster: Cluster, api: Api) -> None:
    topic = cluster.create_topic(unique("inflating"))
    produce_unreadable(cluster, topic)
    cluster.produce(topic, ["after"])
    found = list(pages(api, topic, start="oldest"))
    assert values([record for page in found for record in page["records"]]) == [b"after"]
    assert any("Offsets 0 to 0 of partition 0 were skipped" in note for page in found for note in page["notes"])
    assert api.refused("GET", path(topic, "/0/0")).status == 400


def test_null_empty_binary_and_large_parts(api: Api, odd: str) -> None:
    records = search(api, odd, start="oldest")
    assert [(data(each["key"]), data(each["value"])) for each in records[:3]] == [
        (each["key"], each["value"]) for each in ODD[:3]
    ]
    assert [data(header["value"]) for header in records[2]["headers"]] == [None, b"", b"\xff"]
    assert [record["truncated"] for record in records] == [False] * 5 + [True]
    assert records[5]["value"] == {"text": "é" * 2048, "size_bytes": len(LARGE.encode()), "truncated": True}
    assert api.get(path(odd, "/0/5"))["value"]["text"] == LARGE


def test_transactions_are_hidden_unless_committed(cluster: Cluster, api: Api) -> None:
    topic = cluster.create_topic(unique("ledger"))
    producer = kafka.Producer(cluster.client_config() | {"transactional.id": topic, "retry.backoff.ms": 10})
    producer.init_transactions(30)
    for value, end in [("aborted", producer.abort_transaction), ("kept", producer.commit_transaction), ("open", None)]:
        producer.begin_transaction()
        producer.produce(topic, value)
        assert producer.flush(30) == 0
        if end:
            end(30)
    for start in ("newest", "oldest"):
        assert values(search(api, topic, start=start)) == [b"kept"]
    assert values(search(api, topic, isolation="read_uncommitted")) == [b"open", b"kept", b"aborted"]
    assert "open transaction hides partition 0 from offset 4" in next(pages(api, topic))["notes"][0]
    assert api.refused("GET", path(topic, "/0/1")).status == 404
    producer.abort_transaction(30)


def test_a_search_passes_over_deleted_records(cluster: Cluster, api: Api) -> None:
    topic = cluster.create_topic(unique("trimmed"))
    cluster.produce(topic, "abcdef")
    cursors = {start: api.search_page(topic, {"start": start, "limit": 1})["cursor"] for start in ("oldest", "newest")}
    for future in cluster.admin.delete_records([kafka.TopicPartition(topic, 0, 4)]).values():
        future.result(30)
    assert values(search(api, topic, start="oldest", cursor=cursors["oldest"])) == [b"e", b"f"]
    assert values(search(api, topic, cursor=cursors["newest"])) == [b"e"]
    assert api.refused("GET", path(topic, "/0/3")).status == 404


def test_produce_chooses_the_partition_of_kafkas_clients(cluster: Cluster, api: Api) -> None:
    topic = cluster.create_topic(unique("keyed"), 3)
    producer = kafka.Producer(cluster.client_config() | {"partitioner": "murmur2_random"})
    for key in "abcdef":
        producer.produce(topic, key=key)
        api.post(path(topic), {"key": {"text": key}, "value": None})
    assert producer.flush(30) == 0
    records = search(api, topic)
    assert (len(records), len({(data(record["key"]), record["partition"]) for record in records})) == (12, 6)


def test_replay_copies_every_byte(cluster: Cluster, api: Api, odd: str) -> None:
    target = cluster.create_topic(unique("copy"))
    places = [{"partition": 0, "offset": offset} for offset in range(len(ODD))]
    request = {"records": places[::-1], "target_topic": target, "keep_timestamps": True}
    missing = request | {"records": [*places, {"partition": 0, "offset": 99}]}
    assert api.refused("POST", path(odd, "/replay"), missing).status == 404
    assert api.post(path(odd, "/replay"), request)["written"] == places[::-1]
    assert consume(cluster, target, len(ODD)) == consume(cluster, odd, len(ODD))


@pytest.mark.parametrize(
    ("rest", "body", "words"),
    [
        ("/search", {"limit": 0}, "between 1 and 500"),
        ("/search", {"limit": 501}, "between 1 and 500"),
        ("/search", {"start": "offset"}, "needs an `offset`"),
        ("/search", {"start": "time", "timestamp_ms": -1}, "0 or more"),
        ("/search", {"offset": 3}, "belongs to"),
        ("/search", {"wait_ms": 5}, "start: end"),
        ("/search", {"start": "end", "wait_ms": 10_001}, "at most 10000"),
        ("/search", {"partitions": [1]}, "no partition 1"),
        ("/search", {"cursor": "nonsense"}, "cursor"),
        ("/search", {"filter": "key ="}, "at character 6"),
        ("/search", {"filter": f'"{"a" * 5000}"'}, "4096"),
        ("", {"key": {"text": "k"}}, "value"),
        ("", {"value": {"base64": "?"}}, "Base64"),
        ("", {"value": None, "partition": -1}, "no partition -1"),
        ("/replay", {"records": []}, "1 to 500"),
        ("/replay", {"records": [{"partition": 0, "offset": 0}] * 501}, "1 to 500"),
    ],
    ids=lambda value: str(value)[:30],
)
def test_bad_input_is_refused(api: Api, odd: str, rest: str, body: dict[str, Any], words: str) -> None:
    refusal = api.refused("POST", path(odd, rest), body)
    assert refusal.status == 400 and words in refusal.message, refusal


def test_missing_things_and_oversized_records(api: Api, odd: str, orders: str) -> None:
    for rest in ("/0/6", "/0/-1", "/7/0"):
        assert api.refused("GET", path(odd, rest)).status == 404
    assert api.refused("POST", path("no-such-topic"), {"value": None}).status == 404
    assert api.refused("POST", path("no-such-topic", "/search"), {}).status == 404
    assert api.refused("POST", path(odd, "/search"), {"cursor": next(pages(api, orders))["cursor"]}).status == 409
    assert api.refused("POST", path(odd), {"value": {"text": "x" * 1_500_000}}).status in (400, 413)


def test_each_action_needs_its_right(cluster: Cluster, nobody: Api, odd: str) -> None:
    reads = [("POST", path(odd, "/search"), {}), ("GET", path(odd, "/0/0"), None)]
    replay = {"records": [{"partition": 0, "offset": 0}]}
    writes = [("POST", path(odd), {"value": None}), ("POST", path(odd, "/replay"), replay)]
    assert [nobody.refused(*call).status for call in reads + writes] == [403] * 4
    user = cluster.add_user(unique("reader"))
    cluster.allow(user, "topic", odd, "describe")
    assert [cluster.api(user).refused(*call).status for call in reads] == [403] * 2
    cluster.allow(user, "topic", odd, "read")
    eventually(lambda: len(search(cluster.api(user), odd)) == len(ODD))
    assert [cluster.api(user).refused(*call).status for call in writes] == [403] * 2


def test_a_search_continues_without_a_dead_broker(
    start_cluster: Callable[..., Cluster], open_console: Callable[..., Console]
) -> None:
    cluster = start_cluster(3, {"default.replication.factor": "1"})
    topic = cluster.create_topic("spread", 6)
    cluster.produce(topic, [{"value": str(partition), "partition": partition} for partition in range(6)])
    cluster.kill(2)
    page = cluster.api().search_page(topic, {})
    assert page["outcome"] == "unavailable" and 0 < len(page["records"]) < 6
    assert "cannot be read at present" in page["notes"][0]
    console = open_console(cluster)
    note = console.page.locator(".records-notes .notice")
    console.goto(f"#/topics/{topic}/records")
    expect(note.first).to_contain_text("cannot be read at present")
    export(console, "these", "jsonl")
    expect(console.dialog).to_contain_text(re.compile("The export is incomplete.*cannot be read at present"))
    console.page.keyboard.press("Escape")
    cluster.start(2)
    rest = eventually(lambda: search(cluster.api(), topic, cursor=page["cursor"]))
    assert sorted(record["partition"] for record in page["records"] + rest) == list(range(6))
    console.page.get_by_role("button", name="Try again").click()
    expect(console.page.locator("tbody tr")).to_have_count(6)
    expect(note).to_have_count(0)


def test_page_searches_and_keeps_its_address(console: Console, orders: str) -> None:
    page, rows = console.page, console.page.locator("tbody tr")
    console.goto(f"#/topics/{orders}/records")
    expect(rows.first).to_contain_text('"order": 599,')
    console.screenshot("records")
    page.get_by_role("button", name="Load more").click()
    expect(rows).to_have_count(100)
    page.get_by_label("Filter").fill("value.status = ")
    page.keyboard.press("Enter")
    expect(page.get_by_role("alert").filter(has_text="The filter is wrong")).to_be_visible()
    page.get_by_label("Filter").fill('value.status = "failed"')
    page.get_by_label("Show").select_option("oldest")
    expect(rows).to_have_count(7)
    page.reload()
    expect(rows.first).to_contain_text('"order": 3,')
    page.get_by_text("Filter examples").click()
    console.check()
    console.screenshot("records-filter", dark=True)
    console.screenshot("records-narrow", width=400)
    console.goto(f"#/topics/{orders}/records?time={EPOCH_MS + 1237 * 597}")
    expect(rows).to_have_count(3)
    console.goto(f"#/topics/{orders}/records?partition=1&offset=5")
    expect(rows.first).to_have_attribute("data-record", "1:5")


def test_page_stops_and_continues_a_search(console: Console, orders: str) -> None:
    page, held = console.page, list[Any]()
    console.goto(f"#/topics/{orders}/records")
    page.route("**/records/search", lambda route: held.append(route))
    page.get_by_role("button", name="Load more").click()
    page.get_by_role("button", name="Stop").click()
    page.unroute("**/records/search")
    page.get_by_role("button", name="Continue").click()
    expect(page.locator("tbody tr").last).to_contain_text('"order": 500,')
    expect(page.locator("tbody tr")).to_have_count(100)


def test_page_shows_the_progress_of_a_search(cluster: Cluster, console: Console, api: Api) -> None:
    page, held, topic = console.page, list[Any](), cluster.create_topic(unique("searched"))
    status, meter = page.locator(".records-bar").get_by_role("status"), page.get_by_role("meter", name="Progress")
    cluster.produce(topic, ["match"] * 8)

    def answer(limit: int) -> int:
        """Answers the page's request with only `limit` matches, and returns the number of records read."""
        # Playwright delivers requests only during a call to the page.
        eventually(lambda: status.is_visible() and held)
        route = held.pop()
        response = api.search_page(topic, route.request.post_data_json | {"limit": limit})
        route.fulfill(json=response)
        return response["progress"]["scanned_records"]

    console.goto(f"#/topics/{topic}/records?start=oldest")
    expect(status).to_have_text("8 records")
    page.route("**/records/search", lambda route: held.append(route))
    page.get_by_label("Filter").fill('"match"')
    page.keyboard.press("Enter")
    expect(status).to_have_text("Searching…")
    read = 0
    for found, percent in [(2, 25), (4, 50)]:
        read += answer(2)
        expect(meter).to_have_attribute("aria-valuenow", str(percent))
        expect(status).to_contain_text(re.compile(f"^{found} matching records.*{percent} % searched, {read} record"))
    expect(meter).to_be_visible()
    console.check()
    read += answer(50)
    expect(status).to_contain_text(re.compile(f"^8 matching records.*Searched to the end, {read} records read"))
    expect(meter).to_have_count(0)
    expect(page.get_by_role("button", name="Stop")).to_be_hidden()


def test_page_shows_a_record(console: Console, odd: str) -> None:
    page = console.page
    console.goto(f"#/topics/{odd}/records?start=oldest")
    expect(page.locator("td.records-key")).to_have_text(["null", "empty", "hex ff 00", MARKUP, "=1+1", "large"])
    page.get_by_role("button", name="Open offset 3 ").press("Enter")
    value = console.dialog.get_by_role("region", name="Value")
    expect(value.locator("pre")).to_have_text(f'{{ "id": {BIG_NUMBER}, "price": 1.10 }}')
    expect(console.dialog.get_by_role("cell")).to_have_text([MARKUP, MARKUP])
    console.check()
    console.screenshot("records-detail")
    page.reload()
    value.get_by_label("Hex").check()
    expect(value.locator("pre")).to_contain_text("000000 7b 22 69 64")
    page.keyboard.press("Escape")
    console.row("large").click()
    expect(value.locator("pre")).not_to_contain_text("the end")
    page.get_by_role("button", name="Load the whole record").click()
    expect(value.locator("pre")).to_contain_text("the end")


def test_page_produces_tails_and_replays(cluster: Cluster, console: Console) -> None:
    page, topic = console.page, cluster.create_topic(unique("live"), 2)
    console.goto(f"#/topics/{topic}/records")
    expect(page.get_by_text("No records yet")).to_be_visible()
    page.get_by_role("button", name="Produce record").click()
    console.dialog.get_by_label("Key", exact=True).fill("00 f")
    console.dialog.get_by_label("Key as").select_option("hex")
    console.dialog.get_by_label("Value as").select_option("null")
    console.dialog.get_by_role("button", name="Add header").click()
    page.keyboard.type("reason")
    console.dialog.get_by_label("Header value", exact=True).fill(MARKUP)
    console.dialog.get_by_label("Partition").fill("1")
    page.keyboard.press("Enter")
    expect(console.dialog.get_by_role("alert")).to_contain_text("pairs of hexadecimal digits")
    console.check()
    console.screenshot("records-produce")
    console.dialog.get_by_label("Key", exact=True).fill("00 ff")
    page.keyboard.press("Enter")
    page.get_by_label("Select offset 0 of partition 1").check()
    page.get_by_role("button", name="Replay…").click()
    console.screenshot("records-replay")
    console.dialog.get_by_role("button", name="Replay").click()
    expect(page.locator("tbody tr")).to_have_count(2)
    tombstone = (b"\x00\xff", None, [("reason", MARKUP.encode())])
    assert [record[:3] for record in consume(cluster, topic, 2, partition=1)] == [tombstone] * 2

    page.get_by_label("Show").select_option("live")
    expect(page.get_by_text("Live", exact=True)).to_be_visible()
    cluster.produce(topic, ["first"])
    expect(page.locator("td.records-value")).to_have_text(["first"])
    console.screenshot("records-live")
    page.get_by_role("button", name="Pause").click()
    cluster.produce(topic, ["second"])
    page.get_by_role("button", name="Resume").click()
    expect(page.locator("td.records-value")).to_have_text(["second", "first"])


def test_a_tail_keeps_its_note_on_skipped_records(cluster: Cluster, console: Console) -> None:
    page, topic = console.page, cluster.create_topic(unique("gapped"))
    note, shown = page.get_by_text("Offsets 0 to 0 of partition 0 were skipped"), page.locator("td.records-value")
    open_tail(console, topic)
    produce_unreadable(cluster, topic)
    cluster.produce(topic, ["first"])
    expect(shown).to_have_text(["first"])
    page.get_by_role("button", name="Pause").click()
    cluster.produce(topic, ["second"])
    page.get_by_role("button", name="Resume").click()
    expect(shown).to_have_text(["second", "first"])
    expect(note).to_be_visible()
    # Once the list is full, the skipped record may be older than all rows.
    for count, title in [(1, "The export is incomplete"), (TAIL_ROWS, "The export may be incomplete")]:
        export_tail(cluster, console, topic, count)
        expect(console.dialog).to_contain_text(re.compile(f"{title}.*Offsets 0 to 0 of partition 0 were skipped"))
        page.keyboard.press("Escape")
    page.get_by_label("Filter").press("Enter")
    expect(note).to_have_count(0)


def export(console: Console, scope: str, kind: str) -> str:
    console.page.get_by_role("button", name="Export…").click()
    console.dialog.get_by_label("Records").select_option(scope)
    console.dialog.get_by_label("Format").select_option(kind)
    with console.page.expect_download() as download:
        console.dialog.get_by_role("button", name="Export").click()
    return pathlib.Path(download.value.path()).read_bytes().decode("utf-8-sig")


def test_page_exports(console: Console, odd: str, orders: str) -> None:
    console.goto(f"#/topics/{odd}/records?start=oldest")
    lines = [json.loads(line) for line in export(console, "these", "jsonl").splitlines()]
    assert [line.get("value", "binary") for line in lines] == ["", None, "binary", *(each["value"] for each in ODD[3:])]
    assert lines[2]["headers"][2] == {"name": "b", "value_base64": "/w=="} and lines[2]["value_base64"] == "AP6A"
    rows = list(csv.DictReader(io.StringIO(export(console, "these", "csv"), newline="")))
    assert [row["value_encoding"] for row in rows[:3]] == ["text", "null", "base64"]
    assert (rows[4]["key"], rows[4]["value"]) == ("'=1+1", "'@SUM(A1);'-2,\"x\"\n'+3")
    console.goto(f"#/topics/{orders}/records")
    exported = [json.loads(json.loads(line)["value"])["order"] for line in export(console, "all", "jsonl").splitlines()]
    assert exported == list(range(ORDERS))[::-1]
    console.toast(f"Exported {ORDERS} records.")


def test_an_export_says_what_it_lacks(cluster: Cluster, console: Console) -> None:
    topic = cluster.create_topic(unique("lacking"))
    produce_unreadable(cluster, topic)
    cluster.produce(topic, ["after"])
    console.goto(f"#/topics/{topic}/records")
    for scope in ("all", "these"):
        assert json.loads(export(console, scope, "jsonl"))["value"] == "after"
        expect(console.dialog.get_by_role("heading")).to_have_text("The export is incomplete")
        expect(console.dialog).to_contain_text("Offsets 0 to 0 of partition 0 were skipped")
        assert console.page.locator(".toast").count() == 0
        console.screenshot("records-export-incomplete")
        console.page.keyboard.press("Escape")


def open_tail(console: Console, topic: str) -> None:
    console.goto(f"#/topics/{topic}/records")
    console.page.get_by_label("Show").select_option("live")
    expect(console.page.get_by_text("Live", exact=True)).to_be_visible()


def export_tail(cluster: Cluster, console: Console, topic: str, count: int) -> list[str]:
    """Produces records, waits until the tail shows them, and returns the values in its export."""
    written = [unique("late") for _ in range(count)]
    cluster.produce(topic, written)
    expect(console.page.locator("td.records-value").first).to_have_text(written[-1])
    return [json.loads(line)["value"] for line in export(console, "these", "jsonl").splitlines()]


def test_an_export_of_a_tail_is_complete_once_a_jump_has_left_the_list(cluster: Cluster, console: Console) -> None:
    page, topic = console.page, cluster.create_topic(unique("flooded"))
    note = page.locator(".records-notes").get_by_text("Records arrived too fast")
    open_tail(console, topic)

    def flood(route: Any) -> None:
        """Lets the tail fall further behind with each request, until it drops its cursor."""
        if not note.is_visible():
            cluster.produce(topic, ["flood"] * 2500)
        route.continue_()

    with page.expect_response(lambda it: it.url.endswith("/search") and "cursor" not in it.request.post_data_json):
        page.route("**/records/search", flood)
        cluster.produce(topic, ["flood"])
    page.unroute_all(behavior="wait")
    assert export_tail(cluster, console, topic, TAIL_ROWS - 1).count("flood") == 1
    expect(console.dialog).to_contain_text(re.compile("The export is incomplete.*Records arrived too fast"))
    page.keyboard.press("Escape")
    assert "flood" not in export_tail(cluster, console, topic, 1)
    console.toast(f"Exported {TAIL_ROWS} records.")
    expect(console.dialog).to_have_count(0)
    expect(note).to_be_visible()


def test_page_without_rights(cluster: Cluster, open_console: Callable[..., Console], odd: str) -> None:
    console = open_console(cluster, "nobody")
    console.goto(f"#/topics/{odd}/records")
    expect(console.page.get_by_text("Not allowed", exact=True)).to_be_visible()
