//! Offset index (`.index`): positions of batches, for about every 4 KiB of the segment.
//!
//! Entries of 8 bytes, big-endian: last offset of the batch minus the base offset of the segment
//! (i32), position of the batch (i32). Both are strictly increasing.

use chronik_env::DiskFile;

/// Bytes of an entry.
pub(crate) const ENTRY_BYTES: usize = 8;

/// An entry of the offset index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Entry {
    /// Last offset of the batch, relative to the base offset of the segment.
    pub(crate) offset: i32,
    /// Position of the batch.
    pub(crate) position: i32,
}

impl Entry {
    pub(crate) fn encode(self) -> [u8; ENTRY_BYTES] {
        let ([a, b, c, d], [e, f, g, h]) = (self.offset.to_be_bytes(), self.position.to_be_bytes());
        [a, b, c, d, e, f, g, h]
    }

    pub(crate) fn decode(bytes: &[u8; ENTRY_BYTES]) -> Self {
        let &[a, b, c, d, e, f, g, h] = bytes;
        Self {
            offset: i32::from_be_bytes([a, b, c, d]),
            position: i32::from_be_bytes([e, f, g, h]),
        }
    }
}

/// The number of entries that can belong to a segment of `segment_bytes` that ends at `end`
/// (relative), and the last of them. Later entries come from an aborted flush.
pub(crate) fn valid_prefix(bytes: &[u8], segment_bytes: u64, end: i64) -> (u64, Option<Entry>) {
    let mut last: Option<Entry> = None;
    let mut count = 0;
    for chunk in bytes.as_chunks::<ENTRY_BYTES>().0 {
        let entry = Entry::decode(chunk);
        let ascends = match last {
            Some(before) => entry.offset > before.offset && entry.position > before.position,
            None => entry.offset >= 0 && entry.position >= 0,
        };
        let within = u64::try_from(entry.position).is_ok_and(|at| at < segment_bytes)
            && i64::from(entry.offset) < end;
        if !ascends || !within {
            break;
        }
        last = Some(entry);
        count += 1;
    }
    (count, last)
}

/// The last of the first `entries` that `is_before` a target.
pub(crate) fn lookup(
    file: &dyn DiskFile,
    entries: u64,
    is_before: impl Fn(Entry) -> bool,
) -> std::io::Result<Option<Entry>> {
    let (mut low, mut high) = (0, entries);
    let mut found = None;
    while low < high {
        let middle = low + (high - low) / 2;
        let mut bytes = [0; ENTRY_BYTES];
        file.read_exact_at(&mut bytes, middle * ENTRY_BYTES as u64)?;
        let entry = Entry::decode(&bytes);
        if is_before(entry) {
            found = Some(entry);
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn valid_prefix_ends_at_decreasing_or_out_of_range_entries() {
        let encode = |entries: &[(i32, i32)]| -> Vec<u8> {
            let entry = |&(offset, position): &(i32, i32)| Entry { offset, position }.encode();
            entries.iter().flat_map(entry).collect()
        };
        let bytes = encode(&[(3, 100), (9, 200), (9, 300)]);
        assert_eq!(valid_prefix(&bytes, 1_000, 50).0, 2);
        assert_eq!(valid_prefix(&bytes, 200, 50).0, 1);
        assert_eq!(valid_prefix(&bytes, 1_000, 9).0, 1);
        let bytes = encode(&[(3, 100), (0, 0)]);
        assert_eq!(valid_prefix(&bytes, 1_000, 50), (1, Some(Entry { offset: 3, position: 100 })));
    }
}
