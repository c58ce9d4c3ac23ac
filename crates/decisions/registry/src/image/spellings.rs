//! The spellings of keys. Compaction compares bytes, so a record stays in the log, and returns at
//! the next start, unless a later record has exactly its key.

use std::sync::Arc;

use imbl::{OrdMap, OrdSet};

use crate::record::Key;

/// The spellings whose last record is no tombstone.
///
/// A key that the image has, and whose only spelling is [`Key::to_bytes`], is not listed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Spellings {
    /// With whether the spelling has the field `seq`.
    live: OrdMap<(Key, Arc<[u8]>), bool>,
    /// The keys that are deleted in the image, but not in all their spellings.
    orphans: OrdSet<Key>,
    with_seq: u64,
}

impl Spellings {
    /// The listed spellings of a key.
    pub(crate) fn of<'a>(&'a self, key: &'a Key) -> impl Iterator<Item = &'a [u8]> {
        // Most logs have no other spellings, and their replay needs no search.
        let from =
            (!self.live.is_empty()).then(|| self.live.range((key.clone(), Arc::default())..));
        let entries = from.into_iter().flatten().map(|(entry, _)| entry);
        entries.take_while(move |(listed, _)| listed == key).map(|(_, spelling)| &**spelling)
    }

    /// The spellings that need a tombstone so that their deleted records do not return.
    pub(crate) fn orphans(&self) -> impl Iterator<Item = &[u8]> {
        self.orphans.iter().flat_map(|key| self.of(key))
    }

    pub(super) fn with_seq(&self) -> u64 {
        self.with_seq
    }

    pub(super) fn insert(&mut self, key: &Key, spelling: &[u8], has_seq: bool) {
        let is_new = self.live.insert((key.clone(), spelling.into()), has_seq).is_none();
        self.with_seq += u64::from(is_new && has_seq);
    }

    pub(super) fn remove(&mut self, key: &Key, spelling: &[u8]) {
        let had_seq = self.live.remove(&(key.clone(), spelling.into()));
        self.with_seq -= u64::from(had_seq == Some(true));
    }

    /// Notes that the image no longer has the key.
    pub(super) fn deleted(&mut self, key: &Key) {
        if self.of(key).next().is_some() {
            self.orphans.insert(key.clone());
        } else {
            self.orphans.remove(key);
        }
    }

    /// Notes that the last record of the key is no tombstone.
    pub(super) fn written(&mut self, key: &Key) {
        self.orphans.remove(key);
        let usual = key.to_bytes();
        if self.of(key).all(|spelling| spelling == usual) {
            self.remove(key, &usual);
        }
    }
}
