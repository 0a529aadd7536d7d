"""Schemas: the page with versions and differences, new versions, and records that are written and found by schema."""

import json
from collections.abc import Callable

from harness import MARKUP, Cluster, Console, eventually, unique
from playwright.sync_api import expect

ORDER = '{"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}%s]}'
NOTE = ', {"name": "note", "type": "string", "default": ""}'


def test_a_record_is_written_found_and_traced_to_its_schema(
    start_cluster: Callable[..., Cluster], open_console: Callable[..., Console]
) -> None:
    broker = start_cluster(settings={"registry.listener": "127.0.0.1:0"}, secured=True)
    topic = broker.create_topic(unique("orders"))
    subject = f"{topic}-value"
    for fields in ("", NOTE):
        broker.ailurus("schema", "register", subject, "-", "--type", "avro", text=ORDER % fields)
    broker.ailurus("schema", "register", MARKUP, "-", "--type", "avro", text='"int"')
    many = "".join(f'{{"id": {number}}}\n' for number in range(100, 1300))
    broker.ailurus("produce", topic, "--value-version", "1", text=many)
    broker.produce(topic, [b"\0\0\0\0\x63unknown"])
    for start in ("newest", "oldest"):
        search = {"start": start, "decode": True, "filter": "value.id >= 1290"}
        assert len(broker.api().search_page(topic, search)["records"]) == 10

    console = open_console(broker)
    page = console.page
    console.goto(f"#/topics/{topic}/records")
    expect(console.row("not decoded")).to_have_count(1)
    page.get_by_role("button", name="Produce record").click()
    console.dialog.get_by_label("Value", exact=True).fill('{"id": "seven"}')
    console.dialog.get_by_role("button", name="Produce").click()
    expect(console.dialog.get_by_role("alert")).to_contain_text("does not fit its schema")
    console.check()
    console.screenshot("schemas-produce")
    console.dialog.get_by_label("Value", exact=True).fill('{"id": 7, "note": "fragile"}')
    console.dialog.get_by_role("button", name="Produce").click()
    console.toast("Stored at offset 1201")
    page.get_by_label("Filter", exact=True).fill('value.note = "fragile"')
    page.get_by_role("button", name="Search").click()
    expect(page.get_by_text("were filtered as they are stored")).to_be_visible()
    console.row('"id":7').click()
    console.screenshot("schemas-record")
    console.dialog.get_by_role("link", name="Schema 2").click()
    page.get_by_role("link", name=subject).click()
    expect(page.locator("pre")).to_contain_text('"name": "note"')
    console.check()
    page.get_by_label("Compare with").select_option("1")
    expect(page.locator("ins", has_text='"name": "note"')).to_be_visible()
    expect(page.get_by_text("version 2 can read all data of version 1")).to_be_visible()
    console.check()
    console.screenshot("schemas-difference")
    console.goto("#/schemas")
    expect(console.row(MARKUP)).to_have_count(1)
    console.check()

    reader = broker.add_user("reader")
    broker.allow(reader, "topic", topic, "read")
    api = broker.api(reader)
    assert api.get("/schemas/subjects")["total"] == 0
    assert api.refused("GET", "/schemas/version", subject=subject).status == 403
    decoded = api.get(f"/topics/{topic}/records/0/0", decode=True)["decoded_value"]
    assert decoded["json"] is None and "lacks the right" in decoded["error"]


def test_a_schema_is_checked_and_registered_with_references(
    start_cluster: Callable[..., Cluster], open_console: Callable[..., Console]
) -> None:
    broker = start_cluster(settings={"registry.listener": "127.0.0.1:0"}, secured=True)
    api, console = broker.api(), open_console(broker)
    page, dialog = console.page, console.dialog
    api.post("/schemas/versions", {"subject": "order", "format": "AVRO", "text": ORDER % ""})
    invoice = '{"type": "record", "name": "Invoice", "doc": "d", "fields": [{"name": "order", "type": "Order"}%s]}'

    def submit(text: str | None, action: str, outcome: str) -> None:
        if text is not None:
            dialog.get_by_label("Schema", exact=True).fill(text)
        dialog.get_by_role("button", name=action).click()
        expect(page.get_by_text(outcome)).to_be_visible()

    console.goto("#/schemas")
    page.get_by_role("button", name="Register schema").click()
    dialog.get_by_label("Subject", exact=True).fill(MARKUP)
    submit(invoice % "", "Check", "refuses this schema")
    dialog.get_by_role("button", name="Add reference").click()
    dialog.get_by_label("Name in the text").fill("Order")
    dialog.get_by_label("Its subject").fill("order")
    submit(None, "Check", "compatible at the level BACKWARD")
    assert api.get("/schemas/subjects")["total"] == 1
    submit(None, "Register", "Registered version 1")
    expect(page.get_by_role("heading", level=1)).to_have_text(MARKUP)
    expect(page.locator("pre .json-text", has_text="Invoice")).to_be_visible()
    page.get_by_role("button", name="New version").click()
    submit(None, "Register", "Version 1 has this schema already")
    submit(invoice % ', {"name": "due", "type": "long"}', "Register", "cannot read the data of version 1")
    console.check()
    console.screenshot("schemas-register")
    submit(invoice % NOTE, "Register", "Registered version 2")
    expect(page.get_by_role("link", name="order, version 1")).to_be_visible()

    def audited() -> list[str]:
        return [line for line in map(json.dumps, broker.audit()) if '"order"' in line and "ailurus-console" in line]

    assert "User:admin" in eventually(audited)[0]
    proposal = {"subject": "order", "format": "AVRO", "text": '"int"'}
    assert api.refused("POST", "/schemas/versions", proposal).status == 409
    assert api.refused("POST", "/schemas/versions", proposal | {"text": "{"}).status == 400
    assert api.post("/schemas/versions/preview", proposal | {"text": "{"})["problems"]
    reader = broker.api(broker.add_user("reader"))
    for path in ("/schemas/versions", "/schemas/versions/preview"):
        assert reader.refused("POST", path, proposal).status == 403


def test_a_read_only_console_only_checks_schemas(
    start_cluster: Callable[..., Cluster], open_console: Callable[..., Console]
) -> None:
    broker = start_cluster(settings={"registry.listener": "127.0.0.1:0", "console.mode": "read-only"})
    console, text = open_console(broker), 'syntax = "proto3"; message A { int32 a = 1; }'
    proposal = {"subject": "a", "format": "PROTOBUF", "text": text}
    assert broker.api().refused("POST", "/schemas/versions", proposal).code == "read_only"
    console.goto("#/schemas")
    console.page.get_by_role("button", name="Check a schema").click()
    console.dialog.get_by_label("Subject").fill("a")
    console.dialog.get_by_label("Format").select_option("PROTOBUF")
    console.dialog.get_by_label("Schema", exact=True).fill(text)
    console.dialog.get_by_role("button", name="Check").click()
    expect(console.dialog.get_by_role("status")).to_contain_text("The schema is valid")
    expect(console.dialog.get_by_role("button", name="Register")).to_have_count(0)
    assert broker.api().get("/schemas/subjects")["total"] == 0
