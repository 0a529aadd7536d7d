"""The frame in the browser: signing in and out, navigation, themes, read-only mode, and a lost broker."""

import re
from collections.abc import Callable

import pytest
from harness import TOKENS, Api, Cluster, Console, Refusal, unique
from playwright.sync_api import Locator, expect

AREAS = ["Overview", "Cores", "Requests", "Topics", "Schemas", "Tables", "Groups", "Transactions", "Mirrors", "Security"]
Open = Callable[..., Console]
Start = Callable[..., Cluster]


def sign_in(console: Console, user: str, password: str) -> None:
    console.page.get_by_label("User name").fill(user)
    console.page.locator("input[name=password]").fill(password)
    console.page.keyboard.press("Enter")


def title(console: Console) -> Locator:
    return console.page.get_by_role("heading", level=1)


def area(console: Console, name: str) -> Locator:
    return console.page.get_by_role("navigation", name="Main").get_by_role("link", name=name)


def test_signing_in_keeps_the_address_and_signing_out_ends_the_session(cluster: Cluster, open_console: Open) -> None:
    console = open_console(cluster, user=None)
    page = console.page
    console.goto("#/topics?q=orders")
    expect(page.get_by_label("User name")).to_be_focused()
    console.check()
    console.screenshot("sign-in")

    sign_in(console, "admin", "wrong")
    expect(page.locator("form").get_by_role("alert")).to_contain_text(re.compile("password", re.IGNORECASE))
    assert page.evaluate("localStorage.length") == 0

    sign_in(console, "admin", cluster.password("admin"))
    expect(title(console)).to_have_text("Topics")
    assert page.url.endswith("#/topics?q=orders")
    stored = page.evaluate("({ ...localStorage })")
    assert (list(stored), console.context.cookies()) == (["ailurus.session"], [])

    other_tab = console.context.new_page()
    other_tab.goto(page.url)
    expect(other_tab.get_by_role("heading", level=1)).to_have_text("Topics")
    page.get_by_role("button", name="Sign out").click()
    expect(title(console)).to_have_text("Sign in to Ailurus")
    expect(other_tab.get_by_role("heading", level=1)).to_have_text("Sign in to Ailurus")
    headers = {"Authorization": f"Session {stored['ailurus.session']}"}
    assert Refusal.of(Api(console.url).http.get(f"{console.url}/api/v1/topics", headers=headers)).status == 401


def test_a_name_beyond_ascii_signs_in_and_stays_text(cluster: Cluster, open_console: Open) -> None:
    user = cluster.add_user(unique("<b>Zoë 熊猫"))
    cluster.api(user)
    console = open_console(cluster, user=None)
    console.goto("#/topics")
    sign_in(console, user, cluster.password(user))
    expect(console.page.locator(".account-name")).to_have_text(user)


def test_a_token_signs_in_with_the_rights_of_its_subject(cluster: Cluster, open_console: Open) -> None:
    token, allowed = (TOKENS / "rs256.jwt").read_text().strip(), unique("allowed")
    cluster.allow("alice", "topic", allowed, "describe")
    for topic in (allowed, unique("hidden")):
        cluster.create_topic(topic)
    console = open_console(cluster, user=None)
    page = console.page
    console.goto("#/topics")
    page.get_by_role("radio", name="Token").check()
    # A pasted token often has spaces around it.
    page.get_by_label("Access token").fill(f" {token} ")
    page.keyboard.press("Enter")
    expect(page.locator(".account-name")).to_have_text("alice")
    stored = page.evaluate("({ ...localStorage, ...sessionStorage })")
    assert list(stored) == ["ailurus.session"] and token not in stored["ailurus.session"]
    expect(console.row(allowed)).to_be_visible()
    expect(console.row("hidden")).to_have_count(0)


@pytest.mark.parametrize(("token", "problem"), [("not a token", "no spaces"), ("abc.def.ghi", "token is wrong")])
def test_a_bad_token_is_refused_in_the_form(cluster: Cluster, open_console: Open, token: str, problem: str) -> None:
    console = open_console(cluster, user=None)
    console.goto("#/")
    console.page.get_by_role("radio", name="Token").check()
    console.page.get_by_label("Access token").fill(token)
    console.page.keyboard.press("Enter")
    expect(console.page.locator("form .notice")).to_contain_text(problem)
    assert console.page.evaluate("localStorage.length") == 0


