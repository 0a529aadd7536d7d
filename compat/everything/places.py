"""Reads each place in which the records must be, after the writers have ended."""

import json
import typing
from collections.abc import Mapping

from driver import tools
from driver.checks import require, require_equal
from tables import programs
from upgrade.fleet import say

from . import clients, ledger
from .ledger import AMOUNT_MODULUS, LOT_IDS, PARTITIONS, UPDATE_STRIDE, Tally
from .sites import (
    EVENTS,
    IN_TIER,
    MIRROR,
    ON_DISK,
    PASS_SECONDS,
    SHARE_GROUP,
    STREAMS_GROUP,
    TALLIES,
    Site,
)

#: For each lot: its rows, their fingerprint, and the distinct ids among the rows with the right content.
TALLY_QUERY = f"""
    SELECT id // {LOT_IDS}, count(*), sum(amount * ("offset" + 1)),
        bit_count(bitstring_agg(id % {LOT_IDS}, 0, {LOT_IDS}) FILTER (
            amount = id * id % {AMOUNT_MODULUS} + 1 AND "partition" = id % {PARTITIONS}
            AND decode(key) = (id // {LOT_IDS} * {PARTITIONS} + "partition")::text))
    FROM iceberg_scan('{{}}') GROUP BY 1"""
VALUES_QUERY = "SELECT decode(key), decode(value) FROM iceberg_scan('{}')"


def compare[K: (int, str)](place: str, found: Mapping[K, object], expected: Mapping[K, object]) -> None:
    ledger.compare(place, found, expected)
    say(f"{place}: all {len(expected)} entries are right")


class Places:
    """The expected content. The consumer that has followed the writers is checked first."""

    def __init__(self, load: clients.Load):
        followed = ledger.of_reader(json.loads(load.finish("consumer")))
        self._lots = load.ledger().committed(followed)
        self._values = ledger.latest_values(self._lots)
        self._streams_offsets: list[int] = []
        compare("the consumer that followed the writers", followed, self._lots)

    def check_groups(self, site: Site, load: clients.Load) -> str:
        """Ends both groups once they have finished. `check_topics` reads the output of Kafka Streams."""
        for group in (SHARE_GROUP, STREAMS_GROUP):
            _until_finished(site, group)
        load.finish("streams")
        self._streams_offsets = _until_finished(site, STREAMS_GROUP)
        shared = json.loads(load.finish("share"))
        compare("the share group", ledger.of_reader(shared), self._lots)
        return f"the share group got {shared['repeated']} events again"

    def check_topics(self, site: Site, compacted: tuple[str, ...] = (ON_DISK, IN_TIER)) -> None:
        """Reads the topics from their start, and checks that tiering and compaction have happened."""
        starts = [each["tiers"]["local_start"] for each in site.ask("topic", "describe", EVENTS)[0]["partitions"]]
        require(min(starts) > 0, f"{site.name} has a whole partition on its disks: the local starts are {starts}")
        compare(f"{EVENTS} in {site.name}", ledger.of_reader(clients.read(site, EVENTS)), self._lots)
        compare(f"{TALLIES} in {site.name}", ledger.of_streams(clients.read(site, TALLIES)["values"]), self._lots)
        updates = sum(tally.events for tally in self._lots.values()) // UPDATE_STRIDE
        for topic in compacted:
            found = clients.read(site, topic)
            compare(f"{topic} in {site.name}", found["values"], self._values)
            require(found["records"] < updates / 2, f"compaction has left {found['records']} of {updates} records of {topic} in {site.name}")
        require_equal(f"the offsets of Kafka Streams in {site.name}", _until_finished(site, STREAMS_GROUP), self._streams_offsets)
        site.check_guards()

    def check_tables(self, site: Site) -> None:
        rows = _query(site, EVENTS, TALLY_QUERY)
        compare(f"the table of {EVENTS}", {lot: Tally(count, fingerprint) for lot, count, fingerprint, _ in rows}, self._lots)
        compare("the content of its rows", {row[0]: row[3] for row in rows}, {lot: tally.events for lot, tally in self._lots.items()})
        for topic in (ON_DISK, IN_TIER):
            rows = _query(site, topic, VALUES_QUERY)
            compare(f"the table of {topic}", dict(rows), self._values)
            require_equal(f"the rows of {topic}", len(rows), len(self._values))

    def check_mirror(self, mirror: Site) -> None:
        report = mirror.ask_slowly("mirror", "verify", MIRROR)
        require(report["equal"], f"the mirror differs: {report}")
        mirror.ask_slowly("mirror", "promote", MIRROR, "--yes")
        self.check_topics(mirror)

    def check_restore(self, source: Site, restored: Site) -> None:
        """Kills the source for good. The readers of the new cluster need its restored users and ACLs."""
        source.ask_slowly("storage", "upload")
        report = source.ask_slowly("storage", "verify")
        require(report["sound"], f"the store is not sound: {report}")
        source.kill(*source.running)
        restored.start_stopped()
        restored.ask_slowly("storage", "restore", "--force", "--yes", "--set", "iceberg.mode=none")
        self.check_topics(restored, (IN_TIER,))


def _until_finished(site: Site, group: str) -> list[int]:
    """Waits until a group has no lag, and returns its offsets. An offset beyond the end has no lag either."""

    def has_finished(described: typing.Any) -> bool:
        return [each["lag"] for each in described[0]["partitions"]] == [0] * PARTITIONS

    described = site.until_reported(f"{group} has no lag", ["group", "describe", group], has_finished, PASS_SECONDS)
    return [each["committed"] for each in described[0]["partitions"]]


def _query(site: Site, topic: str, query: str) -> typing.Any:
    """Waits until a topic's table is complete, and lets DuckDB read it."""
    offsets = sum(each["end"] - each["start"] for each in site.ask("topic", "describe", topic)[0]["partitions"])

    def is_complete(status: typing.Any) -> bool:
        return (status["state"], status["lag_records"], status["covered_records"]) == ("following", 0, offsets)

    status = site.until_reported(f"the table covers {offsets} offsets", ["table", "describe", topic], is_complete, PASS_SECONDS)
    require(status["rejected_records"] == 0, f"the table has rejected records: {status}")
    # As the manual says, a full disk lets compaction pass the table of a topic that is not tiered.
    # The replaced values then count as missed, but the rows must still be right.
    require(status["missed_records"] == 0 or topic == ON_DISK, f"the table has missed records: {status}")
    command = [*programs.ISOLATED, programs.PYTHON, "-m", "everything.query", query.format(status["metadata_location"])]
    return json.loads(tools.output(*command, timeout=PASS_SECONDS))
