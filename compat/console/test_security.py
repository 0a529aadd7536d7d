"""Users, roles, ACLs, quotas and the audit log: the API and the page."""

import json
from collections.abc import Callable
from typing import Any

from confluent_kafka import Producer  # type: ignore[import-not-found]
from confluent_kafka.admin import AdminClient  # type: ignore[import-not-found]
from harness import MARKUP, Api, Cluster, Console, eventually, unique
from playwright.sync_api import expect


def acl(principal: str, name: str, **fields: str) -> dict[str, str]:
    usual = {"permission": "allow", "operation": "Read", "resource_type": "Topic", "pattern": "literal", "host": "*"}
    return usual | {"principal": principal, "name": name} | fields


def signs_in(cluster: Cluster, user: str, password: str, mechanism: str) -> bool:
    """Returns whether a Kafka client can authenticate with this password."""
    errors: list[Any] = []
    login = {"sasl.username": user, "sasl.password": password, "sasl.mechanism": mechanism}
    client = AdminClient(cluster.client_config() | login | {"error_cb": errors.append})
    described = client.describe_cluster(request_timeout=10)
    while not (described.done() or errors):
        client.poll(0.01)
    return not errors and described.exception() is None


def test_a_password_is_set_for_both_mechanisms_and_never_shown(cluster: Cluster, api: Api) -> None:
    name, first, second = unique("ana/ü"), unique("first pässword"), unique("second")
    api.post("/security/users", {"name": name, "password": first})
    assert api.refused("POST", "/security/users", {"name": name, "password": second}).status == 409
    credentials = [{"mechanism": f"SCRAM-SHA-{bits}", "iterations": 4096} for bits in (256, 512)]
    assert api.get("/security/users", search=name)["users"] == [{"name": name, "credentials": credentials, "roles": []}]
    eventually(lambda: signs_in(cluster, name, first, "SCRAM-SHA-256"))

    api.put("/security/users/password", {"name": name, "password": second})
    eventually(lambda: signs_in(cluster, name, second, "SCRAM-SHA-512"))
    eventually(lambda: not signs_in(cluster, name, first, "SCRAM-SHA-256"))

    api.delete("/security/users", name=name)
    assert api.refused("DELETE", "/security/users", name=name).status == 404
    assert api.refused("PUT", "/security/users/password", {"name": name, "password": first}).status == 404

    def changes() -> list[dict[str, Any]]:
        done = [event for event in cluster.audit() if event.get("resource") == name and event["outcome"] == "succeeded"]
        return done if len(done) == 3 else []

    recorded = eventually(changes)
    assert {event["principal"] for event in recorded} == {"User:admin"}
    written = json.dumps(cluster.audit(), ensure_ascii=False)
    written += "".join(member.log.read_text() for member in cluster.members)
    assert first not in written and second not in written


BAD_REQUESTS: list[tuple[str, str, Any, dict[str, Any], str]] = [
    ("POST", "users", {"name": "a", "password": 739184}, {}, "a password is a string"),
    ("POST", "users", {"name": "a", "password": "739184" * 200}, {}, "1024 bytes"),
    ("POST", "users", {"name": "a\n", "password": "739184"}, {}, "control characters"),
    ("POST", "users", {"name": "a" * 100_000, "password": "739184"}, {}, "max.name.bytes"),
    ("POST", "users", {"name": "User:a", "password": "739184"}, {}, "without `User:`"),
    ("POST", "roles/members", {"role": "a,b", "members": ["User:a"]}, {}, "must not contain"),
    ("POST", "roles/members", {"role": "a", "members": ["a"]}, {}, "like User:alice"),
    ("POST", "roles/members", {"role": "a", "members": ["User:a"] * 1001}, {}, "1 to 1000"),
    ("POST", "acls", {"acls": [acl("User:a", "t")] * 251}, {}, "1 to 250"),
    ("POST", "acls", {"acls": [acl("a", "t")]}, {}, "type and a name"),
    ("POST", "acls", {"acls": [acl("User:a", "t", host="broker")]}, {}, "IP address"),
    ("POST", "acls", {"acls": [acl("User:a", "t*", pattern="prefixed")]}, {}, "without *"),
    ("POST", "acls", {"acls": [acl("User:a", "g", resource_type="Group", operation="Write")]}, {}, "not Write"),
    ("GET", "access", None, {"principal": "User:a", "operation": "Read", "resource_type": "Topic"}, "name the"),
    ("GET", "access", None, {"principal": "User:a", "operation": "All", "resource_type": "Cluster"}, "not All"),
    ("PUT", "quotas", {"entity": {"user": "a"}, "limits": {}}, {}, "at least one"),
    ("PUT", "quotas", {"entity": {"user": "a"}, "limits": {"producer_byte_rate": -1}}, {}, "producer_byte_rate"),
    ("PUT", "quotas", {"entity": {"ip": "::1"}, "limits": {"producer_byte_rate": 1}}, {}, "connection_creation_rate"),
    ("DELETE", "quotas", None, {"user": "a", "default_user": "true"}, "more than once"),
    ("DELETE", "quotas", None, {}, "empty"),
]


