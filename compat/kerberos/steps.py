"""The steps of the suite. README.md lists them."""

import contextlib
import functools
import json
import subprocess
import time

from driver import checks, cluster, secure, tools
from driver.options import Options

from .clients import OK, Account
from .kdc import AES_TYPES, PARTNER_REALM
from .stage import SERVICE, Stage, require_error

ALICE = Account("alice")
GSSAPI = ("--sasl-mechanism", "GSSAPI")
#: The lifetime of short tickets.
LIFETIME_SECONDS = 4


def types(stage: Stage) -> None:
    kdc, old = stage.kdc, Account("alice", stage.folder / "old.cache")
    kdc.kinit("alice", old.cache)
    kdc.run("kvno", "-c", old.cache, SERVICE)
    for name in AES_TYPES:
        kdc.keytab("alice").unlink()
        for principal in ("alice", SERVICE):
            kdc.rotate(principal, [name])
        logged = len(kdc.log.read_text())
        stage.all_write(ALICE)
        issued = [line for line in kdc.log.read_text()[logged:].splitlines() if "ISSUE" in line and f"for {SERVICE}" in line]
        checks.require(len(issued) >= len(stage.writers), f"not every client has asked the KDC: {issued}")
        checks.require(all(f"tkt={name}" in line and f"ses={name}" in line for line in issued), f"a ticket lacks {name}: {issued}")
    # Without a KDC, the clients have only the ticket under the broker's first key.
    kdc.stop()
    for write in (stage.clients.ailurus, stage.clients.kcat):
        checks.require_equal(f"{write.__name__} with the old ticket", write(old, "alice"), OK)
    kdc.start()


def large(stage: Stage) -> str:
    cache = stage.folder / "large.cache"
    stage.kdc.kinit("alice", cache, large=True)
    before = cache.stat().st_size
    stage.all_write(Account("alice", cache))
    stage.kdc.run("kvno", "-c", cache, SERVICE)
    size = cache.stat().st_size - before
    checks.require(size > 56_000, f"the ticket has only {size} bytes")
    return f"tickets of {size // 1000} KB"


def names(stage: Stage) -> None:
    etl, guest = Account("ETL/worker"), Account(f"guest@{PARTNER_REALM}")
    stage.kdc.add(etl.principal)
    stage.all_write(etl, "etl")
    stage.all_fail(etl, "authoriz")
    stage.kdc.add(guest.principal, realm=PARTNER_REALM)
    stage.all_write(guest, "partner-guest")
    stranger = Account(f"stranger@{PARTNER_REALM}")
    stage.kdc.add(stranger.principal, realm=PARTNER_REALM)
    stage.all_fail(stranger, "authentication|closed" if stage.is_kafka else "principal.to.local.rules")


def files(stage: Stage) -> None:
    kdc, produce, collection = stage.kdc, functools.partial(stage.clients.produce, "alice"), f"DIR:{stage.folder}/caches"
    keytab = kdc.keytab("alice")
    librdkafka = stage.clients.properties(f"sasl.kerberos.keytab={keytab}", "sasl.kerberos.principal=alice")
    checks.require_equal("librdkafka's properties", produce("--command-config", librdkafka), OK)
    checks.require_equal("the default keytab", produce(*GSSAPI, KRB5_CLIENT_KTNAME=f"FILE:{keytab}"), OK)
    kdc.add("bob")
    for user in ("alice", "bob"):
        kdc.kinit(user, collection)
    require_error(produce(*GSSAPI, KRB5CCNAME=collection), "authoriz")
    checks.require_equal("a collection", produce(*GSSAPI, "--sasl-user", "alice", KRB5CCNAME=collection), OK)
    config = stage.folder / "including.conf"
    config.write_text(f"include {kdc.config}\n[libdefaults]\ndefault_ccache_name = FILE:{stage.folder}/cache_%{{uid}}\n")
    kdc.run("env", "-u", "KRB5CCNAME", "kinit", "-k", "-t", keytab, "alice", KRB5_CONFIG=str(config))
    checks.require_equal("the default cache", produce(*GSSAPI, KRB5_CONFIG=str(config), KRB5CCNAME=""), OK)
    require_error(produce(*GSSAPI), "exit code 1: .*run kinit")
    require_error(produce(*GSSAPI, KRB5CCNAME="KCM:"), "type KCM cannot be read")
    require_error(produce(*GSSAPI, KRB5_CLIENT_KTNAME=str(config)), "is not a keytab")
    require_error(produce(*GSSAPI, KRB5_CONFIG=f"{config}.missing"), "missing does not exist")


def refusals(stage: Stage) -> None:
    stage.kdc.add("other/localhost")
    stage.all_fail(Account("alice", service="other"), "authentication")
    require_error(stage.clients.ailurus(Account("alice", service="none"), "alice"), "none/localhost@EXAMPLE.TEST: the service is unknown")
    stage.kdc.add("outdated")
    stage.kdc.admin("cpw", "-randkey", "outdated")
    require_error(stage.clients.ailurus(Account("outdated"), "alice"), "the key in the keytab is wrong or outdated")


