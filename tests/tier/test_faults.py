"""Ten times the local retention, with transactions, while nodes are killed and the store fails."""

import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import readers
from confluent_kafka import ShareConsumer, TopicPartition
from harness import OPTIONS, Failure, await_state, clients, expect, records
from harness.faults import Environment
from harness.object_store import Proxy, Store
from harness.tier import MIB, TIERED, TIMEOUT_S, TierCluster
from harness.writers import Writer, ends, merged

PLAIN, TRANSACTIONS = ("plain", 0), ("transactions", 0)
# The fault of the store, and whether a leader is killed during it.
ROUNDS = [("hanging", True), ("503", False), ("slow", True), ("stopped", False), ("unanswered", False)]


def test_faults(tmp_path, rng):
    with (
        Store(tmp_path / "minio") as store,
        Proxy(store) as proxy,
        TierCluster(tmp_path / "cluster", 3, proxy.settings) as cluster,
    ):
        environment = Environment(cluster, tmp_path, rng, OPTIONS.long)
        clients.create_topics(cluster.bootstrap, [PLAIN[0], TRANSACTIONS[0]], 1, TIERED)
        load = Load(environment)
        load.write(3 * MIB)
        # The open transactions are not uploaded.
        cluster.await_tiered(ends(load.writer.acknowledged) | {TRANSACTIONS: 1})
        write_with_faults(environment, proxy, load)
        load.finish()
        cluster.await_tiered(ends(load.acknowledged()))
        with readers.Java(cluster) as java:
            check_replicas(cluster, java, load)
            check_offsets(environment, java, load.acknowledged()[PLAIN])
            check_share_group(cluster, load.committed()[TRANSACTIONS])
            cluster.run("tier", "verify", "--deep")
            check_deletion(environment, proxy, java, load.acknowledged()[PLAIN])


