"""Each fault of the source stops only what it must, with its cause and remedy, and deletes nothing."""

import signal

import pytest
import sources
from commands import Commands
from confluent_kafka import TopicPartition
from harness import Failure, clients, free_ports, records
from harness.checks import expect

TOPICS = ["healthy", "denied", "existing", "damaged", "recreated"]
VALUES = [(None, b"value %d" % number) for number in range(10)]


@pytest.mark.long
def test_bad_input(environment):
    with sources.kafka4(environment) as source:
        Faults(environment, source).run()


class Faults:
    def __init__(self, environment, source):
        self.source, self.target, self.commands = source, environment.broker, Commands(environment.broker)
        self.node = source.nodes[0]

    def run(self):
        clients.create_topics(self.source.bootstrap, TOPICS, 1)
        self.write(*TOPICS)
        self.wrong_login()
        for fault in (
            self.existing_topic,
            self.consumer_ahead,
            self.missing_right,
            self.slow_source,
            self.damaged_batch,
            self.recreated_topic,
        ):
            fault()
            self.write("healthy")
            records.await_copy(self.source, self.target, ["healthy"])
            print(f"  {fault.__name__}", flush=True)

    def write(self, *topics):
        writer = records.producer(self.source)
        for topic in topics:
            records.write(writer, topic, VALUES)

    def check_unchanged(self, topic, expected=VALUES):
        if (found := [record[1:] for record in records.read(self.target, topic)]) != expected:
            raise Failure(f"the local topic {topic} has changed: {found}")

    def wrong_login(self):
        closed = f"127.0.0.1:{free_ports(1)[0]}"
        self.target.run("profile", "set", "kafka", *sources.login(self.source))
        self.target.run("profile", "set", "wrong", *sources.login(self.source, password="wrong"))
        for options in [], ["--no-check"]:
            self.commands.refused("create", "--from", closed, *options, naming=closed)
            self.commands.refused("create", "--from", "wrong", *options, naming="the login failed")
        self.commands.refused("create", "--from", self.target.bootstrap, naming="cluster")

    def existing_topic(self):
        clients.create_topics(self.target.bootstrap, ["existing"], 1)
        records.write(records.producer(self.target), "existing", [(None, b"local")])
        self.commands.refused("create", "--from", "kafka", naming="existing")
        self.commands.mirror("create", "--from", "kafka", "--no-check")
        self.commands.await_cause("conflict", "existing")
        records.await_copy(self.source, self.target, [topic for topic in TOPICS if topic != "existing"])
        self.check_unchanged("existing", [(None, b"local")])

    def consumer_ahead(self):
        """A reset of the offset would be an error of this consumer."""
        self.commands.mirror("pause")
        self.write("healthy")
        last = records.ends(self.source, ["healthy"])["healthy", 0] - 1
        consumer = records.consumer(self.target)
        consumer.assign([TopicPartition("healthy", 0, last)])
        early = consumer.consume(1, 2)
        self.commands.mirror("resume")
        found = [message.error() or message.offset() for message in early or consumer.consume(1, records.TIMEOUT_S)]
        if found != [last]:
            raise Failure(f"a consumer at offset {last}, ahead of the copy, received {found}")
        consumer.close()

    def missing_right(self):
        sources.add_acls(self.source, sources.acl(sources.USER, "READ", "TOPIC", "denied", "DENY"))
        self.commands.await_cause("denied", "denied")
        self.write("denied")
        self.check_unchanged("denied")
        self.source.run("acl", "revoke", sources.USER, "read", "--on", "topic:denied", "--deny", "--yes")
        records.await_copy(self.source, self.target, ["denied"])

    def slow_source(self):
        self.source.run("quota", "set", f"user/{sources.USER}", "consumer_byte_rate=100KB")
        # Kafka gives no client a batch that is larger than the quota of one window, which is 1 s here.
        records.write(records.producer(self.source, {"batch.size": 10_000}), "healthy", [(None, bytes(1000))] * 1500)
        records.await_copy(self.source, self.target, ["healthy"])
        self.node.signal(signal.SIGSTOP)
        self.commands.await_cause("source_unreachable")
        self.node.signal(signal.SIGCONT)
        self.commands.await_success("verify", "healthy", "--from", "kafka")

    def damaged_batch(self):
        """After a clean stop, Kafka does not check its segments."""
        self.commands.mirror("pause")
        self.write("damaged")
        self.source.stop()
        segment = records.segments(self.node, "damaged")[-1]
        *_, damaged = records.batches(segment.read_bytes())
        segment.write_bytes(segment.read_bytes()[:-2] + b"X\0")
        self.node.start()
        self.commands.mirror("resume")
        self.commands.await_cause("corrupt_batch", "damaged")
        expect("the end of the copy", records.ends(self.target, ["damaged"])["damaged", 0], damaged.first)

    def recreated_topic(self):
        self.source.run("topic", "delete", "recreated", "--yes")
        clients.create_topics(self.source.bootstrap, ["recreated"], 1)
        self.write("recreated", "recreated")
        self.commands.await_cause("source_topic_deleted", "recreated")
        self.check_unchanged("recreated")
        self.commands.mirror("resync", "recreated", "--yes")
        records.await_copy(self.source, self.target, ["recreated"])
        self.check_unchanged("recreated", 2 * VALUES)
