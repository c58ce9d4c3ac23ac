"""Comparison of a running cluster with what it has acknowledged."""

import functools
from contextlib import closing

import admin
import groups
import mirror
import roles
import schemas
import tables
from acknowledged import Acknowledged, compact, line
from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, TopicPartition
from confluent_kafka.admin import AdminClient
from harness import Failure, await_state, eventually, expect
from harness.paths import program_under_test
from kafka.record import MemoryRecords
from release_cluster import POLL_S, TIMEOUT_S, ReleaseCluster, ReleaseNode
from writer import client_settings, group_client

# Releases up to 0.14.0 have stored this key. The program under test drops its values.
OBSOLETE_SETTING = "record.validation"


def initial_state(cluster: ReleaseCluster) -> Acknowledged:
    """A new cluster stores some of its static settings."""
    return Acknowledged(settings={"": admin.settings(cluster.brokers[0], "")})


def compare(cluster: ReleaseCluster, state: Acknowledged) -> None:
    # Followers learn of metadata and high watermarks after the acknowledgement.
    for node in cluster.brokers:
        eventually(functools.partial(compare_metadata, node, state))
        schemas.compare(node, state)
        for topic, partitions in state.records.items():
            for partition in range(len(partitions)):
                eventually(functools.partial(compare_replica, node, state, topic, partition))
    compare_committed_records(cluster, state)
    compare_group_offsets(cluster, state)
    if state.group_types:
        eventually(functools.partial(compare_groups, cluster.brokers[0], state))
    if state.mirror:
        eventually(lambda: expect("the mirror", mirror.describe(cluster.brokers[-1]), state.mirror))
    compare_logins(cluster.brokers[-1], state)
    compare_tables(cluster.brokers[-1], state)


def compare_metadata(node: ReleaseNode, state: Acknowledged) -> None:
    topics = {
        topic.name: len(topic.partitions) for topic in admin.metadata(node).topics if not topic.name.startswith("__")
    }
    topics.pop(schemas.TOPIC, None)
    expect(
        f"topics on node {node.number}", topics, {topic: len(partitions) for topic, partitions in state.records.items()}
    )
    for topic, expected in state.settings.items():
        found = admin.settings(node, topic)
        if node.program != program_under_test():
            found.pop(OBSOLETE_SETTING, None)
        expect(f"settings of {topic or 'the cluster'} on node {node.number}", found, expected)
    if state.grants:
        expect(f"ACLs on node {node.number}", admin.grants(node), state.grants)
    if state.roles:
        expect(f"roles on node {node.number}", roles.members(node), state.roles)
    if state.quotas:
        expect(f"quotas on node {node.number}", admin.quotas(node), state.quotas)


def compare_replica(node: ReleaseNode, state: Acknowledged, topic: str, partition: int) -> None:
    """The replica has all committed records, and no open transaction."""
    what, found = f"{topic}-{partition} on node {node.number}", set()
    start = offset = state.start_offsets[topic][partition]
    while (result := admin.fetch(node, topic, partition, offset)).records:
        batches = MemoryRecords(bytes(result.records))
        while batch := batches.next_batch():
            offset = batch.next_offset
            if not batch.is_control_batch:
                found |= {line(r.offset, r.timestamp, r.key, r.value, r.headers) for r in batch}
    expect(f"error code of {what}", result.error_code, 0)
    expect(f"start offset of {what}", result.log_start_offset, start)
    expect(f"last stable offset of {what}", result.last_stable_offset, result.high_watermark)
    expected = state.records[topic][partition]
    missing = [
        record for record in (compact(expected) if state.is_compacted(topic) else expected) if record not in found
    ]
    expect(f"missing records of {what}", missing[:5], [])


