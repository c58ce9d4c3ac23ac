"""Replication through the store, in a cluster that begins with a release without it."""

from pathlib import Path
from random import Random

import admin
import pytest
import tier
import versions
from harness import await_state, expect, records
from harness.paths import program_under_test
from harness.writers import VALUE_BYTES, SteadyWriter
from release_cluster import POLL_S, TIMEOUT_S, ReleaseCluster

KEY = "cross.rack.replication"
TOPIC = "orders"
# A leader that may use the store begins to do so after 5 s with 0.6 MB/s.
BYTES_PER_S = 1_000_000
BYTES_PER_STEP = 10 * BYTES_PER_S


@pytest.mark.parametrize("release", ["0c23134"])
def test_store_replication(tmp_path: Path, host: str, old: Path, rng: Random) -> None:
    with ReleaseCluster(tmp_path, host, 3, old) as cluster:
        tier.connect(cluster, has_backup=False)
        for node in cluster.nodes:
            node.settings = cluster.settings | {"broker.rack": f"rack{node.number}"}
        cluster.start()
        first = cluster.nodes[0]
        admin.create_topic(first, TOPIC, 1, {})
        first.run("partition", "move", f"{TOPIC}:0", "--to", "1,2,3", "--yes")
        writer = SteadyWriter(cluster, rng, TOPIC, BYTES_PER_S)

        for node in cluster.nodes:
            node.settings[KEY] = "store"
            cluster.restart(node, program_under_test())
            first.run("partition", "elect", TOPIC, "--yes")

            # A controller of the release does not know the key.
            reason = "finish-upgrade" if node is cluster.nodes[-1] else KEY
            first.refused("topic", "alter", TOPIC, "-c", f"{KEY}=store", "--yes", naming=reason)
            first.refused("topic", "create", "other", "-c", f"{KEY}=store", "--yes", naming=reason)

            write_step(writer)
            cluster.await_in_sync()
            expect("the objects before the finish", objects(cluster), [])

        versions.finish(cluster)

        def is_store_used() -> bool:
            writer.write_round()
            downloads = 'chronik_store_replication_bytes_total{operation="get"}'
            return all(node.metric(downloads) > BYTES_PER_S for node in cluster.nodes[1:])

        await_state("downloads of both followers", is_store_used, TIMEOUT_S, POLL_S)
        assert objects(cluster)
        first.run("topic", "alter", TOPIC, "-c", f"{KEY}=store", "--yes")

        # The next leader has received the last records through the store.
        cluster.stop(first)
        written = [(record.offset, record.key, record.value) for record in writer.acknowledged[TOPIC, 0]]
        expect("the records", records.read(cluster, TOPIC), written)


def write_step(writer: SteadyWriter) -> None:
    acknowledged = writer.acknowledged[TOPIC, 0]
    wanted = len(acknowledged) + BYTES_PER_STEP // VALUE_BYTES

    def is_written() -> bool:
        writer.write_round()
        return len(acknowledged) >= wanted

    await_state("the records of a step", is_written, TIMEOUT_S, POLL_S)


def objects(cluster: ReleaseCluster) -> list[Path]:
    return list((cluster.folder / tier.FOLDER).glob("*/replication/*"))