def test_bad_input_is_refused_with_its_reason(api: Api) -> None:
    for method, path, body, query, reason in BAD_REQUESTS:
        refusal = api.refused(method, f"/security/{path}", body, **query)
        assert (refusal.status, reason in refusal.message) == (400, True), (path, reason, refusal)
        assert "739184" not in refusal.message


def test_a_user_without_rights_reads_and_changes_nothing(nobody: Api) -> None:
    requests: list[tuple[str, str, Any, dict[str, Any]]] = [
        *(("GET", path, None, {}) for path in ("users", "roles", "acls", "quotas", "throttling")),
        ("GET", "access", None, {"principal": "User:admin", "operation": "Alter", "resource_type": "Cluster"}),
        ("POST", "users", {"name": unique("new"), "password": "secret"}, {}),
        ("PUT", "users/password", {"name": "nobody", "password": "secret"}, {}),
        ("DELETE", "users", None, {"name": "nobody"}),
        ("POST", "roles/members", {"role": "any", "members": ["User:nobody"]}, {}),
        ("DELETE", "roles/members", None, {"role": "any", "member": "User:nobody"}),
        ("DELETE", "roles", None, {"role": "any"}),
        ("POST", "acls", {"acls": [acl("User:nobody", "any")]}, {}),
        ("DELETE", "acls", None, acl("User:nobody", "any")),
        ("PUT", "quotas", {"entity": {"user": "any"}, "limits": {"producer_byte_rate": 1}}, {}),
        ("DELETE", "quotas", None, {"user": "any"}),
    ]
    for method, path, body, query in requests:
        assert nobody.refused(method, f"/security/{path}", body, **query).status == 403, (method, path)


def test_the_right_to_describe_does_not_allow_changes(cluster: Cluster) -> None:
    name = cluster.add_user(unique("reader"))
    cluster.allow(name, "cluster", "kafka-cluster", "describe")
    reader = cluster.api(name)
    assert eventually(lambda: reader.get("/security/users", search=name))["total"] == 1
    assert reader.refused("POST", "/security/users", {"name": unique("new"), "password": "secret"}).status == 403
    assert reader.refused("PUT", "/security/users/password", {"name": name, "password": "secret"}).status == 403
    assert reader.refused("DELETE", "/security/users", name=name).status == 403


