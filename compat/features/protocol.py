"""Compares the message table, the error codes and the advertised versions with Kafka's jar.

Each function describes the differences that the lists here do not allow, and the entries of these
lists that are no longer true. With the jar of a new release, that shows what the release has added.
"""

import difflib
import re
import typing

from admin.codec import Message
from driver import tools

from . import definitions
from .definitions import Definition

#: The stable versions that Kafka's brokers serve and Ailurus does not, by reason.
LEFT_OUT: dict[str, dict[str, list[int]]] = {
    "only Kafka's brokers send them": {
        "AddPartitionsToTxn": [4, 5],
        "InitializeShareGroupState": [0],
        "ReadShareGroupState": [0],
        "WriteShareGroupState": [0, 1],
        "DeleteShareGroupState": [0],
        "ReadShareGroupStateSummary": [0, 1],
    },
    "no node is only a controller, and the cluster chooses its voters": {"AddRaftVoter": [0, 1], "RemoveRaftVoter": [0], "UnregisterController": [0]},
}
#: The APIs whose latest version Kafka marks as unstable, and does not advertise.
UNSTABLE = {"InitProducerId": 6}
#: Versions that are advertised although they no longer exist, as by Kafka (KAFKA-18659).
REMOVED = {"Produce": [0, 1, 2]}
#: Where the table differs on purpose: the API, a pattern for Kafka's line of a field, and ours.
DEVIATIONS = [
    # Only the names differ.
    ("TxnOffsetCommit", r"\.generation_id_or_member_epoch:", ".generation_id:"),
    ("DescribeClientQuotas", r"\.match:", ".match_name:"),
    # Kafka leaves these hints out of old versions in its handlers, and Ailurus in the encoder.
    ("Produce", r"^response.*\.(current_leader|node_endpoints): .*", r"\g<0>, ignorable"),
    ("Fetch", r"^response.*\.(current_leader|node_endpoints|diverging_epoch|snapshot_id): .*", r"\g<0>, ignorable"),
    # A coordinator without an error has no message.
    ("FindCoordinator", r"\.coordinators\.error_message: .*", r"\g<0>, default null"),
    # The table has one type for all records. The broker never sends null here.
    ("ShareFetch", r"\.records: records$", r"\g<0>, nullable"),
]


def differences(api_keys: list[Message], errors: list[str]) -> list[str]:
    """Compares everything, given the versions that a broker advertises and the errors in the jar."""
    [jar] = (tools.CACHE / "oracle").glob("kafka-clients-*.jar")
    theirs = definitions.of_jar(jar)
    return [*of_layouts(theirs, definitions.of_table()), *of_versions(theirs, api_keys), *of_errors(errors)]


def of_layouts(theirs: dict[str, Definition], ours: dict[str, Definition]) -> typing.Iterator[str]:
    """Compares each version in the table field by field."""
    for name, api in ours.items():
        for version in api.versions:
            if name not in theirs or version not in theirs[name].versions:
                yield f"{name} {version} is in the table, but not in the jar"
                continue
            expected = [_with_deviations(name, line) for line in theirs[name].layout(version)]
            if lines := list(difflib.unified_diff(expected, api.layout(version), "the jar", "the table", n=0, lineterm="")):
                yield "\n  ".join([f"{name} {version} differs", *lines])
    for name, pattern, _ in DEVIATIONS:
        if not any(re.search(pattern, line) for version in theirs[name].versions for line in theirs[name].layout(version)):
            yield f"no field of {name} has the deviation {pattern}"


def _with_deviations(name: str, line: str) -> str:
    for api, pattern, ours in DEVIATIONS:
        line = re.sub(pattern, ours, line) if api == name else line
    return line


def of_versions(theirs: dict[str, Definition], api_keys: list[Message]) -> typing.Iterator[str]:
    """Compares the versions that a broker advertises. APIs that only controllers serve do not count."""
    names = {api.key: name for name, api in theirs.items()}
    advertised = {(names.get(it["api_key"], f"API {it['api_key']}"), version) for it in api_keys for version in range(it["min_version"], it["max_version"] + 1)}
    unstable = {name: api.versions[-1] for name, api in theirs.items() if api.is_for_brokers and api.is_latest_unstable}
    if unstable != UNSTABLE:
        yield f"the unstable versions are {unstable}, not {UNSTABLE}"
    stable = _pairs({name: api.versions for name, api in theirs.items() if api.is_for_brokers}) - set(unstable.items())
    left_out = {pair for apis in LEFT_OUT.values() for pair in _pairs(apis)}
    for name, version in sorted(stable - advertised - left_out):
        earlier = theirs[name].layout(version - 1) if version - 1 in theirs[name].versions else []
        yield "\n  + ".join([f"{name} {version} is not advertised", *(line for line in theirs[name].layout(version) if line not in earlier)])
    for name, version in sorted(left_out - (stable - advertised)):
        yield f"{name} {version} is listed as left out, but is advertised or not in the jar"
    if advertised - stable != _pairs(REMOVED):
        yield f"the advertised versions that are not stable in the jar are {sorted(advertised - stable)}, not {REMOVED}"


def of_errors(theirs: list[str]) -> typing.Iterator[str]:
    """Compares the error codes. Each of `theirs` has the number, the name, and `retriable` or `final`."""
    source = (tools.ROOT / "crates" / "wire" / "src" / "error_code.rs").read_text()
    ours = {" ".join(it) for it in re.findall(r'(-?\d+) \w+ ([A-Z_]+) (retriable|final) "', source)}
    for code in sorted(ours ^ set(theirs)):
        yield f"only {'Ailurus' if code in ours else 'Kafka'} has the error {code}"


def _pairs(apis: typing.Mapping[str, typing.Iterable[int]]) -> set[tuple[str, int]]:
    return {(name, version) for name, versions in apis.items() for version in versions}
