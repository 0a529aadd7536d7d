"""usage: suite.py KAFKA_ADDRESS METRICS_URL

Subscribes to the metrics of clients with kafka-client-metrics (KIP-714), and waits until those of a
Java producer and of librdkafka are in /metrics.
"""

import pathlib
import re
import subprocess
import sys
import urllib.request

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent))

from confluent_kafka import Producer  # noqa: E402

from driver import observe, tools  # noqa: E402

ADDRESS, URL = sys.argv[1:]


def tool(name: str, *words: str) -> list[str]:
    return [*tools.kafka_tool(name), "--bootstrap-server", ADDRESS, *words]


def require(condition: object, text: str) -> None:
    if not condition:
        raise tools.Failed(text)


def scrape() -> str:
    with urllib.request.urlopen(URL) as response:
        return response.read().decode()


def has_connected(client_id: str) -> bool:
    """Returns whether a client has reported a connection, in a metric that all clients have."""
    series = rf'^kafka_client_producer_connection_creation_total{{[^}}]*client_id="{client_id}"[^}}]*}} [1-9]'
    return bool(re.search(series, scrape(), re.MULTILINE))


def main() -> None:
    conditions = "client_id=chosen-.*,client_software_name=apache-kafka-java|confluent-kafka-python"
    settings = ["--metrics", "org.apache.kafka.producer.", "--interval", "200", "--match", conditions]
    tools.output(*tool("ClientMetricsCommand", "--alter", "--name", "some", *settings))
    described = tools.output(*tool("ClientMetricsCommand", "--describe"))
    require("some" in described and "interval.ms=200" in described, described)

    producers = [Producer({"bootstrap.servers": ADDRESS, "client.id": id}) for id in ("other", "chosen-rd")]
    command = tool("ConsoleProducer", "--topic", "t", "--command-property", "client.id=chosen-java")
    with subprocess.Popen(command, stdin=subprocess.PIPE) as java:
        java.stdin.write(b"record\n")
        java.stdin.flush()
        for producer in producers:
            producer.produce("t", b"record")
            require(producer.flush(60) == 0, "a record was not acknowledged")
        observe.until("both clients have sent metrics", lambda: has_connected("chosen-rd") and has_connected("chosen-java"))

    text = scrape()
    require('client_id="other"' not in text, "a client that does not match has sent metrics")
    errors = set(re.findall(r'ailurus_telemetry_pushes_total{error="(\w+)"', text)) - {"NONE", "THROTTLING_QUOTA_EXCEEDED"}
    require(not errors and "ailurus_telemetry_dropped_series_total 0\n" in text, f"metrics were refused or dropped: {errors}")
    # promtool ends with 3 if it only dislikes names, which the clients have chosen.
    checked = subprocess.run(["promtool", "check", "metrics"], input=text, text=True, capture_output=True)
    require(checked.returncode in (0, 3), checked.stderr)

    tools.output(*tool("ClientMetricsCommand", "--delete", "--name", "some"))
    require("some" not in tools.output(*tool("ClientMetricsCommand", "--list")), "the subscription was not deleted")


if __name__ == "__main__":
    main()
