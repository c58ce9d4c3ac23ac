//! File content of the simulated disk: the cached and the durable view, sector by sector.

use std::collections::{BTreeMap, BTreeSet};

use crate::Rng;

pub const SECTOR: usize = 512;

/// Contents that a sector had since the last sync, without the current one.
type OldContents = Vec<Box<[u8]>>;

/// # Invariants
///
/// - A sector outside `dirty`, `falsely_clean` and `lost_but_readable` is equal in both views, up
///   to the shorter length.
/// - `direct` is a subset of `dirty`.
/// - `device` is the content after a power cut if no unsynced write survives.
#[derive(Default)]
pub struct FileContent {
    cached: Vec<u8>,
    device: Vec<u8>,
    dirty: BTreeMap<usize, OldContents>,
    /// Sectors that a failed sync marked clean without writing them.
    falsely_clean: BTreeSet<usize>,
    /// Dirty sectors whose last write was direct: the device holds them in a volatile cache.
    direct: BTreeSet<usize>,
    /// Sectors that a failed sync lost, but that the device still returns until a power cut.
    lost_but_readable: BTreeSet<usize>,
    /// Lengths that the file had since the last sync, without the current one.
    old_lens: Vec<usize>,
    /// The number of failed syncs.
    pub failed_syncs: u64,
}

impl FileContent {
    pub fn len(&self) -> usize {
        self.cached.len()
    }

    pub fn read(&self, buffer: &mut [u8], position: usize, direct: bool) -> usize {
        let from = position.min(self.cached.len());
        let len = buffer.len().min(self.cached.len() - from);
        buffer[..len].copy_from_slice(&self.cached[from..from + len]);
        if direct && len > 0 {
            let sectors = from / SECTOR..(from + len).div_ceil(SECTOR);
            for sector in self.falsely_clean.range(sectors) {
                let start = (sector * SECTOR).max(from);
                let end = ((sector + 1) * SECTOR).min(from + len);
                for at in start..end {
                    buffer[at - from] = self.device.get(at).copied().unwrap_or(0);
                }
            }
        }
        len
    }

    pub fn write(&mut self, bytes: &[u8], position: usize, direct: bool) {
        if bytes.is_empty() {
            return;
        }
        let end = position + bytes.len();
        if end > self.cached.len() {
            self.set_len(end);
        }
        for sector in position / SECTOR..end.div_ceil(SECTOR) {
            self.mark_dirty(sector);
            if direct {
                self.direct.insert(sector);
            }
        }
        self.cached[position..end].copy_from_slice(bytes);
    }

    /// Saves the old content of a sector before a write.
    fn mark_dirty(&mut self, sector: usize) {
        let start = (sector * SECTOR).min(self.cached.len());
        let end = ((sector + 1) * SECTOR).min(self.cached.len());
        let before = &self.cached[start..end];
        self.falsely_clean.remove(&sector);
        self.direct.remove(&sector);
        self.lost_but_readable.remove(&sector);
        match self.dirty.entry(sector) {
            std::collections::btree_map::Entry::Vacant(vacant) => {
                vacant.insert(Vec::new());
            }
            std::collections::btree_map::Entry::Occupied(mut occupied) => {
                occupied.get_mut().push(before.into());
            }
        }
    }

    pub fn set_len(&mut self, len: usize) {
        if len == self.cached.len() {
            return;
        }
        self.old_lens.push(self.cached.len());
        let old = self.cached.len();
        if len < old {
            // Truncated sectors read as zeros when the file grows again, so this is a write to
            // them.
            for sector in len / SECTOR..old.div_ceil(SECTOR) {
                self.mark_dirty(sector);
            }
        }
        self.cached.resize(len, 0);
    }

    pub fn sync(&mut self) {
        let Self { cached, device, dirty, .. } = self;
        device.resize(cached.len(), 0);
        for sector in dirty.keys() {
            let start = (sector * SECTOR).min(cached.len());
            let end = ((sector + 1) * SECTOR).min(cached.len());
            device[start..end].copy_from_slice(&cached[start..end]);
        }
        self.dirty.clear();
        self.direct.clear();
        self.old_lens.clear();
    }

