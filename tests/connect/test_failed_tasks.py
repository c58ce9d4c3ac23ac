"""The cause of a failed task, and its remedy."""

import re

from connect_cluster import MASK, UNEXPECTED_STATE, commands_in
from connectors import Sink


def test_a_failed_task_is_shown_and_restarted(cluster):
    sink = Sink(cluster, "outage").create_failed()
    sink.produce("a")
    console = cluster.console()
    cause = f"java.io.IOException: the door does not open with {MASK}"

    assert re.search(r"outage +sink +FAILED +0/1 +FragileSink", cluster.chronik("connector", "list"))
    described = console.get(sink.api)
    assert described["state"] == "FAILED"
    assert [(part["state"], part["cause"]) for part in described["parts"]] == [("RUNNING", None), ("FAILED", cause)]
    assert f"Task 0: {cause}\n" in sink.command("describe")
    assert f"Caused by: {cause}\n" in sink.command("describe", "--trace")

    output = cluster.chronik("why", "connector", sink.name)
    assert "outage: FAILED, 0 of 1 task running, 1 record behind" in output
    assert cause in output
    (restart,) = commands_in(output)

    assert "Its state is FAILED" in cluster.chronik(*restart, code=UNEXPECTED_STATE)
    sink.folder.mkdir()
    assert "Its state is RUNNING" in cluster.chronik(*restart)
    assert sink.written(1) == ["a"]
    assert "Nothing has failed" in cluster.chronik(*restart)


def test_the_remedy_for_a_bad_record_loses_no_other(cluster):
    keys = {"value.converter": "org.apache.kafka.connect.json.JsonConverter", "value.converter.schemas.enable": "false"}
    sink = Sink(cluster, "orders", keys).create()
    sink.produce(0, 1)
    sink.await_commit(2)
    sink.produce(2, "oops", 4)
    sink.await_states("RUNNING", "FAILED")

    of_connector = cluster.chronik("why", "connector", "orders")
    of_group = cluster.chronik("why", "group", "connect-orders", "--for", "1s")
    of_console = str(cluster.console().get(f"{sink.api}/diagnosis"))
    for output in of_connector, of_group, of_console:
        assert f"task 0 on {sink.parts()[1]['worker_id']} has failed" in output
        assert "JsonParseException: Unrecognized token" in output
        assert "The value at orders-0 offset 3 does not decode with JsonConverter" in output

    # Without a Connect cluster, the diagnosis leads to a worker.
    (hint, *_) = commands_in(cluster.chronik("why", "group", "connect-orders", "--for", "1s", connect=""))
    assert commands_in(cluster.chronik(*hint, connect="")) == commands_in(of_connector)

    show, remedy = commands_in(of_connector)
    assert commands_in(of_group)[:2] == [show, remedy]
    assert "oops" in cluster.chronik(*show)
    assert "Its state is RUNNING" in cluster.chronik(*remedy)

    sink.await_commit(5)
    assert sink.lines() == ["0", "1", "2", "4"]
    assert cluster.values("dlq.orders") == ["oops"]


def test_the_remedy_for_a_missing_envelope_fits_the_other_records(cluster):
    converter = "org.apache.kafka.connect.json.JsonConverter"
    envelope = '{"schema": {"type": "string"}, "payload": "a"}'
    mixed = Sink(cluster, "mixed", {"value.converter": converter}).create()
    mixed.produce(envelope)
    mixed.await_commit(1)
    mixed.produce('{"test": 1}')
    mixed.await_states("RUNNING", "FAILED")
    _, remedy = commands_in(cluster.chronik("why", "connector", "mixed"))
    cluster.chronik(*remedy)
    mixed.produce(envelope)
    assert mixed.written(2) == ["a", "a"]

    keys = {"key.converter": converter, "value.converter": converter, "value.converter.schemas.enable": "false"}
    keyed = Sink(cluster, "keyed", keys)
    cluster.chronik("produce", "keyed", "--key", '{"id": 1}', "7")
    keyed.create("FAILED")
    output = cluster.chronik("why", "connector", "keyed")
    assert "The key at keyed-0 offset 0" in output
    cluster.chronik(*commands_in(output)[1])
    assert keyed.written(1) == ["7"]
