"""A restore with `--take-over`, expiry and the collector. Three days pass with a shifted clock."""

import io

import pyarrow.parquet as pq
import pytest
from harness import Late, await_state, expect, records
from harness.faketime import shifted_clock
from harness.object_store import BUCKET, Proxy, Store
from harness.table_readers import PyIceberg
from harness.tier import SHORT_DELETE_DELAY, TIMEOUT_S, partitions
from tables import TableCluster, check, consumed, objects

SETTINGS = SHORT_DELETE_DELAY | {"remote.log.backup.enable": "true"}
TOPICS = {"orders": {}, "prices": {"cleanup.policy": "compact"}, "dropped": {}}
ERASED = b"0"


def add(cluster, topic, numbers):
    cluster.write(topic, objects(({"number": number} for number in numbers), lambda value: str(value["number"] % 50)))
    cluster.sync(topic)


@pytest.mark.long
def test_take_over(tmp_path):
    with Store(tmp_path / "minio") as store, Proxy(store, signs=True) as proxy:
        with TableCluster(tmp_path / "lost", 1, proxy.settings, SETTINGS, env=shifted_clock(hours=-72)) as lost:
            orders, lost_id = fill(lost), lost.id
        with TableCluster(tmp_path / "restored", 1, proxy.settings, SETTINGS, env=shifted_clock(hours=-70)) as cluster:
            cluster.run("tier", "restore", lost_id, "--take-over", "--yes")
            check(cluster.readers(), "orders", orders)
            expect("the end of the restored topic", records.ends(cluster, ["orders"]), {("orders", 0): 100})
            # These records get the offsets of rows that the table has already.
            add(cluster, "orders", range(1000, 1030))
            orders += consumed(cluster, "orders")[100:]
            add(cluster, "prices", [1001])
            cluster.write("prices", [{"key": ERASED, "value": None}])
            cluster.sync("prices")
            prices = consumed(cluster, "prices", is_latest=True)

            def compare():
                for reader in cluster.readers():
                    found = sorted((row["number"], row["_kafka_offset"]) for row in reader.rows("orders"))
                    expect(f"orders in {reader.name}", found, [(row["number"], row["_kafka_offset"]) for row in orders])
                check(cluster.readers(), "prices", prices)

            compare()
            before = set(store.names("tables/"))
            cluster.run("topic", "alter", "dropped", "-c", "table.enable=false")
            cluster.run("table", "drop", "dropped", "--yes")
            cluster.await_catalog()
            expect("files that were deleted before the delay", before - set(store.names("tables/")), set())
            check_collector(cluster, store)
            compare()


def fill(cluster):
    """Returns the rows of `orders`, of which the backup of the topic lacks the last 20."""
    for topic, config in TOPICS.items():
        cluster.create(topic, 1, config)
        for first in range(0, 100, 10):
            add(cluster, topic, range(first, first + 10))
    cluster.await_status(
        "the upload",
        lambda status: all([one["tier_end"] for one in partitions(status, topic)] == [100] for topic in TOPICS),
    )
    cluster.restart({"remote.log.upload.interval.ms": 3_600_000})
    add(cluster, "orders", range(100, 120))
    cluster.await_catalog()
    return consumed(cluster, "orders")


def check_collector(cluster, store):
    """No record is written from here on."""
    reader = PyIceberg(cluster.connect("pyiceberg"))

    def continue_at(hours):
        cluster.nodes[0].env = shifted_clock(hours=hours)
        cluster.restart()

    def reached(topic):
        table = reader.load(topic)
        paths = [table.metadata_location, *(entry.metadata_file for entry in table.metadata.metadata_log)]
        for snapshot in table.snapshots():
            manifests = snapshot.manifests(table.io)
            paths += [snapshot.manifest_list, *(manifest.manifest_path for manifest in manifests)]
            paths += [
                entry.data_file.file_path for manifest in manifests for entry in manifest.fetch_manifest_entry(table.io)
            ]
        return {path.removeprefix(f"s3://{BUCKET}/") for path in paths}

    continue_at(-40)
    await_state(
        "the rewrite of deleted rows",
        lambda: not any(task.delete_files for task in reader.load("prices").scan().plan_files()),
        TIMEOUT_S,
        0.3,
    )
    continue_at(-4)
    # The rest of a finished day is merged, and the snapshot before that merge stays for a day.
    await_state(
        "the expiry of snapshots",
        lambda: all(len(reader.load(topic).snapshots()) == 1 for topic in ("orders", "prices")),
        TIMEOUT_S,
        0.3,
    )
    cluster.await_catalog()
    continue_at(0)
    live = reached("orders") | reached("prices")
    try:
        await_state("the collector", lambda: set(store.names("tables/")) <= live, TIMEOUT_S, every_s=0.3)
    except Late:
        print(f"unneeded files are in the store after {TIMEOUT_S} s")
    expect("the files in the store", sorted(store.names("tables/")), sorted(live))
    for name in store.names("tables/prices/"):
        if name.endswith(".parquet"):
            expect(
                f"whether {name} has the erased key",
                ERASED in pq.read_table(io.BytesIO(store.object("GET", name)))["_kafka_key"].to_pylist(),
                False,
            )
