"""The fixtures of the suite `console`. `compat/run console` sets the variables CONSOLE_BIN and CONSOLE_AXE."""

import contextlib
import shutil
from collections.abc import Callable, Iterator

import pytest
from harness import TOKENS, Api, Cluster, Console, unique
from harness.browser import TIMEOUT_MS
from playwright.sync_api import Browser, expect, sync_playwright

expect.set_options(timeout=TIMEOUT_MS)

WITH_TOKENS = {
    "sasl.enabled.mechanisms": "SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
    "sasl.oauthbearer.jwks.endpoint.url": (TOKENS / "jwks.json").as_uri(),
    "sasl.oauthbearer.expected.audience": "kafka",
    "sasl.oauthbearer.expected.issuer": "idp",
}


@pytest.fixture(scope="session")
def cluster() -> Iterator[Cluster]:
    """Three brokers with SCRAM, bearer tokens, ACLs and the audit log, and the users `admin` and `nobody`."""
    with contextlib.closing(Cluster("shared", 3, WITH_TOKENS, secured=True)) as shared:
        shared.launch()
        shared.add_user("nobody")
        yield shared


@pytest.fixture(scope="session")
def dev() -> Iterator[Cluster]:
    """One broker that admits everyone."""
    with contextlib.closing(Cluster("dev", 1, {}, secured=False)) as shared:
        shared.launch()
        yield shared


@pytest.fixture
def start_cluster() -> Iterator[Callable[..., Cluster]]:
    """Starts brokers that only this test uses."""
    with contextlib.ExitStack() as stack:

        def start(brokers: int = 1, settings: dict[str, str] | None = None, secured: bool = False) -> Cluster:
            own = stack.enter_context(contextlib.closing(Cluster(unique("own"), brokers, settings or {}, secured)))
            own.launch()
            return own

        yield start


@pytest.fixture
def api(cluster: Cluster) -> Api:
    """The API of the shared cluster, with all rights."""
    return cluster.api("admin")


@pytest.fixture
def nobody(cluster: Cluster) -> Api:
    """The API of the shared cluster, without any right."""
    return cluster.api("nobody")


@pytest.fixture(scope="session")
def browser() -> Iterator[Browser]:
    with sync_playwright() as playwright:
        program = shutil.which("chromium-headless-shell")
        # Browsers treat a name over plain HTTP differently from the loopback address.
        names = "--host-resolver-rules=MAP *.example 127.0.0.1, MAP gateway 127.0.0.1"
        yield playwright.chromium.launch(executable_path=program, args=["--no-proxy-server", names])


@pytest.fixture
def open_console(browser: Browser) -> Iterator[Callable[..., Console]]:
    """Opens tabs that are signed in, unless `user` is None. An error in one of them fails the test."""
    opened: list[Console] = []

    def open_tab(
        cluster: Cluster, user: str | None = "admin", width: int = 1280, dark: bool = False, url: str | None = None
    ) -> Console:
        opened.append(Console(browser, url or cluster.urls[0], cluster.api(user).token if user else None, width, dark))
        return opened[-1]

    yield open_tab
    for console in opened:
        console.context.close()
    assert not [problem for console in opened for problem in console.problems]


@pytest.fixture
def console(cluster: Cluster, open_console: Callable[..., Console]) -> Console:
    """A tab of the shared cluster, signed in as `admin`."""
    return open_console(cluster)
