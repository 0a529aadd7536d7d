"""Java's client and the command line with a listener whose keys are in JKS and PKCS #12."""

import contextlib
import subprocess

from commands import Tools
from driver.checks import require
from secured import KEY_PASSWORD, STORE_PASSWORD, STORES, Secured

#: The keystore of a client, the password of its key, and its truststore.
JAVA_STORES = [
    ("java8.p12", STORE_PASSWORD, "trust.jks"),
    ("java11.jks", KEY_PASSWORD, "trust.p12"),
    ("java17.jks", KEY_PASSWORD, "java17.p12"),
]
#: The words with which Java and `ailurus` refuse.
WRONG_PASSWORD = ("UnrecoverableKeyException", "ssl.key.password is wrong")
UNTRUSTED = ("SSL handshake failed", "not from a trusted CA")


def check(secured: Secured) -> str:
    """Java's tools and `ailurus` must both accept or both refuse each file of properties."""
    with contextlib.closing(Tools(secured)) as kafka:
        for keystore, key_password, truststore in JAVA_STORES:
            _compare(secured, kafka, _settings(keystore, key_password, truststore), None)
        _compare(secured, kafka, _settings("java17.p12", KEY_PASSWORD, "trust.jks"), WRONG_PASSWORD)
        # This truststore has the CA only in the chain of a key.
        _compare(secured, kafka, _settings("java11.jks", KEY_PASSWORD, "java11.p12"), UNTRUSTED)
        reload = "--alter --entity-type brokers --entity-name 1 --add-config listener.name.stores.ssl.keystore.location="
        kafka.change("ConfigCommand", f"{reload}{STORES}/java8.jks")
        kafka.expect_refusal("ConfigCommand", f"{reload}{STORES}/missing.jks", "admin", "InvalidRequestException")
    return "the same stores with Kafka's tools and with ailurus"


def _settings(keystore: str, key_password: str, truststore: str) -> dict[str, str]:
    return {
        "security.protocol": "SSL",
        "ssl.keystore.location": str(STORES / keystore),
        "ssl.keystore.password": STORE_PASSWORD,
        "ssl.key.password": key_password,
        "ssl.truststore.location": str(STORES / truststore),
        "ssl.truststore.password": STORE_PASSWORD,
    }


def _compare(secured: Secured, kafka: Tools, settings: dict[str, str], refusal: tuple[str, str] | None) -> None:
    file, address = secured.folder / "stores.properties", secured.address("STORES")
    file.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
    code, output = kafka.run_with("TopicCommand", "--list", ["--bootstrap-server", address, "--command-config", str(file)])
    require(code != 0 and refusal[0] in output if refusal else code == 0, f"kafka-topics ended with {code} for {settings}: {output}")
    command = [secured.options.bin, "topic", "list", "-b", address, "--command-config", file]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    is_expected = done.returncode != 0 and refusal[1] in done.stderr if refusal else done.returncode == 0
    require(is_expected, f"ailurus ended with {done.returncode} for {settings}: {done.stderr}")
