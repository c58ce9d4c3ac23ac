"""The description of the routes is valid OpenAPI, and real requests and responses of each route follow it."""

import importlib
import json
import subprocess
import sys

import pytest
import requests
from harness import await_state
from jsonschema import Draft202012Validator
from openapi_spec_validator import OpenAPIV31SpecValidator
from proxy_cluster import TIMEOUT_S, Record

JSON = "application/json"
AVRO = "application/vnd.kafka.avro.v2+json"
BINARY = "application/vnd.kafka.binary.v2+json"
HEADERS = [{"key": "source", "value": "d2Vi"}]


class Description:
    def __init__(self, document):
        self.document = document
        self.operations = {
            operation["operationId"]: (method, path, operation)
            for path, item in document["paths"].items()
            for method, operation in item.items()
        }

    def resolved(self, schema):
        if "$ref" not in schema:
            return schema
        return self.document["components"]["schemas"][schema["$ref"].split("/")[-1]]

    def fields(self, schema):
        schema = self.resolved(schema)
        fields = dict(schema.get("properties", {}))
        for part in [*schema.get("allOf", []), *schema.get("anyOf", []), *schema.get("oneOf", [])]:
            fields |= self.fields(part)
        return fields

    def check(self, value, schema):
        Draft202012Validator({**schema, "components": self.document["components"]}).validate(value)
        self.check_fields(value, schema)

    def check_fields(self, value, schema):
        """Responses allow further fields, so that later versions can add some. Today's must be described."""
        schema = self.resolved(schema)
        fields = self.fields(schema)
        if isinstance(value, list) and "items" in schema:
            for item in value:
                self.check_fields(item, schema["items"])
        elif isinstance(value, dict) and fields:
            assert value.keys() <= fields.keys()
            for name, field in value.items():
                self.check_fields(field, fields[name])


@pytest.fixture(scope="module")
def description(cluster):
    return Description(requests.get(f"{cluster.url}/openapi.json", timeout=TIMEOUT_S).json())


class Api:
    """A client that knows only the description. `names` has the parameters of the paths."""

    def __init__(self, description, url, **names):
        self.description = description
        self.url = url
        self.names = names
        self.succeeded = set()

    def send(self, name, body=None, media_type=JSON, accept="*/*", **parameters):
        method, path, operation = self.description.operations[name]
        query = {key: value for key, value in parameters.items() if f"{{{key}}}" not in path}
        assert set(query) <= {parameter["name"] for parameter in operation.get("parameters", [])}
        if body is not None:
            self.description.check(body, operation["requestBody"]["content"][media_type]["schema"])

        url = self.url + path.format(**self.names | parameters)
        headers = {"Content-Type": media_type, "Accept": accept}
        return requests.request(method, url, params=query, json=body, headers=headers, stream=True, timeout=TIMEOUT_S)

    def call(self, name, body=None, status=200, **options):
        """The checked JSON of the response, or the response itself if it is a stream."""
        response = self.send(name, body, **options)
        assert response.status_code == status, response.text
        if response.ok:
            self.succeeded.add(name)

        responses = self.description.operations[name][2]["responses"]
        described = responses[str(status) if response.ok else "default"]
        if "content" not in described:
            assert response.content == b""
            return None

        media_type = response.headers["Content-Type"]
        schema = described["content"][media_type]["schema"]
        if media_type == "text/event-stream":
            return response
        self.description.check(response.json(), schema)
        return response.json()

    def read(self, name, **options):
        """Repeats a read until it has records."""
        return await_state(f"records of {name}", lambda: self.call(name, **options), TIMEOUT_S)


def test_the_description_is_valid(description):
    assert [error.message for error in OpenAPIV31SpecValidator(description.document).iter_errors()] == []


def test_a_generated_client_writes_json_and_finishes_a_job(cluster, description, tmp_path, monkeypatch):
    (tmp_path / "openapi.json").write_text(json.dumps(description.document))
    (tmp_path / "config.json").write_text('{"post_hooks": []}')
    options = "--path openapi.json --config config.json --output-path generated --meta none --fail-on-warning"
    command = [sys.executable, "-m", "openapi_python_client", "generate", *options.split()]
    subprocess.run(command, cwd=tmp_path, check=True)

    monkeypatch.syspath_prepend(tmp_path)
    client = importlib.import_module("generated").Client(cluster.url, timeout=TIMEOUT_S)
    models = importlib.import_module("generated.models")

    def call(operation, *arguments, **options):
        return importlib.import_module(f"generated.api.{operation}").sync_detailed(*arguments, client=client, **options)

    body = models.Write(records=[models.NewRecord(key="ann", value={"id": 1})])
    assert call("records.write_to_topic", "generated", body=body).parsed.offsets[0].offset == 0
    assert cluster.records("generated") == [Record(0, 0, {"id": 1})]

    (job,) = call("queues.receive", "workers", "generated", timeout=30_000).parsed
    assert (job.key, job.value) == ("ann", {"id": 1})
    assert call("queues.accept", "workers", body=models.Receipts([job.receipt])).status_code == 204
    depth = call("queues.get_queue_depth", "workers", "generated").parsed
    assert (depth.waiting, depth.in_flight) == (0, 0)

    instance = call("consumers.create_instance", "readers").parsed.instance_id
    assert call("consumers.commit", "readers", instance).status_code == 200


