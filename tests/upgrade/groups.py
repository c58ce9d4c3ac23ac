"""Consumer, share and streams groups in a fixture."""

import socket
import struct
from typing import Any

import admin
from acknowledged import Acknowledged
from confluent_kafka import AcknowledgeType, ShareConsumer
from harness import Failure, await_state
from kafka.protocol.admin import IncrementalAlterConfigsRequest
from kafka.protocol.metadata import ApiVersionsRequest
from release_cluster import POLL_S, TIMEOUT_S, ReleaseCluster, ReleaseNode
from writer import client_settings

# The API key and the version of the heartbeat of each group type.
HEARTBEATS = {"consumer": (68, 0), "share": (76, 1), "streams": (88, 0)}
GROUP_RESOURCE = 32
QUEUE, TOPIC, ACCEPTED = "share", "codecs", 3
NULL, EMPTY, NO_TAGS = b"\0", b"\1", b"\0"


def has_group_types(node: ReleaseNode) -> bool:
    return any(
        api.api_key == HEARTBEATS["streams"][0] for api in admin.call(node, ApiVersionsRequest(version=0)).api_keys
    )


def text(value: str) -> bytes:
    return bytes([len(value) + 1]) + value.encode()


def heartbeat(node: ReleaseNode, kind: str, group: str, epoch: int, fields: bytes) -> int:
    """The error code. `fields` follow the member epoch."""
    request = (
        struct.pack(">hhihb", *HEARTBEATS[kind], 1, -1, 0) + text(group) + text("m") + struct.pack(">i", epoch) + fields
    )
    with (
        socket.create_connection((node.host, node.port), TIMEOUT_S) as connection,
        connection.makefile("rb") as response,
    ):
        connection.sendall(struct.pack(">i", len(request)) + request)
        # The length, the header and the throttle time precede it.
        code: int = struct.unpack(">13xh", response.read(15))[0]
    return code


def join(cluster: ReleaseCluster, state: Acknowledged, kind: str) -> None:
    """Adds a member that does not leave to the group with the name of the type."""
    topics, timeout = b"\2" + text(TOPIC), struct.pack(">i", 300_000)
    topology = b"\1" + bytes(4) + b"\2" + text("0") + topics + EMPTY * 5 + NO_TAGS * 2
    fields = {
        "consumer": NULL * 2 + timeout + topics + NULL + EMPTY,
        "share": NULL + topics,
        "streams": bytes(4) + NULL * 2 + timeout + topology + EMPTY * 3 + text("process") + b"\xff" + NULL * 3 + b"\0",
    }[kind] + NO_TAGS
    await_state(
        f"a {kind} group",
        lambda: any(heartbeat(node, kind, kind, 0, fields) == 0 for node in cluster.brokers),
        TIMEOUT_S,
        POLL_S,
    )
    state.group_types[kind] = kind


def work_on_queue(cluster: ReleaseCluster, state: Acknowledged) -> None:
    """Accepts the first records of a fetch and its last one, and releases the others."""
    resources = [(GROUP_RESOURCE, QUEUE, [("share.auto.offset.reset", 0, "earliest")])]
    admin.call(cluster.brokers[0], IncrementalAlterConfigsRequest(version=0, resources=resources), "responses")
    with ShareConsumer(
        {**client_settings(cluster), "group.id": QUEUE, "share.acknowledgement.mode": "explicit"}
    ) as consumer:
        consumer.subscribe([TOPIC])
        messages: list[Any] = []
        await_state("records of the queue", lambda: messages.extend(consumer.poll(POLL_S)) or messages, TIMEOUT_S)
        for message in messages:
            is_accepted = message.offset() < ACCEPTED or message is messages[-1]
            consumer.acknowledge(message, AcknowledgeType.ACCEPT if is_accepted else AcknowledgeType.RELEASE)
        if any(consumer.commit_sync(TIMEOUT_S).values()):
            raise Failure("the queue did not confirm the acknowledgements")
    state.queue_starts[QUEUE] = ACCEPTED


def types(node: ReleaseNode) -> dict[str, str]:
    """The groups that are not classic."""
    return {group["group"]: group["kind"] for group in node.json("group", "list") if group["kind"] != "classic"}


def queue_start(node: ReleaseNode, group: str) -> int:
    start: int = node.json("group", "describe", group)["partitions"][0]["committed"]
    return start
