"""Three clients that write one record with Kerberos, and return `OK` or their error."""

import contextlib
import dataclasses
import functools
import os
import pathlib
import subprocess

from driver import tools

from .kdc import Kdc

OK = "ok"
MODULE = "com.sun.security.auth.module.Krb5LoginModule"


@dataclasses.dataclass(frozen=True)
class Account:
    """A principal that logs in with its keytab, or else with a cache."""

    principal: str
    cache: object = None
    service: str = "kafka"


class Clients:
    """The clients of one listener. `stack` ends the JVM."""

    def __init__(self, program: pathlib.Path, kdc: Kdc, address: str, stack: contextlib.ExitStack):
        self.program, self.kdc, self.address, self.stack = program, kdc, address, stack

    def properties(self, *lines: str) -> pathlib.Path:
        """Returns a file with the listener's address and these lines."""
        file = self.kdc.folder / "client.properties"
        file.write_text("\n".join([f"bootstrap.servers={self.address}", "security.protocol=SASL_PLAINTEXT", *lines]))
        return file

    def java_properties(self, account: Account) -> pathlib.Path:
        """Returns a file for Java's client, whose default mechanism is GSSAPI."""
        keytab = f'useKeyTab=true storeKey=true keyTab="{self.kdc.keytab(account.principal)}"'
        source = f'useTicketCache=true ticketCache="{account.cache}"' if account.cache else keytab
        module = f'{MODULE} required {source} principal="{account.principal}";'
        return self.properties(f"sasl.kerberos.service.name={account.service}", f"sasl.jaas.config={module}")

    def java(self, account: Account | None, topic: str) -> str:
        """Without an account, the last producer writes again."""
        assert self._jvm.stdin and self._jvm.stdout
        print(f"{topic} {self.java_properties(account)}" if account else topic, file=self._jvm.stdin, flush=True)
        return self._jvm.stdout.readline().strip()

    def kcat(self, account: Account, topic: str) -> str:
        cache = account.cache or self.kdc.folder / "kcat.cache"
        if not account.cache:
            self.kdc.kinit(account.principal, cache)
        lines = ["sasl.mechanisms=GSSAPI", f"sasl.kerberos.service.name={account.service}", "sasl.kerberos.min.time.before.relogin=0"]
        file = self.properties(*lines, "broker.address.family=v4", "message.timeout.ms=30000")
        return _outcome("kcat", "-F", file, "-P", "-t", topic, KRB5CCNAME=str(cache))

    def ailurus(self, account: Account, topic: str) -> str:
        return self.produce(topic, "--command-config", self.java_properties(account))

    def produce(self, topic: str, *flags: object, **variables: str) -> str:
        """Runs `ailurus produce` with other flags and variables."""
        return _outcome(self.program, "produce", topic, "--bootstrap", self.address, *flags, **variables)

    @functools.cached_property
    def _jvm(self) -> subprocess.Popen[str]:
        flags = ["-Dorg.slf4j.simpleLogger.defaultLogLevel=off", f"-Djava.security.krb5.conf={self.kdc.config}"]
        command = [*tools.JAVA, *flags, "-cp", f"{tools.CACHE / 'java'}/*:{tools.CACHE / 'kerberos-classes'}", "Writer"]
        jvm = self.stack.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        self.stack.callback(jvm.kill)
        return jvm


def _outcome(*words: object, **variables: str) -> str:
    command = list(map(str, words))
    ended = subprocess.run(command, env=os.environ | variables, input="record\n", capture_output=True, text=True, timeout=90, check=False)
    return OK if ended.returncode == 0 else f"exit code {ended.returncode}: {ended.stderr}"
