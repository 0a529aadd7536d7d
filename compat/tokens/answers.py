"""Compares the output of Tokens.java with answers.txt, which has the answers of Apache Kafka."""

import difflib
import pathlib
import sys

from admin import servers
from driver import cluster, secure, tools
from driver.options import Options

SETTINGS = {**secure.AUTHORIZER, "super.users": "User:ANONYMOUS;User:root", "delegation.token.secret.key": "the key of this suite"}
USERS = " ".join(f'user_{name}="secret"' for name in ("root", "alice", "agent", "cron", "reader", "stranger"))
LOGINS = secure.scram_settings(*secure.SCRAM_MECHANISMS) | {
    "sasl.enabled.mechanisms": ",".join(["PLAIN", *secure.SCRAM_MECHANISMS]),
    "plain.sasl.jaas.config": f"{secure.JAAS_PACKAGE}.plain.PlainLoginModule required {USERS};",
}
SASL = secure.Listener("SASL", "SASL_PLAINTEXT", LOGINS)


def main(options: Options) -> None:
    if options.oracle:
        tested = cluster.of_kafka(cluster.Wish("tokens-kafka", SETTINGS | servers.KAFKA), 1, sys.stdout, servers.SmallKafka)
    else:
        tested = options.cluster("tokens", SETTINGS)
    secured = ",".join(secure.add_listeners(member, [SASL])[SASL.name] for member in tested.members.values())
    java = [*tools.JAVA, "-Dorg.slf4j.simpleLogger.defaultLogLevel=off", "-cp", f"{tools.CACHE / 'java'}/*:{tools.CACHE / 'tokens-classes'}"]
    with cluster.started(tested):
        tested.wait_formed()
        answers = tools.output(*java, "Tokens", tested.address, secured, options.oracle, timeout=300).splitlines()
    expected = pathlib.Path(__file__).with_suffix(".txt").read_text().splitlines()
    if answers != expected:
        raise tools.Failed("\n".join(difflib.unified_diff(expected, answers, "answers.txt", "observed", lineterm="")))
    print(f"result: {len(answers)} answers equal Kafka's")
