"""What the HTTP server refuses, and the headers that it sends. All requests go to the suite's own brokers."""

import contextlib
import http.client
import json
import re
import urllib.parse
from collections.abc import Callable, Iterator

import pytest
import requests
from harness import TOKENS, Api, Cluster, Console, Refusal, eventually, unique

BODY_BYTES_MAX = 2 << 20
Start = Callable[..., Cluster]


def send(
    cluster: Cluster, method: str, path: str, headers: dict[str, str] | None = None, **more: object
) -> requests.Response:
    """Sends a request without a session to the first broker."""
    return Api(cluster.urls[0]).http.request(method, cluster.urls[0] + path, headers=headers, timeout=30, **more)


def operations(api: Api) -> Iterator[tuple[str, str]]:
    for path, methods in api.get("/openapi.json")["paths"].items():
        yield from ((method.upper(), re.sub(r"\{\w+\}", "0", path.removeprefix("/api/v1"))) for method in methods)


def test_a_session_says_who_the_user_is(cluster: Cluster, dev: Cluster) -> None:
    sessions = [cluster.api("admin", broker).get("/session") for broker in range(3)]
    assert [(each["principal"], each["anonymous"], each["read_only"], each["broker_id"]) for each in sessions] == [
        ("User:admin", False, False, broker) for broker in (1, 2, 3)
    ]
    assert dev.api().get("/session")["anonymous"] is True


def test_a_wrong_password_and_an_unknown_user_look_alike_and_are_audited(cluster: Cluster) -> None:
    user, stranger = cluster.add_user(unique("forgetful")), unique("stranger")
    cluster.api(user)
    known = cluster.audit()
    wrong, unknown = (
        send(cluster, "POST", "/api/v1/session", auth=(name, "wrong-guess")) for name in (user, stranger)
    )
    assert Refusal.of(wrong) == Refusal.of(unknown)
    assert Refusal.of(wrong)[:2] == (401, "unauthenticated")
    # With this challenge, browsers would show their own dialog and remember the password.
    assert "basic" not in wrong.headers.get("WWW-Authenticate", "").lower()

    def are_both_audited() -> bool:
        failed = [json.dumps(each) for each in cluster.audit() if each.get("outcome") == "failed" and each not in known]
        return {user in each for each in failed} == {True, False}

    eventually(are_both_audited)
    # The name of an unknown user may be a password that was typed into the wrong field.
    assert not re.search(f"wrong-guess|{stranger}", json.dumps(cluster.audit()))


@pytest.mark.parametrize(
    "authorization", ["Basic", "Basic !!!", "Basic YWRtaW4=", "Session", "Session 00", "Bearer x", "Other x"]
)
def test_broken_credentials_are_refused(cluster: Cluster, authorization: str) -> None:
    assert Refusal.of(send(cluster, "GET", "/api/v1/topics", {"Authorization": authorization})).status == 401


def test_no_setting_opens_the_console_of_a_secured_cluster(start_cluster: Start) -> None:
    broker = start_cluster(settings={"admin.anonymous.access": "all", "console.anonymous.access": "all"}, secured=True)
    assert send(broker, "GET", "/metrics").ok
    anonymous = Api(broker.urls[0])
    statuses = {operation: anonymous.request(*operation).status_code for operation in operations(broker.api())}
    assert len(statuses) > 20
    assert {operation: status for operation, status in statuses.items() if status != 401} == {}


def test_opening_the_metrics_does_not_open_the_console(start_cluster: Start) -> None:
    broker, remote = start_cluster(settings={"admin.anonymous.access": "all"}), {"X-Forwarded-For": "192.0.2.1"}
    assert send(broker, "GET", "/metrics", remote).ok and send(broker, "GET", "/api/v1/topics").ok
    assert Refusal.of(send(broker, "GET", "/api/v1/topics", remote)).status == 401


def test_anonymous_access_can_be_closed_and_a_host_allowed(start_cluster: Start) -> None:
    closed = start_cluster(settings={"console.anonymous.access": "none"})
    assert Refusal.of(send(closed, "GET", "/api/v1/topics")).status == 401
    named = start_cluster(settings={"console.allowed.hosts": "console.example"})
    assert send(named, "GET", "/api/v1/topics", {"Host": "console.example:8080"}).ok
    assert Refusal.of(send(named, "GET", "/api/v1/topics", {"Host": "other.console.example"})).status == 401


def test_the_console_can_be_turned_off(start_cluster: Start) -> None:
    broker = start_cluster(settings={"console.mode": "off"})
    paths = ["/console/", "/console/app/main.js", "/api/v1/session", "/api/v1/openapi.json", "/api/v1/topics"]
    assert [send(broker, "GET", path).status_code for path in paths] == [404] * len(paths)
    assert send(broker, "GET", "/metrics").ok


@pytest.mark.parametrize("host", ["rebound.example", "127.0.0.1.rebound.example", "localhost.rebound.example:9644"])
def test_a_foreign_host_name_gets_no_anonymous_access(dev: Cluster, host: str) -> None:
    refusal = Refusal.of(send(dev, "GET", "/api/v1/topics", {"Host": host}))
    assert (refusal.status, "console.allowed.hosts" in refusal.message) == (401, True), refusal