def token(stage: Stage) -> None:
    made = stage.ask("token", "create", account=ALICE)
    checks.require_equal("the owner", made["owner"], "User:alice")
    module = f'{secure.JAAS_PACKAGE}.scram.ScramLoginModule required username="{made["token"]}" password="{made["hmac"]}" tokenauth=true;'
    file = stage.clients.properties(f"sasl.jaas.config={module}")
    # Kafka may refuse a token shortly after its creation.
    checks.until("the token is accepted", lambda: stage.clients.produce("alice", "--command-config", file) == OK, 30)


def kill(stage: Stage) -> None:
    stage.all_write(ALICE)
    stage.cluster.members[1].kill()
    stage.kdc.rotate(SERVICE)
    stage.cluster.start([1])
    checks.require_equal("the running producer", stage.clients.java(None, "alice"), OK)
    stage.all_write(ALICE)


def mirror(stage: Stage) -> None:
    kdc, source = stage.kdc, stage.addresses["BRIEF"]
    keytab = kdc.add("mirror", "-maxlife", f"{LIFETIME_SECONDS} seconds")
    allowed = {"mirror.kerberos.allowed.files": str(keytab), "mirror.kerberos.allowed.hosts": source}
    with cluster.started(stage.options.cluster("kerberos-mirror", allowed, ["127.0.0.1"])) as copy:

        def write_and_wait() -> None:
            stage.kdc.run("kcat", "-P", "-b", stage.cluster.address, "-t", "alice", record)
            expected = stage.count("alice")
            checks.until("the record is copied", lambda: stage.count("alice", copy.address) == expected, 60, 0.3)

        def status() -> str:
            command = [str(stage.options.bin), "mirror", "status", "old", "--bootstrap", copy.address]
            return subprocess.run(command, capture_output=True, text=True, timeout=60, check=False).stdout

        record, login = stage.folder / "record", stage.clients.java_properties(Account("mirror"))
        record.write_text("mirrored")
        flags = ["--from", source, "--from-config", login, "--topics", "alice", "--bootstrap", copy.address]
        tools.output(stage.options.bin, "mirror", "create", "old", *flags)
        checks.eventually(lambda: stage.count("alice", copy.address), 60, tolerated=(tools.Failed,))
        for principal in ["mirror", SERVICE] * (6 if stage.options.full else 1):
            kdc.rotate(principal)
            time.sleep(LIFETIME_SECONDS)
            write_and_wait()
        kdc.stop()
        checks.until("the status names the outage", lambda: "there is no Kerberos ticket: no KDC" in status(), 60, 0.3)
        print(status())
        kdc.start()
        write_and_wait()


def renewal(stage: Stage) -> None:
    account, before = Account("alice", stage.folder / "short.cache"), stage.count("alice")
    stage.kdc.kinit("alice", account.cache, "-l", f"{2 * LIFETIME_SECONDS}s", "-r", "1h")
    flags = ["--bootstrap", stage.addresses["BRIEF"], "--command-config", str(stage.clients.java_properties(account))]
    with subprocess.Popen([str(stage.options.bin), "produce", "alice", *flags], stdin=subprocess.PIPE, text=True) as producer:
        for _ in range(6):
            print("renewed", file=producer.stdin, flush=True)
            time.sleep(LIFETIME_SECONDS)
    checks.require_equal("the exit code and the records", (producer.returncode, stage.count("alice") - before), (0, 6))
    require_error(stage.clients.ailurus(account, "alice"), "has an expired ticket; run kinit")


def prune(stage: Stage) -> None:
    caller, file = Account("ETL/deployer"), stage.folder / "acls.yaml"
    stage.kdc.add(caller.principal)
    stage.ask("acl", "add", "--allow", "User:etl", "--operation", "all", "--cluster")
    file.write_text("acls:\n  - {allow: [User:alice], operations: [all], topics: [alice]}\n")
    stage.ask("apply", "-f", file, "--prune", "--yes", account=caller)
    checks.require("partner-guest" not in json.dumps(stage.ask("acl", "list")), "the ACL of another user was kept")
    stage.all_write(caller, "etl")


STEPS = {step.__name__: step for step in (types, large, names, files, refusals, token, kill, mirror, renewal, prune)}


def run_steps(options: Options, is_kafka: bool) -> None:
    skipped = ["kill", "renewal", "prune"] if is_kafka else [] if options.full or options.only else ["renewal"]
    with contextlib.ExitStack() as stack:
        stage = Stage(options, is_kafka, stack)
        for name in options.select(STEPS):
            if name not in skipped:
                checks.run_step(f"{name} with {'Kafka' if is_kafka else 'Ailurus'}", functools.partial(STEPS[name], stage))


def main(options: Options) -> None:
    if not options.oracle:
        run_steps(options, is_kafka=False)
    if options.oracle or options.full:
        run_steps(options, is_kafka=True)
