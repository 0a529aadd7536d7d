"""Sends each request to both clusters, and compares the responses."""

import concurrent.futures
import typing

from driver import checks
from driver.tools import Failed

from . import clusters, codec, known
from .clusters import BROKER, Request, Target
from .codec import Message

#: Fields that are free texts, or that each cluster chooses for itself.
UNCOMPARED = {
    "error_message", "documentation", "throttle_time_ms", "brokers", "cluster_id", "controller_id", "leader_id", "leader_epoch",
    "isr_nodes", "offline_replicas", "eligible_leader_replicas", "last_known_elr", "client_host",
}  # fmt: skip
#: The fields by which the entries of a list are paired.
KEYS = ("resource_type", "resource_name", "name", "topic", "topic_name", "group_id", "partition_index", "partition_id", "transactional_id")
#: The fields with topics and partitions, in responses that may group partitions in any way.
BY_PARTITION = {
    "ElectLeaders": ("replica_election_results", "partition_result"),
    "OffsetCommit": ("topics", "partitions"),
    "OffsetDelete": ("topics", "partitions"),
}
AGREE_SECONDS = 30.0
#: Requests that change what the clusters describe.
CHANGES = {"CreateTopics", "DeleteTopics", "CreatePartitions", "AlterPartitionReassignments", "AlterConfigs", "IncrementalAlterConfigs"}


class Pair:
    """Apache Kafka and Ailurus in the same state."""

    def __init__(self, kafka: Target, ailurus: Target):
        self.kafka, self.ailurus = kafka, ailurus
        self.both = (kafka, ailurus)
        #: Lets both clusters work at the same time.
        self.threads = concurrent.futures.ThreadPoolExecutor(2)
        #: The partitions whose replicas a request has chosen. Of others, only the number is compared.
        self.placed: set[tuple[str, int]] = set()
        #: The broker settings that both clusters have.
        self.broker_settings: set[str] = set()
        #: Lists of topics, groups and other resources are compared for the names that begin with this.
        self.prefix = ""
        self.sent = 0
        #: The error codes that each API has returned.
        self.seen: set[tuple[str, int]] = set()

    def send(self, request: Request) -> Message:
        """Fails if the responses differ. Returns Kafka's, after all brokers have the change."""
        theirs, ours = self._responses(request)
        found = self._differences(request, theirs, ours)
        if has_changed(request, theirs) or has_changed(request, ours):
            self.catch_up()
        if found:
            raise Failed(_report(request, found))
        return theirs

    def catch_up(self) -> None:
        """Waits until all running brokers of both clusters have applied the changes so far."""
        list(self.threads.map(Target.catch_up, self.both))

    def agree(self, request: Request) -> Message:
        """Repeats a request that changes nothing until the responses are equal. Returns Kafka's."""

        def check() -> Message:
            theirs, ours = self._responses(request)
            if found := self._differences(request, theirs, ours):
                raise checks.NotYet(_report(request, found))
            return theirs

        return checks.eventually(check, AGREE_SECONDS)

    def _responses(self, request: Request) -> tuple[Message, Message]:
        theirs, ours = self.threads.map(lambda each: self._response(each, request), self.both)
        self.sent += 1
        self.seen.update((request.api, code) for code in clusters.error_codes(theirs))
        return theirs, ours

    def _response(self, each: Target, request: Request) -> Message:
        if request.api != "ListGroups":
            return each.send(request)

        def listed() -> list[Message] | None:
            parts = [each.call(request.api, request.version, id, **request.body) for id in each.running]
            return None if clusters.error_codes(parts) & clusters.NO_COORDINATOR else parts

        # Each broker lists only the groups that it coordinates.
        parts = clusters.until(f"{each.name} lists its groups", listed)
        return {"error_code": max(it["error_code"] for it in parts), "groups": [group for it in parts for group in it["groups"]]}

    def _differences(self, request: Request, theirs: Message, ours: Message) -> list[str]:
        found = _compare("", self._comparable(request, theirs), self._comparable(request, ours))
        return [f"{path}: Kafka has {one!r}, Ailurus {other!r}" for path, one, other in found if not known.explains(request, path, one, other)]

    def _comparable(self, request: Request, response: Message) -> object:
        """Returns the parts of a response that must be equal."""
        response = _plain(response)
        if request.api in ("Metadata", "DescribeTopicPartitions"):
            for topic in response["topics"]:
                for it in (it for it in topic["partitions"] if (topic["name"], it["partition_index"]) not in self.placed):
                    it["replica_nodes"] = len(it["replica_nodes"])
        if request.api == "DescribeConfigs":
            for result in (it for it in response["results"] if it["resource_type"] == BROKER):
                result["configs"] = [it for it in result["configs"] if it["name"] in self.broker_settings]
        if request.api in BY_PARTITION:
            topics, partitions = BY_PARTITION[request.api]
            names = [{key: it[key] for key in ("name", "topic") if key in it} for it in response[topics]]
            response[topics] = [name | it for name, topic in zip(names, response[topics]) for it in topic[partitions]]
        if request.api == "ListGroups":
            response["groups"] = [it for it in response["groups"] if it["group_id"].startswith(self.prefix)]
        if request.api == "ListConfigResources":
            listed = response["config_resources"]
            response["config_resources"] = [it for it in listed if it["resource_name"].startswith(self.prefix) or it["resource_name"].isdigit()]
        return response


def has_changed(request: Request, response: Message) -> bool:
    """Returns whether a request has changed topics or settings."""
    if request.api not in CHANGES or request.body.get("validate_only"):
        return False
    entries = next(response[name] for name in ("topics", "results", "responses") if name in response)
    return any(not it["error_code"] for entry in entries for it in entry.get("partitions", [entry]))


def _plain(value: typing.Any) -> typing.Any:
    """Returns a copy without the fields that are not compared. Of ids, only the presence is left."""
    if isinstance(value, list):
        return [_plain(item) for item in value]
    if not isinstance(value, dict):
        return value
    left = {name: _plain(item) for name, item in value.items() if name not in UNCOMPARED}
    left |= {name: sorted(left[name]) for name in ("subscribed_topic_names",) if name in left}
    return left | {name: left[name] != empty for name, empty in (("topic_id", codec.NO_ID), ("member_id", "")) if name in left}


def _compare(path: str, one: object, other: object) -> typing.Iterator[tuple[str, object, object]]:
    """Yields the paths at which two values differ. The entries of a list may have any order."""
    if one == other:
        return
    if isinstance(one, list) and isinstance(other, list) and all(isinstance(it, dict) for it in one + other) and not path.endswith("synonyms"):
        one, other = _by_key(one), _by_key(other)
    if isinstance(one, dict) and isinstance(other, dict):
        is_refused_otherwise = one.get("error_code") != other.get("error_code")
        for name in ["error_code"] if is_refused_otherwise else sorted(one.keys() | other.keys()):
            yield from _compare(f"{path}/{name}", one.get(name), other.get(name))
    else:
        yield path, one, other


def _by_key(entries: list[Message]) -> dict[str, Message]:
    """Returns the entries by their names. Each repetition of a name gets a further `'`."""
    found: dict[str, Message] = {}
    for entry in sorted(entries, key=lambda it: (it.get("error_code", 0), repr(it))):
        key = ":".join(str(entry[name]) for name in KEYS if name in entry)
        while key in found:
            key += "'"
        found[key] = entry
    return found


def _report(request: Request, found: list[str]) -> str:
    return "\n  ".join([f"the responses differ for {request}"[:1500], *(line[:600] for line in found[:20])])
