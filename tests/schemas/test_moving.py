"""A copy of the topic of another registry, and the default port beside such a registry."""

import json
import socket

import pytest
from confluent_kafka import Producer
from harness import await_state
from registry_cluster import TIMEOUT_S, Registry, fixed, versions


def record(subject, version, number, body, deleted=False):
    key = {"keytype": "SCHEMA", "subject": subject, "version": version, "magic": 1}
    return key, {"subject": subject, "version": version, "id": number, **body, "deleted": deleted}


def mirror(cluster, records, commits=True):
    """Writes in a transaction, as MirrorMaker does."""
    producer = Producer(cluster.client | {"transactional.id": "mirror"})
    producer.init_transactions(TIMEOUT_S)
    producer.begin_transaction()
    for key, value in records:
        producer.produce("_schemas", value and json.dumps(value), json.dumps(key, separators=(",", ":")))
    producer.flush(TIMEOUT_S)
    (producer.commit_transaction if commits else producer.abort_transaction)(TIMEOUT_S)


def test_a_copied_topic_keeps_its_ids_and_is_adopted(single):
    registry, number = single.registry(), {"schema": '"long"'}
    single.create_topic("_schemas", {"cleanup.policy": "compact"})
    mirror(single, [record("aborted", 1, 900, fixed("aborted"))], commits=False)
    mirror(
        single,
        [
            ({"keytype": "NOOP", "magic": 0}, None),
            record("orders-value", 1, 17, {"schema": '"int"'}, deleted=True),
            record("orders-value", 2, 100_041, number),
            ({"keytype": "CONFIG", "subject": "orders-value", "magic": 0}, {"compatibilityLevel": "FULL"}),
        ],
    )
    await_state("the copy", lambda: registry.ok("GET", "/subjects") == ["orders-value"], TIMEOUT_S)
    assert single.produce("orders", b"\0" + (100_041).to_bytes(4) + b"\x54") is None
    assert single.run("consume", "orders", "--all", "-f", "%s\n") == "42\n"
    assert registry.code("POST", versions("new"), fixed("new")) == 42205

    single.run("schema", "adopt", "--yes")
    assert single.produce("_schemas", b"{}", b"{}") is not None
    assert registry.register("new", fixed("new"))["id"] == 100_042
    assert registry.register("orders-value", number)["id"] == 100_041
    assert registry.ok("GET", "/schemas/ids/17")["schema"] == '"int"'
    assert registry.ok("GET", "/config/orders-value")["compatibilityLevel"] == "FULL"
    assert registry.code("GET", "/schemas/ids/900") == 40403


def test_the_default_port_is_left_to_another_registry(single):
    def restart():
        node.stop()
        node.start()
        return node.log()

    def listen():
        return socket.create_server(("127.0.0.1", 8081))

    [node] = single.nodes
    node.has_registry = False
    try:
        other = listen()
    except OSError:
        pytest.fail("port 8081 is in use; stop the program that has it, or run the suite in a network namespace")
    with other:
        assert "the schema registry has no listener on this node: schema.registry.listener 127.0.0.1:8081" in restart()
    assert "schema registry at http://127.0.0.1:8081" in restart()
    assert Registry("http://127.0.0.1:8081").ok("GET", "/subjects") == []
    single.create_topic("_schemas", {"cleanup.policy": "compact"})
    assert "another registry owns the topic _schemas" in restart()
    listen().close()
