"""Requests that need no sequence: the values of settings, and unusual topologies."""

import re
import typing

from admin import values
from admin.clusters import GROUP, TOPIC, Target, error_codes
from driver import checks

from . import answers, topologies
from .answers import Answer
from .members import Member

#: The name of a topic and of a group that have no settings of their own.
SAMPLE = "sample"
#: A topic that may be a dead-letter queue, and one that only has such a name.
QUEUE, NO_QUEUE = "dlq.enabled", "dlq.plain"
TEXTS = {
    "errors.deadletterqueue.topic.name": ["", " ", QUEUE, NO_QUEUE, SAMPLE, "dlq.missing", "missing", "__consumer_offsets", "__other", "dlq.a b"],
    "streams.rack.aware.assignment.tags": ["", "zone", "zone,rack", "zone, rack", "zone,zone", "zone,"],
}

#: The type of a resource, the name of a setting, and the values to try.
Setting = tuple[int, str, list[str]]


def prepare(target: Target) -> None:
    """Creates the topics, and waits for the coordinator."""
    configs = {SAMPLE: [], NO_QUEUE: [], QUEUE: [{"name": "errors.deadletterqueue.group.enable", "value": "true"}]}
    target.catch_up()
    topics = [{"name": name, "num_partitions": 1, "replication_factor": 1, "configs": own} for name, own in configs.items()]
    checks.require_equal(f"the errors of {target.name}", error_codes(target.call("CreateTopics", 7, topics=topics, timeout_ms=30_000)), {0})
    target.at_coordinator("StreamsGroupDescribe", 0, SAMPLE, 0, {"group_ids": [SAMPLE]})
    target.catch_up()


def settings_of(kafka: Target) -> list[Setting]:
    """Returns Kafka's settings of streams groups and dead letters."""
    known = values.Values({kind: kafka.settings(kind, SAMPLE) for kind in (GROUP, TOPIC)})
    names = [(kind, name) for kind, types in known.types.items() for name in sorted(types) if re.match(r"streams\.|errors\.deadletterqueue\.", name)]
    return [(kind, name, TEXTS.get(name) or known.all(kind, name)) for kind, name in names]


def try_settings(target: Target, settings: list[Setting]) -> typing.Iterator[Answer]:
    """Describes each setting, and validates each of its values."""
    for kind, name, texts in settings:
        yield Answer(f"describing {name}", None, answers.plain(target.settings(kind, SAMPLE, [name])))
        for text in texts:
            resource = {"resource_type": kind, "resource_name": SAMPLE, "configs": [{"name": name, "value": text}]}
            response = target.call("IncrementalAlterConfigs", 1, resources=[resource], validate_only=True)
            yield Answer(f"{name}={text}", None, response["responses"][0]["error_code"])


def try_topologies(target: Target) -> typing.Iterator[Answer]:
    """Joins a new group with each unusual topology. A refusal must leave no group."""
    for name, subtopologies in topologies.unusual(SAMPLE).items():
        member = Member("member", None, {"group_id": name, "process_id": "process", "topology": {"subtopologies": subtopologies}})
        response = target.call("StreamsGroupHeartbeat", 1, **member.join())
        described = target.call("StreamsGroupDescribe", 1, group_ids=[name])["groups"][0]
        checks.require(bool(response["error_code"]) == bool(described["error_code"]), f"{target.name} has {described} after {response}")
        yield Answer(f"a topology with {name}", subtopologies, answers.plain(answers.of_heartbeat(response)))
