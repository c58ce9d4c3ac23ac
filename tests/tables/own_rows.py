"""A keyed table that misses a tombstone reads its partition again, unless it has the only copy of some rows."""

import records
from nodes import TIMEOUT_S, expect
from runner.common import await_state
from store import Proxy, Store
from tables import TableCluster, objects

CONFIG = {
    "cleanup.policy": "compact",
    "segment.ms": "100",
    "min.cleanable.dirty.ratio": "0",
    "delete.retention.ms": "100",
}


def run(environment):
    with Store(environment.dir / "minio") as store, Proxy(store) as proxy:
        with TableCluster(environment.dir / "lost", 1, proxy) as lost:
            lost.create("prices", 1, CONFIG)
            lost.write(
                "prices", objects(({"number": number} for number in range(10)), lambda value: str(value["number"]))
            )
            expect("the keys after a new read", keys_after_missed_tombstone(lost, b"9"), set(range(9)))
            expect("the divergences", lost.status("prices")["divergences"], 0)
            lost.await_catalog()
            lost_id = lost.id
        # The topic has no backup.
        with TableCluster(environment.dir / "restored", 1, proxy) as cluster:
            cluster.run("tier", "restore", lost_id, "--take-over", "--yes")
            expect("the keys of the restored table", keys_after_missed_tombstone(cluster, b"8"), set(range(9)))
            cluster.await_problem("table_gap")


def miss_tombstone(cluster, topic, key):
    cluster.sync(topic)
    cluster.run("topic", "alter", topic, "-c", "table.enable=false")
    tombstone = records.ends(cluster, [topic], 1)[topic, 0]
    cluster.write(topic, [{"key": key, "value": None}])

    def is_purged():
        """Further records close the segments."""
        cluster.write(topic, [{"key": "other", "value": "{}"}])
        for node in cluster.nodes:
            records.flush(node)
        return not any_replica_has(cluster, topic, tombstone) and all(
            found != key for _, found, _ in records.read(cluster, topic)
        )

    await_state("the removal of the tombstone", is_purged, TIMEOUT_S, every_s=0.2)


def any_replica_has(cluster, topic, offset):
    """Each replica compacts by itself, and any of them can write the table later."""
    try:
        segments = [path.read_bytes() for path in cluster.dir.rglob(f"{topic}-0/*.log")]
    except FileNotFoundError:
        # A compaction has just replaced the segment.
        return True
    return any(
        first <= offset <= last and count > 0 for data in segments for first, last, count, _ in records.batches(data)
    )


def keys_after_missed_tombstone(cluster, key):
    miss_tombstone(cluster, "prices", key)
    cluster.run("topic", "alter", "prices", "-c", "table.enable=true")
    cluster.sync("prices")
    return {int(row["_kafka_key"]) for row in cluster.readers()[0].rows("prices") if row["_kafka_key"] != b"other"}
