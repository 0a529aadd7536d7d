"""The compatible image reads stores in PKCS #12, and creates the users of Kafka's tools."""

import pathlib

from .modules import ADDRESS, CONFLUENT, KRAFT
from .podman import COMPATIBLE, Container, attempt, expect, produce, run, variables

FOLDER, SECRETS = pathlib.Path("/run/stores"), "/etc/kafka/secrets"
MOUNT = f"--volume={FOLDER}:{SECRETS}:ro"
PASSWORD = "a 'quoted' $password"
TRUST = f"-Xssl.ca.location={FOLDER}/ca.pem"


def make_stores() -> None:
    """Writes a CA, a certificate for brokers and clients, and their stores."""
    FOLDER.mkdir()
    ca, ca_key, certificate, key = (FOLDER / name for name in ("ca.pem", "ca.key", "own.pem", "own.key"))
    new = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc"]
    run(*new, "-subj", "/CN=ca", "-keyout", ca_key, "-out", ca)
    extensions = ["-addext", "subjectAltName=IP:127.0.0.1", "-addext", "basicConstraints=CA:FALSE"]
    run(*new, "-subj", "/CN=own", *extensions, "-CA", ca, "-CAkey", ca_key, "-keyout", key, "-out", certificate)
    export = ["openssl", "pkcs12", "-export", "-passout", f"pass:{PASSWORD}"]
    run(*export, "-in", certificate, "-inkey", key, "-certfile", ca, "-out", FOLDER / "keys.jks")
    run(*export, "-in", certificate, "-inkey", key, "-legacy", "-out", FOLDER / "old.pfx")
    run(*export, "-in", ca, "-nokeys", "-out", FOLDER / "trust.jks")
    (FOLDER / "password").write_text(f"{PASSWORD}\n")
    run("chmod", "--recursive", "a+rX", FOLDER)


def listener(protocol: str) -> dict[str, str]:
    """Returns the variables of a broker whose published listener has this protocol."""
    return KRAFT | {
        "KAFKA_LISTENERS": "SECURE://:9092,BROKER://:9093,CONTROLLER://:9094",
        "KAFKA_ADVERTISED_LISTENERS": f"SECURE://{ADDRESS},BROKER://localhost:9093",
        "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": f"SECURE:{protocol},BROKER:PLAINTEXT,CONTROLLER:PLAINTEXT",
    }


def login(user: str, password: str) -> list[str]:
    properties = ["security.protocol=SASL_SSL", "sasl.mechanism=SCRAM-SHA-512", f"sasl.username={user}"]
    return [TRUST, *(f"-X{each}" for each in (*properties, f"sasl.password={password}"))]


def assert_refused(reason: str, *flags: str) -> None:
    done = attempt("kcat", "-b", ADDRESS, "-L", "-m", "1", *flags)
    assert done.returncode != 0 and reason in done.stderr, done


def with_passwords() -> None:
    """Repeats the start of `withSaslSslListener` in Testcontainers for Node, and adds a user."""
    environment = listener("SASL_SSL") | {
        "KAFKA_SSL_PROTOCOL": "TLSv1.2",
        "KAFKA_SSL_KEYSTORE_LOCATION": f"{SECRETS}/old.pfx",
        "KAFKA_SSL_KEYSTORE_PASSWORD": PASSWORD,
        "KAFKA_SSL_KEYSTORE_TYPE": "PKCS12",
        "KAFKA_SASL_ENABLED_MECHANISMS": "SCRAM-SHA-512",
        "KAFKA_LISTENER_NAME_SECURE_SCRAM-SHA-512_SASL_JAAS_CONFIG": (
            "org.apache.kafka.common.security.scram.ScramLoginModule required;"
        ),
    }
    add_user = 'kafka-storage format --ignore-formatted -t a -c b --add-scram "SCRAM-SHA-512=[name=ann,password=x= y]"'
    start = ["sh", "-c", f"echo '{add_user}' >> {CONFLUENT}/configure; {CONFLUENT}/run"]
    with Container(f"--publish={ADDRESS}:9092", MOUNT, *variables(environment), COMPATIBLE, *start) as broker:
        broker.wait_healthy()
        records = produce(ADDRESS, *login("ann", "x= y"))
        assert_refused("SASL authentication error", *login("bob", "z"))
        alter = "kafka-configs --bootstrap-server localhost:9093 --alter --entity-type users --entity-name bob"
        broker.shell(f"{alter} --add-config 'SCRAM-SHA-512=[password=z]'")
        expect(ADDRESS, records, *login("bob", "z"))
        logs = attempt("podman", "logs", broker.id)
        assert not any(secret in logs.stdout + logs.stderr for secret in (PASSWORD, "x= y", "PRIVATE KEY")), logs


def with_certificates() -> None:
    """Uses the variables of Apache and Confluent that name files in the folder of secrets."""
    environment = listener("SSL") | {
        "KAFKA_SSL_KEYSTORE_FILENAME": "keys.jks",
        "KAFKA_SSL_TRUSTSTORE_FILENAME": "trust.jks",
        "KAFKA_SSL_KEY_CREDENTIALS": "password",
        "KAFKA_SSL_KEYSTORE_CREDENTIALS": "password",
        "KAFKA_SSL_TRUSTSTORE_CREDENTIALS": "password",
        "KAFKA_SSL_CLIENT_AUTH": "required",
    }
    anonymous = [TRUST, "-Xsecurity.protocol=SSL"]
    known = [*anonymous, f"-Xssl.certificate.location={FOLDER}/own.pem", f"-Xssl.key.location={FOLDER}/own.key"]
    with Container(f"--publish={ADDRESS}:9092", "--read-only", MOUNT, *variables(environment), COMPATIBLE) as broker:
        broker.wait_healthy()
        expect(ADDRESS, produce(ADDRESS, *known), *known)
        assert_refused("certificate required", *anonymous)
        assert "converted to PEM" not in attempt("podman", "logs", broker.id).stderr
        broker.stop()
    # Java would refuse this password of the key, and would not trust the CA in this truststore.
    lenient = environment | {"KAFKA_SSL_KEY_PASSWORD": "unused", "KAFKA_SSL_TRUSTSTORE_FILENAME": "keys.jks"}
    with Container(f"--publish={ADDRESS}:9092", MOUNT, *variables(lenient), COMPATIBLE) as broker:
        broker.wait_healthy()
        expect(ADDRESS, produce(ADDRESS, *known), *known)
        assert attempt("podman", "logs", broker.id).stderr.count("converted to PEM") == 2
    for mistake, reason in [
        ({"KAFKA_SSL_TRUSTSTORE_PASSWORD": "wrong"}, "trust.jks cannot be read"),
        ({"KAFKA_SSL_KEYSTORE_FILENAME": "trust.jks"}, "has no private key"),
    ]:
        done = attempt("podman", "run", "--rm", "--network=none", MOUNT, *variables(environment | mistake), COMPATIBLE)
        assert done.returncode == 64 and reason in done.stderr, done


def secured() -> None:
    make_stores()
    with_passwords()
    with_certificates()
