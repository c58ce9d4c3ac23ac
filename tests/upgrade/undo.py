"""Protected, deleted and restored topics."""

from contextlib import closing
from pathlib import Path

import admin
import tier
from acknowledged import Acknowledged, offset_of
from compare import compare_committed_records, compare_group_offsets
from confluent_kafka import TopicPartition
from harness import Failure, eventually, expect
from kafka import errors
from release_cluster import ReleaseCluster, ReleaseNode
from writer import Writer, group_client

PROTECTION = "deletion.protection"
DELETED = "restorable"
RESTORED = "restored"
MERGED = "restored-with-newer"
PARTITIONS = 2
SETTINGS = {"retention.bytes": "2000000000"}
RECORDS = 3
# The position of the group that has the name of the topic.
POSITION = 2
FORMAT_3_END = b"CHRTIER\x03"


def create_and_write(cluster: ReleaseCluster, topic: str, state: Acknowledged) -> None:
    admin.create_topic(cluster.nodes[0], topic, PARTITIONS, SETTINGS)
    state.add_topic(topic, PARTITIONS, SETTINGS)
    Writer(cluster, state).write(topic, RECORDS)


def write_and_delete(cluster: ReleaseCluster, state: Acknowledged, topic: str) -> list[list[str]]:
    """Returns the records that the deletion has saved."""
    create_and_write(cluster, topic, state)
    with closing(group_client(cluster, topic)) as consumer:
        consumer.commit(offsets=[TopicPartition(topic, 0, POSITION)], asynchronous=False)

    records = state.records[topic]
    admin.delete_topic(cluster.nodes[0], topic)
    state.remove_topic(topic)
    return records


def restore(node: ReleaseNode, topic: str, *options: str) -> None:
    node.run("topic", "restore", topic, *options, "--yes")


def note_restored(state: Acknowledged, topic: str, records: list[list[str]]) -> None:
    state.add_topic(topic, PARTITIONS, SETTINGS)
    state.records[topic] = records
    state.group_offsets[topic] = {topic: POSITION}


def add_deleted(cluster: ReleaseCluster, state: Acknowledged) -> None:
    state.deleted_records[DELETED] = write_and_delete(cluster, state, DELETED)


def add_restored(cluster: ReleaseCluster, state: Acknowledged) -> None:
    records = write_and_delete(cluster, state, RESTORED)
    restore(cluster.nodes[0], RESTORED)
    note_restored(state, RESTORED, records)


def add_merged(cluster: ReleaseCluster, state: Acknowledged) -> None:
    """Restores a topic that was created again. The newer records follow the old ones."""
    records = write_and_delete(cluster, state, MERGED)
    create_and_write(cluster, MERGED, state)
    restore(cluster.nodes[0], MERGED, "--keep-newer")

    for old, newer in zip(records, state.records[MERGED], strict=True):
        old.extend(f"{offset_of(record) + RECORDS} {record.partition(' ')[2]}" for record in newer)
    note_restored(state, MERGED, records)


def check_format_3_objects(folder: Path) -> None:
    """An object of a restored topic lists objects in the folder of the deleted one."""
    objects = (folder / tier.FOLDER).glob("*/data/*/*/*")
    if not any(path.read_bytes().endswith(FORMAT_3_END) for path in objects):
        raise Failure("the store has no object of format 3")


def check_protection(node: ReleaseNode, state: Acknowledged) -> None:
    protected = [topic for topic, settings in state.settings.items() if settings.get(PROTECTION) == "true"]
    for topic in protected:
        try:
            admin.delete_topic(node, topic)
        except admin.Refused as refusal:
            expect(f"the error for the deletion of {topic}", refusal.error, errors.PolicyViolationError)
        else:
            raise Failure(f"the protected topic {topic} was deleted")


def check_restore_as_copy(cluster: ReleaseCluster, state: Acknowledged) -> None:
    """The records of each deleted topic return under another name. The topic can still be restored afterwards."""
    for topic, records in state.deleted_records.items():
        copy = f"{topic}-copy"
        restore(cluster.nodes[0], topic, "--as", copy)
        compare_committed_records(cluster, Acknowledged({copy: SETTINGS}, records={copy: records}))


def check_restore(cluster: ReleaseCluster, state: Acknowledged) -> None:
    """Each deleted topic returns with its records, its settings and the position of its group, and accepts writes."""
    node = cluster.nodes[0]
    for topic, records in state.deleted_records.items():
        restore(node, topic)
        restored = Acknowledged({}, sent=state.sent)
        note_restored(restored, topic, records)

        Writer(cluster, restored).write(topic, 1)
        compare_committed_records(cluster, restored)
        compare_group_offsets(cluster, restored)
        eventually(lambda topic=topic: expect(f"settings of {topic}", admin.settings(node, topic), SETTINGS))
