"""The steps of a history, applied to one topic of one cluster."""

import time
from dataclasses import dataclass, field
from enum import Enum, auto

import batches
from batches import ProducerState, Record
from harness import Failure, await_state
from kafka.protocol import admin, metadata
from kafka.protocol import producer as requests
from partition import EARLIEST, POLL_S, TIMEOUT_MS, TIMEOUT_S, Partition, Settings

HOUR_MS = 3_600_000
DAY_MS = 24 * HOUR_MS
# All clusters get the same timestamps. They are whole days from this time, plus less than a second.
BEGAN_MS = int(time.time()) * 1000
# No comparison with `segment.ms` is close, so the speed of a run does not affect the segments.
TOPIC_DEFAULTS: Settings = {
    "segment.ms": 12 * HOUR_MS,
    "retention.ms": -1,
    "min.cleanable.dirty.ratio": 0,
    "index.interval.bytes": 200,
    "message.timestamp.after.max.ms": 2**63 - 1,
}
TRANSACTION_TIMEOUT_MS = 6 * HOUR_MS
# Chronik compacts with low priority, which is slow on a busy machine.
COMPACTION_TIMEOUT_S = 3 * TIMEOUT_S


def day(number: int) -> int:
    assert number != 0, "the present is reserved for the timestamps that brokers assign"
    return BEGAN_MS + number * DAY_MS


class Kind(Enum):
    PLAIN = auto()
    IDEMPOTENT = auto()
    TRANSACTIONAL = auto()
    # Version 2 of transactions (KIP-890): no AddPartitionsToTxn, and a new epoch with each marker.
    TRANSACTIONAL_V2 = auto()


@dataclass
class Producer:
    kind: Kind
    transactional_id: str | None = None
    state: ProducerState = field(default_factory=ProducerState)
    in_transaction: bool = False


PLAIN = Producer(Kind.PLAIN)


