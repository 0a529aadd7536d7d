"""The time of a lookup by id in a registry with many schemas, and the time in which a restart loads them."""

import concurrent.futures
import functools
import json
import random
import statistics
import time
from collections.abc import Callable, Iterator

import probe
import summaries
from clusters.load import p99
from driver import tools
from samples import MEBIBYTE, middle, row, take_turns

from .plan import Connection, Plan, Server, one_broker

CONNECTIONS = 16
VERSIONS = 10
P99_MS_MAX, START_SECONDS_MAX = 1, 2
#: A request that needs no schema.
FLOOR = "/schemas/types"


def measure(plan: Plan) -> Iterator[summaries.Row]:
    """Fills a registry over HTTP, reads from it, and restarts its broker."""
    count = plan.sizes.schemas
    with one_broker(plan, "schemas") as server:
        empty_starts = [_restart(server, FLOOR) for _ in range(plan.sizes.starts)]
        empty_bytes, begun = probe.memory_bytes(server.subject.pid), time.monotonic()
        numbers = _fill(server, count)
        yield row(f"registering {count:,} schemas on {CONNECTIONS} connections", f"{count / (time.monotonic() - begun):,.0f} a second")
        yield from _lookups(server, numbers, plan)
        starts = [_restart(server, f"/schemas/ids/{max(numbers)}") for _ in range(plan.sizes.starts)]
        yield row("from the start of an empty broker to an answer", middle(empty_starts, "s", 2))
        is_reached = statistics.median(starts) <= START_SECONDS_MAX
        yield row("from a restart to a lookup of the last schema", middle(starts, "s", 2), f"<= {START_SECONDS_MAX} s", is_reached)
        yield row("resident memory then, above that of the empty broker", f"{(probe.memory_bytes(server.subject.pid) - empty_bytes) / MEBIBYTE:.0f} MiB")


def _schema(number: int) -> dict[str, object]:
    """Returns a schema of about 250 bytes. Those of one subject are compatible."""
    fields = [{"name": "id", "type": "long"}, {"name": "customer", "type": "string"}, {"name": "amount", "type": "double"}]
    added = {"name": f"note_{number}", "type": ["null", "string"], "default": None}
    return {"type": "record", "name": f"Event{number // VERSIONS}", "namespace": "shop", "fields": [*fields, added]}


def _fill(server: Server, count: int) -> dict[int, int]:
    """Registers the schemas, and returns the number of each id."""

    def register(part: int) -> dict[int, int]:
        with server.connect() as connection:
            numbers = (number for number in range(count) if number // VERSIONS % CONNECTIONS == part)
            return {connection.register(f"events-{number // VERSIONS}-value", _schema(number)): number for number in numbers}

    with concurrent.futures.ThreadPoolExecutor(CONNECTIONS) as pool:
        found = {id: number for part in pool.map(register, range(CONNECTIONS)) for id, number in part.items()}
    if len(found) != count:
        raise tools.Failed(f"{count:,} schemas have {len(found):,} ids")
    return found


def _lookups(server: Server, numbers: dict[int, int], plan: Plan) -> Iterator[summaries.Row]:
    ids = list(numbers)
    with server.connect() as connection:

        def look_up() -> float:
            id = random.choice(ids)
            seconds, answer = _timed(connection, f"/schemas/ids/{id}")
            if json.loads(json.loads(answer)["schema"]) != _schema(numbers[id]):
                raise tools.Failed(f"the id {id} has another schema: {answer!r}")
            return seconds

        def window(request: Callable[[], float]) -> list[float]:
            return [1000 * request() for _ in range(plan.sizes.lookups)]

        turns = {"floor": functools.partial(window, lambda: _timed(connection, FLOOR)[0]), "lookup": functools.partial(window, look_up)}
        windows = take_turns(dict(turns), plan.sizes.windows)
    floor, lookups = ([sample for window in windows[name] for sample in window] for name in ("floor", "lookup"))
    yield row(f"`GET {FLOOR}`", _describe(floor))
    yield row("a lookup by id", _describe(lookups), f"p99 < {P99_MS_MAX} ms", p99(lookups) < P99_MS_MAX)


def _timed(connection: Connection, path: str) -> tuple[float, bytes]:
    begun = time.perf_counter()
    answer = connection.call("GET", path)
    return time.perf_counter() - begun, answer


def _describe(milliseconds: list[float]) -> str:
    return f"median {statistics.median(milliseconds):.3f} ms, p99 {p99(milliseconds):.3f} ms"


def _restart(server: Server, path: str) -> float:
    """Returns the seconds from the start of a new process to the answer to a request."""
    server.subject.process.stop()
    begun = time.monotonic()
    server.subject.process.start()
    server.wait_for_answer(path)
    return time.monotonic() - begun