    /// A failed sync: writes a random subset of the dirty sectors and marks all as clean. The
    /// device may still return directly written sectors that are lost after a power cut.
    pub fn fail_sync(&mut self, rng: &Rng) {
        self.failed_syncs += 1;
        let dirty = std::mem::take(&mut self.dirty);
        let direct = std::mem::take(&mut self.direct);
        self.device.resize(self.device.len().max(self.cached.len()), 0);
        for sector in dirty.into_keys() {
            if rng.chance(0.5) {
                let start = (sector * SECTOR).min(self.cached.len());
                let end = ((sector + 1) * SECTOR).min(self.cached.len());
                self.device[start..end].copy_from_slice(&self.cached[start..end]);
            } else if direct.contains(&sector) && rng.chance(0.5) {
                self.lost_but_readable.insert(sector);
            } else {
                self.falsely_clean.insert(sector);
            }
        }
        self.old_lens.clear();
        self.device.truncate(self.cached.len());
    }

    /// Drops the clean pages, which reveals the sectors that a failed sync lost.
    pub fn drop_cache(&mut self) {
        for sector in std::mem::take(&mut self.falsely_clean) {
            self.reload_sector(sector);
        }
    }

    fn reload_sector(&mut self, sector: usize) {
        let end = ((sector + 1) * SECTOR).min(self.cached.len());
        for at in (sector * SECTOR).min(end)..end {
            self.cached[at] = self.device.get(at).copied().unwrap_or(0);
        }
    }

    pub fn power_cut(&mut self, rng: &Rng) {
        let views_differ = [&self.falsely_clean, &self.lost_but_readable]
            .iter()
            .any(|sectors| !sectors.is_empty());
        if self.dirty.is_empty() && !views_differ && self.old_lens.is_empty() {
            return;
        }
        let mut lens = std::mem::take(&mut self.old_lens);
        lens.push(self.device.len());
        lens.push(self.cached.len());
        let len = lens[usize::try_from(rng.below(lens.len() as u64)).unwrap_or(0)];
        let mut device = std::mem::take(&mut self.device);
        device.resize(len.max(device.len()), 0);
        for (sector, mut older) in std::mem::take(&mut self.dirty) {
            let version = usize::try_from(rng.below(older.len() as u64 + 2)).unwrap_or(0);
            let start = sector * SECTOR;
            if version == 0 || start >= len {
                continue;
            }
            let cached_end = ((sector + 1) * SECTOR).min(self.cached.len());
            let written: Box<[u8]> = if version <= older.len() {
                older.swap_remove(version - 1)
            } else {
                self.cached[start.min(cached_end)..cached_end].into()
            };
            let end = (start + written.len()).min(device.len());
            device[start..end].copy_from_slice(&written[..end - start]);
        }
        device.truncate(len);
        self.falsely_clean.clear();
        self.direct.clear();
        self.lost_but_readable.clear();
        self.cached.clone_from(&device);
        self.device = device;
    }

    pub fn flip_bits(&mut self, position: u64, mask: u8) -> bool {
        let at = usize::try_from(position).unwrap_or(usize::MAX);
        let in_cache = self.cached.get_mut(at).map(|byte| *byte ^= mask).is_some();
        let on_device = self.device.get_mut(at).map(|byte| *byte ^= mask).is_some();
        in_cache || on_device
    }

    pub fn hash(&self, mut hash: u64) -> u64 {
        for bytes in [&self.cached, &self.device] {
            hash = (hash ^ bytes.len() as u64).wrapping_mul(0x0100_0000_01b3);
            for chunk in bytes.chunks(8) {
                let mut word = [0; 8];
                word[..chunk.len()].copy_from_slice(chunk);
                hash = (hash ^ u64::from_le_bytes(word)).wrapping_mul(0x0100_0000_01b3);
            }
        }
        hash
    }
}
