"""Records on the page: formats, notations, folded JSON, and the contents of exports."""

import base64
import csv
import io
import json
import re
import struct
import time
from collections.abc import Callable

import confluent_kafka as kafka  # type: ignore[import-not-found]
from harness import MARKUP, Api, Cluster, Console, unique
from playwright.sync_api import expect

DECIMAL = {"type": "bytes", "logicalType": "decimal", "precision": 30, "scale": 2}
FIELDS = [{"name": "total", "type": DECIMAL}, {"name": "day", "type": {"type": "int", "logicalType": "date"}}]
PAYMENT = json.dumps({"type": "record", "name": "Payment", "fields": FIELDS})
READABLE = '{"total":12345678901234567890.12,"day":"2026-01-31"}'
#: A control character other than a tab or a line end.
CONTROL = re.compile(r"(?![\t\n]|\r\n)[\x00-\x1f\x7f-\x9f]")


def export(console: Console, kind: str, content: str | None = None) -> str:
    console.page.get_by_role("button", name="Export…").click()
    console.dialog.get_by_label("Format").select_option(kind)
    if content:
        console.dialog.get_by_label("Content").select_option(content)
    with console.page.expect_download() as download:
        console.dialog.get_by_role("button", name="Export").click()
    text = download.value.path().read_bytes().decode("utf-8-sig")
    assert not CONTROL.search(text), text
    return text


def rows_of(text: str) -> list[dict[str, str]]:
    return list(csv.DictReader(io.StringIO(text, newline="")))


def test_formats_are_chosen_and_stay_in_the_address(cluster: Cluster, console: Console) -> None:
    page, topic = console.page, cluster.create_topic(unique("plain"))
    packed = b"\x81\xa4city\xa7Z\xc3\xbcrich"
    cluster.produce(topic, [{"key": struct.pack(">q", -(2**63)), "value": packed}, {"key": "x", "value": b"\x81"}])
    console.goto(f"#/topics/{topic}/records?start=oldest")
    page.get_by_label("Keys as").select_option("long")
    page.get_by_label("Values as").select_option("msgpack")
    page.reload()
    expect(page.locator("td.records-key")).to_have_text([str(-(2**63)), "not decoded x"])
    expect(page.locator("td.records-value").first).to_have_text('{"city":"Zürich"}')
    console.check()
    console.screenshot("records-formats")
    first, second = rows_of(export(console, "csv"))
    assert (first["value"], first["value_encoding"], second["key"]) == ('{"city":"Zürich"}', "json", "x")
    assert "key_error" in json.loads(export(console, "jsonl").splitlines()[1])
    page.get_by_label("Filter", exact=True).fill("Zürich")
    page.keyboard.press("Enter")
    expect(page.locator("tbody tr")).to_have_count(1)

    group = unique("decoded")
    offsets = kafka.ConsumerGroupTopicPartitions(group, [kafka.TopicPartition(topic, 0, 1)])
    cluster.admin.alter_consumer_group_offsets([offsets])[group].result(30)
    console.goto(f"#/topics/__consumer_offsets/records?filter={topic}")
    expect(page.locator("td.records-key .json-text", has_text=group)).to_be_visible()


def test_amounts_are_written_shown_and_exported_as_people_write_them(
    start_cluster: Callable[..., Cluster], open_console: Callable[..., Console]
) -> None:
    broker = start_cluster(settings={"registry.listener": "127.0.0.1:0"})
    topic, console = broker.create_topic("payments"), open_console(broker)
    broker.api().post("/schemas/versions", {"subject": "payments-value", "format": "AVRO", "text": PAYMENT})
    page = console.page
    console.goto(f"#/topics/{topic}/records")
    ambiguous = '{"total": "12", "day": 1}'
    for notation, text in [(None, ambiguous), ("standard", ambiguous), (None, READABLE)]:
        page.get_by_role("button", name="Produce record").click()
        console.dialog.get_by_label("Value", exact=True).fill(text)
        if notation:
            console.dialog.get_by_label("Decimals and dates").select_option(notation)
        console.dialog.get_by_role("button", name="Produce").click()
        expect(console.dialog).to_have_count(0)
    values = page.locator("td.records-value")
    expect(values).to_contain_text([READABLE, '"total":125.94', '"total":12.00'])
    assert json.loads(export(console, "jsonl").splitlines()[0])["value"] == READABLE
    assert "value_base64" in json.loads(export(console, "jsonl", "stored").splitlines()[0])
    page.get_by_label("Standard notation").check()
    page.reload()
    expect(values.nth(1)).to_have_text(r'{"total":"\u0031\u0032","day":1}')


