"""The health checks and first commands of Compose files for Kafka work in the compatible image."""

from podman import COMPATIBLE, Container, attempt, expect, produce

B = "--bootstrap-server localhost:9092"
#: Commands in their order, each with a part of its output.
WORKING = [
    ("cub kafka-ready -b localhost:9092 1 30 && nc -z localhost 9092 && echo open", "open"),
    (f"/opt/kafka/bin/kafka-topics.sh {B} --create --topic a.b --partitions 2 --config retention.ms=7", "Created"),
    (f"kafka-topics {B} --create --if-not-exists --topic=a.b --replication-factor 1", "already exists"),
    (f"/bin/kafka-topics {B} --create --topic pairs --config cleanup.policy=compact,delete", "Created topic pairs."),
    ("/opt/bitnami/kafka/bin/kafka-topics.sh --list --bootstrap-server PLAINTEXT://:9092", "a.b\npairs\n"),
    (f"kafka-topics {B} --alter --topic a.b --partitions 3; kafka-topics {B} --describe --topic a.b", "partitions  3"),
    (f"kafka-configs {B} --alter --topic a.b --add-config 'retention.ms=9,cleanup.policy=[compact,delete]'", ""),
    (f"kafka-configs {B} --describe --entity-type topics --entity-name a.b", "compact,delete"),
    (f"./opt/kafka/bin/kafka-broker-api-versions.sh {B}", "ApiVersions"),
    (f"kafka-cluster cluster-id {B} | grep -E '^Cluster ID: .{{22}}$'", "Cluster ID"),
    (f"kafka-metadata-quorum.sh {B} describe --status", "VOTER"),
    (f"echo k:v | kafka-console-producer {B} --topic pairs --property parse.key=true --property key.separator=:", ""),
    (f"kafka-console-consumer {B} --topic pairs --from-beginning --timeout-ms 3000 --property print.key=true", "k\tv"),
    (f"kafka-console-consumer {B} --topic pairs --from-beginning --max-messages 1 --group readers", "v\n"),
    (f"kafka-consumer-groups {B} --list", "readers\n"),
    (f"kafka-consumer-groups {B} --describe --group readers", "pairs"),
    (f"kafka-topics {B} --delete --topic 'a.*' >&2; echo [$(kafka-topics {B} --list --exclude-internal)]", "[pairs]"),
    (f"kafka-topics {B} --delete --topic absent --if-exists", ""),
    ("kafka-storage random-uuid | wc -c", "23"),
]
#: Commands that must fail, each with a part of its error.
FAILING = [
    (f"kafka-topics {B} --create --topic pairs", "already exists"),
    (f"kafka-topics {B} --describe --topic absent", "does not exist"),
    (f"kafka-topics {B} --create --topic c --replica-assignment 1", "--replica-assignment is not supported"),
    (f"kafka-topics {B} --alter --topic pairs --partitions 2 --config a=b", "--config in this combination"),
    (f"kafka-topics {B} --create --topic", "needs a value"),
    ("kafka-topics --list", "--bootstrap-server is required"),
    (f"kafka-acls {B} --list", "ailurus acl"),
    ("kafka-storage format -t a -c b --add-scram 'SCRAM-SHA-256=[name=a,password=b]'", "sasl.bootstrap.user"),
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
