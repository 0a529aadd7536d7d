"""Checks that the registry accepts what Avro's Java parser, everit-json-schema and protoc accept."""

import base64
import dataclasses
import importlib.resources
import json
import os
import pathlib
import sys
import tempfile
import typing
import urllib.error
import urllib.request
import zipfile

from driver import brokers, cluster, tools
from driver.options import Options
from google.protobuf import descriptor_pb2, descriptor_pool  # type: ignore[import-untyped]
from grpc_tools import protoc  # type: ignore[import-not-found]

from .samples import (
    JSON_VALUES,
    AvroSamples,
    Dice,
    Json,
    ProtoSamples,
    Sample,
    json_sample,
)

JARS, CLASSES = tools.CACHE / "schema-oracles", tools.CACHE / "schema-oracles-classes"
INCLUDED = pathlib.Path(str(importlib.resources.files("grpc_tools") / "_proto"))
SAMPLES, SAMPLES_FULL = 150, 3000
#: The differences that a failed run prints.
SHOWN_MAX = 8


class Difference(Exception):
    """The registry does not do what an oracle does."""


@dataclasses.dataclass
class Site:
    """The addresses of a registry and a proxy, and the subjects that were used."""

    registry: str
    proxy: str
    subjects: int = 0

    def call(self, address: str, path: str, body: Json = None, kind: str = "application/json") -> tuple[int, Json]:
        request = urllib.request.Request(f"http://{address}{path}", body and json.dumps(body).encode(), {"Content-Type": kind})
        try:
            with urllib.request.urlopen(request, timeout=60) as response:
                return response.status, json.load(response)
        except urllib.error.HTTPError as refusal:
            return refusal.code, json.load(refusal)

    def ask(self, path: str, body: Json = None) -> Json:
        status, answer = self.call(self.registry, path, body)
        if status != 200:
            raise Difference(f"{path}: {answer['message']}")
        return answer

    def register(self, sample: Sample) -> Json:
        """Registers a schema and its references under new subjects, and returns its version."""
        references: list[Json] = []
        for name, text in [*sample.references.items(), ("", sample.text)]:
            self.subjects += 1
            body = {"schema": text, "schemaType": sample.format, "references": references}
            version = self.ask(f"/subjects/s{self.subjects}/versions", body)
            references = [*references, {"name": name, "subject": version["subject"], "version": 1}]
        return version


def expect(is_true: bool, what: str) -> None:
    if not is_true:
        raise Difference(what)


def java_verdicts(samples: list[Sample]) -> list[Json]:
    with tempfile.TemporaryDirectory() as folder:
        given, judged = pathlib.Path(folder, "samples"), pathlib.Path(folder, "verdicts")
        given.write_text("".join(json.dumps(dataclasses.asdict(it) | {"values": JSON_VALUES}) + "\n" for it in samples))
        tools.run(sys.stdout, *tools.JAVA, "-cp", f"{CLASSES}:{JARS}/*", "Judge", given, judged)
        return [json.loads(line) for line in judged.read_text().splitlines()]


def check_avro(site: Site, sample: Sample, verdict: Json) -> None:
    version = site.register(sample)
    resolved = site.ask(f"/schemas/ids/{version['id']}?format=resolved")["schema"]
    expect(json.loads(resolved) == json.loads(verdict["written_out"]), f"resolved to {resolved}, not {verdict['written_out']}")
    found = site.ask(f"/subjects/{version['subject']}", {"schema": verdict["written_out"]})
    expect(found["id"] == version["id"], "the text of a generated class finds another version")
    root = json.loads(resolved)
    if verdict["has_valid_defaults"] and isinstance(root, dict) and any("default" in it for it in root.get("fields", [])):
        # Only the first use of a type has its definition, so the fields that remain are primitive.
        fields = [it for it in root["fields"] if "default" not in it]
        if all(it["type"] in ("int", "long", "string", "null") for it in fields):
            older = site.register(Sample("AVRO", json.dumps(root | {"fields": fields}), {}))
            answer = site.ask(f"/compatibility/subjects/{older['subject']}/versions/1?verbose=true", {"schema": resolved})
            expect(answer["is_compatible"], f"a valid default does not count: {answer['messages']}")


def check_json(site: Site, sample: Sample, verdict: Json) -> None:
    version = site.register(sample)
    for value, is_valid in zip(JSON_VALUES[1:], verdict["valid"][1:], strict=True):
        body = {"value_schema_id": version["id"], "records": [{"value": value}]}
        status, answer = site.call(site.proxy, "/topics/values", body, "application/vnd.kafka.jsonschema.v2+json")
        expect((status == 200) == is_valid, f"everit calls {value!r} {'valid' if is_valid else 'invalid'}, but: {answer}")


