"""Random topologies of streams groups, and the mistakes that make them invalid."""

import copy
import random

from admin.codec import Message

#: The last parts of the names of the source topics.
SOURCES = ["left", "right", "table"]


def valid(draw: random.Random, group: str, partitions: list[int]) -> Message:
    """Returns a chain of up to three subtopologies. The names of its topics begin with `group`.

    Some repartition topics have one of the numbers in `partitions`.
    """
    left, right, table = (f"{group}-{name}" for name in SOURCES)
    chain: list[Message] = [{"subtopology_id": "0", "source_topics": draw.choice([[left], [left, right], [right, left]])}]
    if len(chain[0]["source_topics"]) > 1 and draw.random() < 0.4:
        chain[0]["copartition_groups"] = [{"source_topics": [0, 1]}]
    for number in range(1, draw.randint(1, 3)):
        topic = _internal(draw, f"{group}-{number}-repartition") | {"partitions": draw.choice(partitions) if draw.random() < 0.4 else 0}
        chain[-1]["repartition_sink_topics"] = [topic["name"]]
        chain.append({"subtopology_id": str(number), "repartition_source_topics": [topic]})
        if number == 1 and draw.random() < 0.5:
            chain[-1] |= {"source_topics": [table], "copartition_groups": [{"source_topics": [0], "repartition_source_topics": [0]}]}
    for number, subtopology in enumerate(chain):
        subtopology["state_changelog_topics"] = [_internal(draw, f"{group}-{number}-changelog")] if draw.random() < 0.6 else []
    return {"epoch": 0, "subtopologies": chain}


def _internal(draw: random.Random, name: str) -> Message:
    configs = [{"key": "retention.ms", "value": "86400000"}] if draw.random() < 0.5 else []
    return {"name": name, "replication_factor": draw.choice([0, 1]), "topic_configs": configs}


def invalid(topology: Message) -> dict[str, Message]:
    """Returns variants of a topology that no group accepts, by the names of their mistakes."""
    mistakes: dict[str, Message] = {
        "a regular expression": {"source_topic_regex": ["a.*"]},
        "a changelog with partitions": {"state_changelog_topics": [{"name": "changelog", "partitions": 2}]},
        "an invalid source": {"source_topics": ["a b"]},
        "an invalid changelog": {"state_changelog_topics": [{"name": ""}]},
        "an internal source": {"source_topics": ["__consumer_offsets"]},
        "an internal sink": {"repartition_sink_topics": ["__transaction_state"]},
    }
    variants = {name: copy.deepcopy(topology) for name in mistakes}
    for name, fields in mistakes.items():
        variants[name]["subtopologies"][0] |= fields
    return variants


def unusual(source: str) -> dict[str, list[Message]]:
    """Returns lists of subtopologies that Kafka Streams never builds. The topic `source` exists."""
    first = {"subtopology_id": "0", "source_topics": [source]}
    second = {"subtopology_id": "1", "repartition_source_topics": [{"name": "between"}]}
    return {
        "no subtopology": [],
        "a repeated id": [first, first],
        "no source": [{"subtopology_id": "0"}],
        "a changelog without a source": [{"subtopology_id": "0", "state_changelog_topics": [{"name": "alone"}]}],
        "a shared source": [first, first | {"subtopology_id": "1"}],
        "a repartition topic without a writer": [first, second],
        "a repartition topic without a reader": [first | {"repartition_sink_topics": ["unread"]}],
        "a cycle": [first, second | {"repartition_sink_topics": ["between"]}],
        "an index beyond the sources": [first | {"copartition_groups": [{"source_topics": [0, 5]}]}],
        "a source as its own changelog": [first | {"state_changelog_topics": [{"name": source}]}],
    }