def test_navigation_with_the_keyboard_and_the_history(dev: Cluster, open_console: Open) -> None:
    console = open_console(dev)
    page = console.page
    page.goto(f"{console.url}/console")
    console.settle()
    assert page.url.endswith("/console/#/overview")
    page.keyboard.press("Tab")
    expect(page.get_by_role("button", name="Skip to the content")).to_be_focused()
    page.keyboard.press("Enter")
    expect(page.get_by_role("main")).to_be_focused()

    area(console, "Topics").press("Enter")
    expect(title(console)).to_be_focused()
    expect(page).to_have_title("Topics · Ailurus")
    page.keyboard.press("/")
    expect(page.get_by_role("searchbox")).to_be_focused()
    page.go_back()
    expect(area(console, "Overview")).to_have_attribute("aria-current", "page")

    for address in ["#/nowhere", "#/..%2Fkit", "#/%E0%A4%A"]:
        console.goto(address)
        expect(title(console)).to_have_text("Not found")


def test_each_area_opens_in_the_dark_theme(dev: Cluster, open_console: Open) -> None:
    console = open_console(dev)
    console.goto("#/overview")
    background = "getComputedStyle(document.body).backgroundColor"
    light = console.page.evaluate(background)
    console.page.get_by_role("button", name="Switch between light and dark").click()
    console.page.reload()
    console.settle()
    assert console.page.evaluate(background) != light
    for name in AREAS:
        console.goto(f"#/{name.lower()}")
        expect(area(console, name)).to_have_attribute("aria-current", "page")
        expect(console.page.locator(".failure")).to_have_count(0)
        console.check()
        console.screenshot(f"empty-{name.lower()}")


def test_a_user_without_rights_can_open_each_area(cluster: Cluster, open_console: Open) -> None:
    console = open_console(cluster, "nobody")
    for name in AREAS:
        console.goto(f"#/{name.lower()}")
        expect(console.page.locator("main > .page")).not_to_be_empty()
        expect(console.page.get_by_text("This could not be loaded")).to_have_count(0)
        console.screenshot(f"nobody-{name.lower()}")


def test_read_only_mode_offers_and_allows_no_change(start_cluster: Start, open_console: Open) -> None:
    broker = start_cluster(settings={"console.mode": "read-only"}, secured=True)
    broker.create_topic("kept")
    api = broker.api()
    for path, operations in api.get("/openapi.json")["paths"].items():
        path = re.sub(r"\{\w+\}", "0", path.removeprefix("/api/v1").replace("{name}", "kept"))
        for method in set(operations) - {"get"}:
            if not path.endswith(("/session", "/search", "/preview")):
                refusal = api.refused(method.upper(), path, {})
                assert (refusal.status, "read-only" in refusal.message) == (403, True), (method, path, refusal)

    console = open_console(broker)
    console.goto("#/topics")
    expect(console.row("kept")).to_be_visible()
    expect(console.page.get_by_text("Read-only", exact=True)).to_be_visible()
    changes = re.compile(r"^(Create|Delete|Add|Edit|Produce|Remove|Reset|Move|Change|Set)\b")
    for address in ["#/topics", "#/topics/kept", "#/topics/kept/records", "#/topics/kept?tab=settings", "#/security"]:
        console.goto(address)
        expect(console.page.get_by_role("button", name=changes)).to_have_count(0)


def test_the_page_recovers_when_its_broker_returns(start_cluster: Start, open_console: Open) -> None:
    broker = start_cluster()
    broker.create_topic("before")
    console = open_console(broker)
    banner = console.page.locator(".banner")
    console.goto("#/topics")
    expect(console.row("before")).to_be_visible()

    broker.kill(0)
    expect(banner).to_contain_text("The broker does not answer.")
    expect(console.row("before")).to_be_visible()
    console.check()
    console.screenshot("unreachable")
    # The module of this page has not been loaded yet.
    console.goto("#/groups")

    broker.start(0)
    expect(banner).to_be_empty()
    expect(console.page.get_by_role("searchbox")).to_be_visible()
    expect(title(console)).to_have_text("Groups")


def test_a_session_that_the_broker_has_forgotten_asks_to_sign_in(cluster: Cluster, open_console: Open) -> None:
    console = open_console(cluster, user=None)
    console.goto("#/topics")
    sign_in(console, "admin", cluster.password("admin"))
    expect(title(console)).to_have_text("Topics")
    headers = {"Authorization": f"Session {console.page.evaluate('Object.values(localStorage)[0]')}"}
    assert Api(console.url).http.delete(f"{console.url}/api/v1/session", headers=headers).ok
    console.goto("#/groups")
    expect(console.page.get_by_text("Your session has ended.")).to_be_visible()
    sign_in(console, "admin", cluster.password("admin"))
    expect(title(console)).to_have_text("Groups")
