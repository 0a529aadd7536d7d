"""The parts of responses that do not depend on the assignor, and their differences.

Two correct coordinators may give a task to different members, after different numbers of epochs.
So tasks are compared for the whole group, and only the sign of an epoch is compared.
"""

import typing

from admin.codec import Message

ROLES = ("active_tasks", "standby_tasks", "warmup_tasks")
#: Free texts, and values that each broker chooses for itself.
UNCOMPARED = {"error_message", "status_detail", "documentation", "throttle_time_ms", "client_host", "topic_id", "endpoint_information_epoch"}
EPOCHS = {"member_epoch", "group_epoch", "assignment_epoch"}


class Answer(typing.NamedTuple):
    """The comparable part of a response."""

    #: The kind of the request.
    subject: str
    request: object
    content: object


def plain(value: typing.Any) -> typing.Any:
    """Returns a copy with sorted lists, and without the parts that are not compared."""
    if isinstance(value, list):
        return sorted(map(plain, value), key=repr)
    if not isinstance(value, dict):
        return value
    if value.get("error_code"):
        return {"error_code": value["error_code"]}
    return {name: min(item, 1) if name in EPOCHS else plain(item) for name, item in value.items() if name not in UNCOMPARED}


def pooled(owners: typing.Iterable[Message], field: str, key: str = "subtopology_id") -> list[str]:
    """Returns the tasks, or the partitions, that any of `owners` has in a field."""
    return sorted(f"{it[key]}_{partition}" for owner in owners for it in owner[field] for partition in it["partitions"])


def of_heartbeat(response: Message) -> Message:
    """Returns a response without the tasks of its member."""
    return {name: item for name, item in response.items() if name not in (*ROLES, "partitions_by_user_endpoint")}


def of_group(group: Message) -> Message:
    """Returns a described group, with the tasks of all members together."""
    kinds = ("assignment", "target_assignment")
    tasks = {kind: {role: pooled((it[kind] for it in group["members"]), role) for role in ROLES} for kind in kinds}
    return group | tasks | {"members": [{name: item for name, item in it.items() if name not in kinds} for it in group["members"]]}


def differences(path: str, one: object, other: object) -> typing.Iterator[str]:
    """Yields `PATH: ONE, OTHER` for each place at which two plain values differ."""
    if isinstance(one, dict) and isinstance(other, dict):
        for name in sorted(one.keys() | other.keys()) if one.get("error_code") == other.get("error_code") else ["error_code"]:
            yield from differences(f"{path}/{name}", one.get(name), other.get(name))
    elif isinstance(one, list) and isinstance(other, list) and len(one) == len(other):
        for pair in zip(one, other):
            yield from differences(path, *pair)
    elif one != other:
        yield f"{path}: {one!r}, {other!r}"
