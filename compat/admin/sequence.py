"""One seeded sequence of requests. After each change, the descriptions are compared, too."""

from driver.tools import Failed

from . import clusters, generate, known, members, pair, values
from .clusters import BROKER, GROUP, SUBSCRIPTION, TOPIC, Request, Target
from .codec import Message

GROUP_CHANGES = ("OffsetCommit", "OffsetDelete", "DeleteGroups")
ALTERATIONS = ("AlterConfigs", "IncrementalAlterConfigs")
#: The default of `offset.metadata.max.bytes`.
METADATA_CHARACTERS_MAX = 4096


class Sequence:
    """The topics, groups and settings of one seed. It leaves none of them behind."""

    def __init__(self, both: pair.Pair, settings: values.Values, seed: int, prefix: str):
        self.pair = both
        self.requests = generate.Requests(seed, prefix, settings, both.kafka.running)
        self.draw = self.requests.draw
        #: The id of the only member of a group, in each cluster.
        self.members: dict[str, list[str]] = {}
        both.prefix = prefix

    def run(self, steps: int) -> None:
        """Takes random steps, and compares everything at the end."""
        for _ in range(steps):
            self.step()
        self.compare_topics()
        self.compare_settings(self.resources())
        for group in self.requests.groups:
            self.compare_group(group)
        self.clean_up()

    def step(self) -> None:
        chance = self.draw.random()
        if chance < 0.06:
            self.join_or_leave(self.draw.choice(self.requests.groups))
        elif chance < 0.09:
            self.write_back(*self.draw.choice(self.resources()))
        elif not (known.avoids(request := self.requests.any()) or self.extends_mixed_topic(request) or self.may_leave_empty_group(request)):
            self.send(request)

    def extends_mixed_topic(self, request: Request) -> bool:
        """Returns whether a request adds partitions to a topic that has no single replication factor."""
        return request.api == "CreatePartitions" and any(len(set(self.requests.factors.get(it["name"], []))) > 1 for it in request.body["topics"])

    def may_leave_empty_group(self, request: Request) -> bool:
        """Returns whether a request commits too much metadata for a group that does not exist."""
        partitions = [it for topic in request.body["topics"] for it in topic["partitions"]] if request.api == "OffsetCommit" else []
        if all(len(it["committed_metadata"] or "") <= METADATA_CHARACTERS_MAX for it in partitions):
            return False
        described = self.pair.agree(Request("DescribeGroups", 6, {"groups": [request.to]}, request.to))
        return request.to not in self.members and clusters.error_codes(described) != {0}

    def send(self, request: Request) -> None:
        print(str(request)[:1500])
        # Other requests can be repeated, and may meet a leader that is just changing.
        response = self.pair.send(request) if request.api in pair.CHANGES or request.api in GROUP_CHANGES else self.pair.agree(request)
        if request.api in pair.CHANGES and not pair.has_changed(request, response):
            return
        if request.api in ALTERATIONS:
            named = {(it["resource_type"], it["resource_name"]) for it in request.body["resources"]}
            inheriting = {(TOPIC, name) for name in list(self.requests.factors)[:1] if any(kind == BROKER for kind, _ in named)}
            self.compare_settings([it for it in self.resources() if it in named | inheriting])
        elif request.api in pair.CHANGES:
            self.pair.placed |= _placed_by(request, response)
            self.compare_topics()
            if request.api == "AlterPartitionReassignments":
                # The end of a reassignment is a further change.
                self.pair.catch_up()
            self.compare_settings([(TOPIC, it["name"]) for it in response.get("topics", []) if not it["error_code"]])
        elif request.api in GROUP_CHANGES:
            self.compare_group(str(request.to))

    def resources(self) -> list[tuple[int, str]]:
        """Returns everything that has settings."""
        names = {TOPIC: sorted(self.requests.factors), GROUP: self.requests.groups, SUBSCRIPTION: self.requests.subscriptions, BROKER: ["", "1", "2", "3"]}
        return [(kind, name) for kind, each in names.items() for name in each]

    def compare_topics(self) -> None:
        """Waits until the reassignments have ended, and compares the topics."""
        for each in self.pair.both:
            _finish_moves(each)
        names = [{"name": name} for name in [*self.requests.topics, self.requests.prefix.ljust(249, "x")]]
        described = self.pair.agree(Request("Metadata", 12, {"topics": names}, self.draw.choice(self.pair.kafka.running)))
        topics = {it["name"]: sorted(it["partitions"], key=lambda it: it["partition_index"]) for it in described["topics"] if not it["error_code"]}
        self.requests.factors = {name: [len(it["replica_nodes"]) for it in topics[name]] for name in sorted(topics)}
        self.pair.placed = {(name, number) for name, number in self.pair.placed if name in topics}

    def compare_settings(self, resources: list[tuple[int, str]]) -> None:
        for kind, name in resources:
            keys = sorted(values.HARMLESS) if kind == BROKER else None
            body = {"resources": [{"resource_type": kind, "resource_name": name, "configuration_keys": keys}], "include_synonyms": True}
            self.pair.agree(Request("DescribeConfigs", 4, body, int(name) if kind == BROKER and name else self.draw.randint(1, 3)))

    def compare_group(self, group: str) -> None:
        self.pair.agree(Request("OffsetFetch", 9, {"groups": [{"group_id": group, "topics": None}]}, group))
        self.pair.agree(Request("DescribeGroups", 6, {"groups": [group]}, group))
        self.pair.agree(Request("ConsumerGroupDescribe", 1, {"group_ids": [group]}, group))

    def join_or_leave(self, group: str) -> None:
        if group in self.members:
            print(f"the member leaves {group}")
            codes = [max(members.leave(each, group, id)) for each, id in zip(self.pair.both, self.members.pop(group))]
        else:
            join, topics = self.draw.choice([members.join_classic, members.join_consumer]), self.draw.sample(self.requests.topics, 2)
            print(f"{join.__name__} {group} {topics}")
            joined = [join(each, group, topics) for each in self.pair.both]
            codes, self.members[group] = [code for code, _ in joined], [id for _, id in joined]
        if any(codes):
            raise Failed(f"a member of {group} has got the error {codes[0]} from Kafka and {codes[1]} from Ailurus")
        self.compare_group(group)

    def write_back(self, kind: int, name: str) -> None:
        """Gives each cluster the settings that it describes, as tools do that copy or restore them."""
        api = self.draw.choice([*ALTERATIONS, "CreateTopics"] if kind == TOPIC else ALTERATIONS)
        print(f"{api} with the described settings of {kind} {name!r}")
        for each in self.pair.both:
            described = each.settings(kind, name)
            # Brokers also have settings that are read-only or unset. Kafka refuses its own for listeners.
            configs = [it for it in described if kind != BROKER or not (it["read_only"] or it["value"] is None or it["name"].startswith(("ssl.", "sasl.", "listener")))]
            topic = {"name": self.requests.prefix + "copy", "num_partitions": 1, "replication_factor": 1, "configs": configs}
            body = {"resources": [{"resource_type": kind, "resource_name": name, "configs": configs}], "topics": [topic], "timeout_ms": 60_000}
            response = each.send(Request(api, 7 if api == "CreateTopics" else 1, body | {"validate_only": True}, int(name) if kind == BROKER and name else 1))
            if clusters.error_codes(response) != {0}:
                raise Failed(f"{each.name} refuses the settings that it has described: {response}")

    def clean_up(self) -> None:
        for group in sorted(self.members):
            self.join_or_leave(group)
        for name in ["", "1", "2", "3"]:
            self.send(Request("AlterConfigs", 2, {"resources": [{"resource_type": BROKER, "resource_name": name}]}, int(name or 1)))
        others = [{"resource_type": kind, "resource_name": name} for kind, name in self.resources() if kind in (GROUP, SUBSCRIPTION)]
        self.send(Request("AlterConfigs", 2, {"resources": others}, 1))
        self.send(Request("DeleteTopics", 5, {"topic_names": sorted(self.requests.factors), "timeout_ms": 60_000}, 1))
        for group in [*self.requests.groups, self.requests.prefix + "unused"]:
            self.send(Request("DeleteGroups", 2, {"groups_names": [group]}, group))


def _finish_moves(each: Target) -> None:
    clusters.until(f"the reassignments of {each.name} have ended", lambda: not each.moves())


def _placed_by(request: Request, response: Message) -> set[tuple[str, int]]:
    """Returns the partitions whose replicas a request has chosen with success."""
    if request.api == "AlterPartitionReassignments":
        return {(topic["name"], it["partition_index"]) for topic in response["responses"] for it in topic["partitions"] if not it["error_code"]}
    accepted = {it["name"] for it in response.get("topics", []) + response.get("results", []) if not it["error_code"]}
    sets = [(it["name"], len(it["assignments"]), it.get("count")) for it in request.body.get("topics", []) if it.get("assignments") and it["name"] in accepted]
    return {(name, (count or added) - 1 - place) for name, added, count in sets for place in range(added)}
