"""The known differences from Apache Kafka. Each has a row with the same subject in docs/protocol.md."""

import dataclasses
import pathlib
import re
import typing

from .clusters import BROKER, GROUP, SUBSCRIPTION, TOPIC, Request
from .codec import Message

PAGE = pathlib.Path(__file__).resolve().parents[2] / "docs" / "protocol.md"
DELETE, APPEND, SUBTRACT = 1, 2, 3


@dataclasses.dataclass
class Change:
    """The change of one setting that a request asks for."""

    kind: int
    name: str
    value: str
    operation: int

    def is_number(self, names: str, first: int, last: int) -> bool:
        """Returns whether a setting that matches `names` gets a number in this range."""
        return bool(re.fullmatch(names, self.name) and re.fullmatch(r" *[+-]?\d+ *", self.value)) and first <= int(self.value) <= last


@dataclasses.dataclass
class Difference:
    """A difference, and the requests or the parts of responses that show it."""

    subject: str
    #: Requests that are not sent, because the clusters would differ afterwards.
    request: typing.Callable[[Request], object] = lambda _: False
    #: Changes of settings for which the request is not sent.
    change: typing.Callable[[Change], object] = lambda _: False
    #: A regular expression for `API [validate_only] PATH: KAFKA'S, AILURUS'S` where responses may differ.
    response: str = "(?!)"


def _repeats(items: typing.Iterable[object]) -> bool:
    listed = list(items)
    return len(set(listed)) < len(listed)


def _repeats_resource(request: Request) -> bool:
    return _repeats((it["resource_type"], it["resource_name"]) for it in request.body["resources"])


def _repeats_partition(request: Request) -> bool:
    def numbers(topic: Message) -> list[int]:
        return [*topic.get("partition_indexes", []), *(it["partition_index"] for it in topic.get("partitions", []))]

    return _repeats((topic["name"], it) for topic in request.body["topics"] or [] for it in numbers(topic))


def _collides(request: Request) -> bool:
    names = {it["name"] for it in request.body["topics"]}
    return _repeats(name.replace(".", "_") for name in names)


def _appends_beside_another_fault(request: Request) -> bool:
    def has_fault(resource: Message) -> bool:
        if resource["resource_type"] == BROKER:
            return any(re.search(r"hours|minutes|scheduler", it["name"]) for it in resource["configs"])
        return not re.fullmatch(r"(?!\.$)[\w.-]{1,249}", resource["resource_name"], re.ASCII)

    resources = request.body["resources"] if request.api == "IncrementalAlterConfigs" else []
    return any(has_fault(it) and any(each["config_operation"] in (APPEND, SUBTRACT) for each in it["configs"]) for it in resources)


def _crosses_default_lags(request: Request) -> bool:
    def crosses(resource: Message) -> bool:
        lags = {it["name"]: int(it["value"]) for it in resource.get("configs", []) if re.fullmatch(r" *[+-]?\d+ *", it["value"] or "")}
        return 1 <= lags.get("log.cleaner.max.compaction.lag.ms", 0) < lags.get("log.cleaner.min.compaction.lag.ms", 0) < 2**63

    return any(map(crosses, request.body.get("resources") or []))


def _is_unknown(change: Change) -> bool:
    return change.name in ("no.such.setting", "", "Retention.ms", "retention.ms" if change.kind == BROKER else "log.retention.ms")


