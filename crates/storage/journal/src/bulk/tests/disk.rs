//! A model of a disk, in steps of a millisecond. It serves writes in their order.

use std::collections::VecDeque;

use chronik_env::Rng;

/// A cloud volume counts a larger write as several operations.
const OPERATION_BYTES: u64 = 256 << 10;

/// The limits and the faults of a disk.
#[derive(Clone, Copy, Debug)]
pub struct Disk {
    pub mb_per_s: u64,
    /// Whether the limit counts operations, so that a small write costs as much as a large one.
    pub limits_operations: bool,
    /// The throughput is granted in portions of this time, as by a cgroup.
    pub portion_ms: u64,
    /// Unused portions of up to this time are saved. They permit four times the throughput.
    pub credit_ms: u64,
    pub sync_ms: u64,
    pub jitter: Jitter,
}

/// Delays that no write has caused.
#[derive(Clone, Copy, Debug)]
pub enum Jitter {
    None,
    /// Syncs take `sync_ms` at the start of each period.
    SlowPhases {
        sync_ms: u64,
        length_ms: u64,
        period_ms: u64,
    },
    /// Some syncs take up to `sync_ms`.
    SlowSyncs {
        sync_ms: u64,
        percent: u64,
    },
    /// Another program takes a share of the throughput at the start of each period.
    Neighbor {
        percent: u64,
        length_ms: u64,
        period_ms: u64,
    },
}

impl Disk {
    /// The bytes per millisecond that remain on average for writes of `write_bytes`.
    pub fn limit(self, write_bytes: u64) -> u64 {
        let full = self.mb_per_s * 1_000 * write_bytes / self.cost(write_bytes);
        match self.jitter {
            Jitter::Neighbor { percent, length_ms, period_ms } => {
                full - full * percent * length_ms / period_ms / 100
            }
            _ => full,
        }
    }

    fn cost(self, bytes: u64) -> u64 {
        if self.limits_operations { bytes.next_multiple_of(OPERATION_BYTES) } else { bytes }
    }

    fn portion(self, now_ms: u64) -> u64 {
        let full = self.mb_per_s * 1_000 * self.portion_ms;
        match self.jitter {
            Jitter::Neighbor { percent, length_ms, period_ms }
                if now_ms % period_ms < length_ms =>
            {
                full * (100 - percent) / 100
            }
            _ => full,
        }
    }

    fn sync_ms(self, now_ms: u64, rng: &Rng) -> u64 {
        match self.jitter {
            Jitter::SlowPhases { sync_ms, length_ms, period_ms }
                if now_ms % period_ms < length_ms =>
            {
                sync_ms
            }
            Jitter::SlowSyncs { sync_ms, percent } if rng.below(100) < percent => {
                self.sync_ms + rng.below(sync_ms)
            }
            _ => self.sync_ms,
        }
    }
}

/// The writes that a disk has been given. Each one has a number, and ends with a sync.
pub struct DiskQueue {
    pub disk: Disk,
    rng: Rng,
    granted: u64,
    credit: u64,
    /// The number of each write that is not served yet, and the rest of its cost.
    waiting: VecDeque<(usize, u64)>,
    /// The end of the sync of each write so far; `u64::MAX` until it is served.
    end_ms: Vec<u64>,
}

impl DiskQueue {
    pub fn new(disk: Disk, rng: Rng) -> Self {
        let credit = disk.mb_per_s * 1_000 * disk.credit_ms;
        Self { disk, rng, granted: 0, credit, waiting: VecDeque::new(), end_ms: Vec::new() }
    }

    pub fn write(&mut self, bytes: u64) -> usize {
        let number = self.end_ms.len();
        self.end_ms.push(u64::MAX);
        self.waiting.push_back((number, self.disk.cost(bytes)));
        number
    }

    pub fn synced_ms(&self, number: usize) -> u64 {
        self.end_ms[number]
    }

    pub fn step(&mut self, now_ms: u64) {
        if now_ms.is_multiple_of(self.disk.portion_ms) {
            let portion = self.disk.portion(now_ms);
            let credit_max = self.disk.mb_per_s * 1_000 * self.disk.credit_ms;
            self.credit = credit_max.min(self.credit + self.granted);
            let extra = self.credit.min(3 * portion);
            self.credit -= extra;
            self.granted = portion + extra;
        }

        while let Some((number, cost)) = self.waiting.front_mut() {
            let served = self.granted.min(*cost);
            self.granted -= served;
            *cost -= served;
            if *cost > 0 {
                break;
            }
            self.end_ms[*number] = now_ms + self.disk.sync_ms(now_ms, &self.rng);
            self.waiting.pop_front();
        }
    }
}
