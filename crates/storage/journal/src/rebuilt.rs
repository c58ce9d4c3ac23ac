//! Flush records that `journal skip` has rebuilt from the segments, because damage has destroyed the original. Pure.
//!
//! They are lines of the file `skip`, so they take effect together with the accepted damage. Recovery treats each like
//! the last entry of a journal file, and so the writer repeats it before it recycles that file.

use std::fmt;

use chronik_types::TopicPartition;

use crate::crc::crc32c;
use crate::entry::{self, Entry, Layout};
use crate::field_reader::FieldReader;
use crate::{FlushRecord, JournalRecord, LogId};

/// A flush record that was rebuilt from the segments of its log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RebuiltFlush {
    /// The newest journal file at the time of the skip.
    pub(crate) file: u64,
    pub(crate) log: LogId,
    /// The partition of the log.
    pub partition: TopicPartition,
    /// The state of the segments.
    pub record: FlushRecord,
}

/// The file, and in hexadecimal the entries `LOG` and `FLUSHED` with their CRC.
impl fmt::Display for RebuiltFlush {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut bytes = Vec::new();
        entry::put_mapping(&mut bytes, self.log, self.partition);
        entry::put_record(&mut bytes, self.log, &JournalRecord::Flushed(self.record.clone()));
        bytes.extend(crc32c(&bytes).to_le_bytes());

        write!(f, "{} {}", self.file, hex::encode(bytes))
    }
}

impl RebuiltFlush {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (file, digits) = text.split_once(' ')?;
        let bytes = hex::decode(digits).ok()?;
        let (entries, crc) = bytes.split_last_chunk()?;
        if crc32c(entries) != u32::from_le_bytes(*crc) {
            return None;
        }

        let mut fields = FieldReader(entries);
        let Entry::Mapping { log, partition } = entry::read(&mut fields, Layout::Long)? else {
            return None;
        };
        let Entry::Record { record: JournalRecord::Flushed(record), .. } =
            entry::read(&mut fields, Layout::Long)?
        else {
            return None;
        };
        Some(Self { file: file.parse().ok()?, log, partition, record })
    }
}

#[cfg(test)]
mod tests {
    use chronik_types::{LeaderEpoch, Offset};

    use super::*;

    #[test]
    fn the_text_matches_its_golden_file_and_a_changed_one_is_refused() {
        let record = FlushRecord {
            end: Offset(0x77),
            epochs: vec![(LeaderEpoch(2), Offset(0))],
            active_segment: Some((Offset(5), 900)),
            ..FlushRecord::default()
        };
        let rebuilt =
            RebuiltFlush { file: 3, log: LogId(4), partition: TopicPartition::METADATA, record };
        let text = rebuilt.to_string();
        chronik_golden::check("node/journal-skip-2", "flushed", text.as_bytes());
        assert_eq!(RebuiltFlush::parse(&text), Some(rebuilt));
        assert_eq!(RebuiltFlush::parse(&text.replace("77", "76")), None);
    }
}
