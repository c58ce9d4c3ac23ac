"""A topic that receives records all the time, and three programs that read it: in Java, Python (librdkafka) and Go (franz-go).

A program has one member in each group. Its arguments are `BOOTSTRAP TOPIC FOLDER NAME GROUP=KIND…`. KIND is `eager` or `cooperative`
(both with the classic protocol), `consumer` or `share`. It writes the events of `harness.group_history` to FOLDER/GROUP, and leaves after SIGTERM.
"""

import threading
from collections import Counter

from confluent_kafka import Producer
from harness import Failure, Late, await_state, clients, programs
from harness.group_history import SESSION_TIMEOUT_S, ConsumerHistory, ShareHistory

PARTITIONS = 6
# Includes the start of a Java program on a busy machine.
TIMEOUT_S = 180


class Application:
    """`kinds` has the first kind of the members of each group."""

    def __init__(self, environment, topic, kinds):
        self.bootstrap, self.folder, self.topic = environment.broker.bootstrap, environment.dir, topic
        self.histories = {
            group: (ShareHistory if kind == "share" else ConsumerHistory)(self.folder / group)
            for group, kind in kinds.items()
        }
        self.programs = {}
        clients.create_topics(self.bootstrap, [topic], PARTITIONS)
        for group in kinds:
            timeouts = {f"{kind}.session.timeout.ms": SESSION_TIMEOUT_S * 1000 for kind in ("consumer", "share")}
            clients.configure_group(
                self.bootstrap,
                group,
                timeouts | {"consumer.heartbeat.interval.ms": 2000, "share.auto.offset.reset": "earliest"},
            )
        self.writer = Writer(self.bootstrap, topic, every_s=0.02 if environment.long else 0.2)

    def __enter__(self):
        self.writer.start()
        return self

    def __exit__(self, *_):
        self.writer.stopping.set()
        for program in self.programs.values():
            program.kill()

    def start(self, name, kinds):
        groups = (f"{group}={kind}" for group, kind in kinds.items())
        self.programs[name] = programs.Program(
            self.folder / name, [*programs.MEMBERS[name], self.bootstrap, self.topic, self.folder, name, *groups]
        )
        self.programs[name].launch()

    def kill(self, name):
        self.programs.pop(name).kill()
        self.announce(name, "ended")

    def stop(self, name):
        self.programs.pop(name).stop()
        self.announce(name, "ended")

    def announce(self, name, event):
        for history in self.histories.values():
            history.append(name, event)
            history.update()

    def await_all(self, what, condition):
        """Waits until the condition is true for the histories of all groups."""

        def reached():
            for program in self.programs.values():
                program.check_alive()
            for history in self.histories.values():
                history.update()
            self.writer.check()
            return all(map(condition, self.histories.values()))

        try:
            await_state(what, reached, TIMEOUT_S, every_s=0.05)
        except Late as late:
            raise Failure(
                f"{late}: " + "; ".join(str(one) for one in self.histories.values() if not condition(one))
            ) from None

    def await_work(self):
        """Waits until all members have their part of the partitions, and have read new records. No written record is left out."""
        self.await_all("a balanced assignment", lambda history: history.is_balanced(self.programs, PARTITIONS))
        reads = {history: history.reads.copy() for history in self.histories.values()}
        ends = self.writer.ends.copy()
        self.await_all(
            "new records at all members",
            lambda history: (
                all(history.reads[name] > reads[history][name] for name in self.programs)
                and all(history.next_offsets[partition] > ends[partition] for partition in range(PARTITIONS))
            ),
        )

    def finish(self):
        """Ends the writes, and waits until all groups have processed all records."""
        self.writer.stopping.set()
        self.writer.join()
        self.await_all("the last records", lambda history: history.next_offsets == self.writer.ends)


class Writer(threading.Thread):
    """`ends` has the end offset of the acknowledged records of each partition."""

    def __init__(self, bootstrap, topic, every_s):
        super().__init__(daemon=True)
        self.every_s = every_s
        self.topic, self.ends, self.errors, self.stopping = topic, Counter(), [], threading.Event()
        self.producer = Producer(
            {
                "bootstrap.servers": bootstrap,
                "enable.idempotence": True,
                "reconnect.backoff.max.ms": 200,
                "log_level": 0,
            }
        )

    def run(self):
        while not self.stopping.wait(self.every_s):
            for partition in [*range(PARTITIONS)] * 2:
                self.producer.produce(self.topic, b"record", partition=partition, on_delivery=self.delivered)
            self.producer.poll(0)
        if self.producer.flush(TIMEOUT_S):
            self.errors.append("no acknowledgement")

    def delivered(self, error, message):
        if error:
            self.errors.append(error)
        elif message.offset() is not None:
            self.ends[message.partition()] = message.offset() + 1

    def check(self):
        if self.errors:
            raise Failure(f"a record was not written: {self.errors[0]}")
