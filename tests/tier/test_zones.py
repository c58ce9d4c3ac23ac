"""Replication between racks through the store: its faults, changes of the key, other features, and the deletion of objects."""

import time
from contextlib import closing, contextmanager
from random import Random

import pytest
import readers
from harness import OPTIONS, Failure, await_state, clients, eventually, expect, records
from harness.object_store import Proxy, Store
from harness.tier import TIMEOUT_S, TierCluster
from harness.writers import SteadyWriter, ends, merged
from zone_load import SMALL_ROUND_BYTES, CommittedReader, KeyWriter, Load, QueueReader, TransactionWriter

KEY = "cross.rack.replication"
ACTIVE = "chronik_store_replication_active "
DIRECT_BYTES = 'chronik_cross_rack_bytes_total{traffic="replication"}'
DOWNLOADED_BYTES = 'chronik_store_replication_bytes_total{operation="get"}'
CONSUMED_BYTES = "chronik_topic_consumed_bytes_total"
PROBLEM = 'chronik_problems{kind="store_replication_failing"'
PARTLY_DIRECT = 'chronik_problems{kind="store_replication_partly_direct"'
PRODUCED_BYTES = "chronik_produced_bytes_total"
HEDGES = "chronik_store_replication_hedges_total"
# About 2,900 reads.
SLOW_READS_S = 120
PLAIN, TRANSACTIONS, COMPACTED = "plain", "transactions", "compacted"
# A leader with two followers begins to use the store at 0.6 MB/s.
BYTES_PER_S = 1_000_000
SETTINGS = {
    # A second replica must have each acknowledged record.
    "min.insync.replicas": 2,
    "table.commit.interval.ms": 1000,
}
TOPICS = {
    PLAIN: {},
    TRANSACTIONS: {"table.enable": "true", "table.value.format": "binary"},
    COMPACTED: {"cleanup.policy": "compact", "segment.ms": "1000", "min.cleanable.dirty.ratio": "0.01"},
}


class ZoneCluster(TierCluster):
    """All topics have one partition and the same leader, so that little traffic suffices."""

    def __init__(self, folder, proxy, settings):
        super().__init__(folder, 3, proxy.settings, SETTINGS | settings)
        self.proxy = proxy
        self.topics = []

    def create(self, topic):
        clients.create_topics(self.bootstrap, [topic], 1, TOPICS[topic])
        self.topics.append(topic)

    def move(self, replicas):
        self.run("partition", "move", *(f"{topic}:0" for topic in self.topics), "--to", replicas, "--yes")

    def switch(self, mode):
        self.run("topic", "alter", *self.topics, "-c", f"{KEY}={mode}", "--yes")

    def objects(self):
        return self.proxy.store.names(f"{self.id}/replication/")

    def growth_in_round(self, load, series):
        before = self.metric(series)
        load.await_round()
        return self.metric(series) - before

    def await_store(self, load):
        """Waits for a round of all writers whose records reach the followers only through the store."""

        def check():
            downloaded_before = self.metric(DOWNLOADED_BYTES)
            direct_bytes = self.growth_in_round(load, DIRECT_BYTES)
            if direct_bytes >= SMALL_ROUND_BYTES:
                raise Failure(f"{direct_bytes:.0f} bytes of a round went directly")
            expect("followers have downloaded records", self.metric(DOWNLOADED_BYTES) > downloaded_before, True)
            expect("a leader reports that it uses the store", self.metric(ACTIVE) > 0, True)

        eventually(check, TIMEOUT_S, every_s=0)

    def await_direct(self, load):
        def is_direct():
            return self.growth_in_round(load, DIRECT_BYTES) >= SMALL_ROUND_BYTES

        await_state("records that go directly", is_direct, TIMEOUT_S)


@contextmanager
def zone_cluster(folder, settings):
    with (
        Store(folder / "minio") as store,
        Proxy(store) as proxy,
        ZoneCluster(folder / "cluster", proxy, settings) as cluster,
    ):
        yield cluster


