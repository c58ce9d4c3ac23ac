"""The steps of docs/erasing.md. Afterwards, no disk and no object has the value. Days pass with a shifted clock."""

import gzip
import io
import json
import time

import pyarrow.parquet as pq
import pytest
from harness import Failure, Late, await_state, expect
from harness.faketime import shifted_clock
from harness.object_store import Proxy, Store
from harness.tier import SHORT_DELETE_DELAY, TIMEOUT_S
from tables import TableCluster

ERASED, KEPT = "erased.person@example.com", "kept.person@example.com"
FIRST_HOUR = -130
SETTINGS = SHORT_DELETE_DELAY | {
    "remote.log.backup.enable": "true",
    "journal.erase.interval.ms": 1000,
    "log.segment.delete.delay.ms": 0,
    "log.cleaner.backoff.ms": 200,
}
COMPACTED = {"cleanup.policy": "compact", "max.compaction.lag.ms": "1000", "delete.retention.ms": "1000"}


def texts(name, content):
    """The content of a file, and what is compressed in it. The journal compresses no batch of this size."""
    yield content
    if name.endswith(".parquet"):
        yield repr(pq.read_table(io.BytesIO(content)).to_pylist()).encode()
    elif content.startswith(b"\x1f\x8b"):
        yield gzip.decompress(content)


def places(cluster, store, value):
    files = {f"object {name}": store.object("GET", name) for name in store.names("")}
    for node in cluster.nodes:
        for path in node.data.rglob("*"):
            try:
                files[str(path)] = path.read_bytes()
            except OSError:
                continue  # It is a directory, or the node has just removed it.
    return [name for name, content in files.items() if any(value.encode() in text for text in texts(name, content))]


def person(mail, key, hour=FIRST_HOUR):
    """A record or a tombstone, with the time of the shifted clock."""
    timestamp_ms = int((time.time() + 3600 * hour) * 1000)
    return {"key": key, "value": mail and json.dumps({"mail": mail}), "timestamp": timestamp_ms}


@pytest.mark.long
def test_erasure(tmp_path):
    with (
        Store(tmp_path / "minio") as store,
        Proxy(store, signs=True) as proxy,
        TableCluster(tmp_path / "main", 3, proxy.settings, SETTINGS, env=shifted_clock(hours=FIRST_HOUR)) as cluster,
    ):
        topics = {"orders": {}, "people": COMPACTED, "deleted": {}, "scratch": {"table.enable": "false"}}
        for topic, config in topics.items():
            cluster.create(topic, 1, config)
            cluster.write(topic, [person(ERASED, "1"), person(KEPT, "2")])
        cluster.sync("orders", "people", "deleted")
        cluster.run("tier", "sync")
        before = " ".join(places(cluster, store, ERASED))
        for place in "journal", ".parquet", f"{cluster.id}/data/":
            expect(f"whether the search finds the value in {place}", place in before, True)

        cluster.write("people", [person(None, "1")])
        cluster.run("topic", "delete", "scratch", "--yes")
        cluster.run("topic", "alter", "orders", "-c", "segment.ms=1h", "-c", "retention.ms=2h", "--yes")
        for topic in "orders", "people", "deleted":
            cluster.run("table", "erase", topic, "--where", f"mail={ERASED}", "--yes")
        cluster.run("topic", "delete", "deleted", "--yes")

        # Each step is longer than the history of a table, and than the delete delay.
        for hours in -104, -78, -52, -26:
            continue_at(cluster, hours)
        continue_at(cluster, 0)
        try:
            await_state("the erasure", lambda: not places(cluster, store, ERASED), TIMEOUT_S, every_s=1)
        except Late:
            raise Failure(f"the value is still in {places(cluster, store, ERASED)}") from None

        for reader in cluster.readers():
            for topic in "orders", "people":
                expect(f"the rows of {topic}", [row["mail"] for row in reader.rows(topic)], [KEPT])


def continue_at(cluster, hours):
    for node in cluster.nodes:
        node.env = shifted_clock(hours=hours)
    cluster.restart()
    cluster.write("people", [person(KEPT, "2", hours)])
    cluster.sync("orders", "people")
    cluster.run("tier", "sync")
    cluster.await_catalog()
