"""The steps of the suite `tables`."""

from collections.abc import Callable
from functools import partial

from driver import stores
from driver.checks import run_step
from driver.options import Options

from . import alerts, exactly_once, manual, partitions, round_trip
from .lake import Lake, isolate, started

#: These steps start their own brokers.
SEPARATE_STEPS: dict[str, Callable[[Options], str | None]] = {
    "alerts": alerts.check,
    "manual": manual.follow_page,
    "rights": manual.connect_with_rights,
}
FULL_STEPS: dict[str, Callable[[Options], str | None]] = {"s3": manual.connect_to_bucket}
#: These steps share three brokers, and leave all of them running.
STEPS: dict[str, Callable[[Lake, Options], str | None]] = {
    "backfill": exactly_once.backfill,
    "bad-records": exactly_once.bad_records,
    "partitions": partitions.check,
    "round-trip": round_trip.check,
    "kill": exactly_once.transactions_and_kills,
}


def main(options: Options) -> None:
    isolate()
    separate = SEPARATE_STEPS | (FULL_STEPS if options.full else {})
    chosen = options.select([*separate, *STEPS])
    for name in filter(separate.__contains__, chosen):
        run_step(name, partial(separate[name], options))
    if shared := [name for name in chosen if name in STEPS]:
        tier = stores.Folder()
        settings = {"remote.storage.url": tier.url, "remote.storage.upload.interval.ms": "200", "log.retention.check.interval.ms": "200"}
        with stores.started(tier), started(options, "tables", settings, brokers=3) as lake:
            for name in shared:
                run_step(name, partial(STEPS[name], lake, options))
