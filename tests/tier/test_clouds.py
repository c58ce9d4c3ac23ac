"""The same backup and restore on Azure Blob Storage, Google Cloud Storage, and S3 with each of its options."""

import clouds
import pytest
import readers
from harness import clients, expect
from harness.object_store import BUCKET
from harness.tier import MIB, TIERED, TierCluster
from harness.writers import Writer, ends

PLACES = {"azure": clouds.azure, "google": clouds.google, "s3-locked": clouds.locked_s3, "s3-tenant": clouds.tenant_s3}


@pytest.fixture(params=PLACES)
def storage(request, tmp_path):
    with PLACES[request.param](tmp_path) as keys:
        yield clouds.storage_settings(keys)


@pytest.mark.long
def test_clouds(tmp_path, rng, storage):
    with TierCluster(tmp_path / "old", 1, storage, {"remote.log.backup.enable": "true"}) as old:
        # This also deletes.
        old.run("doctor")
        clients.create_topics(old.bootstrap, ["orders"], 1, TIERED)
        writer = Writer(old, rng)
        writer.write("orders", 0, 4 * MIB)
        old.await_tiered(ends(writer.acknowledged))
        old.await_catalog()
        old_id = old.id
    with TierCluster(tmp_path / "new", 1, storage) as new:
        expect("whether the catalogs have the cluster", old_id in new.run("tier", "catalogs"), True)
        new.run("tier", "restore", old_id, "--take-over", "--yes")
        readers.check(new, writer.acknowledged)
        new.run("tier", "verify", "--deep")
        url = storage["remote.log.storage.url"]
        new.restart({"remote.log.storage.url": url.replace(BUCKET, "missing")})
        new.await_cause("store_failed", "tier_unavailable", "the bucket does not exist")
