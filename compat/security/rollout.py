"""The suite `secure-rollout`: follows docs/operations/securing-a-cluster.md on three brokers, for a
new cluster and for one that serves an application all the time.
"""

import collections
import contextlib
import pathlib
import re
import socket
import sys
import tempfile
import time

COMPAT = pathlib.Path(__file__).resolve().parent.parent
sys.path += [str(COMPAT), str(COMPAT / "faults")]

from confluent_kafka import KafkaError  # noqa: E402
from confluent_kafka.admin import AdminClient  # noqa: E402

import secured  # noqa: E402
from driver import cluster as clusters, observe, tools  # noqa: E402
from page import Operator, blocks  # noqa: E402
from shop import PARTITIONS, TOPIC, Shop  # noqa: E402

PAGE = "securing-a-cluster.md"
OLD_ADDRESSES = "10.0.0.1:9092,10.0.0.2:9092,10.0.0.3:9092"
#: Settings that make the test shorter. They have nothing to do with security.
SHORTER = "group.initial.rebalance.delay.ms = 0\noffsets.topic.num.partitions = 3\n"


def new(operator: Operator) -> str:
    [settings] = blocks(PAGE, "Start the brokers")
    operator.configure(settings.text)
    shop = Shop()
    with clusters.started(operator.cluster):
        application = _create_users(operator)
        operator.run(f"ailurus topic create {TOPIC} --partitions {PARTITIONS} --replicas 3")
        with shop.running(application):
            _expect_refusal(application, "other")
        return f"{_judge(operator, shop)} records"


def running(operator: Operator) -> str:
    operator.configure(blocks("cluster.md", "Set it up")[0].text)
    shop, old = Shop(), {"bootstrap.servers": operator.adapt(OLD_ADDRESSES)}
    with clusters.started(operator.cluster):
        operator.cluster.wait_formed()
        observe.create(operator.cluster, TOPIC, PARTITIONS)
        with shop.running(old):
            for step in ("1. Add a listener, and observe rights", "2. Use TLS between brokers", "3. Refuse brokers without TLS"):
                operator.follow(PAGE, step)
                shop.await_progress()
            application = _create_users(operator)
        _expect_observed(operator)
        with shop.running(application):
            operator.follow(PAGE, "5. Enforce the rights")
            _expect_refusal(old, TOPIC)
            _expect_refusal(application, "other")
            operator.follow(PAGE, "6. Remove the old listener")
        _expect_closed(old["bootstrap.servers"])
        return f"{_judge(operator, shop)} records in 12 restarts; the slowest waited {shop.wait_seconds_max:.1f} s"


def _create_users(operator: Operator) -> dict[str, str]:
    """Follows the part "Users and their rights", and returns the settings of the application."""
    operator.follow(PAGE, "Connect as the first user")
    operator.follow(PAGE, "Create a user for each application")
    # An operator takes longer to restart an application than the brokers to learn of its user.
    for machine in operator.machines:
        operator.run(f"until ailurus acl list -b 10.0.0.{machine.id}:9093 | grep -q billing; do sleep 0.1; done")
    properties = operator.adapt(blocks(PAGE, "Configure the applications")[0].text)
    return dict(line.split("=", 1) for line in properties.splitlines())


def _expect_observed(operator: Operator) -> None:
    """The logs and the metrics must show the client that has used the old listener."""
    if not any(re.search("ANONYMOUS.*would be denied|would be denied.*ANONYMOUS", machine.log.read_text()) for machine in operator.machines):
        raise tools.Failed("no broker has logged that it would refuse User:ANONYMOUS")
    metric = r'^ailurus_authorization_denials_total\{.*enforced="false".*\} [1-9]'
    if not any(re.search(metric, machine.get("/metrics"), re.MULTILINE) for machine in operator.machines):
        raise tools.Failed("no broker has counted the requests that it would refuse")


def _expect_refusal(settings: dict[str, str], topic: str) -> None:
    def is_refused() -> bool:
        error = AdminClient(settings | {"log_level": 0}).list_topics(topic, timeout=10).topics[topic].error
        return error is not None and error.code() == KafkaError.TOPIC_AUTHORIZATION_FAILED

    observe.until(f"{settings.get('sasl.username', 'a client without a user')} is refused for {topic}", is_refused, 30)


def _expect_closed(addresses: str) -> None:
    for host, port in (address.split(":") for address in addresses.split(",")):
        with contextlib.suppress(ConnectionRefusedError), socket.create_connection((host, int(port))):
            raise tools.Failed(f"{host}:{port} is still open")


def _judge(operator: Operator, shop: Shop) -> int:
    operator.run(f"ailurus consume {TOPIC} --offset earliest --exit-at-end --print '%p %o %v\\n' >records")
    log = collections.defaultdict(list)
    for partition, offset, value in map(str.split, (operator.folder / "records").read_text().splitlines()):
        log[int(partition)].append((int(offset), value))
    return shop.judge(log)


SCENARIOS = {"new": new, "running": running}

if __name__ == "__main__":
    options = secured.parse()
    if options.oracle:
        raise tools.Failed("the page has settings that only Ailurus knows")
    for name in options.only or SCENARIOS:
        started = time.monotonic()
        with tempfile.TemporaryDirectory(prefix="compat-operator-") as folder:
            operator = Operator(f"secure-rollout.{name}", options.bin, options.shards, pathlib.Path(folder))
            operator.follow(PAGE, "Certificates")
            operator.copy_certificates()
            operator.configure(SHORTER)
            summary = SCENARIOS[name](operator)
        print(f"result: {name}, {time.monotonic() - started:.0f} s: {summary}")
