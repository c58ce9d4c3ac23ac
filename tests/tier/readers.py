"""Consumers of librdkafka and Java. None of them may reset its position."""

import subprocess
import zlib
from contextlib import closing

from confluent_kafka import TopicPartition
from harness import CACHE, Failure, await_state, expect, programs, records
from harness.tier import TIMEOUT_S
from harness.writers import Record

CLASSES = CACHE / "tier/classes"


class Reader:
    """Compares what it reads with the expected records, by topic and partition."""

    def __init__(self, cluster, expected, settings=None):
        self.expected, self.positions = expected, dict.fromkeys(expected, 0)
        self.consumer = records.consumer(
            cluster, {"reconnect.backoff.max.ms": 200, "fetch.error.backoff.ms": 100, **(settings or {})}
        )
        self.consumer.assign([TopicPartition(*key, found[0].offset) for key, found in expected.items()])

    def poll(self):
        """Returns whether all records have been read."""
        for message in self.consumer.consume(1000, 0.05):
            if error := message.error():
                # librdkafka reports a closed connection, and connects again.
                if error.retriable() or error.name() in ("_TRANSPORT", "_ALL_BROKERS_DOWN"):
                    continue
                raise Failure(f"a consumer of {message.topic()}-{message.partition()} failed: {error}")
            key = message.topic(), message.partition()
            if (at := self.positions[key]) < len(self.expected[key]):
                expect(
                    f"a record of {key}",
                    Record(message.offset(), message.key(), message.value(), message.timestamp()[1]),
                    self.expected[key][at],
                )
                self.positions[key] += 1
        return all(self.positions[key] == len(found) for key, found in self.expected.items())

    def finish(self):
        with closing(self.consumer):
            await_state(f"all records of {list(self.expected)}", self.poll, TIMEOUT_S)


def check(cluster, expected, settings=None):
    Reader(cluster, expected, settings).finish()


class Java:
    """One process that answers the commands of TierReader.java."""

    def __init__(self, cluster):
        arguments = programs.java_command(
            "256m", [CLASSES, programs.LIBRARIES / "*"], "TierReader", [cluster.bootstrap]
        )
        self.log = cluster.folder / "java.log"
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(
                arguments, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True
            )

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.communicate()

    def call(self, *words):
        print(*words, file=self.process.stdin, flush=True)
        for line in self.process.stdout:
            if line.startswith("="):
                return line.split()[1:]
        raise Failure(f"Java failed at {words}:\n{self.log.read_text()[-3000:]}")

    def check(self, expected, rack, isolation):
        for (topic, partition), found in expected.items():
            expect(
                f"{topic}-{partition} for Java in {rack} with {isolation}",
                self.call("read", topic, partition, found[-1].offset, rack, isolation),
                [f"{record.offset}:{record.timestamp}:{zlib.crc32(record.key + record.value)}" for record in found],
            )

    def offset(self, topic, partition, timestamp):
        return int(self.call("offset", topic, partition, timestamp)[0])