class Writer:
    """Each step returns when its effect is visible, so that all clusters assign the same offsets."""

    def __init__(self, partition: Partition) -> None:
        self.partition = partition
        self.end = 0
        self.producers: list[Producer] = []

    def create(self, settings: Settings) -> None:
        self.partition.create(TOPIC_DEFAULTS | settings)

    def producer(self, kind: Kind) -> Producer:
        producer = Producer(kind)
        if kind in (Kind.TRANSACTIONAL, Kind.TRANSACTIONAL_V2):
            producer.transactional_id = f"{self.partition.topic}-{len(self.producers)}"
            # The first such request creates the topic of the coordinators.
            self.partition.call(metadata.FindCoordinatorRequest[2](key=producer.transactional_id, key_type=1))
        if kind is not Kind.PLAIN:
            self.initialize(producer)
        self.producers.append(producer)
        return producer

    def initialize(self, producer: Producer) -> None:
        request = requests.InitProducerIdRequest[1](
            transactional_id=producer.transactional_id, transaction_timeout_ms=TRANSACTION_TIMEOUT_MS
        )
        response = self.partition.call(request)
        producer.state = ProducerState(response.producer_id, response.producer_epoch, 0)

    def bump_epoch(self, producer: Producer) -> None:
        """Aborts an open transaction, like the restart of an application."""
        if producer.transactional_id:
            self.initialize(producer)
        elif producer.kind is Kind.IDEMPOTENT:
            producer.state = ProducerState(producer.state.id, producer.state.epoch + 1, 0)
        if producer.in_transaction:
            self.await_marker(producer)

    def send(self, producer: Producer, records: list[Record], codec: int = 0, max_timestamp: int | None = None) -> None:
        """Writes one batch. `max_timestamp` replaces the correct value in its header."""
        if producer.transactional_id and not producer.in_transaction:
            self.begin_transaction(producer)
        if max_timestamp is None:
            max_timestamp = max(record.timestamp for record in records)
        attributes = codec | (batches.TRANSACTIONAL if producer.in_transaction else 0)
        batch = batches.encode(records, attributes, max_timestamp, producer.state)

        request = requests.ProduceRequest[12 if producer.kind is Kind.TRANSACTIONAL_V2 else 8](
            transactional_id=producer.transactional_id,
            acks=-1,
            timeout_ms=TIMEOUT_MS,
            topic_data=[(self.partition.topic, [(0, batch)])],
        )
        written = self.partition.call(request, lambda response: response.responses[0].partition_responses[0])
        if written.base_offset != self.end:
            raise Failure(f"a batch got the offset {written.base_offset} instead of {self.end}")

        if producer.kind is not Kind.PLAIN:
            producer.state.sequence += len(records)
        self.advance(len(records))

    def put(self, keys: str, timestamp: int, producer: Producer = PLAIN, value: bytes | None = b"value") -> None:
        """Writes one batch, with a record for each word of `keys`."""
        self.send(
            producer,
            [Record(offset, timestamp, key.encode(), value) for offset, key in enumerate(keys.split(), self.end)],
        )

    def begin_transaction(self, producer: Producer) -> None:
        if producer.kind is Kind.TRANSACTIONAL:
            topics = [(self.partition.topic, [0])]
            request = requests.AddPartitionsToTxnRequest[2](
                producer.transactional_id, producer.state.id, producer.state.epoch, topics
            )
            self.partition.call(
                request,
                lambda response: response.results_by_topic_v3_and_below[0].results_by_partition[0],
                "partition_error_code",
            )
        producer.in_transaction = True

    def end_transaction(self, producer: Producer, *, commit: bool) -> None:
        is_v2 = producer.kind is Kind.TRANSACTIONAL_V2
        request = requests.EndTxnRequest[5 if is_v2 else 2](
            producer.transactional_id, producer.state.id, producer.state.epoch, commit
        )
        response = self.partition.call(request)
        if is_v2:
            producer.state = ProducerState(response.producer_id, response.producer_epoch, 0)
        self.await_marker(producer)

    def await_marker(self, producer: Producer) -> None:
        # Until the coordinator knows of the marker, a change of the leader would make it write another one.
        def is_complete() -> bool:
            request = admin.DescribeTransactionsRequest[0](transactional_ids=[producer.transactional_id])
            described = self.partition.call(request, lambda response: response.transaction_states[0])
            return not described.transaction_state.startswith("Prepare")

        self.partition.await_end(self.end + 1)
        await_state("the end of the transaction", is_complete, TIMEOUT_S)

        producer.in_transaction = False
        self.advance(1)

    def advance(self, count: int) -> None:
        self.end += count
        # Timestamps that a broker assigns must differ by more than the shortest `segment.ms`.
        time.sleep(0.003)

    def flush(self) -> None:
        self.partition.cluster.flush()

    def await_compacted(self, offset: int) -> None:
        def is_removed() -> bool:
            return all(
                record.offset != offset for record in self.partition.fetch(offset, max_bytes=1).batches[0].records
            )

        self.flush()
        await_state(f"the compaction of offset {offset}", is_removed, COMPACTION_TIMEOUT_S, POLL_S)

    def compact(self, timestamp: int) -> None:
        """Waits for a compaction of all records so far. A record with `timestamp` must begin a new segment."""
        replaced = self.end
        self.put(f"twice-{replaced} twice-{replaced}", max(timestamp - DAY_MS, batches.NO_TIMESTAMP))
        self.flush()
        self.advance(0)
        self.put(f"roll-{replaced}", timestamp)
        self.await_compacted(replaced)

    def expire(self, key: str, limit: int) -> None:
        """Applies a limit of the retention once. It must remove at least one segment."""
        start = self.partition.list_offset(EARLIEST).offset
        self.flush()
        self.partition.configure({key: limit})
        await_state(
            f"the expiry of offset {start}",
            lambda: self.partition.list_offset(EARLIEST).offset > start,
            TIMEOUT_S,
            POLL_S,
        )

        # Kafka advances the start for each segment. A trim without an effect waits for the lock of that deletion.
        self.partition.trim(start)
        self.partition.configure({key: -1})
