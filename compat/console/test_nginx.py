"""The console, the registry and the proxy behind nginx with its defaults, and below a prefix."""

import contextlib
import http.client
import json
import signal
import socket
import time
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

import pytest
import requests
from driver import brokers
from harness import Api, Cluster, Console, unique
from harness.nginx import nginx
from playwright.sync_api import expect

V2 = "application/vnd.kafka.v2+json"
#: More than the connections of each listener of these brokers.
BURST = 300
#: The first three are the defaults of nginx. The last two are the examples in the manual.
LOCATIONS = """
location /kafka/ { proxy_pass http://127.0.0.1:%(admin)d/; }
location /registry/ { proxy_pass http://127.0.0.1:%(registry)d/; }
location /proxy/ { proxy_pass http://127.0.0.1:%(proxy)d/; }
location /events/ {
  proxy_pass http://127.0.0.1:%(proxy)d/;
  proxy_set_header X-Forwarded-Host $http_host;
  proxy_set_header X-Forwarded-Proto $scheme;
  proxy_set_header X-Forwarded-Prefix /events;
}
location /exact/ {
  if ($request_uri ~ ^/exact(/.*)) { proxy_pass http://127.0.0.1:%(registry)d$1; }
}
"""
PATHS = {"admin": "/api/v1/topics", "registry": "/subjects", "proxy": "/topics"}
PREFIXES = {"admin": "/kafka", "registry": "/registry", "proxy": "/proxy"}
Open = Callable[..., Console]


class Site(NamedTuple):
    """A broker with the ports of its listeners, and the port of nginx."""

    broker: Cluster
    ports: dict[str, int]
    port: int

    def send(self, method: str, path: str, **more: Any) -> requests.Response:
        return Api("").http.request(method, f"http://127.0.0.1:{self.port}{path}", timeout=30, **more)


@contextlib.contextmanager
def start_site(settings: dict[str, str], port: int | None = None) -> Iterator[Site]:
    first = brokers.free_port(2)
    ports = {"registry": first, "proxy": first + 1}
    listeners = {f"{name}.listener": f"127.0.0.1:{number}" for name, number in ports.items()}
    small = {"memory.bytes": str(384 << 20)}
    with contextlib.closing(Cluster(unique("proxied"), 1, listeners | small | settings, secured=False)) as broker:
        broker.launch()
        ports["admin"] = broker.members[0].admin_port
        with nginx(LOCATIONS % ports, port) as outer:
            yield Site(broker, ports, outer)


@pytest.fixture(scope="module")
def site() -> Iterator[Site]:
    with start_site({"console.allowed.hosts": "kafka.example"}) as started:
        yield started


@pytest.mark.parametrize("host", ["127.0.0.1", "gateway", "kafka.example"])
def test_the_console_changes_and_follows_a_topic(site: Site, open_console: Open, host: str) -> None:
    console, topic = open_console(site.broker, user=None, url=f"http://{host}:{site.port}/kafka"), unique("behind")
    page = console.page
    page.goto(f"{console.url}/")
    page.get_by_role("link", name="/console/").click()
    console.goto("#/topics")
    page.get_by_role("button", name="Create topic").first.click()
    console.dialog.get_by_label("Name").fill(topic)
    console.dialog.get_by_role("button", name="Create").click()
    expect(page.get_by_role("heading", level=1)).to_have_text(topic)
    console.goto(f"#/topics/{topic}/records?start=live")
    expect(page.get_by_text("Live", exact=True)).to_be_visible()
    site.broker.produce(topic, ["through nginx"])
    expect(console.row("through nginx")).to_be_visible()
    page.close()


def test_a_name_that_was_pointed_at_nginx_changes_nothing(site: Site, open_console: Open) -> None:
    console = open_console(site.broker, user=None, url=f"http://rebound.example:{site.port}/kafka")
    topic = unique("rebound")
    console.goto("#/topics")
    console.page.get_by_role("button", name="Create topic").first.click()
    console.dialog.get_by_label("Name").fill(topic)
    console.dialog.get_by_role("button", name="Create").click()
    expect(console.dialog.get_by_role("alert")).to_contain_text("console.allowed.hosts")
    assert topic not in site.broker.admin.list_topics(timeout=30).topics
    console.page.close()