def compiled(text: str, references: dict[str, str]) -> list[descriptor_pb2.FileDescriptorProto]:
    """Returns the descriptors of the imports and of the file, or none if protoc refuses it."""
    with tempfile.TemporaryDirectory() as name, open(os.devnull, "w") as silence:
        folder, errors = pathlib.Path(name), os.dup(2)
        for path, content in (references | {"default": text}).items():
            (folder / path).parent.mkdir(parents=True, exist_ok=True)
            (folder / path).write_text(content)
        os.dup2(silence.fileno(), 2)
        try:
            code = protoc.main(["protoc", f"-I{folder}", f"-I{INCLUDED}", "--include_imports", "--retain_options", f"-o{folder}/out", "default"])
        finally:
            os.dup2(errors, 2)
            os.close(errors)
        return [] if code else list(descriptor_pb2.FileDescriptorSet.FromString((folder / "out").read_bytes()).file)


def outline(file: descriptor_pb2.FileDescriptorProto) -> list[Json]:
    """Returns what decides the data of a file, and which declarations have options."""

    def of_message(message: descriptor_pb2.DescriptorProto) -> Json:
        fields = [(it.name, it.number, it.label, it.type, it.type_name, it.default_value, str(it.options.features), it.options.ByteSize() > 0) for it in message.field]
        return message.name, fields, sorted(map(of_message, message.nested_type), key=str), [it.name for it in message.enum_type]

    methods = [(it.name, it.input_type, it.output_type) for service in file.service for it in service.method]
    return [file.package, file.syntax, file.edition, methods, *map(of_message, file.message_type)]


def check_protobuf(site: Site, sample: Sample, files: list[descriptor_pb2.FileDescriptorProto]) -> None:
    as_descriptor = dataclasses.replace(sample, text=base64.b64encode(files[-1].SerializeToString()).decode())
    forms = [sample, as_descriptor]
    if files[-1].options.features.HasField("enforce_naming_style"):
        # The descriptors in generated code lack this option.
        generated = descriptor_pb2.FileDescriptorProto.FromString(files[-1].SerializeToString())
        generated.options.features.ClearField("enforce_naming_style")
        forms.insert(0, dataclasses.replace(sample, text=base64.b64encode(generated.SerializeToString()).decode()))
    for given in forms:
        version = site.register(given)
        stored = compiled(version["schema"], sample.references)
        expect(bool(stored), f"protoc refuses the stored text {version['schema']}")
        expect(outline(stored[-1]) == outline(files[-1]), f"the stored text is another schema: {version['schema']}")
    served = base64.b64decode(site.ask(f"/schemas/ids/{version['id']}?format=serialized")["schema"])
    if loads([it.SerializeToString() for it in files]):
        expect(loads([it.SerializeToString() for it in files[:-1]] + [served]), "Python refuses the served descriptor")


def loads(files: list[bytes]) -> bool:
    """Returns whether Python's library, which is stricter than protoc, accepts these descriptors."""
    pool = descriptor_pool.DescriptorPool()
    try:
        for file in files:
            pool.AddSerializedFile(file)
    except TypeError:
        return False
    return True


def compare(site: Site, count: int, seed: int) -> None:
    dice = Dice(seed)
    (jar,) = JARS.glob("protovalidate-*.jar")
    validate = zipfile.Path(jar, "buf/validate/validate.proto").read_text(encoding="utf-8")
    of_java = [AvroSamples(dice).sample() for _ in range(count)] + [json_sample(dice) for _ in range(count)]
    of_protoc = [ProtoSamples(dice, validate).sample() for _ in range(count)]
    for text in [validate] + [it.read_text() for it in sorted(INCLUDED.rglob("*.proto"))]:
        of_protoc.append(Sample("PROTOBUF", text, {}))
    verdicts = java_verdicts(of_java) + [compiled(it.text, it.references) for it in of_protoc]
    checks: dict[str, typing.Callable[[Site, Sample, Json], None]] = {"AVRO": check_avro, "JSON": check_json, "PROTOBUF": check_protobuf}
    accepted, differences = dict.fromkeys(checks, 0), []
    for sample, verdict in zip(of_java + of_protoc, verdicts, strict=True):
        if verdict:
            accepted[sample.format] += 1
            try:
                checks[sample.format](site, sample, verdict)
            except Difference as difference:
                references = {name: text for name, text in sample.references.items() if text != validate}
                differences.append(f"{str(difference)[:2000]}\n  schema: {sample.text[:2000]}\n  references: {references}")
    if differences:
        print(*differences[:SHOWN_MAX], sep="\n", flush=True)
        raise tools.Failed(f"{len(differences)} schemas are treated otherwise than by their oracle, with seed {seed}")
    if min(accepted.values()) < count // 4:
        raise tools.Failed(f"the oracles accept too few of {count} schemas: {accepted}")
    print(f"the registry agrees on all schemas that the oracles accept, with seed {seed}: {accepted}")


def main(options: Options) -> None:
    site = Site(f"127.0.0.1:{brokers.free_port()}", f"127.0.0.1:{brokers.free_port()}")
    settings = options.settings | {"registry.listener": site.registry, "registry.memory.bytes": str(256 << 20), "proxy.listener": site.proxy}
    with brokers.started(brokers.Ailurus(options.bin, cluster.Wish("schemas-oracles", settings), options.shards, sys.stdout)):
        compare(site, SAMPLES_FULL if options.full else SAMPLES, 1 if options.seed is None else options.seed)
