"""The requests of the scenarios. A request without a partition number is for partition 0."""

from dataclasses import dataclass

from kafka.record.memory_records import MemoryRecordsBuilder
from wire import Message

TIMEOUT_MS = 30_000
# For requests that can wait for the absent node.
SHORT_TIMEOUT_MS = 5000
TIMESTAMP = 1_700_000_000_000

# Types of resources, elections and coordinators, and special timestamps.
TOPIC = 2
BROKER = 4
PREFERRED = 0
UNCLEAN = 1
GROUP = 0
TRANSACTION = 1
LATEST = -1
EARLIEST = -2
MAX_TIMESTAMP = -3


@dataclass
class Request:
    api: str
    fields: Message


def metadata(*topics: str, creates: bool = False) -> Request:
    return Request("Metadata", {"topics": [{"name": name} for name in topics], "allow_auto_topic_creation": creates})


def describe_topics(*topics: str) -> Request:
    return Request("DescribeTopicPartitions", {"topics": [{"name": name} for name in topics], "cursor": None})


def describe_cluster(with_fenced: bool) -> Request:
    return Request("DescribeCluster", {"include_fenced_brokers": with_fenced})


def describe_quorum() -> Request:
    return Request(
        "DescribeQuorum", {"topics": [{"topic_name": "__cluster_metadata", "partitions": [{"partition_index": 0}]}]}
    )


def describe_log_dirs(*topics: str) -> Request:
    return Request("DescribeLogDirs", {"topics": [{"topic": name, "partitions": [0]} for name in topics]})


def unregister(broker: int) -> Request:
    return Request("UnregisterBroker", {"broker_id": broker})


def create(topic: str, factor: int, validate_only: bool = False) -> Request:
    entry = {"name": topic, "num_partitions": 3, "replication_factor": factor}
    return Request("CreateTopics", {"topics": [entry], "timeout_ms": TIMEOUT_MS, "validate_only": validate_only})


def create_on(topic: str, replicas: list[int]) -> Request:
    entry = {
        "name": topic,
        "num_partitions": -1,
        "replication_factor": -1,
        "assignments": [{"partition_index": 0, "broker_ids": replicas}],
    }
    return Request("CreateTopics", {"topics": [entry], "timeout_ms": TIMEOUT_MS})


def add_second_partition(topic: str, replicas: list[int] | None = None, validate_only: bool = False) -> Request:
    entry = {"name": topic, "count": 2, "assignments": [{"broker_ids": replicas}] if replicas else None}
    return Request("CreatePartitions", {"topics": [entry], "timeout_ms": TIMEOUT_MS, "validate_only": validate_only})


def delete(topic: str) -> Request:
    return Request("DeleteTopics", {"topics": [{"name": topic}], "timeout_ms": TIMEOUT_MS})


def set_config(kind: int, name: str, key: str, value: object) -> Request:
    config = {"name": key, "config_operation": 0, "value": str(value)}
    return Request(
        "IncrementalAlterConfigs", {"resources": [{"resource_type": kind, "resource_name": name, "configs": [config]}]}
    )


def describe_config(kind: int, name: str, key: str) -> Request:
    return Request(
        "DescribeConfigs", {"resources": [{"resource_type": kind, "resource_name": name, "configuration_keys": [key]}]}
    )


def list_broker_resources() -> Request:
    return Request("ListConfigResources", {"resource_types": [BROKER]})


def elect(kind: int, *topics: str) -> Request:
    partitions = [{"topic": name, "partitions": [0]} for name in topics]
    return Request("ElectLeaders", {"election_type": kind, "topic_partitions": partitions, "timeout_ms": TIMEOUT_MS})


def reassign(topic: str, replicas: list[int] | None, may_change_factor: bool = True) -> Request:
    topics = [{"name": topic, "partitions": [{"partition_index": 0, "replicas": replicas}]}]
    return Request(
        "AlterPartitionReassignments", {"topics": topics, "allow_replication_factor_change": may_change_factor}
    )


def cancel(topic: str) -> Request:
    return reassign(topic, None)


def list_reassignments(*topics: str) -> Request:
    """Without topics, it lists all."""
    return Request(
        "ListPartitionReassignments", {"topics": [{"name": name, "partition_indexes": [0]} for name in topics] or None}
    )


def produce(topic: str, acks: int = -1, value_bytes: int = 10) -> Request:
    """A batch of ten records."""
    batch = MemoryRecordsBuilder(magic=2, compression_type=0, batch_size=1 << 20)
    for number in range(10):
        batch.append(TIMESTAMP + number, None, bytes(value_bytes))
    batch.close()

    topics = [{"name": topic, "partition_data": [{"index": 0, "records": bytes(batch.buffer())}]}]
    return Request("Produce", {"acks": acks, "timeout_ms": TIMEOUT_MS, "topic_data": topics})


def fetch(*topics: str) -> Request:
    partition = {"partition": 0, "fetch_offset": 5, "partition_max_bytes": 1 << 20}
    return Request("Fetch", {"topics": [{"topic": name, "partitions": [partition]} for name in topics]})


def list_offsets(timestamp: int, *topics: str) -> Request:
    entries = [{"name": name, "partitions": [{"partition_index": 0, "timestamp": timestamp}]} for name in topics]
    return Request("ListOffsets", {"replica_id": -1, "topics": entries, "timeout_ms": TIMEOUT_MS})


def delete_records(offset: int, *topics: str) -> Request:
    entries = [{"name": name, "partitions": [{"partition_index": 0, "offset": offset}]} for name in topics]
    return Request("DeleteRecords", {"topics": entries, "timeout_ms": SHORT_TIMEOUT_MS})


def describe_producers(*topics: str) -> Request:
    return Request("DescribeProducers", {"topics": [{"name": name, "partition_indexes": [0]} for name in topics]})


def find_coordinator(kind: int, key: str) -> Request:
    return Request("FindCoordinator", {"key_type": kind, "coordinator_keys": [key]})


def commit(group: str, *topics: str) -> Request:
    entries = [{"name": name, "partitions": [{"partition_index": 0, "committed_offset": 5}]} for name in topics]
    return Request("OffsetCommit", {"group_id": group, "topics": entries})


def fetch_offsets(group: str) -> Request:
    return Request("OffsetFetch", {"groups": [{"group_id": group, "topics": None}]})


def delete_offset(group: str, topic: str) -> Request:
    return Request(
        "OffsetDelete", {"group_id": group, "topics": [{"name": topic, "partitions": [{"partition_index": 0}]}]}
    )


def init_producer(transactional_id: str) -> Request:
    return Request("InitProducerId", {"transactional_id": transactional_id, "transaction_timeout_ms": TIMEOUT_MS})