class Load:
    """The transactions of two producers overlap, so that an object can end between an aborted record and its marker."""

    def __init__(self, environment):
        cluster, self.random = environment.broker, environment.random
        self.writer, self.tellers = (
            Writer(cluster, self.random),
            [Writer(cluster, self.random, f"teller{n}") for n in range(2)],
        )
        self.transactions = 0
        for teller in self.tellers:
            teller.begin()

    def write(self, size, interruption=lambda: None):
        """Writes to both topics. Each teller has an open transaction before and after the call."""
        for step in range(4):
            teller = self.tellers[step % 2]
            teller.end(commits=self.transactions % 3 != 1)
            self.transactions += 1
            teller.begin()
            self.writer.send(*PLAIN, size // 4)
            teller.send(*TRANSACTIONS, size // 4)
            if step == 1:
                interruption()
            self.writer.flush()
            teller.flush()

    def finish(self):
        for teller in self.tellers:
            teller.end(commits=True)

    def acknowledged(self):
        return merged(self.writer.acknowledged, *(teller.acknowledged for teller in self.tellers))

    def committed(self):
        return merged(self.writer.acknowledged, *(teller.committed for teller in self.tellers))


def write_with_faults(environment, proxy, load):
    """A fault lasts until its records are acknowledged, so a producer or a start that waits for the store fails the test."""
    rounds, stopping, old = list(ROUNDS), threading.Event(), load.committed()
    if OPTIONS.long:
        rounds += environment.random.sample([(fault, True) for fault, _ in ROUNDS] * 2, 2 * len(ROUNDS))

    def read_old_records():
        while not stopping.wait(0.5):
            reader = readers.Reader(environment.broker, old, {"client.rack": f"rack{int(time.time()) % 3 + 1}"})
            with closing(reader.consumer):
                while not reader.poll() and not stopping.is_set():
                    pass

    def kill():
        environment.kill_leader(*environment.random.choice([PLAIN, TRANSACTIONS]))

    with ThreadPoolExecutor(1) as pool:
        reading = pool.submit(read_old_records)
        try:
            for fault, kills in rounds:
                with proxy.failing(fault):
                    await_state(f"a request to the store ({fault})", lambda: proxy.affected, TIMEOUT_S)
                    load.write(3 * MIB // 2, kill if kills else lambda: None)
                if OPTIONS.long:
                    environment.broker.await_tiered(ends(load.writer.acknowledged))
        finally:
            stopping.set()
        reading.result()


def check_replicas(cluster, java, load):
    """A consumer that names a rack must get all bytes from that node."""
    cluster.await_health()
    for isolation, expected in (
        ("read_committed", load.committed()),
        ("read_uncommitted", {TRANSACTIONS: load.acknowledged()[TRANSACTIONS]}),
    ):
        size = sum(len(record.value) for found in expected.values() for record in found)
        for node in cluster.nodes:
            rack, before = node.settings["broker.rack"], node.metric("chronik_topic_consumed_bytes_total")
            readers.check(cluster, expected, {"client.rack": rack, "isolation.level": isolation})
            java.check(expected, rack, isolation)
            if (sent := node.metric("chronik_topic_consumed_bytes_total") - before) < 2 * size:
                raise Failure(
                    f"node {node.number} has sent only {sent:.0f} of {2 * size} bytes to the consumers in its rack"
                )
    for node in cluster.nodes:

        def is_small(node=node):
            return len(records.stored(node, PLAIN[0])) < 3 * MIB

        await_state(f"the local retention of node {node.number}", is_small, TIMEOUT_S, every_s=0.2)
        if not node.metric("chronik_tier_downloaded_bytes_total"):
            raise Failure(f"node {node.number} has not read from the store")


def check_offsets(environment, java, written):
    cluster, end = environment.broker, written[-1].offset + 1
    with closing(records.consumer(cluster)) as consumer:
        for record in [written[0], written[-1], *environment.random.sample(written, 10)]:
            expect("Java's offset for a time", java.offset(*PLAIN, record.timestamp), record.offset)
            found = consumer.offsets_for_times([TopicPartition(*PLAIN, record.timestamp - 5)], TIMEOUT_S)
            expect("librdkafka's offset for a time", found[0].offset, record.offset)
    expect("the offset for a time after all records", java.offset(*PLAIN, written[-1].timestamp + 1), -1)
    local_start = cluster.partitions(PLAIN[0])[0]["local_start"]
    expect(
        "ListOffsets -1 to -6",
        [java.offset(*PLAIN, -n) for n in range(1, 7)],
        [end, 0, end - 1, local_start, end - 1, end],
    )


def check_share_group(cluster, committed):
    clients.configure_group(
        cluster.bootstrap, "workers", {"share.auto.offset.reset": "earliest", "share.isolation.level": "read_committed"}
    )
    found = {}
    with ShareConsumer(
        {"bootstrap.servers": cluster.bootstrap, "group.id": "workers", "fetch.wait.max.ms": 100, "log_level": 0}
    ) as consumer:
        consumer.subscribe([TRANSACTIONS[0]])

        def has_all():
            found.update((message.offset(), message.value()) for message in consumer.poll(0.1) if not message.error())
            return len(found) >= len(committed)

        await_state("all records in a share group", has_all, TIMEOUT_S)
    expect(
        "the records of the share group", sorted(found.items()), [(record.offset, record.value) for record in committed]
    )


def check_deletion(environment, proxy, java, written):
    """DeleteRecords needs no store, and its result outlasts the leader."""
    cluster, kept = environment.broker, written[len(written) // 3 :]
    with proxy.failing("503"):
        admin = clients.admin(cluster.bootstrap)
        for result in admin.delete_records(
            [TopicPartition(*PLAIN, kept[0].offset)], request_timeout=TIMEOUT_S
        ).values():
            expect("the start after DeleteRecords", result.result(TIMEOUT_S).low_watermark, kept[0].offset)
    if OPTIONS.long:
        environment.kill_all_nodes()
    expect("the earliest offset", java.offset(*PLAIN, -2), kept[0].offset)
    expect("the offset for the time of a deleted record", java.offset(*PLAIN, written[0].timestamp), kept[0].offset)
    readers.check(cluster, {PLAIN: kept})
    with closing(records.consumer(cluster)) as consumer:
        consumer.assign([TopicPartition(*PLAIN, 0)])
        error = await_state(
            "a response for a deleted offset",
            lambda: [one] if (one := consumer.poll(0.1)) is not None else [],
            TIMEOUT_S,
        )[0].error()
        expect("the error for a deleted offset", error and error.name(), "_AUTO_OFFSET_RESET")
