"""The time in which each page gets its data from a cluster with many topics and groups."""

import dataclasses
import statistics
import time
from collections.abc import Iterator

import subjects
import summaries
from driver import brokers, observe, tools
from driver import cluster as clusters
from samples import row

from . import api
from .plan import Plan
from .population import populate

SECONDS_MAX = 0.3
BROKERS = 3
SETTINGS = {"memory.bytes": str(4 << 30)}
#: How often each broker serves each page.
LOADS = 2


@dataclasses.dataclass(frozen=True)
class Page:
    """A view of the console, with the requests that crates/console/web/pages sends to open it."""

    name: str
    paths: list[str]
    #: The body of the requests, if they are POSTs.
    body: dict[str, object] | None = None
    #: Whether the last answer must count all topics or groups.
    lists_all: bool = False


PAGES = [
    Page("Overview", ["/overview", "/overview/history"]),
    Page("Cores", ["/cores", "/cores/moves"]),
    Page("Topics", ["/topics?sort=name"], lists_all=True),
    Page("Topics, sorted by lag", ["/topics?sort=lag&descending=true"], lists_all=True),
    Page("one topic", ["/topics/t1?limit=1", "/topics/t1"]),
    Page("its consumers", ["/topics/t1?limit=1", "/groups?topic=t1&sort=lag&descending=true"]),
    Page("its settings", ["/topics/t1?limit=1", "/topics/t1/settings"]),
    Page("its records", ["/topics/t1/records/search"], {"start": "newest"}),
    Page("Groups", ["/groups?sort=id"], lists_all=True),
    Page("Groups, sorted by lag", ["/groups?sort=lag&descending=true"], lists_all=True),
    Page("one group", ["/groups/details?id=g1"]),
    Page("Transactions", ["/transactions", "/transactions/held-partitions"]),
    Page("Security", ["/security", "/security/users"]),
]


def measure(plan: Plan) -> Iterator[summaries.Row]:
    """Loads each page from each broker in turn."""
    count, wish = plan.sizes.topics, clusters.Wish("bench-console-pages", SETTINGS)
    cluster = clusters.of_ailurus(plan.program, wish, ["127.0.0.1"] * BROKERS, 1, plan.log, subjects.Ailurus)
    members = [member for member in cluster.members.values() if isinstance(member, brokers.Ailurus)]
    with clusters.started(cluster):
        cluster.wait_formed()
        populate(cluster, count)
        observe.until("all replicas are in sync", lambda: observe.is_whole(cluster, "t0"), interval=1)
        time.sleep(plan.sizes.settle_seconds)  # until the work for the new partitions has ended
        for page in PAGES:
            seconds = [_load(member, page, count) for member in members * LOADS]
            measured = f"median {1000 * statistics.median(seconds):.0f} ms, worst {1000 * max(seconds):.0f} ms"
            yield row(page.name, measured, f"worst <= {1000 * SECONDS_MAX:.0f} ms", max(seconds) <= SECONDS_MAX)


def _load(broker: brokers.Ailurus, page: Page, count: int) -> float:
    """Returns the seconds for the page's requests, one after the other."""
    begun = time.monotonic()
    answers = [api.call(broker, path, page.body) for path in page.paths]
    seconds = time.monotonic() - begun
    if page.lists_all and answers[-1]["total"] != count:
        raise tools.Failed(f"the page {page.name} counts {answers[-1]['total']:,} items of {count:,}")
    return seconds
