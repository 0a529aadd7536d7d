"""The schema registry with four clients, with faults, and beside the tools that define its formats."""

import concurrent.futures
import sys
import typing

from driver import tools
from driver.folders import suite
from driver.options import Options

SOURCES = tools.COMPAT / "schemas"
VENV = tools.CACHE / "schemas-venv"
MODULES = tools.CACHE / "schemas-modules"
#: This package depends on the SDKs of three clouds, which only its rules for encryption load. It is
#: therefore unpacked without its dependencies, and package.json has those of its serializers.
CONFLUENT_PACKAGE = "@confluentinc/schemaregistry@1.10.1"
CONFLUENT_MODULE = tools.CACHE / "schemas-confluent"
FRANZ = tools.CACHE / "franz-schemas"
#: The extra `avro` would add two packages that the serializers do not import.
PACKAGES = ["confluent-kafka[json,protobuf]==2.16.2", "fastavro<2"]
ORACLES_VENV, ORACLES_PACKAGES = tools.CACHE / "schema-oracles-venv", ["grpcio-tools==1.86.*"]
ROUNDS, ROUNDS_FULL = 2, 100
SECONDS, SECONDS_PER_ROUND = 240, 30
#: The longest wait for anything that must happen.
DEADLINE_SECONDS = 60


def prepare(out: typing.TextIO) -> None:
    """Installs the clients. The installations mostly wait for their registries, so they run together."""
    tools.need_program(out, "npm", "npm")
    tools.need_program(out, "go", "golang")
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        installations = [
            pool.submit(tools.light_venv, out, VENV, PACKAGES),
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


@suite("schemas", "the schema registry with four clients, validation, rights and faults; --full: cuts too (Linux, as root)", prepare)
def schemas(options: Options, out: typing.TextIO) -> None:
    options = options.with_rounds(ROUNDS, ROUNDS_FULL)
    if options.full:
        for needed, package in [("ip", "iproute2"), ("nft", "nftables"), ("faketime", "faketime")]:
            tools.need_program(out, needed, package)
    tools.run(out, sys.executable, "-m", "unittest", "schemas.steps.test_history", cwd=tools.COMPAT)
    prefix = ["unshare", "--net", "--mount"] if options.full else []
    seconds = SECONDS + SECONDS_PER_ROUND * options.rounds
    options.call(out, "schemas.steps.all_steps:main", python=VENV / "bin" / "python", prefix=prefix, timeout=seconds)


@suite("schemas-avro", "the registry and Apache Avro's Java library agree on the compatibility of random schemas")
def schemas_avro(options: Options, out: typing.TextIO) -> None:
    options.call(out, "schemas.avro.verdicts:main", timeout=600 + SECONDS)


def prepare_oracles(out: typing.TextIO) -> None:
    jars = tools.CACHE / "schema-oracles"
    tools.light_venv(out, ORACLES_VENV, ORACLES_PACKAGES)
    tools.maven(out, SOURCES / "oracles", jars)
    tools.javac(out, [SOURCES / "oracles" / "Judge.java"], jars, tools.CACHE / "schema-oracles-classes")


@suite("schemas-oracles", "the registry accepts the random schemas that Avro's Java parser, everit and protoc accept", prepare_oracles)
def schemas_oracles(options: Options, out: typing.TextIO) -> None:
    options.call(out, "schemas.oracles.compare:main", python=ORACLES_VENV / "bin" / "python", timeout=3600 if options.full else 600 + SECONDS)
