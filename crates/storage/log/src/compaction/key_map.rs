//! Key map: the latest offset of each key in the part of a log that a compaction round covers.
//!
//! A slot has 24 bytes: a hash of the key (128 bits) and the offset. Keys with equal hashes would lose
//! records, so the hash has a random secret: clients cannot produce such keys.
//!
//! **Invariants**: the slots are sorted by hash, with empty slots in between. A key is at or behind its
//! home slot, which depends on the first bits of the hash, and no empty slot is between them.

use chronik_types::Offset;
use siphasher::sip128::{Hash128, SipHasher13};

/// The hash, and the offset plus 1. All zeros if the slot is empty.
type Slot = [u64; 3];

const EMPTY: Slot = [0; 3];

/// Bytes of a slot.
pub(crate) const SLOT_BYTES: usize = size_of::<Slot>();

/// Hash table with the latest offset of each key that a compaction round covers.
pub(crate) struct KeyMap {
    hasher: SipHasher13,
    /// The home slots, and spare slots for keys whose home is near the end.
    slots: Vec<Slot>,
    homes: usize,
    keys: usize,
    keys_max: usize,
}

impl KeyMap {
    /// An empty map for `keys_max` keys, with this ratio of keys to slots.
    pub(crate) fn new(keys_max: usize, load_factor: f64, secret: &[u8; 16]) -> Self {
        // A table that is almost full is slow, and an almost empty one wastes memory.
        let homes = (keys_max as f64 / load_factor.clamp(0.1, 0.95)).ceil() as usize + 1;
        let slots = vec![EMPTY; homes + homes / 64 + 64];
        let hasher = SipHasher13::new_with_key(secret);
        Self { hasher, slots, homes, keys: 0, keys_max }
    }

    /// Records that `offset` is the latest offset of `key`. Returns `false`, without a change, if the
    /// map is full.
    pub(crate) fn insert(&mut self, key: &[u8], offset: Offset) -> bool {
        let Hash128 { h1, h2 } = self.hasher.hash(key);
        let new = [h1, h2, offset.0.cast_unsigned().wrapping_add(1)];
        let home = self.home(h1);
        let behind = self.slots.get_mut(home..).unwrap_or_default();
        let at = behind.iter().position(|slot| is_at_or_after(slot, h1, h2));
        let Some(from) = at.and_then(|at| behind.get_mut(at..)) else { return false };
        if let Some(slot) = from.first_mut()
            && is_slot_of(slot, h1, h2)
        {
            *slot = new;
            return true;
        }
        let empty = from.iter().position(|slot| *slot == EMPTY);
        let moved = empty.and_then(|empty| from.get_mut(..=empty));
        let Some(moved) = moved.filter(|_| self.keys < self.keys_max) else { return false };
        moved.rotate_right(1);
        if let Some(slot) = moved.first_mut() {
            *slot = new;
        }
        self.keys += 1;
        true
    }

    /// The latest offset of `key`, if it is in the map.
    pub(crate) fn latest(&self, key: &[u8]) -> Option<Offset> {
        let Hash128 { h1, h2 } = self.hasher.hash(key);
        let behind = self.slots.get(self.home(h1)..)?;
        let slot = behind.iter().find(|slot| is_at_or_after(slot, h1, h2))?;
        let [.., end] = *slot;
        is_slot_of(slot, h1, h2).then(|| Offset(end.wrapping_sub(1).cast_signed()))
    }

    fn home(&self, hash: u64) -> usize {
        // Below `homes`.
        ((u128::from(hash) * self.homes as u128) >> 64) as usize
    }
}

fn is_slot_of(slot: &Slot, h1: u64, h2: u64) -> bool {
    let [first, second, end] = *slot;
    end > 0 && (first, second) == (h1, h2)
}

/// Whether a search for the hash ends at this slot.
fn is_at_or_after(slot: &Slot, h1: u64, h2: u64) -> bool {
    let [first, second, end] = *slot;
    end == 0 || (first, second) >= (h1, h2)
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use super::*;

    #[test]
    fn map_equals_a_hash_map_until_it_is_full() {
        for (seed, load_factor) in [(1, 0.9), (2, 0.5), (3, 0.95)] {
            let mut map = KeyMap::new(5_000, load_factor, &[seed; 16]);
            let mut model: HashMap<u64, Offset> = HashMap::new();
            let rng = chronik_env::Rng::from_seed(u64::from(seed));
            for offset in 0.. {
                let key = rng.below(20_000);
                let fits = map.insert(&key.to_be_bytes(), Offset(offset));
                assert_eq!(fits, model.len() < 5_000 || model.contains_key(&key), "key {key}");
                if !fits {
                    break;
                }
                model.insert(key, Offset(offset));
            }
            assert_eq!(model.len(), 5_000);
            for key in 0..20_000_u64 {
                assert_eq!(map.latest(&key.to_be_bytes()), model.get(&key).copied());
            }
        }
    }

    #[test]
    fn hash_depends_on_the_secret() {
        let slots = |secret| {
            let mut map = KeyMap::new(10, 0.9, &[secret; 16]);
            assert!(map.insert(b"key", Offset(0)));
            map.slots
        };
        assert_ne!(slots(1), slots(2));
    }
}
