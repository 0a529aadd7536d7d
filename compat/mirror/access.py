"""The user with which a mirror reads the old source, and the ACLs of both sides."""

import base64
import pathlib
import secrets
import typing

from confluent_kafka.admin import (  # type: ignore[import-not-found]
    AclBinding,
    AclBindingFilter,
    AclOperation,
    AclPermissionType,
    ResourcePatternType,
    ResourceType,
    ScramCredentialInfo,
    UserScramCredentialUpsertion,
)
from driver import secure
from driver.checks import require

from .old_source import MECHANISM
from .side import Side

USER = "mirror"


class Acl(typing.NamedTuple):
    """An ACL for all hosts, with librdkafka's names. Its resource type for the cluster is BROKER."""

    user: str
    operation: str
    resource_type: str
    name: str
    pattern: str = "LITERAL"
    permission: str = "ALLOW"

    def arguments(self) -> tuple[object, ...]:
        """Returns the arguments of `AclBinding` and `AclBindingFilter`."""
        resource = ResourceType[self.resource_type], self.name, ResourcePatternType[self.pattern]
        return *resource, f"User:{self.user}", "*", AclOperation[self.operation], AclPermissionType[self.permission]


#: The rights that docs/operations/mirrors.md asks for.
MIRROR_RIGHTS = {
    Acl(USER, "READ", "TOPIC", "*"),
    Acl(USER, "DESCRIBE_CONFIGS", "TOPIC", "*"),
    Acl(USER, "DESCRIBE", "GROUP", "*"),
    Acl(USER, "DESCRIBE", "BROKER", "kafka-cluster"),
}


def add_acls(side: Side, acls: set[Acl]) -> None:
    for created in side.admin.create_acls([AclBinding(*acl.arguments()) for acl in acls]).values():
        created.result()


def remove_acls(side: Side, acls: set[Acl]) -> None:
    for deleted in side.admin.delete_acls([AclBindingFilter(*acl.arguments()) for acl in acls]).values():
        deleted.result()


def list_acls(side: Side) -> set[Acl]:
    everything = AclBindingFilter(ResourceType.ANY, None, ResourcePatternType.ANY, None, None, AclOperation.ANY, AclPermissionType.ANY)
    return {
        Acl(it.principal.removeprefix("User:"), it.operation.name, it.restype.name, it.name, it.resource_pattern_type.name, it.permission_type.name)
        for it in side.admin.describe_acls(everything).result()
    }


class Passwords:
    """Makes passwords for the user, and remembers all of them."""

    def __init__(self, authority: secure.Authority, folder: pathlib.Path) -> None:
        self._authority, self._folder = authority, folder
        self._all: list[str] = []

    def make_wrong(self) -> pathlib.Path:
        """Returns a file for `--from-config` with a new password, which the source does not know."""
        self._all.append(secrets.token_hex(12))
        login = f'{secure.JAAS_PACKAGE}.scram.ScramLoginModule required username="{USER}" password="{self._all[-1]}";'
        settings = {"security.protocol": "SASL_SSL", "sasl.mechanism": MECHANISM, "sasl.jaas.config": login}
        settings |= {"ssl.truststore.type": "PEM", "ssl.truststore.location": str(self._authority.certificate)}
        file = self._folder / f"client-{len(self._all)}.properties"
        file.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
        return file

    def replace(self, source: Side) -> pathlib.Path:
        """Gives the user a new password, and returns a file for `--from-config` with it."""
        file = self.make_wrong()
        kind = ScramCredentialInfo(secure.SCRAM_MECHANISMS[MECHANISM], secure.SCRAM_ITERATIONS)
        source.admin.alter_user_scram_credentials([UserScramCredentialUpsertion(USER, kind, self._all[-1].encode())])[USER].result()
        return file

    def require_absent(self, place: object, content: bytes) -> None:
        """Fails if the content has a password as text, in hexadecimal or in Base64."""
        for password in map(str.encode, self._all):
            # The Base64 of a text depends on its position modulo three.
            encoded = [base64.b64encode(password[skipped : skipped + 21]) for skipped in range(3)]
            require(not any(form in content for form in (password, password.hex().encode(), *encoded)), f"a password is in {place}")