def test_the_check_names_the_acl_that_decides(api: Api) -> None:
    user, role, prefix = f"User:{unique('bo')}", unique("team"), unique("logs")
    allowing = acl(f"Role:{role}", prefix, pattern="prefixed")
    denying = acl(user, f"{prefix}-eu", permission="deny", host="10.0.0.0/8")
    assert api.refused("POST", "/security/acls", {"acls": [allowing, denying | {"name": ""}]}).status == 400
    assert api.get("/security/acls", search=prefix)["total"] == 0
    api.post("/security/acls", {"acls": [allowing, denying]})
    api.post("/security/roles/members", {"role": role, "members": [user, "User:other"]})
    assert api.get("/security/acls", search=prefix, offset=1) == {"total": 2, "acls": [denying]}
    assert api.get("/security/acls", principal=user, resource_type="Group")["total"] == 0
    assert api.get("/security/roles", search=user)["roles"] == [{"name": role, "member_count": 2, "members": [user]}]

    def check(**more: str) -> tuple[bool, Any]:
        question = {"principal": user, "operation": "Read", "resource_type": "Topic", "name": f"{prefix}-eu"}
        answer = api.get("/security/access", **(question | more))
        return answer["allowed"], answer["acl"]

    assert check() == (True, allowing)
    assert check(host="10.1.2.3") == (False, denying)
    assert check(operation="Write") == (False, None)
    api.delete("/security/acls", None, **denying)
    assert api.refused("DELETE", "/security/acls", None, **denying).status == 404
    assert check(host="10.1.2.3") == (True, allowing)
    api.delete("/security/roles/members", role=role, member=user)
    assert api.refused("DELETE", "/security/roles/members", role=role, member=user).status == 404
    assert check() == (False, None)


def test_users_and_roles_in_the_browser(api: Api, console: Console) -> None:
    page, dialog, name, role = console.page, console.dialog, unique("cy") + MARKUP, unique("<b>team")
    console.goto("#/security?q=cy")
    page.get_by_role("button", name="Create user").click()
    dialog.get_by_label("Name").fill(name)
    dialog.get_by_label("Password", exact=True).fill("one")
    dialog.get_by_label("Repeat the password").fill("two")
    dialog.get_by_role("button", name="Create user").click()
    expect(dialog.get_by_role("alert")).to_contain_text("The passwords differ")
    dialog.get_by_label("Repeat the password").fill("one")
    page.keyboard.press("Enter")
    console.row(name).get_by_role("button", name="Change password").click()
    for label in ("Password", "Repeat the password"):
        dialog.get_by_label(label, exact=True).fill("three")
    page.keyboard.press("Enter")
    console.toast("Changed the password")
    console.check()

    console.goto("#/security/roles?q=<b>")
    page.get_by_role("button", name="Create role").click()
    dialog.get_by_label("Name").fill(role)
    dialog.get_by_label("Members").fill(f"User:{name}\n\n")
    dialog.get_by_role("button", name="Create role").click()
    console.row(role).get_by_role("button", name="Add members").click()
    dialog.get_by_label("Members").fill("dee")
    dialog.get_by_role("button", name="Add members").click()
    console.row(role).get_by_role("button", name="Remove User:dee").click()
    dialog.get_by_role("button", name="Remove member").click()
    expect(console.row(role)).not_to_contain_text("User:dee")
    assert api.get("/security/users", search=name)["users"][0]["roles"] == [role]
    console.check()
    console.row(role).get_by_role("button", name="Delete").click()
    dialog.get_by_role("button", name="Delete role").click()
    expect(console.row(role)).to_have_count(0)

    console.goto("#/security/users?q=cy")
    console.row(name).get_by_role("button", name="Delete").click()
    dialog.get_by_role("button", name="Delete user").click()
    expect(console.row(name)).to_have_count(0)


