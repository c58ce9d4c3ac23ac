//! A model of the writers of a node, which use the real budget: the journal, and writers of segments.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use chronik_env::{ManualClock, Rng};

use super::disk::{Disk, DiskQueue};
use crate::bulk::{BulkBudget, BulkWriter};
use crate::file_header::GROUPS_IN_FLIGHT_MAX;

pub const LIGHT_BYTES: u64 = 4 << 10;
const GROUP_BYTES_MAX: u64 = 4 << 20;
const SEGMENT_WRITERS: usize = 3;

/// What the clients write.
#[derive(Clone, Copy, Debug)]
pub struct Load {
    pub arrivals: Arrivals,
    pub record_bytes: u64,
    /// Whether the heavy records go to segments instead of the journal.
    pub is_direct: bool,
    /// The mean time between two light writes.
    pub light_gap_ms: u64,
}

/// The times of the heavy records. `rate` has the mean bytes per millisecond.
#[derive(Clone, Copy, Debug)]
pub enum Arrivals {
    None,
    Steady {
        rate: u64,
    },
    Random {
        rate: u64,
    },
    /// All records of a period arrive at its start.
    Bursts {
        rate: u64,
        period_ms: u64,
    },
    /// A producer at full speed, with this many bytes that are not acknowledged.
    Import {
        window_bytes: u64,
    },
}

/// The result of [`Node::run`].
#[derive(Clone, Copy, Debug)]
pub struct Outcome {
    /// Records that still wait at the end count with their time so far.
    pub heavy_p99_ms: u64,
    pub light_p50_ms: u64,
    pub light_p99_ms: u64,
    /// The heavy bytes, as a share of the throughput of the disk.
    pub share_of_disk: f64,
}

/// A write that is not reported yet, with the arrival times of the records that it completes.
struct Write {
    number: usize,
    began_ms: u64,
    bulk_bytes: u64,
    heavy: Vec<u64>,
    light: Vec<u64>,
}

struct SegmentWriter {
    /// Exists while there are records to write.
    bulk: Option<BulkWriter>,
    /// The arrival times of its records. The first `batch` of them are being written.
    records: VecDeque<u64>,
    batch: usize,
    unwritten_bytes: u64,
    unsynced_bytes: u64,
    last_write: usize,
    is_syncing: bool,
}

/// A node with one disk.
pub struct Node {
    pub budget: Arc<BulkBudget>,
    pub queue: DiskQueue,
    clock: Arc<ManualClock>,
    rng: Rng,
    now_ms: u64,

    /// The bytes of heavy records that have arrived in part.
    due_bytes: u64,
    sent_records: usize,
    unacknowledged_bytes: u64,
    next_light_ms: u64,

    journal: BulkWriter,
    heavy: VecDeque<u64>,
    light: Vec<u64>,
    groups: VecDeque<Write>,
    group_time: Duration,
    segments: Vec<SegmentWriter>,

    heavy_times: Vec<u64>,
    light_times: Vec<u64>,
}

impl Node {
    pub fn new(disk: Disk, seed: u64) -> Self {
        let rng = Rng::from_seed(seed);
        let clock = Arc::new(ManualClock::default());
        let budget = BulkBudget::new(Arc::clone(&clock) as _);
        // A node writes its first groups before any bulk bytes.
        budget.on_group(Duration::from_millis(disk.sync_ms), false);

        let segment_writer = |_| SegmentWriter {
            bulk: None,
            records: VecDeque::new(),
            batch: 0,
            unwritten_bytes: 0,
            unsynced_bytes: 0,
            last_write: 0,
            is_syncing: false,
        };
        Self {
            journal: budget.writer(),
            budget,
            queue: DiskQueue::new(disk, rng.fork("disk")),
            clock,
            rng: rng.fork("load"),
            now_ms: 0,
            due_bytes: 0,
            sent_records: 0,
            unacknowledged_bytes: 0,
            next_light_ms: 0,
            heavy: VecDeque::new(),
            light: Vec::new(),
            groups: VecDeque::new(),
            group_time: Duration::ZERO,
            segments: (0..SEGMENT_WRITERS).map(segment_writer).collect(),
            heavy_times: Vec::new(),
            light_times: Vec::new(),
        }
    }

    pub fn run(&mut self, load: Load, seconds: u64) -> Outcome {
        for _ in 0..seconds * 1_000 {
            self.receive(load);
            self.begin_group(load);
            for index in 0..SEGMENT_WRITERS {
                self.write_segment(index, load);
            }
            self.queue.step(self.now_ms);

            self.now_ms += 1;
            self.clock.advance(Duration::from_millis(1));
            self.complete_groups(load);
        }

        let mut heavy = std::mem::take(&mut self.heavy_times);
        let mut light = std::mem::take(&mut self.light_times);
        let bytes = heavy.len() as u64 * load.record_bytes;
        let waiting = self.segments.iter().flat_map(|writer| &writer.records).chain(&self.heavy);
        heavy.extend(waiting.map(|arrived_ms| self.now_ms - arrived_ms));
        Outcome {
            heavy_p99_ms: percentile(&mut heavy, 99),
            light_p50_ms: percentile(&mut light, 50),
            light_p99_ms: percentile(&mut light, 99),
            share_of_disk: bytes as f64 / (self.queue.disk.mb_per_s * seconds * 1_000_000) as f64,
        }
    }

