"""The suites `schemas` and `schemas-avro`: the schema registry with the programs in compat/schemas."""

import argparse
import concurrent.futures
import pathlib
import sys
import typing

from . import brokers, tools

SOURCES = tools.COMPAT / "schemas"
VENV = tools.CACHE / "schemas-venv"
MODULES = tools.CACHE / "schemas-modules"
#: This package depends on the SDKs of three clouds, which only its rules for encryption load. It is
#: therefore unpacked without its dependencies, and package.json has those of its serializers.
CONFLUENT_PACKAGE = "@confluentinc/schemaregistry@1.10.1"
CONFLUENT_MODULE = tools.CACHE / "schemas-confluent"
FRANZ = tools.CACHE / "franz-schemas"
#: The extra `avro` would add two packages that the serializers do not import.
PACKAGES = ["confluent-kafka[json,protobuf]==2.16.1", "fastavro<2"]
ROUNDS, ROUNDS_FULL = 2, 100
PAIRS, PAIRS_FULL = 500, 10_000
SECONDS, SECONDS_PER_ROUND = 240, 30


def prepare(out: typing.TextIO) -> None:
    """Installs the clients. The installations mostly wait for their registries, so they run together."""
    tools.need_program(out, "npm", "npm")
    tools.need_program(out, "go", "golang")
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        installations = [
            pool.submit(tools.once, out, VENV, "\n".join(PACKAGES), lambda: tools.make_light_venv(out, VENV, PACKAGES)),
            pool.submit(tools.npm, out, SOURCES, MODULES),
            pool.submit(tools.once, out, CONFLUENT_MODULE, CONFLUENT_PACKAGE, lambda: _unpack_confluent(out)),
            pool.submit(tools.run, out, "go", "build", "-o", FRANZ, "./schemas", cwd=tools.COMPAT / "franz"),
        ]
    for installation in installations:
        installation.result()


def _unpack_confluent(out: typing.TextIO) -> None:
    CONFLUENT_MODULE.mkdir()
    tools.run(out, "npm", "pack", "--silent", CONFLUENT_PACKAGE, cwd=CONFLUENT_MODULE)
    (archive,) = CONFLUENT_MODULE.iterdir()
    tools.run(out, "tar", "--extract", "--strip-components=1", "--file", archive, cwd=CONFLUENT_MODULE)


def run(program: pathlib.Path, options: argparse.Namespace, out: typing.TextIO) -> None:
    """Runs the steps in `options.only`, or all of them."""
    rounds = options.rounds or (ROUNDS_FULL if options.full else ROUNDS)
    words = ["--bin", program, "--shards", options.shards, "--rounds", rounds]
    words += ["--only", *options.only.split(",")] if options.only else []
    words += ["--seed", options.seed] if options.seed is not None else []
    namespaces = []
    if options.full:
        for needed, package in [("ip", "iproute2"), ("nft", "nftables"), ("faketime", "faketime")]:
            tools.need_program(out, needed, package)
        namespaces = ["unshare", "--net", "--mount"]
        words.append("--machines")
    tools.run(out, sys.executable, "-m", "unittest", "steps.test_history", cwd=SOURCES, PYTHONPATH=str(tools.COMPAT))
    command = [*namespaces, VENV / "bin" / "python", "-u", "-m", "steps", *words]
    tools.run(out, *command, cwd=SOURCES, timeout=SECONDS + SECONDS_PER_ROUND * rounds, PYTHONPATH=str(tools.COMPAT))


def compare_avro(broker: brokers.Process, options: argparse.Namespace, out: typing.TextIO) -> None:
    """Starts the broker with a registry, and runs avro/verdicts.py with it."""
    address = f"127.0.0.1:{brokers.free_port()}"
    broker.configure("registry.listener", address)
    broker.configure("registry.memory.bytes", str(64 << 20))
    broker.configure("proxy.listener", f"127.0.0.1:{brokers.free_port()}")
    words = ["--pairs", PAIRS_FULL if options.full else PAIRS, *(["--seed", options.seed] if options.seed is not None else [])]
    with brokers.started(broker):
        tools.run(out, sys.executable, "-u", SOURCES / "avro" / "verdicts.py", f"http://{address}", *words)
