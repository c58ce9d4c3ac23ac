"""The rights, the read-only mode and the audit records of the console's API."""

import json

import pytest
from connect_cluster import MASK, RIGHTS, wait_for
from connectors import Sink, Source
from workers import SINK


@pytest.fixture(scope="module", autouse=True)
def _rights(nodes):
    for user, operations in RIGHTS.items():
        if operations:
            nodes.chronik("acl", "grant", user, ",".join(operations), "cluster")


def changes_of(sink):
    """The method, path and body of each request for a change."""
    new = {"file": sink.flat_json(), "name": "copy"}
    return [
        ("POST", "/connect/main/connectors", new),
        ("POST", "/connect/main/connectors", new | {"dry_run": True}),
        ("PATCH", sink.api, {"config": {"batch.size": "2"}}),
        *(("POST", f"{sink.api}/{verb}", {}) for verb in ["pause", "resume", "stop", "restart"]),
        ("DELETE", f"{sink.api}/offsets", {}),
        ("DELETE", sink.api, {}),
    ]


def await_listed(console, name):
    """The list of a console can be some seconds old."""
    return wait_for(name, lambda: [one for one in console.get("/connectors")["connectors"] if one["name"] == name])[0]


def test_each_right_permits_its_part(cluster):
    sink = Sink(cluster, "guarded").create_failed()
    guest, viewer, reader, operator = map(cluster.console, RIGHTS)

    for path in "/connectors", sink.api, f"{sink.api}/diagnosis", "/connect/main/plugins":
        assert "Describe" in guest.get(path, status=403)["error"]

    assert await_listed(viewer, sink.name)["state"] == "FAILED"
    assert SINK in [plugin["class"] for plugin in viewer.get("/connect/main/plugins")]
    described = viewer.get(sink.api)
    assert described["config"] is None
    assert "door" not in json.dumps([described, viewer.get(f"{sink.api}/diagnosis")])
    assert "DescribeConfigs" in viewer.get(f"{sink.api}/offsets", status=403)["error"]

    described = reader.get(sink.api)
    assert described["config"]["door.code"] == MASK
    assert f"the door does not open with {MASK}" in described["parts"][1]["trace"]
    assert reader.get(f"{sink.api}/offsets") == []

    for change in changes_of(sink):
        assert "Alter" in reader.call(*change, status=403)["error"]
    refusal = operator.call("PATCH", sink.api, {"config": {"batch.size": "2"}}, status=403)
    assert "DescribeConfigs" in refusal["error"]
    assert cluster.rest("GET", "/connectors") == [sink.name]
    assert sink.stored() == sink.config
    assert sink.states() == ["RUNNING", "FAILED"]

    assert operator.call("POST", f"{sink.api}/stop", {})["connector"]["state"] == "STOPPED"
    assert sink.states() == ["STOPPED"]

    def denials():
        return [one["action"] for one in cluster.audit() if one["event"] == "denied" and "reader" in one["principal"]]

    wait_for("the denial in the audit log", lambda: "Kafka Connect: Alter Cluster:kafka-cluster" in denials())


def test_a_read_only_console_changes_nothing(cluster):
    sink = Sink(cluster, "shown").create()
    console = cluster.console(node=2)

    for change in changes_of(sink):
        assert "read-only" in console.call(*change, status=403)["error"]

    assert console.get(sink.api)["state"] == "RUNNING"
    assert cluster.rest("GET", "/connectors") == [sink.name]
    assert sink.stored() == sink.config


def test_each_change_is_audited(cluster):
    sink = Sink(cluster, "audited")
    console = cluster.console()
    new = {"file": json.dumps({"name": sink.name, "config": sink.config, "initial_state": "STOPPED"})}

    planned = console.call("POST", "/connect/main/connectors", new | {"dry_run": True})
    assert {"key": "door.code", "old": None, "new": MASK} in planned["differences"]
    assert sink.stored() is None

    assert console.call("POST", "/connect/main/connectors", new)["connector"]["state"] == "STOPPED"
    console.call("PATCH", sink.api, {"config": {"batch.size": "2", "door.code": f"new-{sink.config['door.code']}"}})
    assert console.call("DELETE", f"{sink.api}/offsets", {})["connector"]["state"] == "STOPPED"
    assert console.call("POST", f"{sink.api}/pause", {})["connector"]["state"] == "PAUSED"
    console.call("DELETE", sink.api, {})
    assert sink.stored() is None

    def records():
        return [one for one in cluster.audit() if "main/audited" in one["action"]]

    wait_for("five audit records", lambda: len(records()) >= 5)
    assert [one["action"] for one in records()] == [
        "create connector main/audited",
        "alter connector main/audited: batch.size, door.code",
        "reset connector main/audited",
        "pause connector main/audited",
        "delete connector main/audited",
    ]
    assert {(one["principal"], one["outcome"]) for one in records()} == {("User:admin", "done")}


def test_a_topic_names_its_connectors(cluster):
    source = Source(cluster, "linked", "a").create()
    sink = Sink(cluster, "linked-sink", {"topics": source.name}).create()
    assert sink.written(1) == ["a"]
    console = cluster.console()
    await_listed(console, sink.name)

    found = console.get("/topics/linked/connectors")["connectors"]

    assert {one["name"]: one["type"] for one in found} == {"linked": "source", "linked-sink": "sink"}
    assert console.get("/topics/linked-sink/connectors")["connectors"] == []