    fn receive(&mut self, load: Load) {
        if self.now_ms >= self.next_light_ms {
            self.light.push(self.now_ms);
            self.next_light_ms = self.now_ms + load.light_gap_ms * (50 + self.rng.below(101)) / 100;
        }

        self.due_bytes += match load.arrivals {
            Arrivals::Steady { rate } => rate,
            Arrivals::Random { rate } if self.rng.below(20) == 0 => 20 * rate,
            Arrivals::Bursts { rate, period_ms } if self.now_ms.is_multiple_of(period_ms) => {
                rate * period_ms
            }
            Arrivals::Import { window_bytes } => {
                window_bytes.saturating_sub(self.unacknowledged_bytes + self.due_bytes)
            }
            _ => 0,
        };
        while self.due_bytes >= load.record_bytes {
            self.due_bytes -= load.record_bytes;
            self.unacknowledged_bytes += load.record_bytes;
            self.sent_records += 1;
            match load.is_direct {
                true => &mut self.segments[self.sent_records % SEGMENT_WRITERS].records,
                false => &mut self.heavy,
            }
            .push_back(self.now_ms);
        }
    }

    /// The model of `pacing`.
    fn begin_group(&mut self, load: Load) {
        let distance_ms = self.group_time.as_millis() as u64 / GROUPS_IN_FLIGHT_MAX as u64;
        let is_early =
            self.groups.back().is_some_and(|last| self.now_ms < last.began_ms + distance_ms);
        if is_early {
            return;
        }
        let records = self.bulk_bytes_max(load).div_ceil(load.record_bytes) as usize;
        if self.groups.len() == GROUPS_IN_FLIGHT_MAX {
            return;
        }

        let heavy: Vec<_> = self.heavy.drain(..records.min(self.heavy.len())).collect();
        let light = std::mem::take(&mut self.light);
        let bulk_bytes = heavy.len() as u64 * load.record_bytes;
        if bulk_bytes > 0 {
            self.journal.wrote(bulk_bytes as usize);
            if self.heavy.is_empty() {
                self.journal.caught_up();
            }
        } else if light.is_empty() {
            return;
        }

        let number = self.queue.write(bulk_bytes.max(LIGHT_BYTES));
        self.groups.push_back(Write { number, began_ms: self.now_ms, bulk_bytes, heavy, light });
    }

    fn bulk_bytes_max(&mut self, load: Load) -> u64 {
        let unsynced: u64 = self.groups.iter().map(|group| group.bulk_bytes).sum();
        if self.heavy.is_empty() {
            if unsynced == 0 {
                self.journal.rest();
            }
            return 0;
        }

        let bytes = match self.journal.try_turn(load.record_bytes as usize) {
            Ok(Some(limit)) => {
                limit.bytes.min(limit.unsynced_bytes.saturating_sub(unsynced as usize))
            }
            Ok(None) => usize::MAX,
            Err(_) => 0,
        };
        GROUP_BYTES_MAX.min(bytes as u64)
    }

    fn complete_groups(&mut self, load: Load) {
        let is_synced = |group: &mut Write| self.queue.synced_ms(group.number) <= self.now_ms;
        while let Some(group) = self.groups.pop_front_if(is_synced) {
            let time = Duration::from_millis(self.queue.synced_ms(group.number) - group.began_ms);
            self.group_time = (self.group_time * 7 + time) / 8;
            self.budget.on_group(time, !group.light.is_empty());

            self.unacknowledged_bytes -= group.heavy.len() as u64 * load.record_bytes;
            self.heavy_times.extend(group.heavy.iter().map(|arrived_ms| self.now_ms - arrived_ms));
            self.light_times.extend(group.light.iter().map(|arrived_ms| self.now_ms - arrived_ms));
        }
    }

    /// The model of the direct writes of `chronik-log`: all waiting records of a log are written, and then acknowledged.
    fn write_segment(&mut self, index: usize, load: Load) {
        let writer = &mut self.segments[index];
        if writer.is_syncing {
            if self.queue.synced_ms(writer.last_write) > self.now_ms {
                return;
            }
            writer.is_syncing = false;
            writer.unsynced_bytes = 0;
        }

        if writer.unwritten_bytes == 0 {
            self.unacknowledged_bytes -= writer.batch as u64 * load.record_bytes;
            let written = writer.records.drain(..writer.batch);
            self.heavy_times.extend(written.map(|arrived_ms| self.now_ms - arrived_ms));

            writer.batch = writer.records.len();
            writer.unwritten_bytes = writer.batch as u64 * load.record_bytes;
            writer.bulk = None;
            writer.bulk = (writer.batch > 0).then(|| self.budget.writer());
        }

        let Some(bulk) = &mut writer.bulk else { return };
        while !writer.is_syncing
            && let Ok(limit) = bulk.try_turn(1)
        {
            let bytes =
                writer.unwritten_bytes.min(limit.map_or(u64::MAX, |limit| limit.bytes as u64));
            writer.last_write = self.queue.write(bytes);
            bulk.wrote(bytes as usize);

            writer.unwritten_bytes -= bytes;
            writer.unsynced_bytes += bytes;
            if writer.unwritten_bytes == 0 {
                bulk.caught_up();
            }
            writer.is_syncing = writer.unwritten_bytes == 0
                || limit.is_some_and(|limit| writer.unsynced_bytes >= limit.unsynced_bytes as u64);
        }
    }
}

fn percentile(times: &mut [u64], percent: usize) -> u64 {
    times.sort_unstable();
    times.get(times.len() * percent / 100).copied().unwrap_or(0)
}
