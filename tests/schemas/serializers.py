"""The serializers of three languages, with one interface.

A client gets a job and returns a result; the programs for JavaScript and Go do so with one line of JSON each. Bytes are base64.

    encode: url, format, topic, record, register, in_header, schema, referenced  ->  value, header
    decode: url, format, topic, value, header                                    ->  record

A failed job has the result `error`, and `code` if the registry has rejected it.
"""

import base64
import json
import os
import subprocess
import sys
from pathlib import Path

from confluent_kafka.schema_registry import (
    Schema,
    SchemaReference,
    SchemaRegistryClient,
    SchemaRegistryError,
    header_schema_id_serializer,
)
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import (
    ProtobufDeserializer,
    ProtobufSerializer,
)
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, json_format, message_factory
from harness import CACHE, command
from registry_cluster import ADMIN, STORES

HERE = Path(__file__).resolve().parent
HEADER = "__value_schema_id"
# The extension of the files of each format, and the name of the reference in the schema of an order.
FORMATS = {
    "AVRO": ("avsc", "shop.Customer"),
    "PROTOBUF": ("proto", "shop/customer.proto"),
    "JSON": ("json", "customer.json"),
}
ORDER = {"id": 70_001, "amount": 950.5, "tags": ["new", "Grüße ☃"], "customer": {"name": "Zoë", "loyalty_level": 3}}


def schemas(kind):
    """The bodies that register an order and the customer that it references. The subject of the customer is its path."""
    extension, name = FORMATS[kind]
    order, customer = ((HERE / f"files/shop/{stem}.{extension}").read_text() for stem in ("order", "customer"))
    references = [{"name": name, "subject": f"shop/customer.{extension}", "version": 1}]
    return {"schemaType": kind, "schema": order, "references": references}, {"schemaType": kind, "schema": customer}


def to_text(data):
    return base64.b64encode(data).decode() if data else None


def to_bytes(text):
    return base64.b64decode(text) if text else None


def compile_protobuf(folder):
    """Writes the descriptors for Python and JavaScript."""
    outputs = [f"--descriptor_set_out={folder}/descriptors", "--include_imports"]
    command(
        [sys.executable, "-m", "grpc_tools.protoc", "-I.", *outputs, "shop/order.proto", "shop/customer.proto"],
        cwd=HERE / "files",
    )


class Python:
    def __init__(self, folder):
        files = descriptor_pb2.FileDescriptorSet.FromString((folder / "descriptors").read_bytes())
        self.order = message_factory.GetMessages(files.file)["shop.Order"]

    def __call__(self, job):
        settings = {"url": job["url"], "ssl.ca.location": str(STORES / "ca.pem"), "basic.auth.user.info": ADMIN}
        headers = {HEADER: to_bytes(job["header"])} if job.get("header") else {}
        try:
            return getattr(self, job["action"])(
                SchemaRegistryClient(settings), SerializationContext(job["topic"], MessageField.VALUE, headers), job
            )
        except SchemaRegistryError as error:
            return {"error": str(error), "code": error.error_code}

    def encode(self, client, context, job):
        kind, record = job["format"], job["record"]
        settings = {"auto.register.schemas": job["register"]} | (
            {"schema.id.serializer": header_schema_id_serializer} if job["in_header"] else {}
        )
        if kind == "PROTOBUF":
            serializer, record = (
                ProtobufSerializer(self.order, client, settings),
                json_format.ParseDict(record, self.order()),
            )
        else:
            [reference] = job["schema"]["references"]
            if job["register"]:
                client.register_schema(reference["subject"], Schema(job["referenced"]["schema"], kind))
            schema = Schema(job["schema"]["schema"], kind, [SchemaReference(**reference)])
            serializer = (
                AvroSerializer(client, schema, conf=settings)
                if kind == "AVRO"
                else JSONSerializer(schema, client, conf=settings)
            )
        return {"value": to_text(serializer(record, context)), "header": to_text(context.headers.get(HEADER))}

    def decode(self, client, context, job):
        kind, value = job["format"], to_bytes(job["value"])
        if kind == "PROTOBUF":
            message = ProtobufDeserializer(self.order, None, client)(value, context)
            return {"record": json_format.MessageToDict(message, preserving_proto_field_name=True)}
        deserializer = (
            AvroDeserializer(client) if kind == "AVRO" else JSONDeserializer(None, schema_registry_client=client)
        )
        return {"record": deserializer(value, context)}


class Program:
    def __init__(self, folder, *arguments):
        variables = {
            "TRUSTED": STORES / "ca.pem",
            "LOGIN": ADMIN,
            "DESCRIPTORS": folder / "descriptors",
            "NODE_PATH": CACHE / "schemas/node/node_modules",
        }
        self.process = subprocess.Popen(
            arguments, env=os.environ | variables, stdin=subprocess.PIPE, stdout=subprocess.PIPE, encoding="utf-8"
        )

    def __call__(self, job):
        print(json.dumps(job), file=self.process.stdin, flush=True)
        return json.loads(self.process.stdout.readline())


def start(folder):
    """The clients by name. The programs end with this process, which closes their input."""
    compile_protobuf(folder)
    return {
        "javascript": Program(folder, "node", HERE / "node/serializers.js"),
        "go": Program(folder, CACHE / "schemas/franz"),
        "python": Python(folder),
    }
