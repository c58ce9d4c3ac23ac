"""Wrong settings, missing permissions, and missing or damaged objects. Each is reported, and no record is deleted or skipped."""

import pytest
import readers
from harness import Failure, await_state, clients, expect
from harness.object_store import SECRET_KEY, Proxy, Store
from harness.tier import MIB, TIERED, TIMEOUT_S, TierCluster
from harness.writers import Writer, ends

KEY = ("orders", 0)
# A setting, its wrong value, the cause, and a word of its text.
WRONG = [
    ("url", "s3://missing", "store_failed", "bucket"),
    ("url", "s3://empty", "no_catalog", ""),
    ("secret.key", "another-secret", "denied", "signature"),
    ("access.key", "another-key", "denied", "key"),
    ("region", "eu-west-1", "store_failed", "region"),
]
PERMISSIONS = {"put": "s3:PutObject", "get": "s3:GetObject", "list": "s3:ListBucket", "delete": "s3:DeleteObject"}


@pytest.mark.long
def test_bad_input(tmp_path, rng):
    with (
        Store(tmp_path / "minio") as store,
        Proxy(store) as proxy,
        TierCluster(tmp_path / "cluster", 1, proxy.settings) as cluster,
    ):
        store.call("PUT", "/empty")
        clients.create_topics(cluster.bootstrap, [KEY[0]], 1, TIERED)
        writer = Writer(cluster, rng)
        writer.write(*KEY, 4 * MIB)
        cluster.await_tiered(ends(writer.acknowledged))
        first_object = store.names(f"{cluster.id}/data/")[0]
        check_objects(cluster, store, writer, first_object)
        for operation, permission in PERMISSIONS.items():
            with proxy.failing(f"deny {operation}"):
                cluster.refused("doctor", naming=permission)
        for wrong in WRONG:
            check_setting(cluster, proxy, writer, *wrong)
        expect("the content of the wrong bucket", b"/data/" in store.call("GET", "/empty?list-type=2"), False)
        check_restore(tmp_path / "new", cluster, proxy)
        for path in cluster.nodes[0].log_path, cluster.folder / "commands.log":
            if SECRET_KEY in path.read_text():
                raise Failure(f"{path} contains the secret key")


def check_setting(cluster, proxy, writer, key, value, cause, naming):
    key, tier_end = f"remote.log.storage.{key}", ends(writer.acknowledged)[KEY]
    cluster.restart({key: value})
    writer.write(*KEY, 3 * MIB)
    cluster.nodes[0].flush()
    cluster.await_cause(cause, "tier_unavailable", naming)
    reader = readers.Reader(cluster, writer.acknowledged)
    await_state(
        "an upload that is overdue",
        lambda: reader.poll() or cluster.nodes[0].metric("chronik_tier_pending_seconds") >= 3,
        TIMEOUT_S,
        0.2,
    )
    expect(f"the tier end with {key}={value}", cluster.partitions(KEY[0])[0]["tier_end"], tier_end)
    readers.check(cluster, {KEY: writer.acknowledged[KEY][tier_end:]})
    cluster.restart({key: proxy.settings[key]})
    reader.finish()
    cluster.await_tiered(ends(writer.acknowledged))


def check_objects(cluster, store, writer, name):
    """A consumer waits at the object, and continues when it is put back."""
    intact = store.object("GET", name)
    flipped = [intact[:at] + bytes([intact[at] ^ 1]) + intact[at + 1 :] for at in (7, len(intact) - 30)]
    for content in None, intact[: len(intact) // 2], *flipped:
        store.object(*(("DELETE", name) if content is None else ("PUT", name, content)))
        cluster.restart()
        cluster.refused("tier", "verify", "--deep", naming=name.rpartition("/")[2])
        reader = readers.Reader(cluster, writer.acknowledged)
        cluster.await_cause("damaged_object", "tier_damaged")
        reader.poll()
        expect("the log start", cluster.partitions(KEY[0])[0]["log_start"], 0)
        store.object("PUT", name, intact)
        reader.finish()
        cluster.run("tier", "verify", "--deep")
        cluster.await_status("the end of the damage", lambda status: not status["causes"])


def check_restore(folder, old, proxy):
    old.await_catalog()
    with TierCluster(folder, 1, proxy.settings) as new:
        new.refused("tier", "restore", "A" * 22, "--yes", naming="catalog")
        new.refused("tier", "restore", old.id, "--at", "2020-01-01T00:00:00Z", "--yes", naming="catalog")
        new.run("tier", "restore", old.id, "--dry-run")
        new.run("topic", "create", "early", "--yes")
        new.refused("tier", "restore", old.id, "--yes", naming="early")
        new.run("topic", "delete", "early", "--yes")
        new.run("tier", "restore", old.id, "--take-over", "--yes")
        old.await_cause("foreign_catalog", "tier_foreign_catalog")
