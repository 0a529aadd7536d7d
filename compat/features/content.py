"""Applies and exports the same files with both clusters. The exports must be equal."""

import json
import os
import pathlib
import subprocess
import tempfile

from driver import checks

MATCHES = "no changes: the cluster matches the files"
#: Passwords are compared through a login with Kafka, and through a key with Ailurus.
CONTENT = """
settings: {log.retention.ms: 30d, log.cleaner.min.cleanable.ratio: 0.25}
topics:
  - {name: applied, partitions: PARTITIONS, replicas: 1, settings: {retention.ms: 1d, cleanup.policy: [compact, delete], preallocate: no}}
acls:
  - {allow: User:shop, operations: [all], cluster: true, topics: ["*"]}
  - {deny: User:other, operations: [read, describe-configs], groups: [a-], prefixed: true, hosts: [10.0.0.1]}
quotas:
  - {user: other, default_client_id: true, producer_byte_rate: 1MiB, request_percentage: 12.5}
users:
  - {name: shop, password: {env: SHOP}, mechanisms: [SCRAM-SHA-512]}
  - {name: till, password: {env: TILL}}
"""


def applied(program: pathlib.Path, address: str, sasl_address: str) -> object:
    """Applies, changes and prunes content, and returns its export."""

    def run(*words: str, till: str = "first", text: str = "") -> str:
        variables = os.environ | {"AILURUS_PROFILE": "none", "SHOP": "of the shop", "TILL": till}
        variables |= {"AILURUS_SASL_PASSWORD": "of the shop"} if "--sasl-user=shop" in words else {}
        ended = subprocess.run([program, *words], input=text, env=variables, capture_output=True, text=True, check=False)
        return f"{ended.stdout}{ended.stderr}exit code {ended.returncode}"

    def says(part: str, *words: str, till: str = "first", text: str = "") -> None:
        """Kafka's brokers learn of a change some time after they have confirmed it."""

        def attempt() -> None:
            if part not in (said := run(*words, "--dry-run", till=till, text=text)) or "cannot be compared" in said:
                raise checks.NotYet(f"{words}: {said}")

        checks.eventually(attempt, 60, 0.2)

    as_shop = ["apply", "-f", "-", "-b", sasl_address, "--sasl-user=shop", "--sasl-mechanism=SCRAM-SHA-512"]
    first, second = (CONTENT.replace("PARTITIONS", count) for count in "12")
    assert (said := run("apply", "-f", "-", "-b", address, text=first)).endswith("exit code 0"), said
    says(MATCHES, *as_shop, text=first)
    says("~ user till\n    ~ password: [hidden] -> [hidden]\n~ topic applied\n    ~ partitions: 1 -> 2\n", *as_shop, till="second", text=second)
    assert (said := run(*as_shop, "--prune", "--yes", till="second", text=second)).endswith("exit code 0"), said
    says(MATCHES, *as_shop, "--prune", till="second", text=second)
    with tempfile.TemporaryDirectory() as folder:
        file = pathlib.Path(folder) / "export.json"
        assert (said := run("export", "-b", address, "--format=json", f"--out={file}")) == "exit code 0", said
        says(MATCHES, "apply", "-f", str(file), "-b", address, "--prune")
        return json.loads(file.read_text())
