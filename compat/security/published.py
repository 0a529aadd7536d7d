"""The suite `security-tests`: the security tests that librdkafka, kafka-python and franz-go
publish, with a secured cluster.
"""

import concurrent.futures
import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent))

import secured as secured_cluster  # noqa: E402
import slow_link  # noqa: E402
from driver import issuer, kafka_python, kgo, librdkafka, tools  # noqa: E402
from driver.librdkafka import Setup  # noqa: E402
from secured import PASSWORDS, SESSION_SECONDS, Secured  # noqa: E402

#: The tests expect that their user may do anything until they create ACLs. Test 0142 reads the
#: lifetime of sessions from the settings of the broker.
SETTINGS = {"allow.everyone.if.no.acl.found": "true", "connections.max.reauth.ms": str(1000 * SESSION_SECONDS), "num.partitions": "4"}
#: These parts check the authorized operations of their user.
RIGHTS = ["0081/do_test_DescribeTopics:", "0081/do_test_DescribeConsumerGroups_with_authorized_ops:"]
#: This part runs alone, because its ACLs take the rights for the cluster away from all other tests.
CLUSTER_RIGHTS = "0081/do_test_DescribeCluster:"
KEY_PASSWORD = "key-password"


def check_librdkafka(secured: Secured) -> str:
    # If the broker answers before librdkafka's first call of OpenSSL has returned, a failed
    # handshake gets another error code than test 0097 expects. This happens with Apache Kafka too.
    with slow_link.to(secured.address("OPTIONAL")) as address:
        return _run_librdkafka(secured, _with_certificate(secured, address))


def _run_librdkafka(secured: Secured, certificate: Setup) -> str:
    plain, sha256, sha512 = (Setup(name, secured.librdkafka("SASL", "alice", name)) for name in ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"))
    rounds = [[("0097", certificate), ("0135", plain), ("0135", sha512)]]
    if secured.options.full:
        tokens = _with_tokens(secured)
        rounds[0] += [("0126", tokens), ("0142", tokens), ("0142", sha256), *((unit, sha256) for unit in RIGHTS)]
        rounds.append([(CLUSTER_RIGHTS, sha256)])
    scripts, results = librdkafka.kafka_scripts(tools.CACHE / "java"), []
    for together in rounds:
        with concurrent.futures.ThreadPoolExecutor(len(together)) as pool:
            running = [pool.submit(librdkafka.run_one, setup.conf["bootstrap.servers"], scripts, unit, setup) for unit, setup in together]
        results += [result for test in running for result in test.result()]
    print(*results, sep="\n")
    if failed := [f"{result.name} {result.state}: {result.reason}" for result in results if result.state != "passed"]:
        raise tools.Failed("\n  ".join(["", *failed]))
    return f"{len(results)} tests passed"


def _with_certificate(secured: Secured, address: str) -> Setup:
    """Returns the setup of test 0097, which loads a client certificate in several formats."""
    ca, client = secured.authority.certificate, secured.authority.issue_client("carol").parent
    key, certificate = client / "key.pem", client / "cert.pem"
    conversions = {
        "SSL_pkcs": ["pkcs12", "-export", "-inkey", key, "-in", certificate, "-certfile", ca, "-passout", f"pass:{KEY_PASSWORD}"],
        "SSL_pub_der": ["x509", "-in", certificate, "-outform", "DER"],
        "SSL_priv_der": ["pkey", "-in", key, "-outform", "DER"],
        "SSL_ca_der": ["x509", "-in", ca, "-outform", "DER"],
    }
    for name, words in conversions.items():
        tools.output("openssl", *words, "-out", client / name)
    env = {name: client / name for name in conversions} | {"SSL_pub_pem": certificate, "SSL_priv_pem": key, "SSL_all_cas_pem": ca}
    # With a listener that requires a certificate, the test expects Java's TLS alerts, 40 or 42.
    # rustls sends 116 (certificate_required).
    env |= {"SSL_password": KEY_PASSWORD, "SSL_client_auth": "requested"}
    conf = {"bootstrap.servers": address, "ssl.key.location": key, "ssl.certificate.location": certificate, "ssl.key.password": KEY_PASSWORD}
    return Setup("TLS", secured.librdkafka("OPTIONAL") | conf, env)


def _with_tokens(secured: Secured) -> Setup:
    """Returns a setup in which librdkafka fetches its tokens from the issuer."""
    urls = {"VALID_OIDC_URL": "token", "INVALID_OIDC_URL": "forged", "EXPIRED_TOKEN_OIDC_URL": "expired"}
    env = {name: f"{secured.issuer.url}/{path}" for name, path in urls.items()}
    oauth = {"method": "OIDC", "client.id": issuer.SUBJECT, "client.secret": "unused", "token.endpoint.url": env["VALID_OIDC_URL"]}
    conf = {f"sasl.oauthbearer.{name}": value for name, value in oauth.items()} | {"sasl.mechanism": "OAUTHBEARER"}
    return Setup("OAUTHBEARER", secured.librdkafka("SASL") | conf, env)


def check_kafka_python(secured: Secured) -> str:
    addresses = {"PLAINTEXT": secured.cluster.address, "SSL": secured.address("OPTIONAL"), "SASL_PLAINTEXT": secured.address("REAUTH")}
    return f"{kafka_python.run(addresses, secured.authority.certificate, secured.folder)} tests passed"


def check_franz_go(secured: Secured) -> str:
    return f"{kgo.run_scram(secured.cluster.address, secured.address('REAUTH'), 'alice', PASSWORDS['alice'])} tests passed"


CHECKS = {"kafka-python": check_kafka_python, "franz-go": check_franz_go, "librdkafka": check_librdkafka}

if __name__ == "__main__":
    with secured_cluster.started("security-tests", secured_cluster.parse(), SETTINGS, {}) as cluster:
        secured_cluster.run_checks(cluster, CHECKS)
