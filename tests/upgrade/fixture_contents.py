"""The contents of a new fixture: everything that its release can store."""

import contextlib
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
import groups
import journal
import mirror
import move
import promotion
import provider
import roles
import schemas
import setup_file
import tables
import tier
import undo
import volumes
from acknowledged import offset_of
from compare import OBSOLETE_SETTING, compare, initial_state
from confluent_kafka import TopicPartition
from confluent_kafka.admin import (
    AdminClient,
    ScramCredentialInfo,
    ScramMechanism,
    UserScramCredentialUpsertion,
)
from features import (
    has_audit_backlog,
    has_caching_on_all_replicas,
    has_erasure,
    has_journal_compression,
    has_mirror_and_tier,
    has_mirror_move,
    has_registry,
    has_roles,
    has_saved_provider_keys,
    has_security,
    has_setup_file,
    has_stored_sessions,
    has_tables,
    has_timed_flush,
    has_undo,
    has_user_block,
    has_volumes,
)
from fixture import Fixture
from harness import Failure, await_state
from release_cluster import POLL_S, TIMEOUT_S, ReleaseCluster, ReleaseNode
from writer import COMPACTED, TransactionWriter, Writer, client_settings, group_client

CODECS = ["none", "gzip", "snappy", "lz4", "zstd"]
# More than `metadata.log.max.entries.between.snapshots`.
METADATA_CHANGES = 130


