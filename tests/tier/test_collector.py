"""Deletion of objects, and a second cluster from a copy of the disks. The first hours of the cluster pass with a shifted clock."""

import shutil

import pytest
import readers
from harness import Failure, await_state, clients, expect
from harness.faketime import shifted_clock
from harness.object_store import Proxy, Store
from harness.tier import MIB, SHORT_DELETE_DELAY, TIERED, TIMEOUT_S, TierCluster
from harness.writers import Writer, ends

KEPT, TRIMMED, DELETED = ("kept", 0), ("trimmed", 0), ("deleted", 0)


@pytest.mark.long
def test_collector(tmp_path, rng):
    with (
        Store(tmp_path / "minio") as store,
        Proxy(store, signs=True) as proxy,
        Proxy(store) as clone_proxy,
        TierCluster(tmp_path / "first", 1, proxy.settings, SHORT_DELETE_DELAY, env=shifted_clock(hours=-6)) as first,
    ):
        node, writer, data = first.nodes[0], Writer(first, rng), f"{first.id}/data/"

        def add(key):
            """Returns the new objects."""
            before = set(store.names(data))
            writer.write(*key, 4 * MIB)
            first.await_tiered(ends({key: writer.acknowledged[key]}))
            return set(store.names(data)) - before

        def continue_at(hours):
            node.env = shifted_clock(hours=hours)
            first.restart()
            first.await_catalog()

        clients.create_topics(first.bootstrap, [KEPT[0], TRIMMED[0], DELETED[0]], 1, TIERED)
        needed, unneeded = add(KEPT), add(TRIMMED) | add(DELETED)
        first.stop()
        shutil.copytree(node.data, tmp_path / "clone/node1/data")
        continue_at(-4)
        start = ends(writer.acknowledged)[TRIMMED]
        needed |= add(KEPT) | add(TRIMMED)
        first.run("topic", "trim", TRIMMED[0], "--before", start, "--yes")
        first.run("topic", "delete", DELETED[0], "--yes")
        first.await_catalog()
        expect("objects that were deleted before the delay", (needed | unneeded) - set(store.names(data)), set())
        continue_at(0)
        await_state(
            "the deletion of unneeded objects", lambda: not unneeded & set(store.names(data)), TIMEOUT_S, every_s=0.3
        )
        expected = {KEPT: writer.acknowledged[KEPT], TRIMMED: writer.acknowledged[TRIMMED][start:]}
        readers.check(first, expected)
        with TierCluster(tmp_path / "clone", 1, clone_proxy.settings, SHORT_DELETE_DELAY) as clone:
            check_clone(rng, first, clone, clone_proxy)
            expect("deleted objects of the first cluster", needed - set(store.names(data)), set())
            add(KEPT)
            first.restart()
            readers.check(first, expected)
            first.run("tier", "verify", "--deep")
            check_claim(first, clone)


def check_clone(rng, first, clone, proxy):
    """The clone does not know the newer objects, and its delete delay has passed."""
    clone.await_cause("foreign_catalog", "tier_foreign_catalog")
    local_start = clone.partitions(TRIMMED[0])[0]["local_start"]
    clone.run("topic", "delete", KEPT[0], "--yes")
    writer = Writer(clone, rng)
    writer.write(*TRIMMED, 4 * MIB)
    listings = proxy.requests["list", "catalogs"]
    await_state(
        "two further listings of the clone", lambda: proxy.requests["list", "catalogs"] >= listings + 2, TIMEOUT_S
    )
    if changes := [key for key in proxy.requests if key[0] in ("put", "delete") and key[1] != "probes"]:
        raise Failure(f"the clone has changed the store: {changes}")
    expect("the local start of the clone", clone.partitions(TRIMMED[0])[0]["local_start"], local_start)
    readers.check(clone, writer.acknowledged)
    expect("the causes of the first cluster", first.json("tier", "status")["causes"], [])


def check_claim(first, clone):
    """Each claim stops the other cluster."""
    for owner, other in (clone, first), (first, clone):
        owner.run("tier", "claim", "--yes")
        other.await_cause("foreign_catalog", "tier_foreign_catalog")
        owner.await_status(
            "the end of the conflict",
            lambda status: all(cause["kind"] != "foreign_catalog" for cause in status["causes"]),
        )
        owner.await_catalog()
