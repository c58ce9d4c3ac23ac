"""Records that do not fit their converter. Each test follows the printed commands, and counts what the sink has."""

import pytest
from connect_cluster import commands_in, wait_for
from connectors import Sink
from workers import SETTINGS

JSON = "org.apache.kafka.connect.json.JsonConverter"
KEYS = ["ann", "42", "bob", "cy", "dee", "eve", "fay"]
VALUES = [f"value {number}" for number in range(7)]
SKIPS = {"errors.tolerance": "all"}
DIVERTS = SKIPS | {
    "errors.deadletterqueue.topic.replication.factor": "-1",
    "errors.deadletterqueue.context.headers.enable": "true",
}


@pytest.fixture(scope="module")
def cluster(nodes):
    """The workers have the converters of the configuration that Kafka ships."""
    usual = dict(SETTINGS)
    SETTINGS.update({"key.converter": JSON, "value.converter": JSON})
    stop_workers(nodes)
    nodes.start_workers()
    yield nodes

    for name in nodes.rest("GET", "/connectors"):
        nodes.rest("DELETE", f"/connectors/{name}")
    SETTINGS.update(usual)
    stop_workers(nodes)


def stop_workers(nodes):
    """An orderly stop can take longer than the harness waits."""
    for worker in nodes.workers:
        worker.kill()


def with_text(cluster, name, keys=None):
    sink = Sink(cluster, name, keys)
    lines = "".join(f"{key}:{value}\n" for key, value in zip(KEYS, VALUES, strict=True))
    cluster.chronik("produce", name, "-K", ":", stdin=lines)
    return sink


def why(sink):
    return sink.cluster.chronik("why", "connector", sink.name)


def follow(sink, output):
    """Runs the commands that change the sink. Its task can fail until the last one."""
    changes = [command for command in commands_in(output) if command[0] == "connector"]
    for command in changes:
        done = sink.cluster.attempt(*command, "--yes")
    assert changes
    assert done.returncode == 0, done.stdout + done.stderr


def test_text_keys_get_their_converter(cluster):
    text_values = {"value.converter": "org.apache.kafka.connect.storage.StringConverter"}
    sink = with_text(cluster, "text-keys", text_values).create("FAILED")

    follow(sink, why(sink))

    assert sink.written(7) == VALUES
    assert "errors.tolerance" not in sink.stored()


def test_one_command_sets_both_converters_of_a_connector(cluster):
    sink = Sink(cluster, "both", {"key.converter": JSON, "value.converter": JSON})
    cluster.chronik("produce", sink.name, "-K", "=", stdin='ann={"a":1}\nbob={"a":2}\n')
    sink.create("FAILED")

    _, remedy = commands_in(why(sink))
    cluster.chronik(*remedy)

    assert sink.written(2) == ["{a=1}", "{a=2}"]


def test_binary_values_get_their_converter(cluster):
    sink = Sink(cluster, "binary")
    cluster.chronik("produce", sink.name, "--raw", stdin="\x02\x03\n\x04a\n")
    sink.create("FAILED")

    follow(sink, why(sink))

    # Java prints an array of bytes in this way.
    assert [line[:3] for line in sink.written(2)] == ["[B@", "[B@"]


def test_a_sink_that_diverts_all_records_gets_them_after_the_remedy(cluster):
    sink = with_text(cluster, "diverts", DIVERTS | {"errors.deadletterqueue.topic.name": "dead"}).create()
    sink.await_commit(7)
    wait_for("the dead letters", lambda: len(cluster.values("dead")) == 7)

    output = why(sink)
    assert "Its dead-letter topic dead has 7 records" in output
    assert "Unrecognized token 'fay'" in output
    assert "dead has 7 records" in str(cluster.console().get(f"{sink.api}/diagnosis"))
    follow(sink, output)

    assert sink.written(7) == VALUES
    assert len(cluster.values("dead")) == 7
    assert [command[0] for command in commands_in(why(sink))] == ["consume"]


def test_a_sink_that_skips_all_records_gets_them_after_the_remedy(cluster):
    sink = with_text(cluster, "skips", SKIPS).create()
    sink.await_commit(7)

    output = why(sink)
    assert "seems to skip all records" in output
    follow(sink, output)

    assert sink.written(7) == VALUES
    sink.await_commit(7)
    output = why(sink)
    assert "No cause found" in output
    assert "Could not check whether it skips records" in output


def test_a_sink_that_skips_some_records_gets_a_dead_letter_topic(cluster):
    sink = Sink(cluster, "some", SKIPS | {"value.converter": JSON, "value.converter.schemas.enable": "false"}).create()
    sink.produce(0, 1)
    sink.await_commit(2)
    assert "No cause found" in why(sink)
    sink.produce("oops", 3)
    sink.await_commit(4)

    output = why(sink)
    assert "JsonConverter refuses 1 of 4 values" in output
    follow(sink, output)

    sink.produce("again", 5)
    assert sink.written(4) == ["0", "1", "3", "5"]
    wait_for("the dead letter", lambda: cluster.values("dlq.some") == ["again"])