ALL = [
    Difference("settings of topics that Kafka lacks", response=r".*/configs/(write\.caching|preferred\.leader\.racks): None, .*"),
    Difference("`segment.bytes`", change=lambda it: it.is_number(r"(log\.)?segment\.bytes", 14, 2**20 - 1)),
    Difference(
        "values of settings without effect",
        change=lambda it: (it.name.endswith(".throttled.replicas") and not re.fullmatch(r"(\d:\d(, ?\d:\d)*)?" + r"|\*" * (it.operation == 0), it.value))
        or re.search(r"threads|log\.(local|remote)\.", it.name),
    ),
    Difference("empty and repeated elements of lists", change=lambda it: it.value.endswith(",") or (it.operation == APPEND and not it.value) or (it.kind == BROKER and _repeats(it.value.split(",")))),
    Difference(
        "synonyms of the settings of streams groups",
        response=r".*/configs/streams\.(assignor\.name|rack\.aware\.assignment\.tags)/synonyms: .*",
    ),
    Difference("the bounds of `max.decompressed.message.bytes`", change=lambda it: it.name == "max.decompressed.message.bytes"),
    Difference("`NaN` and Java's suffixes, as in `0.3d`", change=lambda it: it.value in ("NaN", "0.3d")),
    Difference("negative limits", change=lambda it: it.is_number(r"(log\.)?retention\.bytes|log\.retention\.ms", -9, -2) or it.is_number(r"log\.flush\.interval\.ms", -9, -1)),
    Difference("`log.retention.ms=0`", change=lambda it: it.is_number(r"log\.retention\.ms", 0, 0)),
    Difference("a minimum lag of compaction above the maximum, as defaults of brokers", request=_crosses_default_lags),
    Difference("an unknown setting of a broker; deleting a setting that cannot be set", change=lambda it: _is_unknown(it) and (it.kind == BROKER or it.operation == DELETE)),
    Difference("a resource that DescribeConfigs names twice", request=lambda it: it.api == "DescribeConfigs" and _repeats_resource(it)),
    Difference("a resource that AlterConfigs names twice", request=lambda it: it.api == "AlterConfigs" and _repeats_resource(it)),
    Difference("OffsetFetch that names a partition twice", request=lambda it: it.api == "OffsetFetch" and _repeats_partition(it)),
    Difference("a partition that a reassignment names twice", request=lambda it: it.api == "AlterPartitionReassignments" and _repeats_partition(it)),
    Difference("CreateTopics with both `a.b` and `a_b`", request=lambda it: it.api == "CreateTopics" and _collides(it)),
    Difference("APPEND and SUBTRACT for a group or a subscription", change=lambda it: it.kind in (GROUP, SUBSCRIPTION) and it.operation in (APPEND, SUBTRACT)),
    Difference("SUBTRACT with spaces between the elements", change=lambda it: it.operation == SUBTRACT and ", " in it.value),
    # values.HARMLESS has no list, so topics never inherit another one than the default.
    Difference("APPEND and SUBTRACT for a list that is inherited"),
    Difference("APPEND and SUBTRACT for a setting that is no list", request=_appends_beside_another_fault),
    Difference("DescribeConfigs with an unknown type of resource", request=lambda it: it.api == "DescribeConfigs" and any(each["resource_type"] == 1 for each in it.body["resources"])),
    Difference("DescribeTopicPartitions with an empty name", request=lambda it: it.api == "DescribeTopicPartitions" and {"name": ""} in it.body["topics"]),
    Difference("CreateTopics with `validate_only`", response=r"CreateTopics validate_only .*/topic_id: True, False"),
    Difference("settings in the response to CreateTopics", response=r"CreateTopics .*/configs/.*/(value: .*|config_source: [2-5], [2-5])"),
    Difference("OffsetCommit of a member whose group does not exist", response=r"OffsetCommit .*/error_code: 69, 22"),
    # sequence.py sends such commits only to groups that exist.
    Difference("a group's first OffsetCommit fails with `OFFSET_METADATA_TOO_LARGE`"),
    # moves.py cancels a reassignment before it begins the next one.
    Difference("a new target for a reassignment in progress"),
    # moves.py compares only their number.
    Difference("the order of replicas in Metadata during a reassignment"),
    # sequence.py does not extend such topics.
    Difference("CreatePartitions if the partitions have different numbers of replicas"),
    # For these two, patterns.py draws another expression.
    Difference(r"`\p{Ll}` with `(?i)`"),
    Difference(r"a range such as `[a-\x{D800}]` with `(?i)`"),
    Difference("ElectLeaders with an unknown type and no partitions", request=lambda it: it.body.get("election_type") == 2 and not it.body["topic_partitions"]),
    Difference("ElectLeaders", response=r"ElectLeaders .*/error_code: (0, 84|84, 0)"),
    Difference("target assignments and regular expressions of consumer groups", response=r"ConsumerGroupDescribe .*_epoch: \d+, \d+"),
    Difference("settings that Kafka does not list", response=r".*/configs/consumer\.assignor\.offload\.enable: .*, None"),
]


def avoids(request: Request) -> bool:
    """Returns whether a known difference keeps a request from being sent."""
    changing = request.body.get("topics" if request.api == "CreateTopics" else "resources") or []
    changes = [
        Change(resource.get("resource_type", TOPIC), it["name"], it["value"] or "", it.get("config_operation", 0))
        for resource in changing
        for it in resource.get("configs", [])
    ]
    return any(it.request(request) or any(map(it.change, changes)) for it in ALL)


def explains(request: Request, path: str, theirs: object, ours: object) -> bool:
    """Returns whether a known difference explains that responses have these values at `path`."""
    line = f"{request.api} {'validate_only ' * bool(request.body.get('validate_only'))}{path}: {theirs!r}, {ours!r}"
    return any(re.fullmatch(it.response, line) for it in ALL)


def undocumented() -> list[str]:
    """Returns the subjects that have no row in the page."""
    text = PAGE.read_text()
    return [it.subject for it in ALL if f"\n| {it.subject} |" not in text]
