"""The ways in which each client connects, and what it must report.

Each client has a *probe*: a program that reads a JSON list of `Case` from a file, runs all of them at
once, and prints a JSON object with the outcome of each name. In a case, the client

1. writes the name of the case to each partition of the topic, in a transaction if it has an id;
2. if the case has a pause, waits and writes again; it must not retry any of these writes;
3. reads the topic as a member of the group, until it has found all its records.

The outcome is `ok`, or the first error that the client reports.
"""

import dataclasses
import enum

from driver import issuer, secure
from secured import MECHANISMS, PASSWORDS, SESSION_SECONDS, Secured

PARTITIONS = 3
#: The user who has a client certificate.
CERTIFIED = "carol"
#: These users have all rights for the topics, groups and transactional ids that begin with their
#: names, and no others. A case therefore only succeeds if the broker finds the right principal.
OWNERS = ["alice", CERTIFIED, issuer.SUBJECT]
#: This user may use its groups and write to the topic `alice`, but not read it.
WRITER = "walter"


class Outcome(enum.Enum):
    OK = enum.auto()
    UNTRUSTED_BROKER = enum.auto()
    UNTRUSTED_CLIENT = enum.auto()
    BAD_CREDENTIALS = enum.auto()
    BAD_TOKEN = enum.auto()
    BAD_MECHANISM = enum.auto()
    NO_WRITE = enum.auto()
    NO_READ = enum.auto()
    NO_GROUP = enum.auto()
    NO_TRANSACTION = enum.auto()


@dataclasses.dataclass
class Case:
    """The input of a probe. Empty texts stand for settings that are not used."""

    name: str
    address: str
    protocol: str
    topic: str
    group: str
    #: The file with the trusted CA.
    ca: str
    #: The file with the key and the certificate of the client.
    keystore: str = ""
    mechanism: str = ""
    user: str = ""
    password: str = ""
    token: str = ""
    transaction: str = ""
    pause_ms: int = 0
    partitions: int = PARTITIONS


class Cases:
    """The credentials from which the cases of all clients are made."""

    def __init__(self, secured: Secured):
        self._secured = secured
        self._keystore = str(secured.authority.issue_client(CERTIFIED))
        other = secure.Authority(secured.options.bin, secured.folder / "other-ca")
        self._other_ca, self._other_keystore = str(other.certificate), str(other.issue_client(CERTIFIED))
        self._token = secured.issuer.token()
        self._bad_tokens = {
            "expired": secured.issuer.expired_token(),
            "forged": secured.issuer.forged_token(),
            "other-audience": secured.issuer.token(aud="other"),
            "other-issuer": secured.issuer.token(iss="https://other.example"),
        }

    def of(self, client: str) -> list[tuple[Case, Outcome]]:
        """Returns the cases of a client with their expected outcomes."""
        rows = [*self._tls(), *self._sasl(), *self._rights()]
        return [(self._case(f"{client}.{name}", listener, fields), outcome) for name, listener, fields, outcome in rows]

    def _tls(self) -> list[tuple]:
        right = {"topic": CERTIFIED, "keystore": self._keystore}
        variants = [
            ("certificate", right, Outcome.OK),
            ("no-certificate", right | {"keystore": ""}, Outcome.UNTRUSTED_CLIENT),
            ("foreign-certificate", right | {"keystore": self._other_keystore}, Outcome.UNTRUSTED_CLIENT),
            ("foreign-broker", right | {"ca": self._other_ca}, Outcome.UNTRUSTED_BROKER),
        ]
        return [(f"{listener}-{name}", listener, *rest) for listener in ("TLS12", "TLS13") for name, *rest in variants]

    def _sasl(self) -> list[tuple]:
        rows = [("disabled-mechanism", "SCRAM", _login("alice", "PLAIN"), Outcome.BAD_MECHANISM)]
        bearer = {"topic": issuer.SUBJECT, "mechanism": "OAUTHBEARER"}
        for mechanism in MECHANISMS:
            right = bearer | {"token": self._token} if mechanism == "OAUTHBEARER" else _login("alice", mechanism)
            rows.append((mechanism, "SASL", right, Outcome.OK))
            rows.append((f"{mechanism}-again", "REAUTH", right | {"pause_ms": 1000 * SESSION_SECONDS + 500}, Outcome.OK))
            if "password" in right:
                rows.append((f"{mechanism}-wrong-password", "SASL", right | {"password": "wrong"}, Outcome.BAD_CREDENTIALS))
                rows.append((f"{mechanism}-unknown-user", "SASL", right | {"user": "nobody"}, Outcome.BAD_CREDENTIALS))
        return rows + [(f"token-{name}", "SASL", bearer | {"token": token}, Outcome.BAD_TOKEN) for name, token in self._bad_tokens.items()]

    def _rights(self) -> list[tuple]:
        return [
            ("transaction", "SASL", _login("alice") | {"transaction": "alice"}, Outcome.OK),
            ("foreign-transaction", "SASL", _login("alice") | {"transaction": CERTIFIED}, Outcome.NO_TRANSACTION),
            ("foreign-group", "SASL", _login("alice") | {"group": CERTIFIED}, Outcome.NO_GROUP),
            ("foreign-topic", "TLS13", {"topic": "alice", "keystore": self._keystore}, Outcome.NO_WRITE),
            ("write-only", "SASL", _login(WRITER) | {"group": WRITER}, Outcome.NO_READ),
        ]

    def _case(self, name: str, listener: str, fields: dict) -> Case:
        secured = self._secured
        fields = {"ca": str(secured.authority.certificate), "group": fields["topic"]} | fields
        fields |= {id: f"{fields[id]}.{name}" for id in ("group", "transaction") if id in fields}
        return Case(name, secured.address(listener), secured.listeners[listener].protocol, **fields)


def _login(user: str, mechanism: str = "SCRAM-SHA-512") -> dict[str, str]:
    return {"topic": "alice", "mechanism": mechanism, "user": user, "password": PASSWORDS[user]}