def test_an_export_has_no_control_characters_and_loses_nothing(cluster: Cluster, api: Api, console: Console) -> None:
    topic, copy = cluster.create_topic(unique("controls")), cluster.create_topic(unique("copy"))
    texts = ["\x1b[2J=1", "a\0b", "del\x7f", "csi\x9b", "over\rwrite", "\x08=1+1"]
    cluster.produce(topic, [{"key": text, "value": text, "headers": [("h\x85", text.encode())]} for text in texts])
    console.goto(f"#/topics/{topic}/records?start=oldest")
    rows = rows_of(export(console, "csv"))
    assert [(base64.b64decode(row["value"]).decode(), row["key_encoding"]) for row in rows] == [
        (text, "base64") for text in texts
    ]
    assert [json.loads(row["headers"])[0]["value"] for row in rows] == texts
    cluster.ailurus("produce", copy, "-f", "json", text=export(console, "jsonl"))
    original, copied = (api.search_page(name, {"start": "oldest"})["records"] for name in (topic, copy))
    assert copied == original


def test_json_has_colours_and_folds(cluster: Cluster, open_console: Callable[..., Console]) -> None:
    topic = cluster.create_topic(unique("folded"))
    small = '{"user":{"id":9007199254740993123,"name":' + json.dumps(MARKUP) + '},"tags":[true,null,{ }],"n":1.10}'
    cluster.produce(topic, [small, json.dumps({"all": list(range(50_000))}), "[" * 2000 + "]" * 2000])
    for dark in (False, True):
        console = open_console(cluster, dark=dark)
        console.goto(f"#/topics/{topic}/records?record=0:0")
        block = console.dialog.get_by_role("region", name="Value").locator("pre")
        expect(block.locator(".json-number")).to_have_text(["9007199254740993123", "1.10"])
        expect(block.locator(".json-text")).to_have_text(json.dumps(MARKUP))
        console.check()
    block.focus()
    for key in ("Tab", "ArrowDown", "ArrowLeft"):
        console.page.keyboard.press(key)
    expect(block.get_by_role("button", name='Fold "user"')).to_have_attribute("aria-expanded", "false")
    expect(block.get_by_text("9007199254740993123")).to_be_hidden()
    expect(block).to_contain_text("2 fields")
    console.check()
    console.screenshot("records-json")
    console.page.keyboard.press("Enter")
    expect(block.get_by_text("9007199254740993123")).to_be_visible()

    console.goto(f"#/topics/{topic}/records?record=0:1")
    block.get_by_text("50,000 items").click()
    expect(block.locator(".json-number")).to_have_count(2500)
    block.get_by_role("button", name="Show more").click()
    expect(block.locator(".json-number")).to_have_count(5000)
    console.goto(f"#/topics/{topic}/records?record=0:2")
    expect(block.locator(".json-fold")).to_have_count(33)


def test_a_replay_warns_of_timestamps_that_retention_has_passed(cluster: Cluster, console: Console) -> None:
    topic = cluster.create_topic(unique("kept"), config={"retention.ms": "-1"})
    short = cluster.create_topic(unique("short"), config={"retention.ms": "60000"})
    cluster.produce(topic, [{"value": "old", "timestamp": int(time.time() - 3600) * 1000}])
    console.goto(f"#/topics/{topic}/records?record=0:0")
    console.dialog.get_by_role("button", name="Replay…").click()
    console.dialog.get_by_label("To topic").fill(short)
    console.dialog.get_by_label("Keep timestamps").check()
    expect(console.dialog.get_by_role("status")).to_contain_text("keeps records for 1 min")
    console.dialog.get_by_label("To topic").fill(topic)
    expect(console.dialog.get_by_text("Retention may delete")).to_have_count(0)
