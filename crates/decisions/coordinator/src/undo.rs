//! Undo: reverts the last call on a shard if its records were not appended.
//!
//! A call changes the state at once, and the driver appends its records before the next call, so only the last
//! call can fail. A completed append is never reverted: if its records are lost, the partition has another
//! leader and the shard resigns.
//!
//! Handlers need no code for this. A shard keeps its state in an [`UndoMap`] and its deadlines in
//! [`Timers`](crate::timers::Timers), which both remember their previous values.

use std::borrow::Borrow;
use std::collections::BTreeMap;
use std::ops::Deref;

/// A map whose changes since the last [`UndoMap::commit`] can be reverted.
///
/// The first change of a value in a call clones it, so a value that can be large keeps its parts in a
/// [`PersistentMap`](crate::persistent_map::PersistentMap) or an `Arc`.
#[derive(Debug)]
pub(crate) struct UndoMap<K, V> {
    entries: BTreeMap<K, V>,
    /// The committed value of each changed key.
    previous: BTreeMap<K, Option<V>>,
}

impl<K, V> Default for UndoMap<K, V> {
    fn default() -> Self {
        Self { entries: BTreeMap::new(), previous: BTreeMap::new() }
    }
}

impl<K, V> Deref for UndoMap<K, V> {
    type Target = BTreeMap<K, V>;

    fn deref(&self) -> &Self::Target {
        &self.entries
    }
}

impl<K: Clone + Ord, V: Clone> UndoMap<K, V> {
    pub(crate) fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        if !self.previous.contains_key(key) {
            let (key, value) = self.entries.get_key_value(key)?;
            self.previous.insert(key.clone(), Some(value.clone()));
        }
        self.entries.get_mut(key)
    }

    /// A value for a change that needs no record, and that stays if the call is reverted. It is lost only if
    /// the call has already changed the value in another way.
    pub(crate) fn get_mut_untracked<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        self.entries.get_mut(key)
    }

    pub(crate) fn insert(&mut self, key: K, value: V) {
        let previous = self.entries.insert(key.clone(), value);
        self.previous.entry(key).or_insert(previous);
    }

    pub(crate) fn remove<Q: Ord + ?Sized>(&mut self, key: &Q)
    where
        K: Borrow<Q>,
    {
        if let Some((key, previous)) = self.entries.remove_entry(key) {
            self.previous.entry(key).or_insert(Some(previous));
        }
    }

    /// Makes all changes final. Each call starts with this.
    pub(crate) fn commit(&mut self) {
        self.previous.clear();
    }

    /// The entries, for final changes outside of calls, as in a load.
    pub(crate) fn committed_mut(&mut self) -> &mut BTreeMap<K, V> {
        self.commit();
        &mut self.entries
    }

    /// Reverts all changes since the last commit. Returns the changed keys with their discarded values.
    pub(crate) fn rollback(&mut self) -> Vec<(K, Option<V>)> {
        let previous = std::mem::take(&mut self.previous);
        let restore = |(key, value): (K, Option<V>)| {
            let discarded = match value {
                Some(value) => self.entries.insert(key.clone(), value),
                None => self.entries.remove(&key),
            };
            (key, discarded)
        };
        previous.into_iter().map(restore).collect()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_rollback_restores_the_last_commit(
            steps in prop::collection::vec((0..5u8, 0..4u8, any::<u8>()), 0..40),
        ) {
            let mut map = UndoMap::default();
            let mut committed = BTreeMap::new();
            for (operation, key, value) in steps {
                match operation {
                    0 => map.insert(key, value),
                    1 => map.remove(&key),
                    2 => map.get_mut(&key).into_iter().for_each(|stored| *stored = value),
                    3 => committed = map.committed_mut().clone(),
                    _ => {
                        map.rollback();
                        prop_assert_eq!(&*map, &committed);
                    }
                }
            }
        }
    }
}
