"""Serializers of each language and the command line read each other's records, which the brokers validate."""

import json

import pytest
import serializers
from confluent_kafka import KafkaError
from serializers import FORMATS, HEADER, ORDER, schemas, to_bytes, to_text

LANGUAGES = ["python", "javascript", "go"]
VALIDATED = {"confluent.value.schema.validation": "true", "schema.validation.payload": "true"}


@pytest.fixture(scope="session")
def clients(tmp_path_factory):
    return serializers.start(tmp_path_factory.mktemp("protobuf"))


def register_files(cluster, kind, topic):
    order, customer = schemas(kind)
    registry = cluster.registry(2)
    registry.register(order["references"][0]["subject"], customer)
    return registry.register(f"{topic}-value", order)


def encode(client, cluster, kind, topic, register, in_header=False):
    schema, referenced = schemas(kind)
    job = {"action": "encode", "url": cluster.nodes[0].registry_url, "format": kind, "topic": topic, "record": ORDER}
    return client(job | {"register": register, "in_header": in_header, "schema": schema, "referenced": referenced})


def assert_all_decode(clients, cluster, kind, topic, encoded):
    """They ask another node than the writer."""
    for language, client in clients.items():
        result = client(
            {"action": "decode", "url": cluster.nodes[1].registry_url, "format": kind, "topic": topic} | encoded
        )
        assert "record" in result, f"{language}: {result}"
        # The JSON of Protobuf has 64-bit integers as strings.
        assert result["record"] | {"id": int(result["record"]["id"])} == ORDER, language


def produce(cluster, topic, encoded):
    return cluster.produce(
        topic,
        to_bytes(encoded["value"]),
        headers={HEADER: to_bytes(encoded["header"])} if encoded.get("header") else None,
    )


@pytest.mark.parametrize("kind", FORMATS)
@pytest.mark.parametrize("language", LANGUAGES)
@pytest.mark.parametrize("register", [True, False], ids=["registering", "registration-off"])
def test_all_read_the_records_of_a_client(clients, cluster, register, language, kind):
    topic, client = f"{language}-{kind}-{register}", clients[language]
    cluster.create_topic(topic, VALIDATED)
    if not register:
        assert encode(client, cluster, kind, topic, register).get("code") == 40401
        register_files(cluster, kind, topic)
    for in_header in (False, True):
        encoded = encode(client, cluster, kind, topic, register, in_header)
        assert "value" in encoded and bool(encoded.get("header")) == in_header, encoded
        assert produce(cluster, topic, encoded) is None
        assert_all_decode(clients, cluster, kind, topic, encoded)
    output = cluster.run(
        "consume",
        topic,
        "--all",
        "--filter",
        ".value.amount > 900",
        "-f",
        "%s\n",
        variables={"CHRONIK_REGISTRY": cluster.nodes[2].registry_url},
    )
    assert [json.loads(line) for line in output.splitlines()] == [ORDER, ORDER]
    assert cluster.registry().ok("GET", f"/subjects/{topic}-value/versions") == [1]


@pytest.mark.parametrize("kind", FORMATS)
def test_clients_read_the_records_of_the_command_line(clients, cluster, kind):
    topic = f"command-{kind}"
    cluster.create_topic(topic, VALIDATED)
    register_files(cluster, kind, topic)
    cluster.run(
        "produce",
        topic,
        json.dumps(ORDER),
        "--schema",
        "latest",
        *(["--message", "shop.Order"] if kind == "PROTOBUF" else []),
    )
    [message] = cluster.read(topic, 0)
    assert_all_decode(clients, cluster, kind, topic, {"value": to_text(message.value())})


@pytest.mark.parametrize("kind", FORMATS)
def test_the_broker_rejects_other_records(clients, cluster, kind):
    topic = f"rejecting-{kind}"
    cluster.create_topic(topic, VALIDATED)
    register_files(cluster, kind, topic)
    value = to_bytes(encode(clients["python"], cluster, kind, topic, False)["value"])
    other = cluster.registry().register("other-value", {"schema": '"string"'})["id"]
    wrong = {
        "no ID": json.dumps(ORDER).encode(),
        "unknown ID": b"\0\x7f\0\0\0" + value[5:],
        "truncated": value[:-3],
        "ID of another subject": b"\0" + other.to_bytes(4) + b"\x02a",
    }
    for name, record in wrong.items():
        error = cluster.produce(topic, record)
        assert error is not None and error.code() == KafkaError.INVALID_RECORD, f"{name}: {error}"
    assert cluster.produce(topic, None) is None and cluster.produce(topic, value) is None
    assert [message.value() for message in cluster.read(topic, 0, 2)] == [None, value]


def test_franz_go_manages_a_subject(clients, cluster):
    registered = register_files(cluster, "AVRO", "managed")
    found = clients["go"]({"action": "manage", "url": cluster.nodes[1].registry_url, "topic": "managed"})
    assert "error" not in found, found
    assert (found["level"], found["mode"], found["compatible"], found["deleted"]) == ("FULL", "READONLY", False, [1])
    assert (
        sorted(found["types"]) == sorted(FORMATS) and "." in found["contexts"] and "managed-value" in found["subjects"]
    )
    assert registered["id"] in [referrer["id"] for referrer in found["referrers"]]
    assert {"context": ".", "id": registered["id"]} in found["ids"]
    assert cluster.registry().code("GET", "/subjects/managed-value/versions?deleted=true") == 40401
