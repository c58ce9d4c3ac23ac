//! Persistent ordered map that is small if it has few entries.

use std::borrow::Borrow;
use std::fmt;
use std::sync::Arc;

use imbl::OrdMap;

/// The number of entries up to which a map is one sorted array. Most maps of most groups have very few entries,
/// and the first node of a tree takes as much memory as 16 of them.
const ARRAY_MAX: usize = 32;

/// An ordered map whose clone takes O(1). A change copies O(log n) entries if a clone shares them.
#[derive(Clone)]
pub(crate) struct PersistentMap<K, V>(Entries<K, V>);

#[derive(Clone)]
enum Entries<K, V> {
    Empty,
    Array(Arc<[(K, V)]>),
    Tree(OrdMap<K, V>),
}

impl<K, V> Default for PersistentMap<K, V> {
    fn default() -> Self {
        Self(Entries::Empty)
    }
}

impl<K: Clone + Ord, V: Clone> PersistentMap<K, V> {
    pub(crate) fn len(&self) -> usize {
        self.tree().map_or(self.array().len(), OrdMap::len)
    }

    pub(crate) fn is_empty(&self) -> bool {
        matches!(self.0, Entries::Empty)
    }

    pub(crate) fn get_key_value<Q: Ord + ?Sized>(&self, key: &Q) -> Option<(&K, &V)>
    where
        K: Borrow<Q>,
    {
        match self.tree() {
            Some(tree) => tree.get_key_value(key),
            None => self.array().get(self.search(key).ok()?).map(|(key, value)| (key, value)),
        }
    }

    pub(crate) fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        self.get_key_value(key).map(|(_, value)| value)
    }

    pub(crate) fn contains_key<Q: Ord + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.get(key).is_some()
    }

    pub(crate) fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        let position = self.search(key);
        match &mut self.0 {
            Entries::Empty => None,
            Entries::Array(array) => {
                let index = position.ok()?;
                Arc::make_mut(array).get_mut(index).map(|(_, value)| value)
            }
            Entries::Tree(tree) => tree.get_mut(key),
        }
    }

    /// Returns the previous value.
    pub(crate) fn insert(&mut self, key: K, value: V) -> Option<V> {
        if let Entries::Tree(tree) = &mut self.0 {
            return tree.insert(key, value);
        }
        let Err(index) = self.search(&key) else {
            return self.get_mut(&key).map(|stored| std::mem::replace(stored, value));
        };

        let (before, after) = self.array().split_at(index);
        let all = before.iter().cloned().chain([(key, value)]).chain(after.iter().cloned());
        self.0 = match self.len() < ARRAY_MAX {
            true => Entries::Array(all.collect()),
            false => Entries::Tree(all.collect()),
        };
        None
    }

    pub(crate) fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        if let Entries::Tree(tree) = &mut self.0 {
            let removed = tree.remove(key);
            if tree.is_empty() {
                self.0 = Entries::Empty;
            }
            return removed;
        }

        let (before, rest) = self.array().split_at(self.search(key).ok()?);
        let ((_, removed), after) = rest.split_first()?;
        let removed = removed.clone();
        self.0 = match self.len() {
            1 => Entries::Empty,
            _ => Entries::Array(before.iter().chain(after).cloned().collect()),
        };
        Some(removed)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        let array = self.array().iter().map(|(key, value)| (key, value));
        array.chain(self.tree().into_iter().flat_map(OrdMap::iter))
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = &K> {
        self.iter().map(|(key, _)| key)
    }

    pub(crate) fn values(&self) -> impl Iterator<Item = &V> {
        self.iter().map(|(_, value)| value)
    }

    /// Whether the two are large maps, and one is an unchanged clone of the other.
    pub(crate) fn is_shared_with(&self, other: &Self) -> bool {
        self.tree().zip(other.tree()).is_some_and(|(one, other)| one.ptr_eq(other))
    }

    fn array(&self) -> &[(K, V)] {
        if let Entries::Array(array) = &self.0 { array } else { &[] }
    }

    fn tree(&self) -> Option<&OrdMap<K, V>> {
        if let Entries::Tree(tree) = &self.0 { Some(tree) } else { None }
    }

    fn search<Q: Ord + ?Sized>(&self, key: &Q) -> Result<usize, usize>
    where
        K: Borrow<Q>,
    {
        self.array().binary_search_by(|(other, _)| other.borrow().cmp(key))
    }
}

/// A map that counts the uses of its keys.
impl<K: Clone + Ord> PersistentMap<K, usize> {
    /// Returns whether the key is new.
    pub(crate) fn increment(&mut self, key: &K) -> bool {
        if let Some(count) = self.get_mut(key) {
            *count += 1;
            return false;
        }
        self.insert(key.clone(), 1);
        true
    }

    /// Returns whether the key was removed, because this was its last use.
    pub(crate) fn decrement(&mut self, key: &K) -> bool {
        if let Some(count) = self.get_mut(key)
            && *count > 1
        {
            *count -= 1;
            return false;
        }
        self.remove(key).is_some()
    }
}

impl<K: Clone + Ord, V: Clone> FromIterator<(K, V)> for PersistentMap<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        let mut map = Self::default();
        for (key, value) in entries {
            map.insert(key, value);
        }
        map
    }
}

impl<K: Clone + Ord, V: Clone + PartialEq> PartialEq for PersistentMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.iter().eq(other.iter())
    }
}

impl<K: Clone + Ord, V: Clone + Eq> Eq for PersistentMap<K, V> {}

impl<K: Clone + Ord + fmt::Debug, V: Clone + fmt::Debug> fmt::Debug for PersistentMap<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(50))]

        #[test]
        fn it_behaves_like_a_btree_map_and_never_changes_a_clone(
            steps in prop::collection::vec((0..5u8, 0..60u8, any::<u8>()), 0..200),
        ) {
            let mut map = PersistentMap::default();
            let mut model = BTreeMap::new();
            let removals = (0..60).map(|key| (3, key, 0));
            for (operation, key, value) in steps.into_iter().chain(removals) {
                let clone = map.clone();
                let before = model.clone();
                let replace = |stored: &mut u8| std::mem::replace(stored, value);
                match operation {
                    0..3 => prop_assert_eq!(map.insert(key, value), model.insert(key, value)),
                    3 => prop_assert_eq!(map.remove(&key), model.remove(&key)),
                    _ => prop_assert_eq!(map.get_mut(&key).map(replace), model.get_mut(&key).map(replace)),
                }
                prop_assert!(map.iter().eq(&model) && clone.iter().eq(&before));
                prop_assert_eq!(map.get(&key), model.get(&key));
                prop_assert_eq!((map.len(), map.is_empty()), (model.len(), model.is_empty()));
            }
        }
    }
}
