//! The keys of one commit, whose earlier rows it deletes.

use std::collections::{BTreeSet, HashMap};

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
    /// The partitions whose earlier rows are all replaced.
    restarted: BTreeSet<i32>,
    pub(crate) bytes: usize,
}

impl Keys {
    pub(crate) fn set(&mut self, partition: i32, key: &[u8], row: Option<u64>) {
        match self.rows.insert([&partition.to_be_bytes(), key].concat().into(), row) {
            Some(earlier) => self.replaced.extend(earlier),
            None => self.bytes += ENTRY_BYTES + key.len(),
        }
    }

    pub(crate) fn restart(&mut self, partition: i32) {
        self.restarted.insert(partition);
    }

    /// Whether no earlier row can be deleted.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.rows.is_empty() && self.restarted.is_empty()
    }

    /// The rows that the commit replaces in a file of an earlier one, in order.
    ///
    /// # Errors
    /// If the file is damaged.
    pub fn find(&self, file: &Stored) -> Result<Vec<u64>> {
        let mut whole = Vec::new();
        file.find(|partition, key| {
            self.restarted.contains(&partition)
                || key.is_some_and(|key| {
                    whole.clear();
                    whole.extend(partition.to_be_bytes());
                    whole.extend_from_slice(key);
                    self.rows.contains_key(&*whole)
                })
        })
    }
}
