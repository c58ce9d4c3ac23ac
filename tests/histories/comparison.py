"""Comparisons of a log of Chronik with the log that the same history has left in Kafka."""

from dataclasses import dataclass
from itertools import pairwise, zip_longest

import differences
from batches import ABORT_KEY, DELETE_HORIZON, Batch, Record
from contents import Contents, delivered
from harness import Failure
from partition import FETCH_BYTES, MAX_TIMESTAMP, Isolation, ListedOffset, Partition
from writer import BEGAN_MS, DAY_MS, HOUR_MS

# One batch, a few batches, and all.
FETCH_LIMITS = [1, 400, FETCH_BYTES]
# The number of records of a log whose timestamps are searched.
SEARCHES = 10


@dataclass
class Log:
    partition: Partition
    contents: Contents


def expect(what: str, actual: object, expected: object) -> None:
    if isinstance(actual, list) and isinstance(expected, list):
        for pair in zip_longest(actual, expected):
            expect(what, *pair)
    elif actual != expected:
        raise Failure(f"{what}:\n  found    {actual!r:.400}\n  expected {expected!r:.400}")


def time_name(timestamp: int) -> str:
    """A form that is the same in all clusters and runs."""
    days, rest_ms = divmod(timestamp - BEGAN_MS, DAY_MS)
    if timestamp <= 1:
        return str(timestamp)
    return "the broker's time" if days == 0 and rest_ms < 12 * HOUR_MS else f"day {days} + {rest_ms} ms"


def comparable(records: list[Record]) -> list[Record]:
    return [record._replace(timestamp=time_name(record.timestamp)) for record in records]


def records(ours: Log, kafka: Log) -> None:
    expect("bounds", ours.contents.bounds, kafka.contents.bounds)
    for isolation in Isolation:
        expect(
            isolation.name, comparable(ours.contents.records[isolation]), comparable(kafka.contents.records[isolation])
        )


def attributes(batch: Batch) -> int:
    # The flag outlasts the tombstones, so without them it depends on the moments at which compactions ran.
    has_tombstones = any(record.value is None for record in batch.records)
    return batch.attributes if has_tombstones else batch.attributes & ~DELETE_HORIZON


def headers(ours: Log, kafka: Log) -> None:
    def described(contents: Contents) -> list[str]:
        batches = [differences.without_trimmed(batch, contents.bounds.start) for batch in contents.batches]
        data = [batch for batch in batches if batch.records and not batch.is_control]
        # IDs and leader epochs differ between clusters, so each is named by its first batch.
        producers = {batch.producer.id: batch.base for batch in reversed(data)}
        leaders = {batch.leader_epoch: batch.base for batch in reversed(data)}
        return [
            f"{batch}, attributes {attributes(batch):#x}, max timestamp {time_name(batch.max_timestamp)}, leader of {leaders[batch.leader_epoch]}, "
            f"producer of {producers[batch.producer.id]}, epoch {batch.producer.epoch}, sequence {batch.producer.sequence}"
            for batch in data
        ]

    expect("header", described(ours.contents), described(kafka.contents))


def markers(ours: Log, kafka: Log) -> None:
    def described(found: list[Record]) -> list[str]:
        return [f"{'abort' if marker.key == ABORT_KEY else 'commit'} at {marker.offset}" for marker in found]

    retained = differences.retained_markers(ours.contents, kafka.contents)
    shared = [marker for marker in ours.contents.markers() if marker not in retained]
    expect("marker", described(shared), described(kafka.contents.markers()))


def expect_offset(what: str, actual: ListedOffset, expected: ListedOffset) -> None:
    expect(what, *(f"offset {found.offset}, timestamp {time_name(found.timestamp)}" for found in (actual, expected)))


def offsets_by_time(ours: Log, kafka: Log) -> None:
    pairs = list(
        zip(
            ours.contents.records[Isolation.READ_UNCOMMITTED],
            kafka.contents.records[Isolation.READ_UNCOMMITTED],
            strict=False,
        )
    )
    # With LogAppendTime, the same record has another timestamp in each cluster.
    targets = {(0, 0), (BEGAN_MS, BEGAN_MS)}
    for our_record, kafka_record in pairs[:: -(len(pairs) // SEARCHES + 1)]:
        if kafka_record.timestamp >= 0:
            targets |= {(our_record.timestamp + later_ms, kafka_record.timestamp + later_ms) for later_ms in (0, 1)}

    for our_time, kafka_time in sorted(targets):
        for isolation in Isolation:
            answer = kafka.partition.list_offset(kafka_time, isolation)
            expected = differences.first_match(ours.contents, kafka.contents, our_time, answer, isolation)
            expect_offset(
                f"{time_name(our_time)}, {isolation.name}", ours.partition.list_offset(our_time, isolation), expected
            )


def max_timestamp(ours: Log, kafka: Log) -> None:
    for isolation in Isolation:
        actual = ours.partition.list_offset(MAX_TIMESTAMP, isolation)
        expected = kafka.partition.list_offset(MAX_TIMESTAMP, isolation)
        if actual != differences.readable_maximum(ours.contents, expected, isolation):
            expect_offset(f"{isolation.name}, {ours.contents.bounds}", actual, expected)


def responses(ours: Log, kafka: Log) -> None:
    """Fetches from every offset."""
    bounds = ours.contents.bounds
    for isolation in Isolation:
        end = bounds.end_for(isolation)
        for offset in range(bounds.start, end):
            max_bytes = FETCH_LIMITS[(offset + isolation) % len(FETCH_LIMITS)]
            fetched = ours.partition.fetch(offset, isolation, max_bytes)
            request = f"{max_bytes} bytes from offset {offset}, {isolation.name}"

            expect(request, fetched.bounds, bounds)
            covered = range(offset, fetched.batches[-1].end)
            expect(
                request,
                delivered(fetched, offset),
                [record for record in ours.contents.records[isolation] if record.offset in covered],
            )
            if fault := shape_fault(fetched.batches, end, kafka.contents):
                raise Failure(f"{request}: {fault}")


def shape_fault(batches: list[Batch], end: int, kafka: Contents) -> str | None:
    """Describes a shape that Kafka does not send for this log, and that stops a client."""

    def kafka_has(batch: Batch) -> bool:
        return any(other.base == batch.base and other.end == batch.end and not other.records for other in kafka.batches)

    for first, second in pairwise(batches):
        if second.base < first.end or second.leader_epoch < first.leader_epoch:
            return f"the offset or the leader epoch decreases from {first} to {second}"
        # kafka-go takes the header after them for a record.
        if not first.records and not second.records and not (kafka_has(first) and kafka_has(second)):
            return f"{second} follows {first}"

    # kafkajs repeats such a fetch forever, and kafka-go returns to offset 1.
    if not any(batch.records for batch in batches) and batches[-1].end < end and not all(map(kafka_has, batches)):
        return f"the response has only {batches}, although the log continues"
    return None


CHECKS = [records, headers, markers, offsets_by_time, max_timestamp, responses]
