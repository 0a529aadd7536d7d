"""Logins with MIT's Kerberos: Java, kcat, the command line and mirrors."""

import pathlib
import typing

from driver import tools
from driver.folders import suite
from driver.options import Options
from driver.suites import SUITE_SECONDS

PACKAGES = ["krb5-kdc", "krb5-admin-server", "krb5-user", "libsasl2-modules-gssapi-mit", "kcat"]
#: A file of each package, below /usr.
INSTALLED = ["sbin/krb5kdc", "sbin/kadmin.local", "bin/kinit", "lib/*/sasl2/libgssapiv2.so", "bin/kcat"]


def prepare(out: typing.TextIO) -> None:
    if not all(any(pathlib.Path("/usr").glob(file)) for file in INSTALLED):
        tools.run(out, "apt-get", "update")
        tools.run(out, "apt-get", "install", "-y", "--no-install-recommends", *PACKAGES, DEBIAN_FRONTEND="noninteractive")
    tools.python(out)
    tools.maven(out, tools.COMPAT / "java", tools.CACHE / "java")
    tools.javac(out, [tools.COMPAT / "kerberos" / "Writer.java"], tools.CACHE / "java", tools.CACHE / "kerberos-classes")


@suite("kerberos", "Java, kcat, the command line and mirrors log in with MIT's Kerberos", prepare, runs_kafka=True)
def kerberos(options: Options, out: typing.TextIO) -> None:
    if options.oracle or options.full:
        tools.maven(out, tools.COMPAT / "oracle", tools.CACHE / "oracle")
    options.call(out, "kerberos.steps:main", python=tools.python(out), timeout=SUITE_SECONDS * (3 if options.full else 1))