class Contents:
    def __init__(
        self, cluster: ReleaseCluster, source: ReleaseCluster, compresses: bool = False, restores: bool = False
    ) -> None:
        self.cluster, self.source, self.state, self.node = cluster, source, initial_state(cluster), cluster.nodes[0]
        self.transactions = admin.has_transactions(self.node)
        self.compresses = compresses
        self.restores = restores

    def create_topic(self, topic: str, partitions: int, settings: dict[str, str] | None = None) -> None:
        admin.create_topic(self.node, topic, partitions, settings or {})
        self.state.add_topic(topic, partitions, settings or {})

    def configure(self, topic: str, key: str, value: str) -> None:
        admin.configure(self.node, topic, key, value)
        self.state.settings[topic][key] = value

    def delete_records(self, topic: str, offset: int) -> None:
        client = AdminClient(client_settings(self.cluster))
        for result in client.delete_records([TopicPartition(topic, 0, offset)], request_timeout=TIMEOUT_S).values():
            result.result()
        self.state.start_offsets[topic][0] = offset
        self.state.records[topic][0] = [
            record for record in self.state.records[topic][0] if offset_of(record) >= offset
        ]

    def commit_offset(self, group: str, topic: str, offset: int) -> None:
        with contextlib.closing(group_client(self.cluster, group)) as consumer:
            consumer.commit(offsets=[TopicPartition(topic, 0, offset)], asynchronous=False)
        self.state.group_offsets.setdefault(group, {})[topic] = offset

    def add_user(self, user: str, mechanism: ScramMechanism) -> None:
        if not has_security(self.node.program):
            return
        upsertion = UserScramCredentialUpsertion(user, ScramCredentialInfo(mechanism, 4096), b"password")
        client = AdminClient(client_settings(self.cluster))
        client.alter_user_scram_credentials([upsertion], request_timeout=TIMEOUT_S)[user].result()
        self.state.logins[user] = [mechanism.name.replace("_", "-"), "password"]
        admin.grant(self.node, user, "codecs")
        self.state.grants[user] = ["codecs"]
        admin.set_quota(self.node, user, "producer_byte_rate", 1e6)
        self.state.quotas[user] = {"producer_byte_rate": 1e6}

    def add_role(self, role: str, user: str, topic: str) -> None:
        if has_roles(self.node.program):
            roles.create(self.node, self.state, role, ["Group:devs", f"User:{user}"], topic)
            roles.write_deletions(self.node, role)

    def add_blocked_user(self) -> None:
        if has_user_block(self.node.program):
            self.add_user(blocking.USER, ScramMechanism.SCRAM_SHA_256)
            blocking.block(self.node, self.state)

    def add_session(self, user: str) -> None:
        if has_stored_sessions(self.node.program):
            console.log_in(self.node, self.state, user)

    def add_compressed_entries(self) -> None:
        if not self.compresses:
            return

        self.create_topic(compressed.TOPIC, 1)
        filler_end = compressed.saturate(self.cluster, self.state)
        self.delete_records(compressed.TOPIC, filler_end)
        compressed.write(self.cluster, self.state)

    def add_groups(self) -> None:
        if not groups.has_group_types(self.node):
            return
        groups.work_on_queue(self.cluster, self.state)
        # With an offset, a group stays when the session of its member has expired.
        for kind in ("consumer", "streams"):
            self.commit_offset(kind, groups.TOPIC, 1)
        for kind in groups.HEARTBEATS:
            groups.join(self.cluster, self.state, kind)

    def add_mirror_and_tier(self) -> None:
        if not has_mirror_and_tier(self.node.program):
            return
        self.source.start()
        mirror.create(self.cluster, self.source, self.state)
        tier.add_topic(self.cluster, self.state)

    def add_tables(self) -> None:
        if not has_tables(self.node.program):
            return

        tables.create(self.cluster, self.state)
        tables.write(self.cluster, self.state)
        tables.sync(self.node, self.state)
        if has_erasure(self.node.program):
            erasure.erase(self.node, self.state)

        # The first rows are then only in the tables, so a program cannot get them from the topics again.
        for topic in (tables.APPEND, tables.DEBEZIUM):
            self.delete_records(topic, tables.FIRST_ROWS)

    def restart(self) -> None:
        """Each restart applies another setup file."""
        self.cluster.stop()
        if has_setup_file(self.node.program):
            setup_file.prepare(self.cluster, self.state)

        self.cluster.start()
        if self.state.setup_files:
            setup_file.note_applied(self.cluster, self.state)

    def write_records(self) -> None:
        """Writes to all topics, with all codecs, and in transactions."""
        for codec in CODECS:
            Writer(self.cluster, self.state, {"compression.type": codec, "linger.ms": 100}).write("codecs", 4)
        writer = Writer(self.cluster, self.state)
        for topic in self.state.writable_topics():
            writer.write(topic, 2)
        mirror.write(self.cluster, self.source, self.state)
        self.commit_offset("readers", "codecs", len(self.state.records["codecs"][0]))
        if self.transactions:
            transactions = TransactionWriter(self.cluster, self.state, "payments")
            transactions.commit("transactions", 2)
            transactions.abort("transactions", 2)

    def compact(self) -> None:
        if "compacted_logs" not in self.node.http("/metrics"):
            return
        writer = Writer(self.cluster, self.state)
        writer.write("compacted", 1, tombstones=True)

        def purged(node: ReleaseNode) -> bool:
            return any(re.search(r"purged up to [1-9]", entry.text) for entry in journal.entries(node, {}))

        def write_and_check() -> bool:
            writer.write("compacted", 6)
            self.cluster.flush()
            return all(map(purged, self.cluster.nodes))

        await_state("the removal of tombstones", write_and_check, TIMEOUT_S, 1)

    def await_timed_flush(self) -> None:
        """A node flushes all logs a minute after its start, and then not for ten minutes. The last node has started last."""
        node = self.cluster.nodes[-1]
        if not has_timed_flush(node.program):
            return
        if len(self.cluster.nodes) == 1:
            # Its first flush can be over.
            self.cluster.restart(node, node.program)

        topics = self.state.writable_topics()
        writer = Writer(self.cluster, self.state)
        for topic in topics:
            writer.send(topic, 1)
        writer.flush()
        writer.note_delivered()

        topic_names = admin.topic_names(node)
        await_state(
            "the timed flush", lambda: journal.unflushed_topics(node, topic_names).isdisjoint(topics), 2 * TIMEOUT_S, 3
        )

    def write(self) -> None:
        cluster = self.cluster
        self.create_topic("codecs", 1, {"segment.ms": "10000"})
        self.create_topic("compacted", 1, COMPACTED)
        self.create_topic("transactions", 2)
        self.create_topic("trimmed", 1, {"segment.ms": "10000"})
        self.create_topic("deleted", 1)
        if has_caching_on_all_replicas(self.node.program):
            self.create_topic(caching.TOPIC, 1, caching.TOPIC_SETTINGS)
        if has_undo(self.node.program):
            self.configure("codecs", undo.PROTECTION, "true")
        self.configure("", "message.max.bytes", "2000000")
        with contextlib.suppress(admin.Refused):
            admin.configure(self.node, "", OBSOLETE_SETTING, "header")
        self.add_user("alice", ScramMechanism.SCRAM_SHA_256)
        self.add_role("auditors", "alice", "transactions")
        self.add_session("alice")
        self.add_blocked_user()
        self.commit_offset("idle", "codecs", 0)
        self.add_mirror_and_tier()
        if has_roles(self.node.program):
            promotion.promote(cluster, self.source, self.state)
        if has_mirror_move(self.node.program):
            move.move(cluster, self.source, self.state)
        if self.restores:
            undo.add_deleted(cluster, self.state)
            undo.add_merged(cluster, self.state)
        # A restart of three nodes changes the leaders, so the topics get different numbers of leader epochs.
        for number in (1, 2, 3):
            if number > 1:
                self.restart()
            self.create_topic(f"since-start-{number}", len(cluster.nodes))
            self.write_records()
        self.delete_records("since-start-1", 3)
        self.add_groups()
        if has_registry(self.node.program):
            schemas.write_contents(self.node, self.state)
        self.add_tables()
        self.compact()
        cluster.flush()
        self.write_after_flush()

    def write_after_flush(self) -> None:
        """These records and changes stay in the journal, except those before the timed flush."""
        cluster = self.cluster
        # The last node misses records and metadata that the leaders delete before it returns.
        if len(cluster.nodes) > 1:
            cluster.stop(cluster.nodes[-1])
        Writer(cluster, self.state).write("trimmed", 4)
        # The end of a batch: in the first two releases, a follower cannot continue from a start offset inside a batch.
        self.delete_records("trimmed", offset_of(self.state.records["trimmed"][0][-1]) + 1)
        for change in range(METADATA_CHANGES):
            self.configure("codecs", "max.message.bytes", str(1_000_000 + change))
        cluster.start()
        for node in cluster.nodes:
            await_state(
                "a metadata snapshot", lambda node=node: list(node.data.glob("*/*.checkpoint")), TIMEOUT_S, POLL_S
            )
        self.await_timed_flush()
        admin.delete_topic(self.node, "deleted")
        self.state.remove_topic("deleted")
        if self.restores:
            undo.add_restored(cluster, self.state)
        self.create_topic("unflushed", 1)
        self.configure("", "log.index.interval.bytes", "200")
        self.configure("trimmed", "retention.bytes", "1000000000")
        self.add_user("bob", ScramMechanism.SCRAM_SHA_512)
        self.add_role("testers", "bob", "unflushed")
        self.add_session("admin")
        self.add_compressed_entries()
        if has_registry(self.node.program):
            # The highest ID then belongs to no schema.
            schemas.register_and_remove(self.node, self.state, "unflushed")
        self.write_records()
        tables.write(cluster, self.state)
        compare(cluster, self.state)

        if self.state.table_rows:
            tables.check_delete_files(self.node)
            tables.write(cluster, self.state)
        if has_mirror_and_tier(self.node.program):
            tier.await_catalog(cluster, self.state)
        if self.transactions:
            TransactionWriter(cluster, self.state, "unfinished").begin("transactions", 2)
            self.state.open_transactions.append("unfinished")
            Writer(cluster, self.state).write("transactions", 2)
            # An upload ends before an open transaction.
            self.state.restorable = [topic for topic in self.state.restorable if topic != "transactions"]

        caching.await_written(cluster, self.state)
        if self.state.table_rows:
            tables.check_behind_topics(self.node)
        if has_volumes(self.node.program):
            self.state.placement = sorted(volumes.placement(cluster))