def test_a_page_of_another_site_changes_nothing(site: Site, open_console: Open) -> None:
    tab, topic = open_console(site.broker, user=None), site.broker.create_topic(unique("kept"))
    other = f"http://gateway:{site.port}/other"
    tab.page.route(other, lambda route: route.fulfill(content_type="text/html", body="<title>Other</title>"))
    tab.page.goto(other)
    target = f"http://kafka.example:{site.port}/kafka/api/v1/topics"
    script = """async (url) => (await Promise.allSettled([
      fetch(url, { method: "DELETE", headers: { "X-Requested-With": "ailurus-console" } })]))[0].status"""
    assert tab.page.evaluate(script, f"{target}/{topic}") == "rejected"
    assert topic in site.broker.admin.list_topics(timeout=30).topics
    # Without the question to the server, a browser drops the header.
    unasked = """(url) => fetch(url,
      { method: "POST", mode: "no-cors", headers: { "X-Requested-With": "ailurus-console" } }).catch(() => null)"""
    with tab.page.expect_request(target) as sent:
        tab.page.evaluate(unasked, target)
    assert "x-requested-with" not in sent.value.headers
    for name, path in PATHS.items():
        refused = site.send("POST", PREFIXES[name] + path, headers={"Origin": f"http://gateway:{site.port}"})
        assert refused.status_code == 403, name
    tab.problems[:] = [problem for problem in tab.problems if "CORS" not in problem]


def consume_through(site: Site, prefix: str) -> None:
    """Creates a consumer, and checks that it and the links of v3 are below `prefix` at nginx."""
    group, outer = unique("billing"), f"http://127.0.0.1:{site.port}{prefix}"
    created = site.send("POST", f"{prefix}/consumers/{group}", json={"name": "one"}, headers={"Content-Type": V2})
    assert created.json()["base_uri"] == f"{outer}/consumers/{group}/instances/one"
    assert Api("").http.delete(created.json()["base_uri"], timeout=30).status_code == 204
    clusters = site.send("GET", f"{prefix}/v3/clusters").json()
    assert clusters["metadata"]["self"] == f"{outer}/v3/clusters"
    assert clusters["data"][0]["metadata"]["self"].startswith(f"{outer}/v3/clusters/")


def test_links_follow_the_forwarded_headers(site: Site) -> None:
    consume_through(site, "/events")


def test_links_follow_the_setting_if_nginx_sends_nothing() -> None:
    port = brokers.free_port()
    settings = {
        "proxy.advertised.url": f"http://127.0.0.1:{port}/proxy/",
        "registry.advertised.url": "http://kafka.example/registry",
    }
    with start_site(settings, port) as site:
        consume_through(site, "/proxy")
        inner = f"http://127.0.0.1:{site.ports['registry']}/subjects"
        hosts = ["kafka.example", "other.example"]
        answers = [Api("").http.get(inner, headers={"Host": host}, timeout=30) for host in hosts]
        assert [answer.status_code for answer in answers] == [200, 401]


def test_the_registry_works_below_a_prefix(site: Site) -> None:
    for prefix, subject in [("/registry", "plain-value"), ("/exact", "google%2Ftype%2Fdate.proto")]:
        assert site.send("POST", f"{prefix}/subjects/{subject}/versions", json={"schema": '"int"'}).ok
        assert site.send("GET", f"{prefix}/subjects/{subject}/versions?deleted=true").json() == [1]


def connect_all(stack: contextlib.ExitStack, port: int, count: int, request: str) -> list[socket.socket]:
    connections = [stack.enter_context(socket.create_connection(("127.0.0.1", port), 30)) for _ in range(count)]
    for connection in connections:
        connection.sendall(request.encode())
    return connections


def status_of(connection: socket.socket) -> int:
    with contextlib.closing(http.client.HTTPResponse(connection)) as response:
        response.begin()
        response.read()
        return response.status