@pytest.fixture(scope="module")
def shared(tmp_path_factory):
    """A cluster that has used the store, and the writer of its topic."""
    with zone_cluster(tmp_path_factory.mktemp("zones"), {}) as cluster:
        cluster.create(PLAIN)
        writer = SteadyWriter(cluster, Random(OPTIONS.seed), PLAIN, BYTES_PER_S)
        with writing_through_store(cluster, writer):
            assert cluster.objects()
        yield cluster, writer


@contextmanager
def writing_through_store(cluster, writer):
    with Load(writer.write_round) as load:
        load.await_round()
        cluster.switch("store")
        cluster.await_store(load)
        yield load


def test_failing_store(shared):
    """A fault lasts until records are acknowledged, so a write that waits for the store fails the test."""
    cluster, writer = shared
    with writing_through_store(cluster, writer) as load:
        for fault in ["altering", "losing", "503", "hanging"]:
            with cluster.proxy.failing(fault):
                await_state(f"a request to the store ({fault})", lambda: cluster.proxy.affected, TIMEOUT_S)
                cluster.await_direct(load)
            cluster.await_store(load)
    check_replicas(cluster, writer.acknowledged)


@pytest.mark.long
def test_lasting_failure(shared):
    cluster, writer = shared
    with writing_through_store(cluster, writer) as load:
        with cluster.proxy.failing("deny put"):
            await_state("the problem", lambda: cluster.metric(PROBLEM), 2 * TIMEOUT_S, every_s=0.5)
        cluster.await_store(load)
        await_state("the end of the problem", lambda: not cluster.metric(PROBLEM), TIMEOUT_S, every_s=0.5)


def test_storage_class(shared):
    cluster, _ = shared
    classes = cluster.proxy.storage_classes.copy()
    assert {("/replication/" in path, name) for path, name in classes.items()} == {(True, "STANDARD"), (False, None)}


@pytest.mark.long
@pytest.mark.parametrize("hedging", ["on", "off"])
def test_slow_reads(tmp_path, hedging):
    """2 % of the reads take 0.7 s, while each node leads one partition. `-s` shows the figures."""
    settings = {KEY: "store"} | ({f"{KEY}.hedging.enable": "false"} if hedging == "off" else {})
    with zone_cluster(tmp_path, settings) as cluster:
        cluster.proxy.operation_delays_s = {"put": 0.1, "get": 0.03}
        cluster.run("topic", "create", PLAIN, "-p", 3)
        with cluster.begin("bench", "produce", PLAIN, "--rate", 3000, "--for", "10m", "--yes") as load:
            try:
                await_state("all nodes use the store", lambda: cluster.metric(ACTIVE) == 3, TIMEOUT_S, every_s=0.5)
                cluster.proxy.slow_reads = 0.02
                produced, direct, hedges = growth(cluster, [PRODUCED_BYTES, DIRECT_BYTES, HEDGES], SLOW_READS_S)
            finally:
                load.kill()
        is_reported = cluster.metric(PARTLY_DIRECT) > 0

    share = direct / (2 * produced)
    print(f"{produced / SLOW_READS_S / 1e6:.1f} MB/s, {share:.1%} directly, {hedges:.0f} hedges, notice: {is_reported}")
    if hedging == "on":
        # This needs idle cores: one request that misses its time limit adds about 0.6 %.
        assert share <= 0.02 and hedges and not is_reported
    else:
        assert share > 0.1 and is_reported and not hedges


def growth(cluster, series, seconds):
    before = [cluster.metric(one) for one in series]
    time.sleep(seconds)
    return [cluster.metric(one) - value for one, value in zip(series, before, strict=True)]


def test_switching(shared):
    cluster, writer = shared
    with writing_through_store(cluster, writer) as load:
        cluster.switch("direct")
        cluster.await_direct(load)
        cluster.switch("store")
        cluster.await_store(load)

        # These changes find uploads and downloads in flight.
        for mode in ["direct", "store"] * 2 + ["direct"]:
            cluster.switch(mode)
        cluster.await_direct(load)
    check_replicas(cluster, writer.acknowledged)