def compare_committed_records(cluster: ReleaseCluster, state: Acknowledged) -> None:
    """A consumer receives exactly the committed records: no duplicates, and none of aborted transactions."""
    found = {
        (topic, partition): [] for topic, partitions in state.records.items() for partition in range(len(partitions))
    }
    unfinished = set(found)
    consumer = Consumer(
        {
            **client_settings(cluster),
            "group.id": "unused",
            "enable.auto.commit": False,
            "isolation.level": "read_committed",
            "auto.offset.reset": "error",
            "enable.partition.eof": True,
            "check.crcs": True,
            "fetch.wait.max.ms": 50,
        }
    )

    def finished() -> bool:
        for message in consumer.consume(10_000, POLL_S):
            where = message.topic(), message.partition()
            if not message.error():
                found[where].append(
                    line(message.offset(), message.timestamp()[1], message.key(), message.value(), message.headers())
                )
            elif message.error().code() == KafkaError._PARTITION_EOF:
                unfinished.discard(where)
            else:
                raise Failure(f"reading {where} failed: {message.error()}")
        return not unfinished

    try:
        consumer.assign([TopicPartition(*where, OFFSET_BEGINNING) for where in found])
        await_state("the end of all partitions", finished, TIMEOUT_S)
    finally:
        consumer.close()
    for (topic, partition), records in found.items():
        expected = state.records[topic][partition]
        expect(f"records of {topic}-{partition} that were not committed", sorted(set(records) - set(expected))[:5], [])
        if state.is_compacted(topic):
            records, expected = compact(records), compact(expected)
        if records != expected:
            raise Failure(
                f"{topic}-{partition} has {len(records)} of {len(expected)} records, or has them in another order"
            )


def compare_group_offsets(cluster: ReleaseCluster, state: Acknowledged) -> None:
    for group, expected in state.group_offsets.items():
        with closing(group_client(cluster, group)) as consumer:
            found = consumer.committed([TopicPartition(topic, 0) for topic in state.records], TIMEOUT_S)
        expect(
            f"offsets of group {group}", {entry.topic: entry.offset for entry in found if entry.offset >= 0}, expected
        )


def compare_groups(node: ReleaseNode, state: Acknowledged) -> None:
    expect("types of groups", groups.types(node), state.group_types)
    expect(
        "start offsets of queues",
        {group: groups.queue_start(node, group) for group in state.queue_starts},
        state.queue_starts,
    )


def compare_tables(node: ReleaseNode, state: Acknowledged) -> None:
    """Each table is the one that the release created, has exactly the expected rows, and has intact files."""
    if not state.table_rows:
        return

    tables.sync(node, state)
    found = tables.read(node, list(state.table_rows))
    for topic, rows in state.table_rows.items():
        expect(f"UUID of {topic}", tables.metadata(node, topic)["table-uuid"], state.table_ids[topic])
        expect(
            f"{topic} has at least format {state.table_format}",
            tables.format_of(node, topic) >= state.table_format,
            True,
        )
        expect(f"missing rows of {topic}", sorted(set(rows) - set(found[topic]))[:5], [])
        expect(f"unexpected rows of {topic}", sorted(set(found[topic]) - set(rows))[:5], [])
        expect(f"number of rows of {topic}", len(found[topic]), len(rows))

    for table in node.json("table", "status"):
        for counter in ("error_rows", "lost_offsets", "divergences"):
            expect(f"{counter} of {table['name']}", table[counter], 0)
    node.run("table", "verify", "--deep")


def compare_logins(node: ReleaseNode, state: Acknowledged) -> None:
    """Each user can log in, and sees only the topics that it may read."""
    for user in state.logins:
        topics = login_client(node, state, user).list_topics(timeout=TIMEOUT_S).topics
        expect(f"topics of user {user}", sorted(topics), state.readable_topics(user))


def login_client(node: ReleaseNode, state: Acknowledged, user: str) -> AdminClient:
    mechanism, password = state.logins[user]
    return AdminClient(
        {
            "bootstrap.servers": node.address_of("SASL_PLAINTEXT"),
            "log_level": 0,
            "security.protocol": "SASL_PLAINTEXT",
            "sasl.mechanism": mechanism,
            "sasl.username": user,
            "sasl.password": password,
        }
    )
