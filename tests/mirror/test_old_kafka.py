"""The same move from Kafka 3.0 with ZooKeeper. A topic with message format 1 stops alone."""

import pytest
import sources
from commands import Commands
from harness import clients, records
from test_move import move


@pytest.mark.long
def test_old_kafka(environment):
    with sources.kafka3(environment) as source:
        target, commands = environment.broker, Commands(environment.broker)
        writer = records.producer(source, {"enable.idempotence": False})
        clients.create_topics(source.bootstrap, ["format1"], 1, {"message.format.version": "0.10.2"})
        clients.create_topics(source.bootstrap, ["format2"], 1)
        for topic in "format1", "format2":
            records.write(writer, topic, [(None, b"value")] * 10)
        target.run("profile", "set", "kafka", *sources.login(source))
        commands.refused("create", "--from", "kafka", naming="format1")
        commands.mirror("create", "--from", "kafka", "--no-check")
        commands.await_cause("old_format", "format1")
        records.await_copy(source, target, ["format2"])
        commands.mirror("delete", "--delete-topics", "--yes")

        # Kafka closes the connection at the requests with which Chronik saves records before they are deleted.
        source.run("topic", "trim", "format1", "--before", "1", "--yes")
        source.run("topic", "delete", "format1", "--yes")
        source.run("topic", "list", "--deleted")
        move(environment, source)