def check_journals(cluster: ReleaseCluster, topic_names: dict[str, str]) -> None:
    """The journals contain the entries whose layout is most likely to be misread."""
    epochs, resets = set(), 0
    for node in cluster.nodes:
        for entry in journal.entries(node, topic_names):
            if entry.topic and entry.text.startswith("flushed"):
                # A flush writes the same epochs to this file; its second line is their number.
                checkpoint = node.folder / entry.volume / f"{entry.topic}-{entry.partition}/leader-epoch-checkpoint"
                epochs.add(min(3, int(checkpoint.read_text().split()[1])))
            resets += bool(entry.topic) and entry.text.startswith("reset to")
    if missing := {1, 2, 3} - epochs:
        raise Failure(f"no FLUSHED entry has this number of leader epochs: {missing}")
    if not resets:
        raise Failure("there is no RESET_TO entry")


def write_fixture(fixture: Fixture, program: Path, folder: Path) -> None:
    # A backup would upload the filler that saturates the disks.
    compresses = has_journal_compression(program) and not fixture.has_backup
    restores = has_undo(program) and fixture.has_backup
    # Only a clean stop writes the file, and a single node needs no other node for its records.
    leaves_backlog = has_audit_backlog(program) and not fixture.killed and fixture.size > 1

    with (
        ReleaseCluster(folder, fixture.host, fixture.size, program) as cluster,
        mirror.source_of(cluster, program) as source,
        provider.serve(cluster),
    ):
        if has_mirror_and_tier(program):
            tier.connect(cluster, fixture.has_backup)
        if has_volumes(program):
            volumes.connect(cluster)
        if compresses:
            compressed.connect(cluster)
        if leaves_backlog:
            audit.connect(cluster)
        if has_saved_provider_keys(program):
            provider.connect(cluster)

        cluster.start()
        contents = Contents(cluster, source, compresses, restores)
        contents.write()
        state = contents.state
        state.topic_names = admin.topic_names(cluster.nodes[0])
        if has_saved_provider_keys(program):
            provider.issue_token(cluster, state)

        if fixture.killed:
            cluster.kill()
        elif leaves_backlog:
            audit.stop_with_backlog(cluster, state)
        else:
            cluster.stop()
        source.stop()
        state.stopped_s = int(time.time())

        # A single node has no followers, and its partitions stay in their first leader epoch.
        if fixture.size > 1:
            check_journals(cluster, state.topic_names)
        fixture.save(cluster, state)
