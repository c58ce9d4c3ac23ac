"""An `append` and a `latest` table of transactions on three nodes, while their writers are killed and the store fails."""

import json
import random
import threading
from concurrent.futures import ThreadPoolExecutor

from harness import OPTIONS, Failure, await_state, expect
from harness.object_store import Proxy, Store
from harness.table_readers import PyIceberg
from harness.tier import TIMEOUT_S
from harness.writers import Writer
from tables import TableCluster, check, consumed, project

PARTITIONS, KEYS = 3, 60
COMPACTION = {"cleanup.policy": "compact", "segment.ms": "1000", "min.cleanable.dirty.ratio": "0"}
# The fault of the store, and the table whose writer is killed during it.
SHORT = [(None, "orders"), ("unanswered", "prices"), ("503", None), ("stopped", None)]
LONG = [
    (fault, table)
    for fault in (None, "unanswered", "503", "stopped", "hanging", "slow")
    for table in ("orders", "prices", None)
    if fault or table
]


class Load:
    """Two producers whose transactions overlap. A third of them is aborted."""

    def __init__(self, cluster, seed):
        self.random, self.stopped, self.number, self.ended = random.Random(seed), threading.Event(), 0, 0
        self.writers = [Writer(cluster, self.random, name) for name in ("first", "second")]

    def begin(self, writer):
        writer.begin()
        for _ in range(10):
            self.number += 1
            key, value = (
                b"%d" % self.random.randrange(KEYS),
                json.dumps({"number": self.number, "text": self.random.randbytes(8).hex()}),
            )
            writer.producer.produce("orders", value, key, self.random.randrange(PARTITIONS))
            writer.producer.produce("prices", value if self.random.random() < 0.8 else None, key, int(key) % PARTITIONS)
        writer.flush()

    def run(self):
        """Leaves the transaction of the first writer open."""
        self.begin(self.writers[0])
        while not self.stopped.wait(0.05):
            self.begin(self.writers[1])
            self.writers[0].end(commits=self.ended % 3 != 1)
            self.writers.reverse()
            self.ended += 1


def test_faults(tmp_path, rng):
    with (
        Store(tmp_path / "minio") as store,
        Proxy(store) as proxy,
        TableCluster(tmp_path / "cluster", 3, proxy.settings) as cluster,
    ):
        cluster.create("orders", PARTITIONS)
        cluster.create("prices", PARTITIONS, COMPACTION)
        plan = LONG * 2 if OPTIONS.long else SHORT
        load, earlier = Load(cluster, rng.random()), []
        with ThreadPoolExecutor(1) as pool:
            running = pool.submit(load.run)

            def await_commits():
                ended = load.ended
                await_state("further transactions", lambda: running.done() or load.ended > ended + 3, TIMEOUT_S)
                if running.done():
                    running.result()
                cluster.sync("orders", "prices")

            try:
                await_commits()
                for fault, table in rng.sample(plan, len(plan)):
                    inject(cluster, proxy, fault, table)
                    await_commits()
                    earlier.append(PyIceberg(cluster.connect("pyiceberg")).rows("orders"))
            finally:
                load.stopped.set()
            running.result()
        compare(cluster)
        load.writers[0].end(commits=True)
        orders = compare(cluster)
        if not 0 < len(orders) < load.number:
            raise Failure(
                f"{len(orders)} of {load.number} records are committed, so the test proves nothing about aborted ones"
            )
        for found in earlier:
            for partition in range(PARTITIONS):
                part, whole = (
                    [row for row in rows if row["_kafka_partition"] == partition] for rows in (found, orders)
                )
                expect(f"an earlier state of orders-{partition}", project(part, orders[0]), whole[: len(part)])


def inject(cluster, proxy, fault, table):
    """The fault lasts until it has affected several requests for the files of tables. The writer dies while tables use the store."""

    def requests():
        return sum(proxy.requests[operation, folder] for operation in ("get", "put") for folder in ("data", ""))

    writer = (
        table
        and cluster.nodes[
            cluster.await_table(f"a writer of {table}", table, lambda status: status["writer"])["writer"] - 1
        ]
    )
    with proxy.failing(fault):
        goal = requests() + (1 if fault == "hanging" else 4)
        await_state(f"requests during the fault {fault}", lambda: requests() >= goal, TIMEOUT_S, every_s=0.002)
        if writer:
            writer.kill()
    if writer:
        cluster.await_table(
            f"another writer of {table}", table, lambda status: status["writer"] not in (None, writer.number)
        )
        writer.start()


def compare(cluster):
    """Returns the rows of `orders`."""

    def committed():
        return consumed(cluster, "orders", PARTITIONS), consumed(cluster, "prices", PARTITIONS, is_latest=True)

    def stable():
        """The markers of a transaction follow the response to its commit."""
        before = committed()
        cluster.sync("orders", "prices")
        return before == committed() and before

    orders, prices = await_state("the markers of all ended transactions", stable, TIMEOUT_S)
    readers = cluster.readers()
    for topic, mode, expected in ("orders", "append", orders), ("prices", "latest", prices):
        check(readers, topic, expected)
        wanted = {"mode": mode, "rows": len(expected), "error_rows": 0, "lost_offsets": 0, "divergences": 0}
        expect(f"the status of {topic}", project([cluster.status(topic)], wanted), [wanted])
    return orders