def test_each_route_follows_the_description(cluster, description):
    api = Api(description, cluster.url, topic="orders", partition=0, group="billing", name="a")
    api.names["cluster"] = api.call("listClusters")["data"][0]["cluster_id"]

    create_topic(api, cluster)
    for use in (use_metadata, use_writes, use_reads, use_queue, use_instance):
        use(api)
    api.call("deleteTopic", status=204)

    assert api.succeeded == set(description.operations)


def create_topic(api, cluster):
    topic = {"topic_name": "orders", "partitions_count": 1, "configs": [{"name": "retention.ms", "value": "-1"}]}
    api.call("createTopic", topic | {"validate_only": True})
    api.call("createTopic", topic, 201)
    api.call("createTopic", topic, 400)

    # Each node learns of a topic by itself.
    for node in cluster.nodes:
        direct = Api(api.description, f"http://{node.address_of('proxy')}", **api.names)
        await_state("the topic at each node", lambda direct=direct: direct.send("getPartitionOffsets").ok, TIMEOUT_S)

    api.call("describeTopic")
    api.call("describeTopic", status=404, topic="missing")
    api.call("alterTopicConfigs", {"data": [{"name": "retention.ms", "operation": "DELETE"}]}, 204)


def use_metadata(api):
    for name in ("getRoot", "getOpenApi", "listBrokers", "listTopics", "getTopic", "listPartitions", "getPartition"):
        api.call(name)
    api.call("getPartitionOffsets")
    api.call("getPartition", status=404, partition=7)


def use_writes(api):
    record = {"key": "ann", "value": {"id": 1}, "partition": 0, "timestamp": 1_700_000_000_000, "headers": HEADERS}
    api.call("writeToTopic", {"records": [record, {"key": "bob"}]})
    api.call("writeToTopic", {"records": [{"value": "x"}]}, 422, media_type=AVRO)

    plain = {"partition_id": 0, "headers": [{"name": "source"}], "value": {"type": "JSON", "data": {"id": 2}}}
    api.call("writeRecordV3", plain | {"key": {"type": "STRING", "data": "cat"}, "timestamp": "2024-01-31T08:00:00Z"})

    # These two values are not JSON.
    api.call("writeToPartition", {"value_schema": '"string"', "records": [{"value": "x"}]}, media_type=AVRO)
    api.call("writeRecordV3", {"value": {"schema_version": 1, "data": "y"}})


def use_reads(api):
    assert api.read("readPartition", offset=0, details="true", max_bytes=10_000, timeout=100)[0]["headers"] == HEADERS
    assert api.read("readPartition", offset=3, accept=AVRO)[0]["value"] == "x"
    api.call("readPartition", status=408, offset=3)

    with api.call("streamEvents", details="true", format="json", **{"from": "start"}) as stream:
        data = (json.loads(line.removeprefix(b"data:")) for line in stream.iter_lines(1) if line.startswith(b"data:"))
        assert next(data) == {"topic": "orders"}
        for _ in range(5):
            api.description.check(next(data), {"$ref": "#/components/schemas/Record"})
    api.call("streamEvents", status=404, topic="missing")


def use_queue(api):
    jobs = []
    while len(jobs) < 5:
        jobs += api.read("receive", group="packers", max_records=5, details="true", timeout=100)
    assert sum("error" in job for job in jobs) == 2

    assert api.call("getQueueDepth", group="packers")["in_flight"] == 5

    actions = {"renew": {}, "accept": {}, "release": {"delay_ms": 5, "reason": "busy"}, "reject": {"reason": "bad"}}
    for (action, fields), job in zip(actions.items(), jobs):
        api.call(action, {"receipts": [job["receipt"]], **fields}, 204, group="packers")

    used = [jobs[1]["receipt"]]
    assert api.call("accept", {"receipts": used}, 409, group="packers")["stale"] == used


def use_instance(api):
    partition = {"topic": "orders", "partition": 0}
    partitions = {"partitions": [partition]}
    settings = {"name": "a", "format": "binary", "auto.offset.reset": "earliest", "auto.commit.enable": "false"}
    api.call("createInstance", settings | {"fetch.min.bytes": 1, "consumer.request.timeout.ms": 100})
    api.call("createInstance", settings, 409)
    api.call("getInstance")

    api.call("subscribe", {"topics": ["orders"]}, 204)
    assert api.call("getSubscription") == {"topics": ["orders"]}
    api.read("poll", accept=BINARY, details="true", max_bytes=10_000, timeout=100)
    api.call("poll", status=406, accept=AVRO)

    assert api.call("commit")
    api.call("commit", {"offsets": [partition | {"offset": 0, "metadata": "done"}]})
    api.call("commit", {"partitions": [partition | {"offset": 2}]}, 204)
    assert api.call("getCommittedOffsets", partitions)["offsets"][0]["offset"] == 2
    api.call("unsubscribe", status=204)

    api.call("assign", partitions, 204)
    assert api.call("getAssignment") == partitions
    api.call("seek", {"offsets": [partition | {"offset": 1}]}, 204)
    api.call("seek", {"timestamps": [partition | {"timestamp": "2024-01-31T08:00:00Z"}]}, 204)
    api.call("seekToBeginning", partitions, 204)
    api.call("seekToEnd", partitions, 204)

    api.call("deleteInstance", status=204)
    api.call("getInstance", status=404)
