"""The health checks and first commands of Compose files for Kafka work in the compatible image."""

from .podman import COMPATIBLE, Container, attempt, expect, produce

B = "--bootstrap-server localhost:9092"
PRODUCE, CONSUME = f"2>&1 kafka-console-producer {B}", f"kafka-console-consumer {B}"
FIRST = f"{CONSUME} --from-beginning --max-messages 1"
USER = f"kafka-configs {B} --alter --entity-type users --entity-name ann"
#: Commands in their order, each with a part of its output.
WORKING = [
    ("cub kafka-ready -b localhost:9092 1 30 && nc -z localhost 9092 && echo open", "open"),
    (f"/opt/kafka/bin/kafka-topics.sh {B} --create --topic a.b --partitions 2 --config retention.ms=7", "Created"),
    (f"kafka-topics {B} --create --if-not-exists --topic=a.b --replication-factor 1", "already exists"),
    (f"/bin/kafka-topics {B} --create --topic pairs --config cleanup.policy=compact,delete", "Created topic pairs."),
    ("/opt/bitnami/kafka/bin/kafka-topics.sh --list --bootstrap-server PLAINTEXT://:9092", "a.b\npairs\n"),
    (f"kafka-topics {B} --alter --topic a.b --partitions 3; kafka-topics {B} --describe --topic a.b", "partitions  3"),
    (f"kafka-configs {B} --alter --topic a.b --add-config 'retention.ms=9,cleanup.policy=[compact,delete]'", "a.b"),
    (f"kafka-configs {B} --describe --entity-type topics --entity-name a.b", "compact,delete"),
    (f"echo [$(kafka-configs {B} --describe --topic a.b | grep -o -E '^(segment|retention).ms')]", "[retention.ms]"),
    (f"kafka-configs {B} --describe --topic a.b --all", "segment.ms"),
    (f"kafka-configs {B} --describe --entity-type topics", "Settings of topic pairs:"),
    (f"kafka-configs {B} --describe --entity-type brokers --all", "num.partitions"),
    (f"kafka-topics {B} --list --topic 'pairs, a.b'", "a.b\npairs\n"),
    ("kafka-topics --version", "ailurus "),
    (f"./opt/kafka/bin/kafka-broker-api-versions.sh {B}", "ApiVersions"),
    (f"kafka-cluster cluster-id {B} | grep -E '^Cluster ID: .{{22}}$'", "Cluster ID"),
    (f"kafka-metadata-quorum.sh {B} describe --status", "VOTER"),
    (f"echo k:v | {PRODUCE} --topic pairs --property parse.key=true --property key.separator=:", "1 record"),
    (f"{CONSUME} --topic pairs --from-beginning --timeout-ms 3000 --property print.key=true", "k\tv"),
    (f"echo [$({FIRST} --topic pairs --group readers)]", "[v]"),
    (f"kafka-consumer-groups {B} --list", "readers\n"),
    (f"kafka-consumer-groups {B} --describe --group readers", "pairs"),
    (f"kafka-topics {B} --create --topic -a --partitions -1 --replication-factor -1", "Created topic -a."),
    (f"echo 'k, v,w' | {PRODUCE} --topic -a --property parse.key=true --property 'key.separator=, '", "1 record"),
    (f"{FIRST} --topic -a --property print.key=true --property 'key.separator= %s\\n '", "k %s\\n v,w\n"),
    (f"kafka-topics {B} --delete --topic -a", "-a"),
    # The consumer starts before its topic exists, and gets the first record.
    (f"{CONSUME} --topic absent --timeout-ms 300 2>&1", "waiting for the topic absent"),
    (f"{CONSUME} --topic after --max-messages 1 2> >(read; echo new | {PRODUCE} --topic after >&2)", "new\n"),
    (f"kafka-topics {B} --delete --topic 'a.*' >&2; echo [$(kafka-topics {B} --list --exclude-internal)]", "[pairs]"),
    (f"kafka-topics {B} --delete --topic absent --if-exists && echo accepted", "accepted"),
    (f"{USER} --add-config 'SCRAM-SHA-256=[iterations=8192,password=a],SCRAM-SHA-512=[password=a]'", "ann"),
    ("echo $(ailurus user list)", "ann SCRAM-SHA-256 8192 ann SCRAM-SHA-512 4096"),
    ("kafka-storage random-uuid | wc -c", "23"),
]
#: Commands that must fail, each with a part of its error.
FAILING = [
    (f"kafka-topics {B} --create --topic pairs", "already exists"),
    (f"kafka-topics {B} --describe --topic absent", "does not exist"),
    (f"kafka-topics {B} --create --topic c --replica-assignment 1", "--replica-assignment is not supported"),
    (f"kafka-topics {B} --alter --topic pairs --partitions 2 --config a=b", "--config in this combination"),
    (f"kafka-topics {B} --create --topic", "needs a value"),
    (f"kafka-topics {B} --alter --topic '' --partitions 9", "Topic '' does not exist"),
    (f"kafka-topics {B} --delete --topic ''", "Topic '' does not exist"),
    (f"kafka-topics {B} --delete --if-exists --topic 'pairs\\d*'", "in --topic is not supported"),
    (f"kafka-topics {B} --list --", "the option -- is not supported"),
    (f"kafka-configs {B} --alter --topic pairs", "needs --add-config or --delete-config"),
    ("timeout 10 kafka-topics --list --bootstrap-server localhost", "not a list of HOST:PORT"),
    ("kafka-topics --list", "--bootstrap-server is required"),
    (f"kafka-acls {B} --list", "ailurus acl"),
    ("kafka-storage format -t a -c b -S 'SCRAM-SHA-256=[name=a,salt=b,saltedpassword=c]'", "other fields than name"),
    ("kafka-storage format -t a -c b --add-scram 'SCRAM-SHA-256=[name=a]'", "needs a password"),
    (f"{USER} --add-config producer_byte_rate=1", "ailurus quota"),
    (f"{USER} --add-config 'SCRAM-SHA-256=[password=a],SCRAM-SHA-512=[password=b]'", "a password for each mechanism"),
    ("cub kafka-ready -b localhost:9092 2 1", "expected 2 brokers, but found 1"),
    ("cub kafka-ready -b localhost:9099 1 1", "no broker listens"),
]


def scripts() -> None:
    # Without any variable, clients of the host are served, as with Apache's image.
    with Container("--publish=127.0.0.1:9092:9092", COMPATIBLE) as broker:
        for command, wanted in WORKING:
            said = broker.shell(command)
            assert wanted in said, said
        for command, wanted in FAILING:
            done = attempt("podman", "exec", broker.id, "sh", "-c", command)
            assert done.returncode != 0 and wanted in done.stderr, done
        expect("127.0.0.1:9092", produce("127.0.0.1:9092"))
        broker.stop()
