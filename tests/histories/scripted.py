"""Short histories for cases that seeds reach rarely or never."""

from batches import NO_TIMESTAMP, Record
from partition import Settings
from writer import PLAIN, Kind, Writer, day

COMPACT: Settings = {"cleanup.policy": "compact"}


def replaced_batches_of_one_producer(writer: Writer) -> None:
    writer.create(COMPACT)
    producer = writer.producer(Kind.IDEMPOTENT)
    for key in "abbb":
        writer.put(key, day(1), producer)
    writer.put("c", day(2), producer)
    writer.await_compacted(2)


def segments_without_records(writer: Writer) -> None:
    """The segments are too large to be merged by the only compaction."""
    writer.create({"segment.bytes": 1 << 20})
    writer.put("a", day(1))
    for _ in range(4):
        writer.put("b", day(1), value=b"x" * 600_000)
    writer.put("b", day(1))
    writer.put("c", day(2))

    writer.flush()
    writer.partition.configure(COMPACT)
    writer.await_compacted(4)


def open_transaction_after_removed_records(writer: Writer) -> None:
    """A reader of committed records must reach its end, although the last offsets before it have no records."""
    writer.create(COMPACT | {"delete.retention.ms": 0})
    aborting = writer.producer(Kind.TRANSACTIONAL)
    writer.put("a", day(1))
    writer.put("b", day(1), aborting)
    writer.put("c", day(1), aborting)
    writer.put("a", day(2), writer.producer(Kind.TRANSACTIONAL))
    writer.end_transaction(aborting, commit=False)
    writer.put("a", day(3))
    writer.await_compacted(2)


def trim_inside_a_batch(writer: Writer) -> None:
    """The trim removes the record with the maximum timestamp."""
    writer.create({})
    writer.send(PLAIN, [Record(offset, day(number), b"a", b"value") for offset, number in enumerate([-5, -1, -4, -3])])
    writer.put("b", day(-2))
    writer.partition.trim(2)


def trim_inside_transactions(writer: Writer) -> None:
    writer.create({})
    aborting = writer.producer(Kind.TRANSACTIONAL)
    committing = writer.producer(Kind.TRANSACTIONAL_V2)
    for number in (1, 2):
        writer.put("a b", day(number), aborting)
        writer.put("c d", day(number), committing)
    writer.flush()
    writer.partition.trim(5)
    writer.end_transaction(committing, commit=True)
    writer.end_transaction(aborting, commit=False)


def compaction_after_trimmed_abort(writer: Writer) -> None:
    """The first segment has an aborted transaction below the start offset, and one above it."""
    writer.create({"cleanup.policy": "compact,delete"})
    aborting = writer.producer(Kind.TRANSACTIONAL)
    for key in "ab":
        writer.put(key, day(1), aborting)
        writer.end_transaction(aborting, commit=False)
    writer.flush()
    writer.partition.trim(2)
    writer.compact(day(2))


def producer_continues_after_all_expired(writer: Writer) -> None:
    writer.create({})
    producer = writer.producer(Kind.IDEMPOTENT)
    writer.put("a b", 0, producer)
    writer.expire("retention.ms", 1)
    writer.put("c", day(1), producer)


def start_inside_an_aborted_transaction(writer: Writer) -> None:
    """The first record belongs to a second aborted transaction, which kafkajs must know of first."""
    writer.create({})
    earlier = writer.producer(Kind.TRANSACTIONAL)
    later = writer.producer(Kind.TRANSACTIONAL)
    writer.put("a", day(1), earlier)
    writer.put("b", day(1), later)
    writer.put("c", day(1), earlier)
    writer.end_transaction(later, commit=False)
    writer.end_transaction(earlier, commit=False)
    writer.put("d", day(1))
    writer.partition.trim(1)


def expiry_without_timestamps(writer: Writer) -> None:
    writer.create({})
    writer.put("a b", NO_TIMESTAMP)
    writer.expire("retention.ms", 1)


def compaction_without_timestamps(writer: Writer) -> None:
    writer.create(COMPACT | {"segment.ms": 1})
    writer.put("a a b", NO_TIMESTAMP)
    writer.compact(NO_TIMESTAMP)


HISTORIES = [
    replaced_batches_of_one_producer,
    segments_without_records,
    open_transaction_after_removed_records,
    trim_inside_a_batch,
    trim_inside_transactions,
    start_inside_an_aborted_transaction,
    compaction_after_trimmed_abort,
    producer_continues_after_all_expired,
    expiry_without_timestamps,
    compaction_without_timestamps,
]