def test_events_arrive_at_once_and_outlast_a_burst(site: Site) -> None:
    topic = site.broker.create_topic(unique("events"))
    with site.send("GET", f"/proxy/topics/{topic}/events?format=string", stream=True) as response:
        events = (json.loads(line[5:]) for line in response.iter_lines(1) if line.startswith(b"data:"))
        for value in ("before", "after"):
            site.broker.produce(topic, [value])
            began = time.monotonic()
            # A stream also sends something every 15 s, which must not be what delivers the record.
            assert next(events)["value"] == value and time.monotonic() - began < 10
            with contextlib.ExitStack() as stack:
                burst = connect_all(stack, site.port, BURST, "GET /proxy/brokers HTTP/1.0\r\n\r\n")
                assert {status_of(connection) for connection in burst} == {200}


@pytest.mark.parametrize("listener", PATHS)
@pytest.mark.parametrize("is_direct", [False, True])
def test_each_request_of_a_burst_is_answered(site: Site, listener: str, is_direct: bool) -> None:
    port, prefix = (site.ports[listener], "") if is_direct else (site.port, PREFIXES[listener])
    child = site.broker.members[0].child
    assert child is not None
    with contextlib.ExitStack() as stack:
        # The requests arrive during a pause, so the result does not depend on the machine's speed.
        child.send_signal(signal.SIGSTOP)
        try:
            burst = connect_all(stack, port, BURST, f"GET {prefix}{PATHS[listener]} HTTP/1.1\r\nHost: a\r\n\r\n")
        finally:
            child.send_signal(signal.SIGCONT)
        statuses = []
        for connection in burst:
            statuses.append(status_of(connection))
            connection.close()
        assert set(statuses) == {200}


@pytest.mark.parametrize("listener", PATHS)
@pytest.mark.parametrize("is_head_whole", [False, True])
def test_slow_clients_block_no_other(site: Site, listener: str, is_head_whole: bool) -> None:
    path = {"admin": "/api/v1/topics", "registry": "/subjects/a/versions", "proxy": "/consumers/g"}[listener]
    head = f"POST {path} HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\nContent-Length: 9\r\n"
    with contextlib.ExitStack() as stack:
        connect_all(stack, site.ports[listener], BURST, head + ("\r\n{" if is_head_whole else ""))
        began = time.monotonic()
        assert site.send("GET", PREFIXES[listener] + PATHS[listener]).status_code == 200
        # The slow clients' own time limits are 18 s and more.
        assert time.monotonic() - began < 10


def test_a_refusal_arrives_although_the_body_is_unread(site: Site) -> None:
    for name, path in PATHS.items():
        refused = site.send("POST", PREFIXES[name] + path, data=b" " * 900_000, headers={"Origin": "http://other"})
        assert refused.status_code == 403, name


@pytest.mark.parametrize(
    "path",
    [
        *("/kafka/metrics", "/kafka/console/", "/kafka/api/v1/openapi.json", "/kafka/api/v1/topics/absent/settings"),
        *("/proxy/", "/proxy/topics", "/proxy/topics/absent/events", "/proxy/v3/clusters", "/proxy/consumers/g"),
        *("/proxy/consumers/g/instances/absent/records", "/proxy/consumers/g/instances/absent/subscription"),
        *("/registry/", "/registry/contexts", "/registry/schemas/ids/99", "/registry/subjects"),
        *(f"/registry/subjects/absent{rest}" for rest in ("", "/metadata", "/versions", "/versions/1")),
        *("/registry/subjects/absent/versions/1/schema", "/registry/compatibility/subjects/absent/versions/1"),
        *("/registry/config/absent", "/registry/mode/absent", "/registry/contexts/.a/subjects/absent"),
    ],
)
def test_allow_names_exactly_the_methods_of_a_path(site: Site, path: str) -> None:
    answers = {method: site.send(method, path) for method in ("GET", "HEAD", "POST", "PUT", "PATCH", "DELETE")}
    allowed = {method for method, answer in answers.items() if answer.status_code != 405}
    named = {answer.headers.get("Allow", "") for answer in answers.values() if answer.status_code == 405}
    assert [{method.strip() for method in each.split(",")} for each in named] == [allowed]
    # A poll takes records from its consumer, so it has no HEAD.
    if "GET" in allowed and not path.endswith("/records"):
        assert (answers["HEAD"].status_code, answers["HEAD"].content) == (answers["GET"].status_code, b"")
