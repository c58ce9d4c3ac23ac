"""A run: writes the histories to both brokers, and checks each place from which Chronik serves them."""

import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path

import comparison
import contents
import readers
from comparison import Log
from contents import Contents
from harness import Cluster, Failure, KafkaNode, Late, await_state
from harness.settings import common_settings
from partition import (
    EARLIEST_LOCAL,
    LATEST_TIERED,
    POLL_S,
    TIMEOUT_MS,
    TIMEOUT_S,
    Bounds,
    Isolation,
    Partition,
    Settings,
)
from readers import Client, Reading
from writer import DAY_MS, TRANSACTION_TIMEOUT_MS, Writer

History = Callable[[Writer], None]

# Most of the time of a history or a client is spent waiting.
PARALLEL_HISTORIES = 8
PARALLEL_CLIENTS = 3
SETTINGS: Settings = {
    "auto.create.topics.enable": "false",
    "log.retention.check.interval.ms": 300,
    "log.cleaner.backoff.ms": 100,
    "log.cleaner.dedupe.buffer.size": 4 << 20,
    "transaction.max.timeout.ms": TRANSACTION_TIMEOUT_MS,
    "offsets.topic.num.partitions": 1,
    "transaction.state.log.num.partitions": 2,
    # Only the histories change leaders, also on a busy machine.
    "broker.session.timeout.ms": TIMEOUT_MS,
    "auto.leader.rebalance.enable": "false",
}
KAFKA_SETTINGS: Settings = {"log.initial.task.delay.ms": 0}
CHRONIK_SETTINGS: Settings = {
    "remote.log.upload.interval.ms": 500,
    "remote.log.local.delete.delay.ms": 0,
    "remote.log.catalog.interval.ms": 1000,
    # With fewer threads, a log that is almost clean waits for as long as other histories write.
    "log.cleaner.threads": PARALLEL_HISTORIES,
}
# See `end_compaction`.
COPY_SETTINGS: Settings = {"log.cleaner.enable": "false"}
LOG_OUTPUT = "log output"
READINGS = [Reading(Isolation.READ_COMMITTED, from_middle=False), Reading(Isolation.READ_UNCOMMITTED, from_middle=True)]
LONG_READINGS = [Reading(isolation, from_middle) for isolation in Isolation for from_middle in (False, True)]


class Results:
    def __init__(self) -> None:
        # The name and the failure of each check, by its subject: a history, a client, or LOG_OUTPUT.
        self.checks: dict[str, list[tuple[str, Failure | None]]] = defaultdict(list)

    def attempt(self, subject: str, name: str, check: Callable[[], None]) -> bool:
        try:
            check()
        except Failure as failure:
            print(f"FAILED {subject}, {name}: {failure}\n", end="", flush=True)
            self.checks[subject].append((name, failure))
            return False
        self.checks[subject].append((name, None))
        return True


@contextmanager
def stage(name: str) -> Iterator[None]:
    began = time.monotonic()
    yield
    print(f"{name}: {time.monotonic() - began:.0f} s", flush=True)


