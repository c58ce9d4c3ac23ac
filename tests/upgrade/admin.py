"""Requests to one given node. Client libraries select the node themselves, so these use the messages of kafka-python directly."""

import socket
from base64 import urlsafe_b64encode
from typing import TYPE_CHECKING, Any

from harness import Failure
from kafka import errors
from kafka.protocol import admin as messages
from kafka.protocol.api_header import ResponseClassRegistry
from kafka.protocol.consumer import FetchRequest
from kafka.protocol.metadata import ApiVersionsRequest, MetadataRequest

if TYPE_CHECKING:
    from release_cluster import ReleaseNode

TIMEOUT_MS = 30_000
END_TXN = 26
READ_COMMITTED = 1
TOPIC, BROKER = 2, 4
TOPIC_CONFIG, CLUSTER_CONFIG = 1, 3
LITERAL, READ, ALLOW = 3, 3, 3


class Refused(Failure):
    def __init__(self, node: ReleaseNode, request: Any, result: Any) -> None:
        self.error = errors.for_code(result.error_code)
        super().__init__(f"node {node.number} responded to {request} with {self.error.__name__}: {result}")


def call(node: ReleaseNode, request: Any, results: str | None = None) -> Any:
    """The response, or its only item in the list `results`. Raises `Refused` for an error code, or `OSError`."""
    request.with_header(1, "upgrade")
    with (
        socket.create_connection((node.host, node.port), 2 * TIMEOUT_MS / 1000) as connection,
        connection.makefile("rb") as reader,
    ):
        connection.sendall(request.encode(header=True, framed=True))
        length = int.from_bytes(reader.read(4))
        body = reader.read(length)
    if not body or len(body) < length:
        raise ConnectionResetError(f"node {node.number} closed the connection")
    response = ResponseClassRegistry.get_response_class(request.header).decode(body, header=True)
    result = getattr(response, results)[0] if results else response
    if getattr(result, "error_code", 0):
        raise Refused(node, request, result)
    return result


def has_transactions(node: ReleaseNode) -> bool:
    return any(api.api_key == END_TXN for api in call(node, ApiVersionsRequest(version=0)).api_keys)


def metadata(node: ReleaseNode) -> Any:
    return call(node, MetadataRequest(version=12, topics=None, allow_auto_topic_creation=False))


def topic_names(node: ReleaseNode) -> dict[str, str]:
    """The name for each topic ID."""
    return {urlsafe_b64encode(topic.topic_id.bytes).decode().rstrip("="): topic.name for topic in metadata(node).topics}


def fetch(node: ReleaseNode, topic: str, partition: int, offset: int) -> Any:
    """Reads from the replica on this node, also if it is a follower."""
    position = FetchRequest.FetchTopic.FetchPartition(
        partition=partition, fetch_offset=offset, partition_max_bytes=1 << 24
    )
    topics = [FetchRequest.FetchTopic(topic=topic, partitions=[position])]
    request = FetchRequest(
        version=11, isolation_level=READ_COMMITTED, max_wait_ms=0, topics=topics, forgotten_topics_data=[]
    )
    return call(node, request).responses[0].partitions[0]


def create_topic(node: ReleaseNode, topic: str, partitions: int, settings: dict[str, str]) -> None:
    topics = [(topic, partitions, -1, [], list(settings.items()))]
    call(node, messages.CreateTopicsRequest(version=4, topics=topics, timeout_ms=TIMEOUT_MS), "topics")


def delete_topic(node: ReleaseNode, topic: str) -> None:
    call(node, messages.DeleteTopicsRequest(version=3, topic_names=[topic], timeout_ms=TIMEOUT_MS), "responses")


def configure(node: ReleaseNode, topic: str, key: str, value: str) -> None:
    """Changes a setting of a topic, or of the cluster if `topic` is empty."""
    resources = [(TOPIC if topic else BROKER, topic, [(key, 0, value)])]
    call(node, messages.IncrementalAlterConfigsRequest(version=0, resources=resources), "responses")


def settings(node: ReleaseNode, topic: str) -> dict[str, str]:
    """The settings that were changed for a topic, or for the cluster if `topic` is empty."""
    resources = [(TOPIC if topic else BROKER, topic, None)]
    result = call(node, messages.DescribeConfigsRequest(version=2, resources=resources), "results")
    return {
        entry.name: entry.value
        for entry in result.configs
        if entry.config_source == (TOPIC_CONFIG if topic else CLUSTER_CONFIG)
    }


def grant(node: ReleaseNode, name: str, topic: str, principal_type: str = "User") -> None:
    creations = [(TOPIC, topic, LITERAL, f"{principal_type}:{name}", "*", READ, ALLOW)]
    call(node, messages.CreateAclsRequest(version=1, creations=creations), "results")


def revoke(node: ReleaseNode, user: str, topic: str) -> None:
    filters = [(TOPIC, topic, LITERAL, f"User:{user}", "*", READ, ALLOW)]
    call(node, messages.DeleteAclsRequest(version=1, filters=filters), "filter_results")


def grants(node: ReleaseNode) -> dict[str, list[str]]:
    """The topics that each user may read."""
    found: dict[str, list[str]] = {}
    resources = call(
        node, messages.DescribeAclsRequest(TOPIC, None, LITERAL, None, "*", READ, ALLOW, version=1)
    ).resources
    for resource in sorted(resources, key=lambda resource: resource.resource_name):
        for entry in resource.acls:
            found.setdefault(entry.principal.removeprefix("User:"), []).append(resource.resource_name)
    return found


def set_quota(node: ReleaseNode, user: str, key: str, value: float) -> None:
    entries = [([("user", user)], [(key, value, False)])]
    call(node, messages.AlterClientQuotasRequest(version=0, entries=entries), "entries")


def quotas(node: ReleaseNode) -> dict[str, dict[str, float]]:
    entries = call(node, messages.DescribeClientQuotasRequest(version=0, components=[], strict=False)).entries
    return {entry.entity[0].entity_name: {quota.key: quota.value for quota in entry.values} for entry in entries}
