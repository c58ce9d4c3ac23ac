"""A keyed table that is paused while compaction removes a tombstone from its topic."""

from harness import await_state, records
from harness.tier import TIMEOUT_S

CONFIG = {
    "cleanup.policy": "compact",
    "segment.ms": "100",
    "min.cleanable.dirty.ratio": "0",
    "delete.retention.ms": "100",
}


def miss_tombstone(cluster, topic, key):
    cluster.sync(topic)
    cluster.run("topic", "alter", topic, "-c", "table.enable=false")
    tombstone = records.ends(cluster, [topic], 1)[topic, 0]
    cluster.write(topic, [{"key": key, "value": None}])

    def is_purged():
        """Further records close the segments."""
        cluster.write(topic, [{"key": "other", "value": "{}"}])
        cluster.flush()
        return not any_replica_has(cluster, topic, tombstone) and all(
            found != key for _, found, _ in records.read(cluster, topic)
        )

    await_state("the removal of the tombstone", is_purged, TIMEOUT_S, every_s=0.2)


def any_replica_has(cluster, topic, offset):
    """Each replica compacts by itself, and any of them can write the table later."""
    try:
        segments = [path.read_bytes() for path in cluster.folder.rglob(f"{topic}-0/*.log")]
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
