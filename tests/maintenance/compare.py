"""The comparison of two responses, field by field, without the values that differ between any two clusters."""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from wire import Message

# An element of a list is identified by the first of these fields that it has.
KEYS = [
    "name",
    "topic",
    "topic_name",
    "resource_name",
    "partition_index",
    "partition_id",
    "index",
    "key",
    "broker_id",
    "node_id",
    "replica_id",
]
# Only the presence of a value is compared.
VARIABLE = {
    "cluster_id",
    "controller_id",
    "topic_id",
    "producer_id",
    "port",
    "log_dir",
    "total_bytes",
    "usable_bytes",
    "error_message",
}
VARIABLE_IN_QUORUM = {"leader_id", "leader_epoch", "high_watermark", "replica_directory_id"}
# A quorum leader that was elected after a voter had stopped knows nothing of that voter.
VOTER_PROGRESS = {"log_end_offset", "last_fetch_timestamp", "last_caught_up_timestamp"}
SETS = {"isr_nodes", "eligible_leader_replicas", "last_known_elr", "offline_replicas"}
PLACEMENT = {"leader_id", "replica_nodes", "isr_nodes"}
ABSENT = "absent"


@dataclass
class Difference:
    field: str
    kafka: str
    chronik: str


def key_of(element: Message) -> str:
    return next((str(element[key]) for key in KEYS if key in element), "")


def either_running_node(value: int | list[int]) -> object:
    if isinstance(value, list):
        return [either_running_node(number) for number in value]
    return "1 or 2" if value in (1, 2) else value


def normalized(step: str, path: str, value: Any) -> Any:
    name = path.rpartition(".")[2]
    # `tests/differential` compares the settings of new topics.
    if name in VOTER_PROGRESS or (name == "configs" and "CreateTopics" in step):
        return None
    if name in VARIABLE or (name in VARIABLE_IN_QUORUM and "DescribeQuorum" in step):
        return value if value in (None, "", -1) else "<set>"

    if name in SETS and value:
        value = sorted(value)
    if name in PLACEMENT and path.startswith(("topics[placed", "topics[__")):
        return either_running_node(value)
    return value


def children(step: str, path: str, message: Message) -> dict[str, Any]:
    """The fields of a message by their paths. Each element of a list of messages is a field."""
    fields = {}
    for name, raw in message.items():
        field = f"{path}.{name}".lstrip(".")
        value = normalized(step, field, raw)
        if name in SETS or not isinstance(value, list) or not all(isinstance(element, dict) for element in value):
            fields[field] = value
            continue

        for element in value:
            key = f"{field}[{key_of(element)}]"
            while key in fields:
                key += " again"
            fields[key] = element
    return fields


def shown(value: Any) -> str:
    return "present" if isinstance(value, dict) else str(value)


def differences(step: str, kafka: Any, chronik: Any, path: str = "") -> Iterator[Difference]:
    if isinstance(kafka, dict) and isinstance(chronik, dict):
        expected = children(step, path, kafka)
        actual = children(step, path, chronik)
        for field in expected | actual:
            yield from differences(step, expected.get(field, ABSENT), actual.get(field, ABSENT), field)
    elif kafka != chronik:
        yield Difference(path, shown(kafka), shown(chronik))
