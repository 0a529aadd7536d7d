"""Random administrative requests, valid and invalid, about a few topics and groups."""

import random
import typing

from . import values
from .clusters import BROKER, GROUP, SUBSCRIPTION, TOPIC, IdOf, Request
from .codec import Message


class Requests:
    """Draws requests from a seed. `factors` lets most of them fit the topics that exist."""

    def __init__(self, seed: int, prefix: str, settings: values.Values, brokers: list[int]):
        self.draw, self.settings, self.brokers = random.Random(seed), settings, brokers
        self.prefix = prefix
        self.topics = [prefix + name for name in ("a", "b", "c.d", "c_d", "E")]
        self.groups = [prefix + name for name in ("g", "h", "ü i")]
        self.subscriptions = [prefix + name for name in ("s", "t")]
        #: The number of replicas of each partition of the existing topics.
        self.factors: dict[str, list[int]] = {}

    def any(self) -> Request:
        """Returns a request of any kind."""
        weights: dict[typing.Callable[[], Request], int] = {
            self.create_topics: 12, self.delete_topics: 3, self.create_partitions: 7, self.reassign: 6,
            self.list_reassignments: 1, self.elect: 2, self.metadata: 2, self.describe_partitions: 3,
            self.alter: 6, self.alter_incrementally: 16, self.describe_settings: 4, self.list_resources: 1,
            self.commit: 8, self.fetch_offsets: 3, self.delete_offsets: 4, self.delete_groups: 2,
            self.describe_groups: 3, self.list_groups: 2,
        }  # fmt: skip
        return self.draw.choices(list(weights), list(weights.values()))[0]()

    def create_topics(self) -> Request:
        def topic() -> Message:
            free = [name for name in self.topics if name not in self.factors] or self.topics
            name = self.mostly(self.draw.choice(free), self.topic(), self.prefix.ljust(249, "x"), "__cluster_metadata")
            body = {"name": name, "configs": self.pairs(TOPIC, self.draw.choice([0, 0, 1, 2]))}
            if self.draw.random() < 0.6:
                return body | {"num_partitions": self.mostly(self.draw.choice([-1, 1, 3]), 0, -2), "replication_factor": self.mostly(self.draw.choice([-1, 1, 2, 3]), 0, -2, 4)}
            factor, numbers = self.draw.randint(1, 3), self.draw.sample(range(count := self.draw.randint(1, 3)), count)
            sets = [{"partition_index": self.mostly(it, 0, 5, -1), "broker_ids": self.replicas(factor)} for it in numbers]
            return body | {"num_partitions": self.mostly(-1, count), "replication_factor": self.mostly(-1, factor), "assignments": sets}

        return self.request("CreateTopics", 2, 7, topics=self.some(topic), validate_only=self.rarely())

    def delete_topics(self) -> Request:
        def topic() -> Message:
            name = self.topic()
            entry: Message = self.draw.choice([{"name": name}, {"topic_id": IdOf(name)}])
            return self.mostly(entry, {}, {"name": name, "topic_id": IdOf(name)})

        return self.request("DeleteTopics", 4, 6, topics=self.some(topic), topic_names=self.some(self.topic))

    def create_partitions(self) -> Request:
        def topic() -> Message:
            factors, added = self.factors.get(name := self.topic(), [1]), self.draw.randint(1, 2)
            sets = [{"broker_ids": self.replicas(factors[0])} for _ in range(self.mostly(added, 0, 3))]
            return {"name": name, "count": self.mostly(len(factors) + added, len(factors), 0, -1), "assignments": self.draw.choice([None, sets])}

        return self.request("CreatePartitions", 0, 3, topics=self.some(topic), validate_only=self.rarely())

    def reassign(self) -> Request:
        def partition(number: int) -> Message:
            return {"partition_index": number, "replicas": self.mostly(self.replicas(self.draw.randint(1, 3)), None)}

        topics = [{"name": name, "partitions": list(map(partition, numbers))} for name, numbers in self.partitions()]
        return self.request("AlterPartitionReassignments", 0, 1, topics=topics, allow_replication_factor_change=self.draw.random() < 0.6)

    def list_reassignments(self) -> Request:
        topics = [{"name": name, "partition_indexes": numbers} for name, numbers in self.partitions()]
        return self.request("ListPartitionReassignments", 0, 0, topics=self.mostly(topics, None, []))

    def elect(self) -> Request:
        topics = [{"topic": name, "partitions": numbers} for name, numbers in self.partitions()]
        return self.request("ElectLeaders", 0, 2, election_type=self.mostly(self.draw.randint(0, 1), 2), topic_partitions=self.mostly(topics, []))

    def metadata(self) -> Request:
        return self.request("Metadata", 1, 13, topics=[{"name": name} for name in self.some(self.topic)], include_topic_authorized_operations=self.rarely())

    def describe_partitions(self) -> Request:
        names = self.some(self.topic) + self.some(self.topic)
        cursor = {"topic_name": self.mostly(self.draw.choice(names), self.topic()), "partition_index": self.mostly(self.draw.randint(0, 2), -1, 99)}
        limit = self.mostly(self.draw.choice([1, 2, 3, 2000]), 0, -1)
        return self.request("DescribeTopicPartitions", 0, 0, topics=[{"name": it} for it in names], response_partition_limit=limit, cursor=self.draw.choice([None, cursor]))

    def alter(self) -> Request:
        return self._alteration("AlterConfigs", 2)

    def alter_incrementally(self) -> Request:
        request = self._alteration("IncrementalAlterConfigs", 1)
        for resource in request.body["resources"]:
            for it in resource["configs"]:
                is_list = self.settings.types.get(resource["resource_type"], {}).get(it["name"]) == values.LIST
                it["config_operation"] = self.mostly(self.draw.choice([0, 1, 2, 3] if is_list else [0, 0, 0, 1]), 2, 3)
        return request

    def _alteration(self, name: str, version_max: int) -> Request:
        request = self.request(name, 0, version_max, validate_only=self.rarely())

        def resource() -> Message:
            body = self.resource(request.to)
            kind, count = body["resource_type"], self.mostly(self.draw.choice([1, 1, 2]), 0, 4)
            if kind != BROKER or request.body["validate_only"]:
                return body | {"configs": self.pairs(kind, count)}
            names = self.draw.choices(sorted(values.HARMLESS), k=count)
            return body | {"configs": [{"name": it, "value": self.draw.choice(values.HARMLESS[it])} for it in names]}

        request.body["resources"] = self.some(resource)
        return request

    def describe_settings(self) -> Request:
        request = self.request("DescribeConfigs", 1, 4, include_synonyms=self.draw.random() < 0.5)

        def resource() -> Message:
            body = self.resource(request.to)
            keys = [it["name"] for it in self.pairs(body["resource_type"], 3)]
            return body | {"configuration_keys": self.mostly(keys, None, [])}

        request.body["resources"] = self.some(resource)
        return request

    def list_resources(self) -> Request:
        return self.request("ListConfigResources", 0, 1, resource_types=self.mostly(self.some(lambda: self.draw.choice(values.KINDS)), [], [1]))

    def commit(self) -> Request:
        def partition(number: int) -> Message:
            offset, metadata = self.mostly(self.draw.randrange(100), -1, -5, 2**63 - 1), self.mostly("m", None, "", "x" * 4096, "x" * 4097, "ü" * 4096)
            return {"partition_index": number, "committed_offset": offset, "committed_leader_epoch": self.mostly(-1, 0, 7, -3), "committed_metadata": metadata}

        topics = [{"name": name, "topic_id": IdOf(name), "partitions": list(map(partition, numbers))} for name, numbers in self.partitions()]
        member = {"generation_id_or_member_epoch": self.mostly(-1, 99), "member_id": self.mostly("", "stranger")}
        return self.group_request("OffsetCommit", 2, 10, lambda group: {"group_id": group, "topics": topics, **member})

    def fetch_offsets(self) -> Request:
        topics = [{"name": name, "topic_id": IdOf(name), "partition_indexes": numbers} for name, numbers in self.partitions()]
        asked = self.mostly(topics, None, [])
        return self.group_request("OffsetFetch", 2, 10, lambda group: (body := {"group_id": group, "topics": asked}) | {"groups": [body]})

    def delete_offsets(self) -> Request:
        topics = [{"name": name, "partitions": [{"partition_index": it} for it in numbers]} for name, numbers in self.partitions()]
        return self.group_request("OffsetDelete", 0, 0, lambda group: {"group_id": group, "topics": self.mostly(topics, [])})

    def delete_groups(self) -> Request:
        return self.group_request("DeleteGroups", 0, 3, lambda group: {"groups_names": self.mostly([group], [group, group])})

    def describe_groups(self) -> Request:
        name, version_max = self.draw.choice([("DescribeGroups", 6), ("ConsumerGroupDescribe", 1)])
        return self.group_request(name, 0, version_max, lambda group: {"groups": [group], "group_ids": [group], "include_authorized_operations": self.rarely()})

    def list_groups(self) -> Request:
        states = self.draw.sample(["Empty", "stable", " STABLE ", "Dead", "other"], self.draw.randrange(3))
        return self.request("ListGroups", 0, 5, states_filter=states, types_filter=self.draw.sample(["classic", "Consumer", "share", "other"], self.draw.randrange(3)))

    def request(self, name: str, first: int, last: int, /, **body: object) -> Request:
        """Returns a request for any broker. Half of all requests have the latest version."""
        return Request(name, self.draw.choice([last, self.draw.randint(first, last)]), {"timeout_ms": 60_000, **body}, self.draw.choice(self.brokers))

    def group_request(self, name: str, first: int, last: int, body: typing.Callable[[str], Message]) -> Request:
        """Returns a request for the coordinator of a group."""
        group = self.mostly(self.draw.choice(self.groups), "", self.prefix + "unused")
        return Request(name, self.draw.choice([last, self.draw.randint(first, last)]), body(group), group)

    def resource(self, broker: int | str) -> Message:
        kind = self.draw.choice([TOPIC, TOPIC, TOPIC, BROKER, BROKER, GROUP, SUBSCRIPTION])
        name = {
            TOPIC: self.topic(),
            BROKER: self.mostly(self.draw.choice(["", str(broker)]), "9", "-1", "x"),
            GROUP: self.mostly(self.draw.choice(self.groups), ""),
            SUBSCRIPTION: self.mostly(self.draw.choice(self.subscriptions), ""),
        }[kind]
        return {"resource_type": 1 if self.draw.random() < 0.02 else kind, "resource_name": name}

    def pairs(self, kind: int, count: int) -> list[Message]:
        names = [self.settings.name(self.draw, kind) for _ in range(count)]
        return [{"name": name, "value": self.settings.value(self.draw, kind, name)} for name in names + names[: self.draw.random() < 0.04]]

    def topic(self) -> str:
        """Returns a name, mostly of a topic that exists."""
        return self.mostly(self.draw.choice(sorted(self.factors) or self.topics), *self.topics, "", ".", "a b", "ä", "x" * 250)

    def partitions(self) -> list[tuple[str, list[int]]]:
        """Returns some partitions, mostly existing ones."""

        def numbers(count: int) -> list[int]:
            return self.mostly(self.draw.sample(range(count), self.draw.randint(1, min(count, 2))), [0, count], [-1], [0, 0], [])

        return [(name, numbers(len(self.factors.get(name, [1])))) for name in self.some(self.topic)]

    def replicas(self, count: int) -> list[int]:
        return self.mostly(self.draw.sample([1, 2, 3], min(count, 3)), [], [1, 1], [2, 9], [-1], [3], [3, 1])

    def some[T](self, make: typing.Callable[[], T]) -> list[T]:
        return [make() for _ in range(self.draw.choice([1, 1, 1, 2, 3]))]

    def mostly[T](self, usual: T, *unusual: T) -> T:
        return self.draw.choice(unusual) if self.rarely() else usual

    def rarely(self) -> bool:
        return self.draw.random() < 0.15
