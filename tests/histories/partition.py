"""Requests for the only partition of a topic. kafka-python encodes them, with tuples for nested structures."""

import time
from collections.abc import Callable
from dataclasses import dataclass
from enum import IntEnum
from typing import Any, NamedTuple, Self

from batches import Batch, decode_all
from harness import Cluster, Failure, await_state
from harness.wire import Connection
from kafka import errors
from kafka.protocol import admin, consumer, metadata
from kafka.protocol.api_message import ApiMessage, ResponseClassRegistry

TIMEOUT_S = 60
TIMEOUT_MS = TIMEOUT_S * 1000
POLL_S = 0.05
FETCH_BYTES = 1 << 20
# The special timestamps of ListOffsets.
LATEST = -1
EARLIEST = -2
MAX_TIMESTAMP = -3
EARLIEST_LOCAL = -4
LATEST_TIERED = -5
TOPIC_RESOURCE = 2
SET_CONFIG = 0

Settings = dict[str, str | int]


class Isolation(IntEnum):
    READ_UNCOMMITTED = 0
    READ_COMMITTED = 1


class AbortedTransaction(NamedTuple):
    first_offset: int
    producer_id: int


class Bounds(NamedTuple):
    start: int
    stable_end: int
    end: int

    def end_for(self, isolation: Isolation) -> int:
        return self.stable_end if isolation is Isolation.READ_COMMITTED else self.end


class ListedOffset(NamedTuple):
    offset: int
    timestamp: int


@dataclass
class Fetched:
    bounds: Bounds
    aborted: list[AbortedTransaction]
    batches: list[Batch]


class Partition:
    """Has its own connections, and belongs to one thread."""

    def __init__(self, cluster: Cluster, topic: str) -> None:
        self.cluster = cluster
        self.topic = topic
        self.connections = {node.number: Connection(node.port, 2 * TIMEOUT_S) for node in cluster.nodes}
        # For each API, the node that answered it last.
        self.routes: dict[int, int] = {}

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        for connection in self.connections.values():
            connection.close()

    def send(self, node: int, request: ApiMessage) -> Any:
        request.with_header(client_id="histories")
        connection = self.connections[node]
        connection.send(request.encode(header=True, framed=True))
        response = connection.read_exactly(int.from_bytes(connection.read_exactly(4)))
        return ResponseClassRegistry.get_response_class(request.header).decode(response, header=True)

    def call(
        self,
        request: ApiMessage,
        select: Callable[[Any], Any] = lambda response: response,
        error_field: str = "error_code",
    ) -> Any:
        """Returns the selected part of the response. Tries the nodes in turn, which finds leaders and coordinators."""
        deadline = time.monotonic() + TIMEOUT_S
        while True:
            node = self.routes.get(request.API_KEY, 1)
            result = select(self.send(node, request))
            code = getattr(result, error_field)
            if not code:
                return result

            error = errors.for_code(code)
            is_temporary = issubclass(error, (errors.RetriableError, errors.ConcurrentTransactionsError))
            if not is_temporary or time.monotonic() > deadline:
                raise Failure(f"{request.name} failed with {error.__name__}: {result}")
            self.routes[request.API_KEY] = node % len(self.connections) + 1
            time.sleep(0.01)

    def create(self, settings: Settings) -> None:
        topic = (self.topic, 1, len(self.cluster.brokers), [], [(key, str(value)) for key, value in settings.items()])
        self.call(
            admin.CreateTopicsRequest[4](topics=[topic], timeout_ms=TIMEOUT_MS), lambda response: response.topics[0]
        )
        self.await_end(0)

    def configure(self, settings: Settings) -> None:
        resource = (TOPIC_RESOURCE, self.topic, [(key, SET_CONFIG, str(value)) for key, value in settings.items()])
        self.call(admin.IncrementalAlterConfigsRequest[0](resources=[resource]), lambda response: response.responses[0])

    def trim(self, offset: int) -> None:
        self.call(
            admin.DeleteRecordsRequest[1](topics=[(self.topic, [(0, offset)])], timeout_ms=TIMEOUT_MS), only_partition
        )

    def leaders(self) -> set[int]:
        """The leader according to each node that knows the topic."""
        request = metadata.MetadataRequest[7](topics=[(self.topic,)], allow_auto_topic_creation=False)
        return {
            partition.leader_id
            for node in self.connections
            for partition in self.send(node, request).topics[0].partitions
        }

    def change_leader(self) -> None:
        nodes = list(self.connections)
        leader = self.leaders().pop()
        replicas = nodes[leader:] + nodes[:leader]
        request = admin.AlterPartitionReassignmentsRequest[0](
            topics=[(self.topic, [(0, replicas)])], timeout_ms=TIMEOUT_MS
        )
        self.call(request, lambda response: response.responses[0].partitions[0])

        def is_elected() -> bool:
            self.send(leader, admin.ElectLeadersRequest[1](topic_partitions=[(self.topic, [0])], timeout_ms=TIMEOUT_MS))
            return self.leaders() == {replicas[0]}

        await_state("the change of the leader", is_elected, TIMEOUT_S, POLL_S)

        # Kafka publishes metadata before it applies it, and a batch that the old leader takes could be written twice.
        def has_resigned() -> bool:
            return (
                only_partition(self.send(leader, self.list_request(LATEST, Isolation.READ_UNCOMMITTED))).error_code != 0
            )

        await_state("the end of the old leadership", has_resigned, TIMEOUT_S, POLL_S)

    def list_request(self, timestamp: int, isolation: Isolation) -> ApiMessage:
        return consumer.ListOffsetsRequest[9](
            replica_id=-1, isolation_level=isolation, topics=[(self.topic, [(0, -1, timestamp)])]
        )

    def list_offset(self, timestamp: int, isolation: Isolation = Isolation.READ_UNCOMMITTED) -> ListedOffset:
        found = self.call(self.list_request(timestamp, isolation), only_partition)
        return ListedOffset(found.offset, found.timestamp)

    def bounds(self) -> Bounds:
        stable_end = self.list_offset(LATEST, Isolation.READ_COMMITTED).offset
        return Bounds(self.list_offset(EARLIEST).offset, stable_end, self.list_offset(LATEST).offset)

    def await_end(self, end: int) -> None:
        await_state(f"the end offset {end}", lambda: self.list_offset(LATEST).offset >= end, TIMEOUT_S)

    def fetch(
        self, offset: int, isolation: Isolation = Isolation.READ_UNCOMMITTED, max_bytes: int = FETCH_BYTES
    ) -> Fetched:
        """`offset` must be below the end. Followers refuse version 10, so the response is that of the leader."""
        request = consumer.FetchRequest[10](
            replica_id=-1,
            max_wait_ms=TIMEOUT_MS,
            min_bytes=1,
            max_bytes=max_bytes,
            isolation_level=isolation,
            topics=[(self.topic, [(0, -1, offset, -1, max_bytes)])],
            forgotten_topics_data=[],
        )
        found = self.call(request, lambda response: response.responses[0].partitions[0])
        batches = decode_all(bytes(found.records or b""))
        if not batches or batches[0].end <= offset:
            raise Failure(f"a fetch at offset {offset} returned {batches}")

        aborted = [AbortedTransaction(one.first_offset, one.producer_id) for one in found.aborted_transactions or []]
        return Fetched(Bounds(found.log_start_offset, found.last_stable_offset, found.high_watermark), aborted, batches)


def only_partition(response: Any) -> Any:
    return response.topics[0].partitions[0]
