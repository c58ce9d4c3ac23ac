"""`seek` and `reset` stop a connector, and give it its previous state."""

from connect_cluster import FAILED, MASK, NOT_FOUND, USAGE
from connectors import Sink, Source


def test_a_sink_repeats_records(cluster):
    sink = Sink(cluster, "rewound").create()
    sink.produce("a", "b", "c")
    sink.await_commit(3)

    assert "--yes" in sink.command("seek", "--to", "start", code=USAGE)
    effect = sink.command("reset", "--dry-run")
    assert "It repeats 3 records, as of its last commit." in effect
    assert "if its workers have consumer.auto.offset.reset=latest, it skips" in effect
    assert sink.offsets() == [{"kafka_offset": 3}]

    assert "Its state is RUNNING" in sink.command("seek", "--to", "-1", "--yes")
    sink.await_commit(3)
    assert sink.written(4) == list("abcc")

    sink.command("pause")
    assert "Its state is PAUSED" in sink.command("reset", "--yes")
    assert sink.states()[0] == "PAUSED"
    assert sink.offsets() == []

    cluster.rest("PUT", f"{sink.path}/resume")
    assert sink.written(7) == list("abccabc")


def test_a_source_repeats_its_data(cluster):
    source = Source(cluster, "replayed", "abc").create()
    source.await_offset({"next": 3})
    assert f'{Source.PARTITION} {{"next":3}}' in source.command("describe")
    assert "is a source" in source.command("seek", "--to", "start", "--yes", code=USAGE)
    masked = f'{{"file": "{MASK}"}}'
    assert "stands for a secret" in source.command("seek", "--partition", masked, "--offset", "{}", code=USAGE)

    source.command("stop")
    output = source.command("seek", "--partition", Source.PARTITION, "--offset", '{"next": 2}', "--yes")
    assert 'changes from {"next":3} to {"next":2}' in output
    assert source.states() == ["STOPPED"]
    assert source.offsets() == [{"next": 2}]

    cluster.rest("PUT", f"{source.path}/resume")
    assert source.written(4) == list("abcc")

    assert "Its state is RUNNING" in source.command("reset", "--yes")
    assert source.written(7) == list("abccabc")


def test_a_seek_does_not_guess_the_topics_of_a_sink(cluster):
    sink = Sink(cluster, "partial", {"topics": "partial,absent"}).create()
    assert "may not see them: absent" in sink.command("seek", "--to", "end", "--yes", code=NOT_FOUND)
    assert "partial" in sink.command("seek", "--to", "end", "--topic", "partial", "--dry-run")

    sink.command("stop")
    sink.command("alter", "consumer.override.bootstrap.servers=127.0.0.1:1")
    assert "names no broker of this Kafka cluster" in sink.command("seek", "--to", "end", "--yes", code=FAILED)
