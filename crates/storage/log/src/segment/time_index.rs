//! Time index (`.timeindex`): maximum timestamps of the segment up to an offset.
//!
//! Entries of 12 bytes, big-endian: maximum timestamp so far (i64, milliseconds), last offset of
//! its batch minus the base offset of the segment (i32). Both are strictly increasing.

use chronik_env::DiskFile;

/// Bytes of an entry.
pub(crate) const ENTRY_BYTES: usize = 12;

/// An entry of the time index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Entry {
    /// The maximum timestamp of the segment up to `offset`.
    pub(crate) timestamp: i64,
    /// Last offset of its batch, relative to the base offset of the segment.
    pub(crate) offset: i32,
}

impl Entry {
    pub(crate) fn encode(self) -> [u8; ENTRY_BYTES] {
        let mut bytes = [0; ENTRY_BYTES];
        let (timestamp, offset) = bytes.split_at_mut(8);
        timestamp.copy_from_slice(&self.timestamp.to_be_bytes());
        offset.copy_from_slice(&self.offset.to_be_bytes());
        bytes
    }

    pub(crate) fn decode(bytes: &[u8; ENTRY_BYTES]) -> Self {
        let &[a, b, c, d, e, f, g, h, i, j, k, l] = bytes;
        Self {
            timestamp: i64::from_be_bytes([a, b, c, d, e, f, g, h]),
            offset: i32::from_be_bytes([i, j, k, l]),
        }
    }
}

/// The entries that can belong to a segment that ends at `end` (relative).
pub(crate) fn valid_prefix(bytes: &[u8], end: i64) -> Vec<Entry> {
    let mut entries: Vec<Entry> = Vec::new();
    for chunk in bytes.as_chunks::<ENTRY_BYTES>().0 {
        let entry = Entry::decode(chunk);
        let ascends = entries.last().map_or(entry.timestamp >= 0 && entry.offset >= 0, |before| {
            entry.timestamp > before.timestamp && entry.offset > before.offset
        });
        if !ascends || i64::from(entry.offset) >= end {
            break;
        }
        entries.push(entry);
    }
    entries
}

/// The last of the first `entries` with a timestamp below `target`. All records at or after the
/// target are behind its offset.
pub(crate) fn lookup(
    file: &dyn DiskFile,
    entries: u64,
    target: i64,
) -> std::io::Result<Option<Entry>> {
    let (mut low, mut high) = (0, entries);
    let mut found = None;
    while low < high {
        let middle = low + (high - low) / 2;
        let entry = read(file, middle)?;
        if entry.timestamp < target {
            found = Some(entry);
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    Ok(found)
}

/// The entry at `index`.
pub(crate) fn read(file: &dyn DiskFile, index: u64) -> std::io::Result<Entry> {
    let mut bytes = [0; ENTRY_BYTES];
    file.read_exact_at(&mut bytes, index * ENTRY_BYTES as u64)?;
    Ok(Entry::decode(&bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn valid_prefix_is_increasing_and_below_the_end() {
        let entries = [(5, 0), (9, 4), (8, 6), (12, 9)];
        let encode = |&(timestamp, offset): &(i64, i32)| Entry { timestamp, offset }.encode();
        let bytes: Vec<u8> = entries.iter().flat_map(encode).collect();
        assert_eq!(valid_prefix(&bytes, 100).len(), 2);
        assert_eq!(valid_prefix(&bytes, 4).len(), 1);
    }
}
