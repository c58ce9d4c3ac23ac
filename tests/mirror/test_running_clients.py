"""Idempotent producers and consumers of Java and librdkafka move without a restart.

Two proxies stand for the network: one for the bootstrap name, and one for the source's listener for applications.
"""

import sys
import threading
from contextlib import ExitStack
from pathlib import Path

import pytest
import sources
from commands import TIMEOUT_S, Commands
from confluent_kafka import Producer
from harness import Failure, await_state, clients, free_ports, programs, records
from harness.group_history import ConsumerHistory

TOPIC, LIBRARIES, KINDS = "orders", ["java", "python"], ["eager", "consumer"]
GROUPS = [f"{library}-{kind}" for library in LIBRARIES for kind in KINDS]


class Proxy(programs.Program):
    ready_text = "proxy ready"

    def __init__(self, folder, port, target):
        super().__init__(folder, [sys.executable, "-B", Path(__file__).with_name("proxy.py"), port, target])
        self.start()


class MovingHistory(ConsumerHistory):
    """Offsets are copied every 5 s. So the first assignment after the move can begin below the last commit, but not below `copied`."""

    copied = None

    def on_assigned(self, member, *partitions):
        if partitions and self.copied is not None:
            self.commits[0], self.copied = self.copied, None
        super().on_assigned(member, *partitions)


@pytest.mark.long
def test_running_clients(environment):
    target, commands, folder = environment.broker, Commands(environment.broker), environment.dir
    named, advertised, listening = free_ports(3)
    with sources.kafka4(environment, proxied=(listening, advertised)) as source, ExitStack() as stack:
        name, listener = (
            stack.enter_context(Proxy(folder / f"proxy{port}", port, listening)) for port in (named, advertised)
        )
        clients.create_topics(source.bootstrap, [TOPIC], 1)
        applications = Applications(stack, folder, f"127.0.0.1:{named}")
        target.run("profile", "set", "kafka", *sources.login(source))
        commands.mirror("create", "--from", "kafka")
        applications.await_work(source)
        await_state(
            "the copied offsets",
            lambda: all(records.committed(target, group, TOPIC) >= 0 for group in GROUPS),
            TIMEOUT_S,
            0.2,
        )
        commands.refused("promote", "--dry-run", naming=TOPIC)
        for group, history in zip(GROUPS, applications.histories):
            history.update()
            history.copied = records.committed(target, group, TOPIC)
        name.kill()
        stack.enter_context(Proxy(folder / "new-name", named, target.nodes[0].port))
        listener.kill()
        commands.mirror("promote", "--wait", "90s", "--yes")
        applications.await_work(target)
        applications.finish(target)


class Applications:
    """A producer of each library, and a group for each library and protocol. Each producer writes the numbers from 0."""

    def __init__(self, stack, folder, bootstrap):
        settings = folder / "producer.properties"
        settings.write_text("enable.idempotence=true\nretries=2147483647\n")
        self.java = programs.Program(
            folder / "producer",
            programs.java(
                "org.apache.kafka.tools.VerifiableProducer",
                "--bootstrap-server",
                bootstrap,
                "--topic",
                TOPIC,
                "--throughput",
                50,
                "--command-config",
                settings,
            ),
        )
        self.histories = [MovingHistory(folder / group) for group in GROUPS]
        self.members = [
            programs.Program(
                folder / name,
                [*programs.MEMBERS[name], bootstrap, TOPIC, folder, name, *(f"{name}-{kind}={kind}" for kind in KINDS)],
            )
            for name in LIBRARIES
        ]
        for program in self.java, *self.members:
            stack.enter_context(program).launch()
        self.producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True, "log_level": 0})
        self.written, self.errors, self.stopping = 0, [], threading.Event()
        self.writer = threading.Thread(target=self.write, daemon=True)
        stack.callback(self.stopping.set)
        self.writer.start()

    def write(self):
        while not self.stopping.wait(0.02):
            self.producer.produce(
                TOPIC, b"%d" % self.written, b"python", on_delivery=lambda error, _: error and self.errors.append(error)
            )
            self.written += 1
            self.producer.poll(0)

    def await_reads(self, offset):
        def reached():
            for member in self.members:
                member.check_alive()
            for history in self.histories:
                history.update()
            return all(history.commits[0] >= offset for history in self.histories)

        await_state(f"commits of offset {offset} by all groups", reached, TIMEOUT_S, 0.1)

    def await_work(self, cluster):
        """Waits until both producers have written new records, and all groups have committed them."""
        before = len(records.read(cluster, TOPIC))
        await_state(
            "records of both producers",
            lambda: len({key for _, key, _ in records.read(cluster, TOPIC)[before:]}) == 2,
            TIMEOUT_S,
            0.5,
        )
        self.await_reads(records.ends(cluster, [TOPIC])[TOPIC, 0])

    def finish(self, cluster):
        self.stopping.set()
        self.writer.join()
        self.java.stop()
        self.errors += [line for line in self.java.output() if "producer_send_error" in line]
        if self.producer.flush(TIMEOUT_S) or self.errors:
            raise Failure(f"records were not acknowledged: {self.errors[:3]}")
        stored = records.read(cluster, TOPIC)
        for key, written in (
            (b"python", self.written),
            (None, sum("producer_send_success" in line for line in self.java.output())),
        ):
            if (numbers := [int(value) for _, other, value in stored if other == key]) != list(range(written)):
                raise Failure(
                    f"key {key}: {written} records were acknowledged, {len(numbers)} are stored, {len(set(numbers))} are different"
                )
        self.await_reads(len(stored))
