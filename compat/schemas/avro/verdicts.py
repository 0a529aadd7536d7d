"""Compares a registry's verdicts on compatibility with those of Apache Avro's Java library.

For each seeded random pair of schemas, the writer's schema is registered under a new subject, and
the reader's is tested against it. The registry's compatibility level must be BACKWARD, its default.
"""

import json
import pathlib
import sys
import tempfile
import typing
import urllib.error
import urllib.request
import uuid

from driver import brokers, cluster, tools
from driver.options import Options

from .pairs import Generator

HERE = pathlib.Path(__file__).resolve().parent
PAIRS, PAIRS_FULL = 500, 10_000
#: The differences that a failed run prints.
SHOWN_MAX = 5


class Verdict(typing.NamedTuple):
    """What Java says about one pair."""

    #: `None` if Java throws an exception instead.
    can_read: bool | None
    #: The writer's schema as Java prints it.
    writer_text: str


def java_verdicts(out: typing.TextIO, pairs: list[tuple[str, str]]) -> list[Verdict]:
    """Returns the verdict for each pair of a reader's and a writer's schema."""
    jars, classes = tools.CACHE / "avro", tools.CACHE / "avro-classes"
    tools.maven(out, HERE, jars)
    tools.javac(out, [HERE / "Verdicts.java"], jars, classes)
    with tempfile.TemporaryDirectory() as folder:
        given, judged = pathlib.Path(folder, "pairs"), pathlib.Path(folder, "verdicts")
        given.write_text("".join(f"{reader}\t{writer}\n" for reader, writer in pairs))
        tools.run(out, *tools.JAVA, "-cp", f"{classes}:{jars}/*", "Verdicts", given, judged)
        rows = [line.split("\t") for line in judged.read_text().splitlines()]
    return [Verdict({"true": True, "false": False, "none": None}[can_read], text) for can_read, text in rows]


def post(url: str, schema: str) -> dict[str, typing.Any]:
    headers = {"Content-Type": "application/vnd.schemaregistry.v1+json"}
    request = urllib.request.Request(url, json.dumps({"schema": schema}).encode(), headers)
    try:
        with urllib.request.urlopen(request, timeout=30) as response:
            return dict(json.load(response))
    except urllib.error.HTTPError as refusal:
        raise tools.Failed(f"{url} answered {refusal.code} {refusal.read().decode()} for {schema}") from None


def registry_can_read(url: str, subject: str, reader: str, writer: str) -> bool:
    post(f"{url}/subjects/{subject}/versions", writer)
    return bool(post(f"{url}/compatibility/subjects/{subject}/versions/latest", reader)["is_compatible"])


def compare(url: str, count: int, seed: int, out: typing.TextIO) -> None:
    """Compares `count` pairs with the registry at `url`, and raises `tools.Failed` if one differs."""
    generator = Generator(seed)
    pairs = [generator.pair() for _ in range(count)]
    verdicts = java_verdicts(out, pairs)
    prefix = f"verdicts-{uuid.uuid4()}"
    differences = [
        f"pair {index}: Java says {verdict.can_read}\n  reader: {reader}\n  writer: {writer}"
        for index, ((reader, writer), verdict) in enumerate(zip(pairs, verdicts, strict=True))
        if verdict.can_read is not None
        and registry_can_read(url, f"{prefix}-{index}", reader, writer) != verdict.can_read
    ]
    if differences:
        print(*differences[:SHOWN_MAX], sep="\n", file=out)
        raise tools.Failed(f"{len(differences)} of {count} verdicts differ from Java's with seed {seed}")
    answers = [verdict.can_read for verdict in verdicts]
    summary = f"{answers.count(True)} compatible, {answers.count(False)} incompatible, {answers.count(None)} without a verdict"
    print(f"all verdicts equal Java's with seed {seed}: {summary}", file=out)


def main(options: Options) -> None:
    registry, proxy = (f"127.0.0.1:{brokers.free_port()}" for _ in range(2))
    settings = options.settings | {"registry.listener": registry, "registry.memory.bytes": str(64 << 20), "proxy.listener": proxy}
    with brokers.started(brokers.Ailurus(options.bin, cluster.Wish("schemas-avro", settings), options.shards, sys.stdout)):
        compare(f"http://{registry}", PAIRS_FULL if options.full else PAIRS, 1 if options.seed is None else options.seed, sys.stdout)
