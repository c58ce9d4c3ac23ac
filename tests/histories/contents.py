"""The contents of a log, as Fetch and ListOffsets show them."""

from dataclasses import dataclass

from batches import ABORT_KEY, TRANSACTIONAL, Batch, Record
from partition import Bounds, Fetched, Isolation, Partition


@dataclass
class Contents:
    bounds: Bounds
    batches: list[Batch]
    # The records that an application gets.
    records: dict[Isolation, list[Record]]

    def markers(self) -> list[Record]:
        return [record for batch in self.batches if batch.is_control for record in batch.records]

    def with_markers(self) -> list[Record]:
        return [record for batch in self.batches for record in batch.records if record.offset >= self.bounds.start]


def delivered(fetched: Fetched, offset: int) -> list[Record]:
    """The records that a consumer at `offset` takes from a response."""
    pending = sorted(fetched.aborted)
    aborting = set()
    records = []
    for batch in fetched.batches:
        while pending and pending[0].first_offset < batch.end:
            aborting.add(pending.pop(0).producer_id)

        if batch.is_control:
            if batch.records and batch.records[0].key == ABORT_KEY:
                aborting.discard(batch.producer.id)
        elif not (batch.attributes & TRANSACTIONAL and batch.producer.id in aborting):
            records += [record for record in batch.records if record.offset >= offset]
    return records


def read(partition: Partition) -> Contents:
    contents = Contents(partition.bounds(), [], {isolation: [] for isolation in Isolation})
    for isolation in Isolation:
        offset = contents.bounds.start
        while offset < contents.bounds.end_for(isolation):
            fetched = partition.fetch(offset, isolation)
            contents.records[isolation] += delivered(fetched, offset)
            if isolation is Isolation.READ_UNCOMMITTED:
                contents.batches += fetched.batches
            offset = fetched.batches[-1].end
    return contents
