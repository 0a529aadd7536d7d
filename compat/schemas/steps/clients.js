// usage: node clients.js FOLDER
//
// The two clients for Node, as a `Program` of clients.py. FOLDER has @confluentinc/schemaregistry.
"use strict";

const readline = require("node:readline");
const buf = require("@bufbuild/protobuf");
const { FileDescriptorProtoSchema, FileDescriptorSetSchema } = require("@bufbuild/protobuf/wkt");
const { SchemaRegistry } = require("@kafkajs/confluent-schema-registry");

// The package's index would also load the SDKs of three clouds.
const load = (module) => require(`${process.argv[2]}/dist/${module}`);
const { SchemaRegistryClient } = load("schemaregistry-client");
const { SerdeType, HeaderSchemaIdSerializer, VALUE_SCHEMA_ID_HEADER } = load("serde/serde");
const { AvroSerializer, AvroDeserializer } = load("serde/avro");
const { JsonSerializer, JsonDeserializer } = load("serde/json");
const { ProtobufSerializer, ProtobufDeserializer } = load("serde/protobuf");

const bytes = (text) => Buffer.from(text, "base64");

class Confluent {
  constructor({ url, user, password }) {
    const basicAuthCredentials = user ? { credentialsSource: "USER_INFO", userInfo: `${user}:${password}` } : undefined;
    this.client = new SchemaRegistryClient({ baseURLs: [url], basicAuthCredentials, maxRetries: 0 });
  }

  async write(request) {
    const settings = request.inHeader ? { schemaIdSerializer: HeaderSchemaIdSerializer } : {};
    const [serializer, value] = request.format === "PROTOBUF" ? this.forMessage(request, settings) : await this.forObject(request, settings);
    const headers = {};
    const data = await serializer.serialize(request.topic, value, headers);
    return { data: data.toString("base64"), header: headers[VALUE_SCHEMA_ID_HEADER]?.toString("base64") };
  }

  // This serializer registers the descriptors of the message itself.
  forMessage({ descriptors, message, value }, settings) {
    const file = descriptors.map((descriptor) => buf.fromBinary(FileDescriptorProtoSchema, bytes(descriptor)));
    const registry = buf.createMutableRegistry(buf.createFileRegistry(buf.create(FileDescriptorSetSchema, { file })));
    const serializer = new ProtobufSerializer(this.client, SerdeType.VALUE, { ...settings, registry, autoRegisterSchemas: true });
    return [serializer, buf.fromJson(registry.getMessage(message), value)];
  }

  // These serializers would derive a schema from the value, so they get the id of a registered one.
  async forObject({ topic, format: schemaType, schema, references: parts, value }, settings) {
    const references = [];
    for (const { name, schema } of parts) {
      await this.client.register(name, { schemaType, schema });
      references.push({ name, subject: name, version: await this.client.getVersion(name, { schemaType, schema }) });
    }
    const useSchemaId = await this.client.register(`${topic}-value`, { schemaType, schema, references });
    const Serializer = schemaType === "AVRO" ? AvroSerializer : JsonSerializer;
    return [new Serializer(this.client, SerdeType.VALUE, { ...settings, useSchemaId, validate: true }), value];
  }

  async read({ topic, format, data, header }) {
    const Deserializer = { AVRO: AvroDeserializer, JSON: JsonDeserializer, PROTOBUF: ProtobufDeserializer }[format];
    const deserializer = new Deserializer(this.client, SerdeType.VALUE, { validate: true });
    const value = await deserializer.deserialize(topic, bytes(data), header ? { [VALUE_SCHEMA_ID_HEADER]: bytes(header) } : {});
    if (format !== "PROTOBUF") return { value };
    return { value: buf.toJson(deserializer.fileRegistry.getMessage(value.$typeName), value, { useProtoFieldName: true }) };
  }
}

class KafkaJs {
  constructor({ url, user, password }) {
    this.registry = new SchemaRegistry({ host: url, auth: user ? { username: user, password } : undefined, retry: { retries: 0 } });
  }

  async write({ topic, format: type, schema, references: parts, value }) {
    const references = [];
    for (const { name, schema } of parts) {
      await this.registry.register({ type, schema }, { subject: name });
      references.push({ name, subject: name, version: 1 });
    }
    const { id } = await this.registry.register({ type, schema, references }, { subject: `${topic}-value` });
    return { data: (await this.registry.encode(id, value)).toString("base64") };
  }

  async read({ data }) {
    return { value: await this.registry.decode(bytes(data)) };
  }
}

async function answer(request) {
  const Client = { node: Confluent, kafkajs: KafkaJs }[request.client];
  try {
    return await new Client(request)[request.action](request);
  } catch (error) {
    if (!error.status) throw error;
    return { status: error.status, message: error.message };
  }
}

async function main() {
  for await (const line of readline.createInterface({ input: process.stdin })) {
    console.log(JSON.stringify(await answer(JSON.parse(line))));
  }
}

main();
