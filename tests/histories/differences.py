"""The answers that Chronik may give instead of Kafka's. Each function needs a paragraph in docs/differences.md."""

from dataclasses import replace

from batches import NO_TIMESTAMP, Batch, Record
from contents import Contents
from partition import Isolation, ListedOffset

NOT_FOUND = ListedOffset(-1, NO_TIMESTAMP)


def retained_markers(ours: Contents, kafka: Contents) -> list[Record]:
    """Compaction can keep the markers of a producer until that producer expires. No producer of a history does so."""
    in_kafka = {record.offset for record in kafka.with_markers()}
    return [marker for marker in ours.markers() if marker.offset not in in_kafka]


def without_trimmed(batch: Batch, start: int) -> Batch:
    """A batch across the start can have lost its trimmed records, and then has the maximum timestamp of the others."""
    rest = [record for record in batch.records if record.offset >= start]
    if len(rest) == len(batch.records):
        return batch
    return replace(batch, records=rest, max_timestamp=max((record.timestamp for record in rest), default=NO_TIMESTAMP))


def first_match(
    ours: Contents, kafka: Contents, timestamp: int, kafka_answer: ListedOffset, isolation: Isolation
) -> ListedOffset:
    """A search by time also finds the retained markers, and the records that Kafka can miss after a trim."""
    if kafka_answer == NOT_FOUND:
        candidates = [record for record in ours.with_markers() if record.offset < ours.bounds.end_for(isolation)]
    else:
        candidates = [marker for marker in retained_markers(ours, kafka) if marker.offset < kafka_answer.offset]

    matches = (ListedOffset(record.offset, record.timestamp) for record in candidates if record.timestamp >= timestamp)
    return next(matches, kafka_answer)


def readable_maximum(ours: Contents, kafka_answer: ListedOffset, isolation: Isolation) -> ListedOffset | None:
    """Kafka's search for the maximum timestamp can name a record that is deleted or has no timestamp, and finds nothing if the maximum is not stable."""
    if kafka_answer.offset >= ours.bounds.start and kafka_answer.timestamp != NO_TIMESTAMP:
        return None

    readable = [record for record in ours.with_markers() if record.offset < ours.bounds.end_for(isolation)]
    candidates = [NOT_FOUND, *(ListedOffset(record.offset, record.timestamp) for record in readable)]
    return max(candidates, key=lambda candidate: candidate.timestamp)