@pytest.mark.parametrize(
    "headers",
    [
        {"Origin": "http://other.example"},
        {"Origin": "null"},
        {"Origin": "http://127.0.0.1:1"},
        {"Sec-Fetch-Site": "cross-site"},
        {"Sec-Fetch-Site": "same-site"},
    ],
    ids=str,
)
def test_another_site_cannot_change_anything(dev: Cluster, headers: dict[str, str]) -> None:
    topic = dev.create_topic(unique("kept"))
    response = send(dev, "DELETE", f"/api/v1/topics/{topic}", headers)
    assert Refusal.of(response)[:2] == (403, "cross_site")
    assert "Access-Control-Allow-Origin" not in response.headers
    # This would give 404 if the first request had deleted the topic.
    assert send(dev, "DELETE", f"/api/v1/topics/{topic}", {"Origin": dev.urls[0]}).ok


def test_a_page_of_another_origin_cannot_use_the_api(
    cluster: Cluster, dev: Cluster, open_console: Callable[..., Console]
) -> None:
    tab, topic = open_console(dev), unique("forged")
    # A document of another broker, without the console's security policy.
    other = f"{cluster.urls[0]}/other"
    tab.page.route(other, lambda route: route.fulfill(content_type="text/html", body="<title>Other</title>"))
    tab.page.goto(other)
    script = """async ([url, body]) => {
      await Promise.allSettled([fetch(url, { method: "POST", mode: "no-cors", body })]);
      return (await Promise.allSettled([fetch(url)]))[0].status;
    }"""
    assert tab.page.evaluate(script, [f"{dev.urls[0]}/api/v1/topics", json.dumps({"name": topic})]) == "rejected"
    # A script cannot see why a request has failed. The answer to a form shows that the broker refuses the origin.
    submit = """(action) => document.body.appendChild(
      Object.assign(document.createElement("form"), { action, method: "POST" })).submit()"""
    with tab.page.expect_response(lambda response: response.request.is_navigation_request()) as answer:
        tab.page.evaluate(submit, f"{dev.urls[0]}/api/v1/topics")
    assert (answer.value.status, answer.value.json()["error"]["code"]) == (403, "cross_site")
    assert topic not in dev.admin.list_topics(timeout=30).topics
    tab.problems[:] = [problem for problem in tab.problems if "CORS" not in problem]


def test_headers(dev: Cluster) -> None:
    page, script, answer = (send(dev, "GET", path) for path in ("/console/", "/console/app/main.js", "/api/v1/session"))
    policy = page.headers["Content-Security-Policy"]
    for directive in [
        "default-src 'none'",
        "script-src 'self'",
        "frame-ancestors 'none'",
        "require-trusted-types-for 'script'",
    ]:
        assert directive in policy.split("; ")
    assert "unsafe" not in policy
    assert page.headers["X-Frame-Options"] == "DENY"
    assert script.headers["Content-Type"].startswith("text/javascript")
    assert answer.headers["Cache-Control"] == "no-store"
    for response in (page, script, answer):
        assert (response.headers["X-Content-Type-Options"], response.headers.get("Set-Cookie")) == ("nosniff", None)


@pytest.mark.parametrize(
    "path", ["/console/missing.js", "/console/..%2fCargo.toml", "/console/%2e%2e%2fsrc/lib.rs", "/api/v1/missing"]
)
def test_only_the_page_is_served(dev: Cluster, path: str) -> None:
    assert send(dev, "GET", path).status_code == 404


@pytest.mark.parametrize(
    ("content_type", "body", "status"),
    [
        ("text/plain", b'{"name": "plain"}', 400),
        ("application/json", b'{"name": ', 400),
        ("application/json", b'{"name": "\xff"}', 400),
        ("application/json", b"[" * 100_000, 400),
        ("application/json", b'{"name": "a", "unknown": 1}', 400),
    ],
    ids=["text", "cut", "not UTF-8", "deep", "unknown field"],
)
def test_a_bad_body_is_refused(dev: Cluster, content_type: str, body: bytes, status: int) -> None:
    assert Refusal.of(send(dev, "POST", "/api/v1/topics", {"Content-Type": content_type}, data=body)).status == status


@pytest.mark.parametrize("is_chunked", [False, True])
def test_an_oversized_body_is_refused(dev: Cluster, is_chunked: bool) -> None:
    body = b" " * (BODY_BYTES_MAX + 1)
    with contextlib.closing(
        http.client.HTTPConnection(urllib.parse.urlsplit(dev.urls[0]).netloc, timeout=30)
    ) as connection:
        # The broker may answer and close before it has got everything.
        with contextlib.suppress(ConnectionError):
            connection.request(
                "POST", "/api/v1/topics", iter([body]) if is_chunked else body, {"Content-Type": "application/json"}
            )
        response = connection.getresponse()
        assert (response.status, "error" in json.load(response)) == (413, True)
    assert dev.api().get("/session")


def test_a_token_is_refused_where_no_listener_accepts_tokens(dev: Cluster) -> None:
    api = Api(dev.urls[0])
    api.http.headers["Authorization"] = f"Bearer {(TOKENS / 'rs256.jwt').read_text().strip()}"
    assert api.refused("POST", "/session").status == 401
