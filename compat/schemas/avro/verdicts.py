"""Compares a registry's verdicts on compatibility with those of Apache Avro's Java library.

For each seeded random pair of schemas, the writer's schema is registered under a new subject, and
the reader's is tested against it. The registry's compatibility level must be BACKWARD, its default.
"""

import argparse
import json
import pathlib
import sys
import tempfile
import typing
import urllib.error
import urllib.request
import uuid

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent.parent), str(HERE)]

from driver import tools
from pairs import Generator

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


def main(url: str, count: int = 500, seed: int = 1, out: typing.TextIO = sys.stdout) -> None:
    """Compares `count` pairs with the registry at `url`, and raises `tools.Failed` if one differs."""
    generator = Generator(seed)
    pairs = [generator.pair() for _ in range(count)]
    verdicts = java_verdicts(out, pairs)
    prefix = f"verdicts-{uuid.uuid4()}"
    differences = [
        f"pair {index}: Java says {verdict.can_read}\n  reader: {reader}\n  writer: {writer}"
        for index, ((reader, writer), verdict) in enumerate(zip(pairs, verdicts, strict=True))
        if verdict.can_read is not None
        and registry_can_read(url.rstrip("/"), f"{prefix}-{index}", reader, writer) != verdict.can_read
    ]
    if differences:
        print(*differences[:SHOWN_MAX], sep="\n", file=out)
        raise tools.Failed(f"{len(differences)} of {count} verdicts differ from Java's with seed {seed}")
    answers = [verdict.can_read for verdict in verdicts]
    summary = f"{answers.count(True)} compatible, {answers.count(False)} incompatible, {answers.count(None)} without a verdict"
    print(f"all verdicts equal Java's with seed {seed}: {summary}", file=out)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("url", help="the address of a running registry, such as http://localhost:8081")
    parser.add_argument("--pairs", type=int, default=500)
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    try:
        main(options.url, options.pairs, options.seed)
    except tools.Failed as failure:
        sys.exit(str(failure))
