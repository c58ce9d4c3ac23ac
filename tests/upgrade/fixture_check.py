"""A program runs on a copy of a fixture."""

import re
import time
from pathlib import Path

import admin
import audit
import blocking
import caching
import compressed
import console
import erasure
import journal
import migration
import mirror
import move
import promotion
import provider
import schemas
import setup_file
import tables
import tier
import undo
import versions
import volumes
from acknowledged import Acknowledged, offset_of
from compare import compare, compare_tables
from fixture import Fixture
from harness import Failure, eventually
from harness.faketime import shifted_clock
from release_cluster import ReleaseCluster, ReleaseNode
from restore import check_restore
from writer import TransactionWriter, Writer

# While the nodes start one after the other, the first ones report the problems of an incomplete cluster.
DAMAGE = re.compile(
    r"^.*((?i:damaged|corrupt|unreadable)|lossy=true|-stray| ERROR (?!\S+::problems::)).*", re.MULTILINE
)
CLUSTER_RANGES_START = 1 << 44


def check_fixture(fixture: Fixture, program: Path, folder: Path, finish: bool = True) -> None:
    with (
        ReleaseCluster(folder, fixture.host, fixture.size, program) as cluster,
        mirror.source_of(cluster, program) as source,
    ):
        state = fixture.load(cluster)
        if state.placement:
            volumes.connect(cluster)
            volumes.check_contents(cluster, state)
        if compressed.TOPIC in state.records:
            compressed.check_only_compressed(cluster, state)
        if state.table_format >= 2:
            tables.check_format_2_files(folder / tier.FOLDER)
        if undo.RESTORED in state.records:
            undo.check_format_3_objects(folder)

        if state.cookies:
            check_before_expiry(fixture, program, folder / "before-expiry", finish)
        if state.audit_backlog:
            audit.connect(cluster)
        if state.setup_files:
            setup_file.select(cluster, state.setup_files[-1])
        if state.restorable:
            tier.check_only_in_store(cluster)
            check_restore(cluster, state, fixture.has_backup)
            tier.connect(cluster, fixture.has_backup)

        node = cluster.nodes[0]
        ends = {
            (topic, at): offset_of(lines[-1]) + 1
            for topic, records in state.records.items()
            for at, lines in enumerate(records)
        }
        newest_files = [journal.newest_files(node) for node in cluster.nodes]
        if state.mirrored:
            source.start()
        if fixture.needs_migration:
            migrate_with_crashes(fixture, cluster)
        cluster.start()
        # A new producer aborts the open transaction, unless its timeout has done so.
        resumed = [TransactionWriter(cluster, state, name) for name in state.open_transactions]
        compare(cluster, state)
        volumes.check_placement(cluster, state)
        undo.check_protection(node, state)

        admin.configure(node, "", "message.max.bytes", "3000000")
        state.settings[""]["message.max.bytes"] = "3000000"
        admin.create_topic(node, "later", 1, {})
        state.add_topic("later", 1, {})
        writer = Writer(cluster, state)
        write_to_all_topics(writer)
        tables.write(cluster, state)
        mirror.write(cluster, source, state)
        compare_tables(node, state)
        # After `kill -9`, the next recovery is to replay entries of both programs.
        if not fixture.killed:
            cluster.flush()
        if finish:
            versions.finish(cluster)
            schemas.check_writes(cluster, state)
        mirror.write(cluster, source, state)
        if move.TOPIC in state.records:
            move.check_independent(cluster, source, state)
        if promotion.TOPIC in state.records:
            promotion.check_follows_source(cluster, source, state)
        source.kill()
        for topic in list(state.mirrored):
            mirror.fail_over(cluster, state, topic)
        write_to_all_topics(writer)
        tables.write(cluster, state)
        for transactions in resumed:
            transactions.commit("transactions", 2)
            if finish:
                check_new_producer_id(cluster, state, transactions.name)
        topic_names = admin.topic_names(node)

        caching.await_written(cluster, state)
        cluster.kill()
        for node, newest in zip(cluster.nodes, newest_files):
            check_not_refilled(
                node, [entry for entry in journal.entries(node, topic_names) if entry.file > newest[entry.volume]], ends
            )

        if state.setup_files:
            setup_file.select(cluster, state.setup_files[0])
        cluster.start()
        compare(cluster, state)
        volumes.check_placement(cluster, state)
        erasure.check_absent(node, state)
        blocking.check_unblock(node, state)
        for node in cluster.nodes:
            if damage := DAMAGE.search(node.log_path.read_text()):
                raise Failure(f"node {node.number} logged: {damage[0]}")
        cluster.stop()


def migrate_with_crashes(fixture: Fixture, cluster: ReleaseCluster) -> None:
    """A single node needs no statement."""
    if fixture.size > 1:
        migration.check_refused(cluster.nodes[-1], "through each release", migration.STOPPED_KEY)
        migration.state_that_all_nodes_are_stopped(cluster)
    if fixture.killed:
        migration.crash(cluster)


def check_before_expiry(fixture: Fixture, program: Path, folder: Path, finish: bool) -> None:
    """Sessions and tokens expire after an hour, saved keys and deleted topics after a day, and audit records after 90 days.

    So another copy runs at the time when the release stopped.
    """
    with ReleaseCluster(folder, fixture.host, fixture.size, program) as cluster:
        state = fixture.load(cluster)
        volumes.connect(cluster)
        tier.connect(cluster, fixture.has_backup)
        for node in cluster.nodes:
            node.env |= shifted_clock(seconds=state.stopped_s + 1 - int(time.time()))
        if state.audit_backlog:
            audit.connect(cluster)
        if state.tokens:
            provider.connect(cluster)
        if fixture.needs_migration:
            migration.state_that_all_nodes_are_stopped(cluster)

        cluster.start()
        eventually(lambda: console.check_sessions(cluster, state))
        eventually(lambda: provider.check_tokens(cluster, state))
        if state.audit_backlog:
            audit.check_backlog_written(cluster, state)
        undo.check_restore_as_copy(cluster, state)

        if finish:
            versions.finish(cluster)
            eventually(lambda: console.check_sessions(cluster, state))
        undo.check_restore(cluster, state)


def check_new_producer_id(cluster: ReleaseCluster, state: Acknowledged, name: str) -> None:
    """After the upgrade, the next producer of a transactional ID gets a producer ID of the cluster range."""
    TransactionWriter(cluster, state, name).commit("transactions", 2)
    producer_id = cluster.nodes[0].json("transaction", "describe", name)["producer_id"]
    if producer_id < CLUSTER_RANGES_START:
        raise Failure(f"the transactional ID {name} still has the producer ID {producer_id}")


def write_to_all_topics(writer: Writer) -> None:
    for topic in writer.state.writable_topics():
        writer.send(topic, 2)
    writer.flush()
    writer.note_delivered()


def check_not_refilled(node: ReleaseNode, new_entries: list[journal.Entry], ends: dict[tuple[str, int], int]) -> None:
    """A replica that could not read its own records would get them from the leader, and pass the comparison."""
    first_appends: dict[tuple[str | None, int], int] = {}
    for entry in new_entries:
        if append := re.match(r"append (\d+)", entry.text):
            where = entry.topic, entry.partition
            first_appends[where] = min(int(append[1]), first_appends.get(where, int(append[1])))
    for where, end in ends.items():
        if first_appends.get(where, -1) < end:
            raise Failure(
                f"node {node.number} continued {where} at offset {first_appends.get(where)}, although it had {end} records"
            )
