"""Fixtures for pytest that start brokers.

pytest loads this module for every run. No hook runs for a test until a fixture has started brokers.
"""

import contextlib
import typing
from collections.abc import Generator, Iterator

import pytest

from . import Cluster, Settings, StartError, start

#: The size of the clusters of `ailurus_cluster` and `ailurus_session_cluster`.
CLUSTER_SIZE = 3
#: The report of a failed test has at most this many lines of each log.
LOG_LINES_MAX = 200
#: The fixtures whose brokers outlive a test.
SHARED = {"ailurus_session_broker", "ailurus_session_cluster"}
#: The name under which `_Reporter` is registered.
REPORTER = "ailurus-reporter"


def pytest_configure(config: pytest.Config) -> None:
    about = "options of the fixtures ailurus_broker and ailurus_cluster, as in ailurus.start()"
    config.addinivalue_line("markers", f"ailurus(brokers=N, settings=DICT, log_filter=TEXT, timeout=SECONDS): {about}")


@pytest.fixture(scope="session")
def ailurus_settings() -> Settings:
    """Settings of all brokers. Override this fixture in conftest.py, with the scope "session"."""
    return {}


@pytest.fixture
def ailurus_broker(request: pytest.FixtureRequest, ailurus_settings: Settings) -> Iterator[Cluster]:
    """A new broker for this test. `@pytest.mark.ailurus(settings={...})` configures it."""
    yield from _running(request, _marked_options(request, ailurus_settings) | {"brokers": 1})


@pytest.fixture
def ailurus_cluster(request: pytest.FixtureRequest, ailurus_settings: Settings) -> Iterator[Cluster]:
    """Three new brokers for this test. `@pytest.mark.ailurus(brokers=5, settings={...})` configures them."""
    yield from _running(request, {"brokers": CLUSTER_SIZE} | _marked_options(request, ailurus_settings))


@pytest.fixture(scope="session")
def ailurus_session_broker(request: pytest.FixtureRequest, ailurus_settings: Settings) -> Iterator[Cluster]:
    """A broker that all tests of this process share."""
    yield from _running(request, {"settings": ailurus_settings})


@pytest.fixture(scope="session")
def ailurus_session_cluster(request: pytest.FixtureRequest, ailurus_settings: Settings) -> Iterator[Cluster]:
    """Three brokers that all tests of this process share."""
    yield from _running(request, {"brokers": CLUSTER_SIZE, "settings": ailurus_settings})


def _marked_options(request: pytest.FixtureRequest, settings: Settings) -> dict[str, typing.Any]:
    """Returns the arguments of `start` from the marks of a test. A closer mark wins."""
    options: dict[str, typing.Any] = {}
    for mark in reversed(list(request.node.iter_markers("ailurus"))):
        if mark.args:
            pytest.fail("the mark `ailurus` takes only keywords, as in ailurus(settings={...})", pytrace=False)
        options |= mark.kwargs
        settings = {**settings, **mark.kwargs.get("settings", {})}
    return options | {"settings": settings}


def _running(request: pytest.FixtureRequest, options: dict[str, typing.Any]) -> Iterator[Cluster]:
    """Runs brokers for the duration of a fixture."""
    try:
        cluster = start(**options)
    except StartError as error:
        # The log explains the failure, and a traceback would only hide it.
        raise pytest.fail.Exception(str(error), pytrace=False) from None
    plugins = request.config.pluginmanager
    reporter = plugins.get_plugin(REPORTER)
    if not isinstance(reporter, _Reporter):
        reporter = _Reporter()
        plugins.register(reporter, REPORTER)
    with cluster, reporter.watching(str(request.fixturename), cluster):
        yield cluster


class _Reporter:
    """The hooks for tests with brokers. They add the brokers' logs to the report of a failure."""

    def __init__(self) -> None:
        #: The running clusters, by the name of their fixture.
        self._clusters: dict[str, Cluster] = {}

    @contextlib.contextmanager
    def watching(self, fixture: str, cluster: Cluster) -> Iterator[None]:
        self._clusters[fixture] = cluster
        try:
            yield
        finally:
            del self._clusters[fixture]

    def _used_by(self, item: pytest.Item) -> dict[str, Cluster]:
        unused = SHARED.difference(getattr(item, "fixturenames", ()))
        return {name: cluster for name, cluster in self._clusters.items() if name not in unused}

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_call(self, item: pytest.Item) -> None:
        """Fails a test whose mark would have no effect, because its brokers are shared."""
        used = self._used_by(item)
        if used and SHARED.issuperset(used) and item.get_closest_marker("ailurus"):
            remedy = "use ailurus_broker or ailurus_cluster, or override the fixture ailurus_settings"
            pytest.fail(f"the mark `ailurus` cannot change the shared {' and '.join(used)}; {remedy}", pytrace=False)

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtest_makereport(self, item: pytest.Item) -> Generator[None, typing.Any]:
        report: pytest.TestReport = (yield).get_result()
        if report.failed:
            for name, cluster in self._used_by(item).items():
                lines = cluster.log().splitlines()
                omitted = [f"({len(lines) - LOG_LINES_MAX} lines are left out)"] if len(lines) > LOG_LINES_MAX else []
                report.sections.append((f"Captured log of {name}", "\n".join(omitted + lines[-LOG_LINES_MAX:])))
