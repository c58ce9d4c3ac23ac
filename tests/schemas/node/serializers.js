// Confluent's serializers for JavaScript, as a program that tests/schemas/serializers.py describes.

const fs = require("node:fs");
const https = require("node:https");
const readline = require("node:readline");
const { createFileRegistry, fromBinary, fromJson, toJson } = require("@bufbuild/protobuf");
const { FileDescriptorSetSchema } = require("@bufbuild/protobuf/wkt");

// The index of the package also loads the clients of several cloud key services.
const load = (file) => require(`@confluentinc/schemaregistry/dist/${file}`);
const { SchemaRegistryClient } = load("schemaregistry-client");
const { HeaderSchemaIdSerializer, SerdeType, VALUE_SCHEMA_ID_HEADER } = load("serde/serde");
const { AvroDeserializer, AvroSerializer } = load("serde/avro");
const { JsonDeserializer, JsonSerializer } = load("serde/json");
const { ProtobufDeserializer, ProtobufSerializer } = load("serde/protobuf");

const SERIALIZERS = { AVRO: AvroSerializer, JSON: JsonSerializer, PROTOBUF: ProtobufSerializer };
const DESERIALIZERS = { AVRO: AvroDeserializer, JSON: JsonDeserializer, PROTOBUF: ProtobufDeserializer };

const registry = createFileRegistry(fromBinary(FileDescriptorSetSchema, fs.readFileSync(process.env.DESCRIPTORS)));
const order = registry.getMessage("shop.Order");
const httpsAgent = new https.Agent({ ca: fs.readFileSync(process.env.TRUSTED), keepAlive: true });

/** A new client has an empty cache. */
const client = (job) =>
  new SchemaRegistryClient({
    baseURLs: [job.url],
    basicAuthCredentials: { credentialsSource: "USER_INFO", userInfo: process.env.LOGIN },
    createAxiosDefaults: { httpsAgent, proxy: false },
  });

async function encode(job) {
  const isProtobuf = job.format === "PROTOBUF";
  const serializer = new SERIALIZERS[job.format](client(job), SerdeType.VALUE, {
    autoRegisterSchemas: job.register,
    // For Avro and JSON, this library has no other schema than the one that it infers from a record.
    useLatestVersion: !job.register && !isProtobuf,
    schemaIdSerializer: job.in_header ? HeaderSchemaIdSerializer : undefined,
    ...(isProtobuf ? { registry } : { validate: true }),
  });
  const headers = {};
  const value = await serializer.serialize(job.topic, isProtobuf ? fromJson(order, job.record) : job.record, headers);
  return { value: value.toString("base64"), header: headers[VALUE_SCHEMA_ID_HEADER]?.toString("base64") };
}

async function decode(job) {
  const headers = job.header ? { [VALUE_SCHEMA_ID_HEADER]: Buffer.from(job.header, "base64") } : {};
  const deserializer = new DESERIALIZERS[job.format](client(job), SerdeType.VALUE, {});
  const record = await deserializer.deserialize(job.topic, Buffer.from(job.value, "base64"), headers);
  return { record: job.format === "PROTOBUF" ? toJson(order, record, { useProtoFieldName: true }) : record };
}

async function main() {
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const job = JSON.parse(line);
    const action = { encode, decode }[job.action];
    const result = await action(job).catch((error) => ({ error: error.stack, code: error.errorCode }));
    console.log(JSON.stringify(result));
  }
  httpsAgent.destroy();
}

main();
