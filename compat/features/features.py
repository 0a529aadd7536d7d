"""Changes the features of Apache Kafka and of three brokers of Ailurus in the same way, and compares
the answers. The output has all answers, and then all differences that differences.py does not have.
"""

import concurrent.futures
import pathlib
import sys
import typing

from admin import servers
from admin.clusters import Target
from driver import cluster, secure, tools
from driver.options import Options
from driver.tools import Failed

from . import content, conversation, differences, protocol, unregister
from .transcript import SOFTWARE, Java, Transcript, started_java

#: Settings of both clusters. Only the plaintext listener has rights, and groups form without delays.
COMMON = {
    **secure.AUTHORIZER,
    "super.users": "User:ANONYMOUS",
    **{f"group.{kind}.{bound}heartbeat.interval.ms": "50" for kind in ("consumer", "share") for bound in ("min.", "")},
    "group.consumer.assignment.interval.ms": "0",
    "group.initial.rebalance.delay.ms": "0",
    "offsets.topic.num.partitions": "1",
    "transaction.state.log.num.partitions": "1",
}
KAFKA = servers.KAFKA | {"group.share.assignment.interval.ms": "0", "share.coordinator.state.topic.num.partitions": "1"}
USERS = f'{secure.JAAS_PACKAGE}.plain.PlainLoginModule required user_{conversation.GUEST}="{conversation.PASSWORD}";'
SCRAM = {"scram-sha-512.sasl.jaas.config": f"{secure.JAAS_PACKAGE}.scram.ScramLoginModule required;"}
SASL = secure.Listener("SASL", "SASL_PLAINTEXT", {"sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-512", "plain.sasl.jaas.config": USERS} | SCRAM)


class KafkaWithOurLevels(servers.SmallKafka):
    """Apache Kafka with the levels of a new cluster of Ailurus."""

    features: typing.ClassVar[list[str]] = ["metadata.version=25", "share.version=2", "streams.version=1"]


def main(options: Options) -> None:
    page = (tools.ROOT / "docs" / "protocol.md").read_text()
    if missing := [it.subject for it in differences.ALL if f"\n| {it.subject} |" not in page]:
        raise Failed(f"docs/protocol.md has no row for: {missing}")
    with started_java() as java, concurrent.futures.ThreadPoolExecutor(1) as thread:
        check_protocol(options, java)
        wish = cluster.Wish("features-kafka", COMMON | KAFKA)
        theirs = thread.submit(lambda: converse("Kafka", cluster.of_kafka(wish, 1, sys.stdout, KafkaWithOurLevels), java, options.bin))
        ours = converse("Ailurus", options.cluster("features", COMMON), java, options.bin)
        unregister.run(options, COMMON, java)
    intended = {case: answer for it in differences.ALL for case, answer in it.answers.items()}
    if faults := list(compare(theirs.result(), ours, intended)):
        raise Failed("\n".join([*faults, f"{len(faults)} of {len(ours)} answers are wrong"]))
    print(f"result: {len(ours)} answers, of which {len(intended)} differ from Kafka's as intended")


def check_protocol(options: Options, java: Java) -> None:
    """Fails unless a broker with all APIs enabled has the protocol of Kafka's jar."""
    with cluster.started(options.cluster("features-protocol", {"telemetry.enable": "true"}, ["127.0.0.1"])) as tested:
        api_keys = Target("Ailurus", [tested.address]).call("ApiVersions", 4, **SOFTWARE)["api_keys"]
    if faults := protocol.differences(api_keys, java.run("errors", "-")):
        raise Failed("\n".join([*faults, f"the protocol has {len(faults)} differences from Kafka's jar that protocol.py does not list"]))
    print(f"{len(api_keys)} APIs are as Kafka's jar defines them")


def converse(name: str, tested: cluster.Cluster, java: Java, program: pathlib.Path) -> dict[str, object]:
    """Starts a cluster, and returns its answers."""
    listeners = [secure.add_listeners(member, [SASL]) for member in tested.members.values()]
    with cluster.started(tested):
        tested.wait_formed()
        target = Target(name, [member.address for member in tested.members.values()])
        transcript = Transcript(target, tested.address, listeners[0][SASL.name], java)
        conversation.run(transcript)
        exported = content.applied(program, tested.address, listeners[0][SASL.name])
    return transcript.answers | {"the export after `ailurus apply`": exported}


def compare(theirs: dict[str, object], ours: dict[str, object], intended: dict[str, object]) -> typing.Iterator[str]:
    """Describes each wrong answer of Ailurus, and each intended difference that does not exist."""
    for case in theirs | intended:
        if case not in theirs or (case in intended and intended[case] == theirs[case]):
            yield f"{case}: differences.py has this case, but Kafka does not differ in it"
        elif ours[case] != intended.get(case, theirs[case]):
            yield f"{case}\n  Kafka:    {theirs[case]}\n  Ailurus:  {ours[case]}" + (f"\n  intended: {intended[case]}" if case in intended else "")
