"""The fixtures, as a user's tests use them."""

import urllib.request

import ailurus
import pytest
from kafka_checks import round_trip, setting, topics

PLAIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required user_ann="a secret";'


@pytest.mark.parametrize("attempt", [1, 2])
def test_each_test_has_a_new_broker(ailurus_broker: ailurus.Cluster, attempt: int) -> None:
    assert "orders" not in topics(ailurus_broker.bootstrap_servers)
    round_trip(ailurus_broker.bootstrap_servers, "orders")


def test_a_cluster_replicates(ailurus_cluster: ailurus.Cluster) -> None:
    round_trip(ailurus_cluster.bootstrap_servers, "orders", replicas=3)
    assert [broker.id for broker in ailurus_cluster.brokers] == [1, 2, 3]
    for broker in ailurus_cluster.brokers:
        assert broker.address.startswith("127.0.0.1:")
        for url in (f"{broker.admin_url}/readyz", f"{broker.registry_url}/subjects", f"{broker.proxy_url}/topics"):
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url) as answer:
                assert answer.status == 200


@pytest.mark.ailurus(brokers=2, settings={"num.partitions": 5, "auto.create.topics.enable": False})
class TestMarks:
    @pytest.mark.ailurus(settings={"num.partitions": 6})
    def test_the_closest_value_wins(self, ailurus_cluster: ailurus.Cluster) -> None:
        assert len(ailurus_cluster.brokers) == 2
        expected = {"num.partitions": "6", "auto.create.topics.enable": "false", "message.max.bytes": "2000000"}
        assert {name: setting(ailurus_cluster.bootstrap_servers, name) for name in expected} == expected


@pytest.mark.ailurus(
    settings={
        "listeners": "PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0",
        "sasl.enabled.mechanisms": "PLAIN",
        "listener.name.sasl_plaintext.plain.sasl.jaas.config": PLAIN,
    }
)
def test_each_listener_has_a_free_port(ailurus_broker: ailurus.Cluster) -> None:
    login = {"sasl_mechanism": "PLAIN", "sasl_username": "ann", "sasl_password": "a secret"}
    address = ailurus_broker.brokers[0].listeners["SASL_PLAINTEXT"]
    round_trip(address, "orders", security_protocol="SASL_PLAINTEXT", **login)


@pytest.mark.parametrize("fixture", ["ailurus_session_broker", "ailurus_session_cluster"])
def test_session_fixtures_have_the_common_settings(fixture: str, request: pytest.FixtureRequest) -> None:
    cluster = request.getfixturevalue(fixture)
    round_trip(cluster.bootstrap_servers, "shared", replicas=3 if fixture.endswith("cluster") else 1)
    assert setting(cluster.bootstrap_servers, "num.partitions") == "2"
