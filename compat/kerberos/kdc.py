"""MIT's key distribution center on the loopback interface, with all of its files in one folder."""

import contextlib
import os
import pathlib
import socket
import subprocess
from collections.abc import Iterator, Sequence

from driver import brokers, checks

REALM = "EXAMPLE.TEST"
#: The users of this realm may use the services of the first one.
PARTNER_REALM = "PARTNER.TEST"
AES_TYPES = ("aes128-cts-hmac-sha1-96", "aes256-cts-hmac-sha1-96", "aes128-cts-hmac-sha256-128", "aes256-cts-hmac-sha384-192")

#: After a login with SPAKE, the KDC copies these indicators into each ticket. They stand in for the
#: groups with which Active Directory makes tickets large.
INDICATORS = "".join(f"    spake_preauth_indicator = {number:01600}\n" for number in range(36))

KDC_CONF = """\
[kdcdefaults]
  kdc_listen = 127.0.0.1:{port}
  kdc_tcp_listen = 127.0.0.1:{port}
[logging]
  default = FILE:{folder}/kdc.log
[realms]
"""
KDC_REALM = """\
  {realm} = {{
    database_name = {folder}/{realm}.db
    key_stash_file = {folder}/{realm}.stash
    supported_enctypes = {types}
    default_principal_flags = +preauth
    max_renewable_life = 7d
{indicators}  }}
"""
KRB5_CONF = """\
[libdefaults]
  default_realm = {realm}
  dns_lookup_kdc = false
  dns_lookup_realm = false
  dns_uri_lookup = false
  dns_canonicalize_hostname = false
  rdns = false
  qualify_shortname = ""
  udp_preference_limit = 1
  spake_preauth_groups = edwards25519
[realms]
  {realm} = {{
    kdc = 127.0.0.1:{port}
  }}
  {partner} = {{
    kdc = 127.0.0.1:{port}
  }}
[domain_realm]
  localhost = {realm}
  .example.test = {realm}
"""
WITHOUT_SPAKE = "[plugins]\n  clpreauth = {\n    disable = spake\n  }\n"


class Kdc:
    """One process that serves both realms. Programs find it through `environment`."""

    def __init__(self, folder: pathlib.Path):
        self.folder, self.port = folder, brokers.free_port()
        self.config, self.log = folder / "krb5.conf", folder / "kdc.log"
        self.environment = {
            "KRB5_CONFIG": str(self.config),
            "KRB5_KDC_PROFILE": str(folder / "kdc.conf"),
            "KRB5CCNAME": f"FILE:{folder}/default.cache",
            "KRB5_KTNAME": f"FILE:{folder}/default.keytab",
            "KRB5RCACHEDIR": str(folder),
        }
        self._child: subprocess.Popen[bytes] | None = None
        self._write_files()
        for realm in (REALM, PARTNER_REALM):
            self.run("kdb5_util", "-r", realm, "create", "-s", "-P", "the master key")
            self.admin("addprinc", "-pw", "the trust", f"krbtgt/{REALM}@{PARTNER_REALM}", realm=realm)

    def start(self) -> None:
        """Starts the process, and waits until it listens."""
        self._child = subprocess.Popen(["krb5kdc", "-n", "-r", REALM, "-r", PARTNER_REALM], env=os.environ | self.environment)
        checks.eventually(lambda: socket.create_connection(("127.0.0.1", self.port), 1).close(), 30, tolerated=(OSError,))

    def stop(self) -> None:
        """Kills the process."""
        if self._child:
            self._child.kill()
            self._child.wait()

    def add(self, principal: str, *flags: str, types: Sequence[str] = AES_TYPES, realm: str = REALM) -> pathlib.Path:
        """Creates a principal with flags of `addprinc`, and returns its keytab."""
        self.admin("addprinc", "-nokey", *flags, principal, realm=realm)
        return self.rotate(principal, types=types, realm=realm)

    def rotate(self, principal: str, types: Sequence[str] = AES_TYPES, realm: str = REALM) -> pathlib.Path:
        """Gives a principal new keys, and returns the keytab to which they are added. The session
        keys of a service get one of the same types.
        """
        self.admin("ktadd", "-k", self.keytab(principal), "-e", ",".join(f"{name}:normal" for name in types), principal, realm=realm)
        self.admin("setstr", principal, "session_enctypes", ",".join(types), realm=realm)
        return self.keytab(principal)

    def keytab(self, principal: str) -> pathlib.Path:
        """Returns the path of a principal's keytab."""
        return self.folder / f"{principal.partition('@')[0].replace('/', '_')}.keytab"

    def kinit(self, principal: str, cache: object, *flags: str, large: bool = False) -> None:
        """Fills a credential cache. With `large`, all tickets that follow from it exceed 56 KB."""
        config = self.folder / "spake.conf" if large else self.config
        self.run("kinit", "-k", "-t", self.keytab(principal), *flags, principal, KRB5_CONFIG=str(config), KRB5CCNAME=str(cache))

    def admin(self, *words: object, realm: str = REALM) -> None:
        """Runs a command of kadmin."""
        self.run("kadmin.local", "-r", realm, *words)

    def run(self, *words: object, **variables: str) -> str:
        """Runs a tool of Kerberos, and returns its output."""
        environment = os.environ | self.environment | variables
        ended = subprocess.run(list(map(str, words)), env=environment, input="", capture_output=True, text=True, timeout=60, check=False)
        checks.require(ended.returncode == 0, f"{ended.args} ended with {ended.returncode}: {ended.stderr}")
        return ended.stdout

    def _write_files(self) -> None:
        types = " ".join(f"{name}:normal" for name in AES_TYPES)
        realms = [KDC_REALM.format(realm=realm, folder=self.folder, types=types, indicators=INDICATORS) for realm in (REALM, PARTNER_REALM)]
        (self.folder / "kdc.conf").write_text(KDC_CONF.format(port=self.port, folder=self.folder) + "".join(realms))
        common = KRB5_CONF.format(realm=REALM, partner=PARTNER_REALM, port=self.port)
        (self.folder / "spake.conf").write_text(common)
        self.config.write_text(common + WITHOUT_SPAKE)


@contextlib.contextmanager
def started(folder: pathlib.Path) -> Iterator[Kdc]:
    """Runs a new KDC in an empty folder for the duration of the `with` block."""
    kdc = Kdc(folder)
    try:
        kdc.start()
        yield kdc
    finally:
        kdc.stop()
