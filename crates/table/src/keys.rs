//! The keys of one commit, whose earlier rows it deletes.

use std::collections::{BTreeMap, HashMap};
use std::ops::Range;

use crate::Result;
use crate::parquet_file::Stored;

/// The memory of a key in the map, without its bytes.
const ENTRY_BYTES: usize = 96;

/// See the module.
#[derive(Default)]
pub struct Keys {
    /// The number of the new row of each partition and key, unless its last record removes it.
    rows: HashMap<Box<[u8]>, Option<u64>>,
    /// New rows that a later record has replaced.
    pub(crate) replaced: Vec<u64>,
    /// Offsets whose earlier rows are deleted: the ends of ranges, by partition and start. They do not overlap.
    removed: BTreeMap<(i32, i64), i64>,
    /// Whether a key that has JSON is that JSON. Its bytes change with the ID or the text of its schema.
    is_by_json: bool,
    pub(crate) bytes: usize,
}

impl Keys {
    pub(crate) fn new(is_by_json: bool) -> Self {
        Self { is_by_json, ..Self::default() }
    }

    pub(crate) fn set(&mut self, partition: i32, key: &[u8], json: Option<&str>, row: Option<u64>) {
        match json.filter(|_| self.is_by_json) {
            Some(json) => {
                // An earlier row has only the bytes if their schema was unknown then.
                self.insert(partition, key, None);
                self.insert(partition, json.as_bytes(), row);
            }
            None => self.insert(partition, key, row),
        }
    }

    fn insert(&mut self, partition: i32, key: &[u8], row: Option<u64>) {
        match self.rows.insert([&partition.to_be_bytes(), key].concat().into(), row) {
            Some(earlier) => self.replaced.extend(earlier),
            None => self.bytes += ENTRY_BYTES + key.len(),
        }
    }

    pub(crate) fn remove(&mut self, partition: i32, offsets: Range<i64>) {
        if !offsets.is_empty() {
            self.removed.insert((partition, offsets.start), offsets.end);
            self.bytes += ENTRY_BYTES;
        }
    }

    /// Whether no earlier row can be deleted.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.rows.is_empty() && self.removed.is_empty()
    }

    /// The rows that the commit replaces in a file of an earlier one, in order.
    ///
    /// # Errors
    /// If the file is damaged.
    pub fn find(&self, file: &Stored) -> Result<Vec<u64>> {
        let mut whole = Vec::new();
        file.find(|row| {
            let mut keys = row.key_json.filter(|_| self.is_by_json).into_iter().chain(row.key);
            let before = self.removed.range(..=(row.partition, row.offset)).next_back();
            before.is_some_and(|((own, _), end)| *own == row.partition && row.offset < *end)
                || keys.any(|key| {
                    whole.clear();
                    whole.extend(row.partition.to_be_bytes());
                    whole.extend_from_slice(key);
                    self.rows.contains_key(&*whole)
                })
        })
    }
}