def test_acls_and_the_check_in_the_browser(api: Api, console: Console) -> None:
    page, dialog, user, prefix = console.page, console.dialog, unique("eve"), unique("logs")
    console.goto(f"#/security/acls?principal=User:{user}")
    page.get_by_role("button", name="Create ACLs").click()
    dialog.get_by_label("Purpose").select_option("Consume")
    dialog.get_by_label("Topic").fill(f"{prefix}*")
    dialog.get_by_label("Group").fill("<img src=x>")
    expect(dialog.get_by_role("table")).to_contain_text(f"Topics that begin with {prefix}")
    console.check()
    dialog.get_by_role("button", name="Create ACLs").click()
    console.toast("Created 2 ACLs")
    page.get_by_role("button", name="Create ACLs").click()
    dialog.get_by_label("Purpose").select_option("Chosen operations")
    dialog.get_by_label("Resource", exact=True).select_option("Cluster")
    dialog.get_by_label("Describe", exact=True).check()
    dialog.get_by_role("button", name="Create ACLs").click()
    console.row("Group <img src=x>").get_by_role("button", name="Delete").click()
    dialog.get_by_role("button", name="Delete ACL").click()
    console.toast("Deleted the ACL")
    assert api.get("/security/acls", principal=f"User:{user}")["acls"] == [
        acl(f"User:{user}", prefix, pattern="prefixed"),
        acl(f"User:{user}", "kafka-cluster", resource_type="Cluster", operation="Describe"),
    ]

    console.goto(f"#/security/access?principal={user}&operation=Read&name={prefix}-eu")
    expect(page.get_by_role("heading", name=f"User:{user} may Read")).to_be_visible()
    expect(page.get_by_role("table", name="The ACL that decides")).to_contain_text(prefix)
    console.check()
    page.get_by_label("Operation").select_option("Write")
    page.get_by_role("button", name="Check").click()
    expect(page.get_by_role("heading", name=f"User:{user} may not Write")).to_be_visible()


def test_a_quota_throttles_its_client(cluster: Cluster, api: Api, console: Console) -> None:
    page, dialog, client, topic = console.page, console.dialog, unique("<i>backfill"), unique("bulk")
    cluster.create_topic(topic)
    console.goto("#/security/quotas?q=backfill")
    page.get_by_role("button", name="Set quota").click()
    dialog.get_by_label("Applies to").select_option("A client id")
    dialog.get_by_label("Client id", exact=True).fill(client)
    dialog.get_by_label("Consume").fill("1.5")
    dialog.get_by_role("button", name="Save quotas").click()
    row = console.row(f"Client id {client}")
    expect(row).to_contain_text("1.5 MiB/s")
    row.get_by_role("button", name="Edit").click()
    dialog.get_by_label("Consume").fill("")
    dialog.get_by_label("Produce").fill("0.01")
    dialog.get_by_role("button", name="Save quotas").click()
    expect(row).not_to_contain_text("1.5 MiB/s")
    [stored] = api.get("/security/quotas", search=client)["quotas"]
    assert {key: value for key, value in stored["limits"].items() if value} == {"producer_byte_rate": 10486}

    producer = Producer(cluster.client_config() | {"client.id": client})

    def throttled() -> list[dict[str, Any]]:
        producer.produce(topic, bytes(150_000))
        producer.flush(0.2)
        clients: list[dict[str, Any]] = api.get("/security/throttling", search=client)["clients"]
        return clients

    entry = eventually(throttled)[0]
    assert (entry["quota"], entry["rule"], entry["limit"]) == ("producer_byte_rate", f"client-id={client}", 10486)
    page.reload()
    expect(page.get_by_role("table", name="Throttled clients")).to_contain_text(client)
    console.check()
    row.get_by_role("button", name="Remove").click()
    dialog.get_by_role("button", name="Remove quotas").click()
    expect(row).to_have_count(0)
    assert api.refused("DELETE", "/security/quotas", client_id=client).status == 404
    producer.flush(10)


def test_editing_a_quota_keeps_the_limits_that_were_set_meanwhile(api: Api, console: Console) -> None:
    client, dialog = unique("shared"), console.dialog

    def limits() -> dict[str, float]:
        quotas = api.get("/security/quotas", search=client)["quotas"]
        stored = [each["limits"] for each in quotas if each["entity"]["user"] is None]
        assert len(stored) == 1, quotas
        return {key: value for key, value in stored[0].items() if value}

    def store(**values: float) -> None:
        api.put("/security/quotas", {"entity": {"client_id": client}, "limits": values})
        eventually(lambda: limits() == values)

    # The search for the client id also finds this entity.
    api.put("/security/quotas", {"entity": {"user": "a", "client_id": client}, "limits": {"request_percentage": 7}})
    store(producer_byte_rate=1 << 20, consumer_byte_rate=1 << 20, controller_mutation_rate=5)
    console.goto(f"#/security/quotas?q={client}")
    console.page.locator("tbody tr", has_not_text="User a").get_by_role("button", name="Edit").click()
    store(producer_byte_rate=1 << 20, consumer_byte_rate=3 << 20, request_percentage=50)
    dialog.get_by_label("Produce").fill("2")
    dialog.get_by_role("button", name="Save quotas").click()
    console.toast("Saved the quotas")
    merged = {"producer_byte_rate": 2 << 20, "consumer_byte_rate": 3 << 20, "request_percentage": 50}
    eventually(lambda: limits() == merged)


