"""A seeded sequence of requests to one streams group, which settles after each of them.

The draws depend only on compared answers, so two brokers get the same sequence until they differ.
"""

import random

from admin import clusters
from admin import members as other_protocols
from admin.clusters import GROUP, Target
from admin.codec import Message
from driver import checks

from . import answers, topologies
from .answers import ROLES, Answer
from .members import LEAVING, NO_TASKS, RESTARTING, Member

MISSING_INTERNAL_TOPICS, SHUTDOWN_APPLICATION = 3, 4
SETTLING_SECONDS = 30
#: Values of the group's settings that show in heartbeats.
SETTINGS = {
    "streams.num.standby.replicas": ["0", "1", "2"],
    "streams.heartbeat.interval.ms": ["5000", "9000"],
    "streams.task.offset.interval.ms": ["20000"],
    "streams.acceptable.recovery.lag": ["0", "5000000000"],
    "streams.rack.aware.assignment.tags": ["", "zone"],
}


class Sequence:
    """The state of a sequence with one broker."""

    def __init__(self, target: Target, seed: int):
        self.target, self.draw, self.group = target, random.Random(seed), f"s{seed}"
        #: With endpoints, Kafka fails unless the source topics are in order, so they stay in order.
        self.has_endpoints = self.draw.random() < 0.4
        #: The numbers of partitions from which each topic draws one.
        self.partitions = [3] if self.has_endpoints else [2, 2, 2, 2, 3, 4]
        self.topology = topologies.valid(self.draw, self.group, self.partitions)
        self.sources = [f"{self.group}-{name}" for name in topologies.SOURCES]
        self.version = self.draw.randint(0, 1)
        self.members: dict[str, Member] = {}
        self.answers: list[Answer] = []

    def run(self, count: int) -> list[Answer]:
        """Takes `count` steps, and returns all answers."""
        # A repartition topic after a join keeps its partitions in Ailurus if a source grows.
        has_such_topic = any("source_topics" in it and "repartition_sink_topics" in it for it in self.topology["subtopologies"][1:])
        changes_topics = not self.has_endpoints and not has_such_topic
        lacks_source = changes_topics and self.draw.random() < 0.25
        for topic in self.sources[1:] if lacks_source else self.sources:
            self._create(topic)
        self._set("streams.num.standby.replicas")
        steps = {
            self.join: 8, self.rejoin: 1, self.leave: 4, self.restart: 3, self.update: 3, self.bad_join: 5, self.bad_heartbeat: 6,
            self.commit: 5, self.fetch: 2, self.delete: 2, self.configure: 2, self.other_kind: 2, self.change_topic: 2 if changes_topics else 0,
        }  # fmt: skip
        for step in self.draw.choices(list(steps), list(steps.values()), k=count):
            step()
            checks.eventually(self._require_settled, SETTLING_SECONDS)
            self._observe()
        topics = {name: len(it["partitions"]) for name, it in self.target.topics().items() if name.startswith(f"{self.group}-")}
        self._note("the topics", self.topology, topics)
        self.target.call("DeleteTopics", 5, topic_names=list(topics), timeout_ms=30_000)
        return self.answers

    def join(self) -> None:
        member = self._new_member()
        self._heartbeat("a join", member, member.join())

    def rejoin(self) -> None:
        member = self._any_member()
        self._heartbeat("a repeated join", member, member.join())

    def leave(self) -> None:
        for member in list(self.members.values()) if self.draw.random() < 0.3 else [self._any_member()]:
            shutdown = member.id in self.members and self.draw.random() < 0.1
            self._heartbeat("a leave", member, member.heartbeat() | {"member_epoch": LEAVING, "shutdown_application": shutdown})

    def restart(self) -> None:
        old = self._any_member()
        if SHUTDOWN_APPLICATION in old.statuses and len(self.members) == 1:
            # Ailurus would let the application run again, and Kafka would not.
            return
        if self._heartbeat("a static leave", old, old.heartbeat() | {"member_epoch": RESTARTING}):
            new = Member(f"{old.id}+", old.instance, old.profile)
            self._heartbeat("a static return", new, new.join())
            self._note("the tasks after a static return", new.id, [answers.pooled([old.tasks], it) == answers.pooled([new.tasks], it) for it in ROLES])
            self._heartbeat("a replaced member", old, old.heartbeat())

    def update(self) -> None:
        offsets = [{"subtopology_id": "0", "partition": 0, "offset": self.draw.randrange(100)}]
        changes: Message = {"rack_id": "other", "client_tags": [{"key": "zone", "value": "z"}], "task_offsets": offsets, "task_end_offsets": offsets}
        member, name = self._any_member(), self.draw.choice(list(changes))
        if self._heartbeat(f"a change of {name}", member, member.heartbeat() | {name: changes[name]}) and name in member.profile:
            member.profile[name] = changes[name]

    def bad_join(self) -> None:
        mistakes: dict[str, Message] = {
            "no topology": {"topology": None},
            "no timeout": {"rebalance_timeout_ms": -1},
            "a blank member id": {"member_id": " "},
            "null tasks": dict.fromkeys(ROLES),
            "tasks": {self.draw.choice(ROLES): [{"subtopology_id": "0", "partitions": [0]}]},
            **{f"an empty {name}": {name: ""} for name in ("group_id", "member_id", "instance_id", "rack_id")},
            **{name: {"topology": topology} for name, topology in topologies.invalid(self.topology).items()},
        }
        if self.members:
            mistakes["another topology"] = {"topology": {"subtopologies": [{"subtopology_id": "other", "source_topics": self.sources}]}}
        member, name = self._new_member(), self.draw.choice(list(mistakes))
        self._heartbeat(f"a join with {name}", member, member.join() | mistakes[name])

    def bad_heartbeat(self) -> None:
        member, role = self._any_member(), self.draw.choice(ROLES)
        mistakes: dict[str, Message] = {
            "a later epoch": {"member_epoch": member.epoch + 1},
            "an invalid epoch": {"member_epoch": -3},
            "another member id": {"member_id": "stranger"},
            "another instance id": {"instance_id": "stranger"},
            "no instance id": {"instance_id": None},
            "a topology": {"topology": self.topology},
            "one null list": {role: None},
            "an unknown subtopology": NO_TASKS | {role: [{"subtopology_id": "unknown", "partitions": [0]}]},
            "an unknown task": NO_TASKS | {role: [{"subtopology_id": "0", "partitions": [self.draw.choice([-1, 99])]}]},
        }
        name = self.draw.choice(list(mistakes))
        self._heartbeat(f"a heartbeat with {name}", member, member.heartbeat() | mistakes[name])

    def commit(self) -> None:
        who, id, epoch = self._any_caller()
        topic = {"name": self.draw.choice(self.sources), "partitions": [{"partition_index": self.draw.randrange(3), "committed_offset": len(self.answers)}]}
        self._send(f"a commit of {who}", "OffsetCommit", self.draw.choice([8, 9, 9, 9]), member_id=id or "", generation_id_or_member_epoch=epoch, topics=[topic])

    def fetch(self) -> None:
        who, id, epoch = self._any_caller()
        self._send(f"a fetch of {who}", "OffsetFetch", 9, groups=[{"group_id": self.group, "member_id": id, "member_epoch": epoch, "topics": None}])

    def delete(self) -> None:
        if self.draw.random() < 0.5:
            self._send("deleting the group", "DeleteGroups", self.draw.randint(2, 3), groups_names=[self.group])
        else:
            self._send("deleting an offset", "OffsetDelete", 0, topics=[{"name": self.draw.choice(self.sources), "partitions": [{"partition_index": 0}]}])

    def configure(self) -> None:
        self._set(self.draw.choice(list(SETTINGS)))

    def change_topic(self) -> None:
        topics, name = self.target.topics(), self.draw.choice(self.sources)
        if missing := [it for it in self.sources if it not in topics]:
            self._create(missing[0])
        elif self.draw.random() < 0.5:
            self.target.call("DeleteTopics", 5, topic_names=[name], timeout_ms=30_000)
        else:
            self.target.call("CreatePartitions", 3, topics=[{"name": name, "count": len(topics[name]["partitions"]) + 1, "assignments": None}], timeout_ms=30_000)
        self.target.catch_up()
        self._note("a changed topic", name, None)

    def other_kind(self) -> None:
        """Uses the group as one of another kind. A classic member may convert it."""
        self._send("DescribeGroups", "DescribeGroups", self.draw.randint(5, 6), groups=[self.group])
        self._send("ConsumerGroupDescribe", "ConsumerGroupDescribe", 1, group_ids=[self.group])
        if self.members:
            self._note("a join of a consumer", None, other_protocols.join_consumer(self.target, self.group, self.sources)[0])
        code, id = other_protocols.join_classic(self.target, self.group, self.sources)
        self._note("a classic join", None, code)
        if not code:
            self.join()
            other_protocols.leave(self.target, self.group, id)

    def _new_member(self) -> Member:
        process = self.draw.randint(1, 3)
        profile = {
            "topology": self.topology,
            "process_id": f"process-{process}",
            "user_endpoint": {"host": "127.0.0.1", "port": process} if self.has_endpoints else None,
            "rack_id": self.draw.choice([None, "rack"]),
            "client_tags": self.draw.choice([[], [{"key": "zone", "value": str(process)}]]),
        }
        return Member(f"member-{len(self.answers)}", self.draw.choice([None, None, "one", "two"]), profile, epoch=1)

    def _any_member(self) -> Member:
        """Returns a member of the group, or sometimes a stranger."""
        return self.draw.choice(list(self.members.values())) if self.members and self.draw.random() < 0.9 else self._new_member()

    def _any_caller(self) -> tuple[str, str | None, int]:
        member = self._any_member()
        return self.draw.choice([("a member", member.id, member.epoch), ("a later epoch", member.id, member.epoch + 1), ("an operator", None, -1)])

    def _create(self, name: str) -> None:
        topic = {"name": name, "num_partitions": self.draw.choice(self.partitions), "replication_factor": 1}
        checks.require_equal(f"the errors of {topic}", clusters.error_codes(self.target.call("CreateTopics", 7, topics=[topic], timeout_ms=30_000)), {0})

    def _set(self, name: str) -> None:
        resource = {"resource_type": GROUP, "resource_name": self.group, "configs": [{"name": name, "value": self.draw.choice(SETTINGS[name])}]}
        self._send(f"setting {name}", "IncrementalAlterConfigs", 1, resources=[resource])
        self.target.catch_up()

    def _require_settled(self) -> None:
        """Sends a heartbeat of each member, and fails if the group still changes."""
        has_changed = False
        for member in self.members.values():
            response = self._call("StreamsGroupHeartbeat", self.version, member.heartbeat())
            checks.require(not response["error_code"], f"{self.target.name} refuses {member.id} of {self.group} after {self.answers[-1].subject}: {response}")
            has_changed |= member.follow(response) or MISSING_INTERNAL_TOPICS in member.statuses
        if has_changed or self._describe()["group_state"] in ("Assigning", "Reconciling"):
            raise checks.NotYet(f"the group settles in {self.target.name}: {self._describe()}")

    def _observe(self) -> None:
        """Notes the settled group, as its members and an operator see it."""
        members = list(self.members.values())
        self._note("the description", None, answers.of_group(self._describe()))
        self._note("the list", None, [it for it in self.target.call("ListGroups", 5)["groups"] if it["group_id"] == self.group])
        self._note("the statuses", None, {it.id: it.statuses for it in members})
        self._note("the tasks", None, {role: answers.pooled((it.tasks for it in members), role) for role in ROLES})
        if members:
            response = self._call("StreamsGroupHeartbeat", self.version, members[0].heartbeat() | {"endpoint_information_epoch": -1})
            members[0].follow(response)
            endpoints = response["partitions_by_user_endpoint"] or []
            self._note("the endpoints", None, {it: answers.pooled(endpoints, it, "topic") for it in ("active_partitions", "standby_partitions")})

    def _describe(self) -> Message:
        group: Message = self._call("StreamsGroupDescribe", self.version, {"group_ids": [self.group], "include_authorized_operations": True})["groups"][0]
        return group

    def _heartbeat(self, subject: str, member: Member, body: Message) -> bool:
        """Sends a heartbeat, and lets the member enter or leave with it. Returns whether it was accepted."""
        response = self._call("StreamsGroupHeartbeat", self.version, body)
        self._note(subject, body, answers.of_heartbeat(response))
        if response["error_code"]:
            return False
        if body["member_epoch"] < 0:
            self.members.pop(member.id, None)
        else:
            self.members.setdefault(member.id, member).follow(response)
        return True

    def _send(self, subject: str, api: str, version: int, **body: object) -> None:
        self._note(subject, (version, body), self._call(api, version, body))

    def _call(self, api: str, version: int, body: Message) -> Message:
        return self.target.call(api, version, **{"group_id": self.group} | body)

    def _note(self, subject: str, request: object, content: object) -> None:
        self.answers.append(Answer(subject, request, answers.plain(content)))
