"""A keyed table that misses a tombstone reads its partition again, unless it has the only copy of some rows."""

import pytest
from harness import expect
from harness.object_store import Proxy, Store
from missed_tombstones import CONFIG, keys_after_missed_tombstone
from tables import TableCluster, objects


@pytest.mark.long
def test_own_rows(tmp_path):
    with Store(tmp_path / "minio") as store, Proxy(store) as proxy:
        with TableCluster(tmp_path / "lost", 1, proxy.settings) as lost:
            lost.create("prices", 1, CONFIG)
            lost.write(
                "prices", objects(({"number": number} for number in range(10)), lambda value: str(value["number"]))
            )
            expect("the keys after a new read", keys_after_missed_tombstone(lost, b"9"), set(range(9)))
            expect("the divergences", lost.status("prices")["divergences"], 0)
            lost.await_catalog()
            lost_id = lost.id
        # The topic has no backup.
        with TableCluster(tmp_path / "restored", 1, proxy.settings) as cluster:
            cluster.run("tier", "restore", lost_id, "--take-over", "--yes")
            expect("the keys of the restored table", keys_after_missed_tombstone(cluster, b"8"), set(range(9)))
            cluster.await_problem("table_gap")