class Run:
    def __init__(self, folder: Path, clients: list[Client], *, long: bool) -> None:
        self.folder = folder
        self.clients = clients
        self.results = Results()
        self.readings = LONG_READINGS if long else READINGS

        nodes = 3 if long else 1
        settings = common_settings(nodes) | SETTINGS
        self.kafka = Cluster(folder / "kafka", nodes, settings | KAFKA_SETTINGS, node_type=KafkaNode)

        store = folder / "store"
        store.mkdir()
        tier = {"remote.log.storage.url": store.as_uri()}
        self.chronik = Cluster(folder / "chronik", nodes, settings | CHRONIK_SETTINGS | tier)
        # Kafka's logs, for the histories that both brokers have completed.
        self.expected: dict[str, Contents] = {}

    def run(self, histories: dict[str, History]) -> None:
        with self.kafka, self.chronik:
            with stage("start"):
                self.kafka.start()
                self.chronik.start()
            with stage("writing"):
                self.write(histories)
            with stage("original"):
                self.read("original", self.chronik, self.compare("original", self.chronik, self.await_bounds))
            with stage("restarted"):
                self.chronik.stop()
                self.chronik.start()
                self.compare("restarted", self.chronik, self.await_bounds)
            self.check_copy("copy-of-chronik", self.chronik)
            self.check_copy("copy-of-kafka", self.kafka)
            with stage("tier"):
                self.chronik.flush()
                self.read("tier", self.chronik, self.compare("tier", self.chronik, move_to_tier))
            self.results.attempt(LOG_OUTPUT, "original", partial(check_log_output, self.chronik))

    def for_each(
        self, place: str, topics: list[str], cluster: Cluster, action: Callable[[Partition], None]
    ) -> list[str]:
        """Returns the topics for which the action succeeded."""

        def attempt(topic: str) -> bool:
            with Partition(cluster, topic) as partition:
                return self.results.attempt(topic, place, partial(action, partition))

        with ThreadPoolExecutor(PARALLEL_HISTORIES) as pool:
            return [topic for topic, succeeded in zip(topics, pool.map(attempt, topics), strict=True) if succeeded]

    def write(self, histories: dict[str, History]) -> None:
        def write_one(partition: Partition) -> None:
            histories[partition.topic](Writer(partition))

        def read_expected(partition: Partition) -> None:
            log = Log(partition, contents.read(partition))
            # A rule for responses that Kafka breaks is wrong.
            comparison.responses(log, log)
            self.expected[partition.topic] = log.contents

        topics = self.for_each("writing to Kafka", list(histories), self.kafka, write_one)
        topics = self.for_each("writing to Chronik", topics, self.chronik, write_one)
        self.for_each("ending compaction", topics, self.chronik, end_compaction)
        self.for_each("reading from Kafka", topics, self.kafka, read_expected)

    def await_bounds(self, partition: Partition) -> None:
        """A copy can reach its end before it has its start. If the bounds stay different, the comparison shows them."""
        with suppress(Late):
            await_state(
                "Kafka's bounds", lambda: partition.bounds() == self.expected[partition.topic].bounds, TIMEOUT_S, POLL_S
            )

    def compare(
        self, place: str, cluster: Cluster, prepare: Callable[[Partition], None], topics: list[str] | None = None
    ) -> dict[str, Contents]:
        """Compares the topics, by default all. Returns the logs that could be read."""
        logs = {}

        def compare_one(partition: Partition) -> None:
            topic = partition.topic
            prepare(partition)
            logs[topic] = contents.read(partition)

            with Partition(self.kafka, topic) as reference:
                ours = Log(partition, logs[topic])
                kafka = Log(reference, self.expected[topic])
                for check in comparison.CHECKS:
                    self.results.attempt(topic, f"{place}, {check.__name__}", partial(check, ours, kafka))

        self.for_each(place, sorted(self.expected if topics is None else topics), cluster, compare_one)
        return logs

    def read(self, place: str, cluster: Cluster, logs: dict[str, Contents]) -> None:
        def read_one(client: Client, reading: Reading) -> None:
            check = partial(readers.check, client, reading, cluster, logs)
            self.results.attempt(client.name, f"{place}, {reading}", check)

        with ThreadPoolExecutor(PARALLEL_CLIENTS) as pool:
            reads = [pool.submit(read_one, client, reading) for reading in self.readings for client in self.clients]
        for read in reads:
            read.result()

    def check_copy(self, place: str, source: Cluster) -> None:
        with stage(place), Cluster(self.folder / place, 1, common_settings(1) | SETTINGS | COPY_SETTINGS) as copy:
            copy.start()
            copy.run("mirror", "create", "source", "--from", source.bootstrap)

            topics = [topic for topic, log in self.expected.items() if not may_lack_transaction_start(log.bounds)]
            self.read(place, copy, self.compare(place, copy, self.await_bounds, topics))
            self.results.attempt(LOG_OUTPUT, place, partial(check_log_output, copy))


def may_lack_transaction_start(bounds: Bounds) -> bool:
    """After a trim into an open transaction, a copy knows only its remaining records, and has a later stable end."""
    return 0 < bounds.start == bounds.stable_end < bounds.end


def end_compaction(partition: Partition) -> None:
    """A further compaction can remove a marker between two reads that are compared."""
    partition.configure({"min.compaction.lag.ms": 100 * 365 * DAY_MS})


def check_log_output(cluster: Cluster) -> None:
    """No history damages a file, so each report of damage is a false alarm."""
    lines = [line for node in cluster.nodes for line in node.whole_log().splitlines()]
    # This report is true while all nodes restart, which can last long enough on a busy machine.
    lines = [line for line in lines if 'kind="partitions_offline"' not in line]
    if alarms := [line for line in lines if " ERROR " in line or (" WARN " in line and "damaged" in line)]:
        raise Failure("\n".join(alarms[:3]))


def move_to_tier(partition: Partition) -> None:
    # A compacted topic cannot be tiered, but a topic that was compacted earlier can.
    partition.configure({"cleanup.policy": "delete"})
    partition.configure({"remote.storage.enable": "true", "local.retention.bytes": 0})
    bounds = partition.bounds()

    # The segment with the start of an open transaction stays on the disk.
    if bounds.stable_end == bounds.end:
        await_state(
            "the local retention", lambda: partition.list_offset(EARLIEST_LOCAL).offset == bounds.end, TIMEOUT_S, POLL_S
        )
    elif bounds.stable_end > bounds.start:
        await_state(
            "the upload",
            lambda: partition.list_offset(LATEST_TIERED).offset >= bounds.stable_end - 1,
            TIMEOUT_S,
            POLL_S,
        )
