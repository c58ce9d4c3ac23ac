//! Acquired records: the part of the fetched batches that belongs to this member.

use chronik_protocol::messages::AcquiredRecords;

use super::{Delivery, Outcome, PartitionKey, acknowledgements::GAP, session::Exchanged};
use crate::{
    error::Error,
    metadata::PartitionName,
    record::{DECOMPRESSED_BYTES_MAX, extract},
};

/// The part of a response with the records of one partition.
pub(super) struct Acquired<'a> {
    pub key: PartitionKey,
    pub name: &'a PartitionName,
    pub ranges: &'a [AcquiredRecords],
    /// Complete batches, which can contain records of other members.
    pub bytes: &'a [u8],
}

impl Acquired<'_> {
    /// Adds the records to the result, and acknowledges the offsets that the caller does not receive.
    pub fn deliver(
        &self,
        session: u64,
        bytes_left: &mut usize,
        result: &mut Exchanged,
    ) -> Result<(), Error> {
        let Self { key, name, ranges, bytes } = *self;
        let Some(from) = ranges.iter().map(|range| range.first_offset).min() else { return Ok(()) };

        let extracted = extract(name, from, bytes, &[], bytes_left, 0, DECOMPRESSED_BYTES_MAX);
        let extracted = extracted.map_err(|error| Error::Corrupt {
            partition: name.clone(),
            offset: from,
            reason: error.to_string(),
        })?;

        // Only offsets before this one are known to have no record.
        let known_end = if *bytes_left == 0 { extracted.next_offset } else { i64::MAX };
        let mut records = extracted.records.into_iter().peekable();
        let mut ranges: Vec<_> = ranges.iter().collect();
        ranges.sort_by_key(|range| range.first_offset);

        for &AcquiredRecords { first_offset, last_offset, delivery_count } in ranges {
            let mut next = first_offset;
            while let Some(consumed) = records.next_if(|record| record.offset <= last_offset) {
                if consumed.offset >= next {
                    result.unread.add(key, next..=consumed.offset.saturating_sub(1), GAP);
                    next = consumed.offset.saturating_add(1);
                    let topic_id = key.0;
                    result.deliveries.push(Delivery {
                        consumed,
                        delivery_count,
                        topic_id,
                        session,
                    });
                }
            }

            // The rest of the range is a gap only as far as the batches were decoded. Later offsets
            // can have records, so they are released for another delivery.
            result.unread.add(key, next..=last_offset.min(known_end.saturating_sub(1)), GAP);
            result.unread.add(key, next.max(known_end)..=last_offset, Outcome::Release as i8);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use chronik_protocol::batch::BatchBuilder;
    use chronik_types::{Offset, Timestamp, TopicId};

    use super::*;

    /// The delivered offsets with their counts, and the acknowledged ranges with their types.
    type Found = (Vec<(i64, i16)>, Vec<(i64, i64, i8)>);

    /// The batches contain the offsets 0 to 2 and 5 to 7.
    fn deliver(ranges: &[(i64, i64, i16)], mut bytes_left: usize) -> Found {
        let batch = |offset| {
            let mut builder = BatchBuilder::new().base_offset(Offset(offset));
            (0..3).for_each(|_| builder.append(Timestamp(1), None, None, &[]).unwrap());
            builder.build().unwrap().to_vec()
        };
        let range = |&(first_offset, last_offset, delivery_count): &_| AcquiredRecords {
            first_offset,
            last_offset,
            delivery_count,
        };
        let key = (TopicId::default(), 0);
        let mut result = Exchanged::default();
        let acquired = Acquired {
            key,
            name: &PartitionName::new("t", 0),
            ranges: &ranges.iter().map(range).collect::<Vec<_>>(),
            bytes: &[batch(0), batch(5)].concat(),
        };
        acquired.deliver(1, &mut bytes_left, &mut result).unwrap();
        let delivered =
            result.deliveries.iter().map(|one| (one.consumed.offset, one.delivery_count));
        let batches = result.unread.batches(key).into_iter();
        let batches =
            batches.map(|one| (one.first_offset, one.last_offset, one.acknowledge_types[0]));
        (delivered.collect(), batches.collect())
    }

    #[test]
    fn records_of_other_members_are_skipped() {
        let found = deliver(&[(6, 6, 1), (1, 1, 3)], usize::MAX);
        assert_eq!(found, (vec![(1, 3), (6, 1)], vec![]));
    }

    #[test]
    fn offsets_without_records_are_gaps() {
        let found = deliver(&[(2, 5, 1), (7, 9, 2)], usize::MAX);
        assert_eq!(found, (vec![(2, 1), (5, 1), (7, 2)], vec![(3, 4, GAP), (8, 9, GAP)]));
    }

    #[test]
    fn records_beyond_the_memory_are_released() {
        assert_eq!(deliver(&[(1, 7, 1)], 1), (vec![(1, 1)], vec![(2, 7, Outcome::Release as i8)]));
        assert_eq!(deliver(&[(1, 7, 1)], 0), (vec![], vec![(1, 7, Outcome::Release as i8)]));
    }
}