def test_features(tmp_path, rng):
    """The topics get the key from the default of the brokers."""
    with zone_cluster(tmp_path, {KEY: "store"}) as cluster:
        for topic in TOPICS:
            cluster.create(topic)
        cluster.move("1,2,3")
        cluster.run("partition", "elect", "--yes")

        plain = SteadyWriter(cluster, Random(rng.random()), PLAIN, BYTES_PER_S)
        teller = TransactionWriter(cluster, Random(rng.random()), TRANSACTIONS)
        keys = KeyWriter(cluster, Random(rng.random()), COMPACTED)
        with (
            closing(CommittedReader(cluster, TRANSACTIONS)) as consumer,
            closing(QueueReader(cluster, TRANSACTIONS)) as queue,
        ):
            with Load(plain.write_round, teller.write_round, keys.write_round, consumer.poll, queue.poll) as load:
                cluster.await_store(load)
                move_and_restart(cluster, load)

            committed = [(record.offset, record.value) for record in teller.committed[TRANSACTIONS, 0]]
            assert len(committed) < len(teller.acknowledged[TRANSACTIONS, 0])
            check_readers(consumer, queue, committed)

        check_replicas(cluster, merged(plain.acknowledged, teller.committed))
        check_compaction(cluster, keys.written)
        check_table(cluster, len(committed))


def test_deletion(shared):
    """No topic has the key any more. This case is the last one, so that the objects age during the others."""
    cluster, _ = shared
    cluster.switch("direct")
    await_state("the deletion of all objects", lambda: not cluster.objects(), 2 * TIMEOUT_S, every_s=1)


def move_and_restart(cluster, load):
    # Node 3 and then node 2 get a new replica.
    for moves in (["1,2", "1,3"], ["1,2,3"]):
        for replicas in moves:
            cluster.move(replicas)
        cluster.await_store(load)

    # The leader is the last one, and its successor has its records from the store.
    for node in reversed(cluster.nodes):
        node.stop()
        node.start()
        cluster.await_in_sync()
        cluster.await_store(load)


def check_readers(consumer, queue, committed):
    def have_all():
        consumer.poll()
        queue.poll()
        return min(len(consumer.found), len(queue.found)) >= len(committed)

    await_state("all records in the consumer and the share group", have_all, TIMEOUT_S)
    expect("the records of the read_committed consumer", consumer.found, committed)
    expect("the records of the share group", sorted(queue.found), committed)


def check_replicas(cluster, expected):
    """Each replica has exactly the expected records."""
    cluster.await_in_sync()
    expect("the end of the topic", records.ends(cluster, [PLAIN])[PLAIN, 0], ends(expected)[PLAIN, 0])

    for node in cluster.nodes:
        read_from(cluster, node, expected)


def read_from(cluster, node, expected):
    """A consumer that names a rack reads from the node in that rack."""
    size = sum(len(record.value) for found in expected.values() for record in found)
    before = node.metric(CONSUMED_BYTES)
    readers.check(cluster, expected, {"client.rack": node.settings["broker.rack"]})

    # On a busy node, a scrape can have the previous values of topics.
    await_state(f"the reads of node {node.number}", lambda: node.metric(CONSUMED_BYTES) - before >= size, TIMEOUT_S)


def check_compaction(cluster, written):
    def is_compacted():
        cluster.flush()
        stored = [records.batches(records.stored(node, COMPACTED)) for node in cluster.nodes]
        return all(0 < sum(batch.records for batch in batches) < len(written) for batches in stored)

    await_state("a compaction on each node", is_compacted, TIMEOUT_S, every_s=0.5)
    found = records.read(cluster, COMPACTED)
    expect("the remaining records", found, [(offset, *written[offset]) for offset, _, _ in found])
    expect("the last value of each key", {key: value for _, key, value in found}, dict(written))


def check_table(cluster, rows):
    cluster.run("table", "sync", TRANSACTIONS, "--wait", f"{TIMEOUT_S - 30}s")
    cluster.await_output(f"a table with {rows} rows", ["table", "status"], lambda tables: tables[0]["rows"] == rows)
    cluster.run("table", "verify", TRANSACTIONS, "--deep")
