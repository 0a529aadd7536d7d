"""A member of a streams group that follows its assignments at once."""

import dataclasses

from admin.codec import Message

from .answers import ROLES

JOINING, LEAVING, RESTARTING = 0, -1, -2
NO_TASKS: Message = {role: [] for role in ROLES}


@dataclasses.dataclass
class Member:
    """The identity of a member, and what it has learned from its heartbeats."""

    id: str
    instance: str | None
    #: The fields that it sends only when it joins.
    profile: Message
    epoch: int = JOINING
    tasks: Message = dataclasses.field(default_factory=NO_TASKS.copy)
    statuses: list[int] = dataclasses.field(default_factory=list)

    def heartbeat(self) -> Message:
        """Returns its next request, without the group."""
        return {"member_id": self.id, "instance_id": self.instance, "member_epoch": self.epoch} | self.tasks

    def join(self) -> Message:
        """Returns the request with which it joins."""
        return self.heartbeat() | self.profile | NO_TASKS | {"member_epoch": JOINING, "rebalance_timeout_ms": 600_000}

    def follow(self, response: Message) -> bool:
        """Takes a successful response. Returns whether the member has changed."""
        before = dataclasses.replace(self)
        self.epoch = response["member_epoch"]
        if response["status"] is not None:
            self.statuses = [it["status_code"] for it in response["status"]]
        if response["active_tasks"] is not None:
            self.tasks = {role: response[role] for role in ROLES}
        return self != before