def test_the_audit_log_is_filtered_and_paged(cluster: Cluster, api: Api, console: Console) -> None:
    page, role = console.page, unique('<u>"a\\b"')
    api.post("/security/roles/members", {"role": role, "members": [f"User:m{number}" for number in range(30)]})
    eventually(lambda: sum(event.get("resource") == role for event in cluster.audit()) == 60)
    console.goto("#/security/audit?kind=changes&who=admin")
    page.get_by_label("Resource").fill(role)
    page.get_by_label("Any text").fill(role)
    page.get_by_role("button", name="Search").click()
    rows = page.get_by_role("row").filter(has_text=f"AddMember: Role {role}")
    expect(rows).to_have_count(50)
    page.get_by_role("button", name="Show older events").click()
    expect(rows).to_have_count(60)
    rows.first.get_by_role("button", name="Details").click()
    expect(console.dialog).to_contain_text('"operation": "AddMember"')
    page.keyboard.press("Escape")
    page.get_by_label("Any text").fill("User:m7")
    page.keyboard.press("Enter")
    expect(rows).to_have_count(2)
    console.check()
    page.get_by_label("Show").select_option("Refusals and failures")
    expect(page.get_by_text("No events match")).to_be_visible()


def test_the_audit_log_keeps_a_usual_name_on_one_line(console: Console) -> None:
    console.goto("#/security/audit")
    lines = """async () => {
      const { plainTable } = await import("/console/kit/index.js");
      const { EVENT_COLUMNS: columns } = await import("/console/pages/security/events.js");
      const rows = [{ principal: "User:ANONYMOUS", reason: "a long reason ".repeat(20) }];
      const table = plainTable({ label: "Events", columns, rows });
      document.querySelector("main").append(table);
      const range = new Range();
      range.selectNodeContents(table.querySelector("strong"));
      return range.getClientRects().length;
    }"""
    assert console.page.evaluate(lines) == 1


def test_each_tab_tells_a_user_without_rights_why(cluster: Cluster, open_console: Callable[..., Console]) -> None:
    console = open_console(cluster, user="nobody")
    reasons = dict.fromkeys(("users", "roles", "acls", "access?principal=a&operation=Read&name=t"), "right Describe on")
    for tab, reason in (reasons | {"quotas": "right DescribeConfigs on", "audit": "__audit_log"}).items():
        console.goto(f"#/security/{tab}")
        expect(console.page.get_by_role("main")).to_contain_text(reason)


def test_features_that_are_off_say_how_to_turn_them_on(dev: Cluster, open_console: Callable[..., Console]) -> None:
    assert dev.api().get("/security") == {"authorizer": "off", "audit_enabled": False}
    refusal = dev.api().refused("GET", "/security/acls")
    assert (refusal.status, "authorizer.class.name" in refusal.message) == (409, True)
    console = open_console(dev)
    for tab, setting in (("roles", "super.users="), ("acls", "authorizer.class.name="), ("audit", "audit.enable=true")):
        console.goto(f"#/security/{tab}")
        expect(console.page.get_by_role("main")).to_contain_text(setting)
    console.check()


def test_observed_acls_are_shown_as_such(
    start_cluster: Callable[..., Cluster], open_console: Callable[..., Console]
) -> None:
    console = open_console(start_cluster(settings={"authorizer.mode": "observe"}, secured=True))
    console.goto("#/security/access?principal=a&operation=Alter&resource_type=Cluster")
    for text in ("authorizer.mode=enforce", "User:a may not Alter", "still carried out"):
        expect(console.page.get_by_role("main")).to_contain_text(text)
