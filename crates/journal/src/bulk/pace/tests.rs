//! The pace against models of disks, in steps of a millisecond.

use std::collections::VecDeque;

use super::*;

#[derive(Clone, Copy, Debug)]
struct Disk {
    mb_per_s: u64,
    /// The rate is granted in portions of this time. Unused parts expire.
    portion_ms: u64,
    sync_ms: u64,
}

const CLOUD: Disk = Disk { mb_per_s: 25, portion_ms: 100, sync_ms: 2 };

struct Write {
    /// `None` for a light write.
    writer: Option<usize>,
    began_ms: u64,
    left_bytes: u64,
}

#[derive(Clone, Copy)]
enum Writer {
    Free,
    Waiting { turn: Monotonic, bytes: usize },
    Writing,
}

/// Four bulk writers at full speed, and 100 light writes per second.
struct Model {
    pace: BulkPace,
    now_ms: u64,
    writers: [Writer; 4],
    queue: VecDeque<Write>,
    syncing: VecDeque<(u64, Write)>,
}

#[derive(Debug)]
struct Outcome {
    share_of_rate: f64,
    p50_ms: u64,
    p99_ms: u64,
}

impl Model {
    fn new() -> Self {
        // A node writes its first groups before any bulk bytes.
        let mut pace = BulkPace::default();
        pace.on_group(Monotonic::default(), Duration::from_millis(CLOUD.sync_ms));
        Self {
            pace,
            now_ms: 0,
            writers: [Writer::Free; 4],
            queue: VecDeque::new(),
            syncing: VecDeque::new(),
        }
    }

    fn now(&self) -> Monotonic {
        Monotonic(Duration::from_millis(self.now_ms))
    }

    fn run(&mut self, disk: Disk, seconds: u64) -> Outcome {
        let written_before = self.pace.written();
        let mut times = Vec::new();
        let mut granted = 0;
        for _ in 0..seconds * 1_000 {
            if self.now_ms.is_multiple_of(disk.portion_ms) {
                granted = disk.mb_per_s * 1_000 * disk.portion_ms;
            }
            self.begin_writes();
            while let Some(first) = self.queue.front_mut().filter(|_| granted > 0) {
                let bytes = first.left_bytes.min(granted);
                first.left_bytes -= bytes;
                granted -= bytes;
                let done = self.queue.pop_front_if(|first| first.left_bytes == 0);
                self.syncing.extend(done.map(|write| (self.now_ms + disk.sync_ms, write)));
            }
            self.end_writes(&mut times);
            self.now_ms += 1;
        }

        times.sort_unstable();
        let written = self.pace.written() - written_before;
        Outcome {
            share_of_rate: written as f64 / (disk.mb_per_s * seconds * 1_000_000) as f64,
            p50_ms: times[times.len() / 2],
            p99_ms: times[times.len() * 99 / 100],
        }
    }

    fn begin_writes(&mut self) {
        let now = self.now();
        let began_ms = self.now_ms;
        if began_ms % 10 == 5 {
            self.queue.push_back(Write { writer: None, began_ms, left_bytes: 4_096 });
        }
        for (number, writer) in self.writers.iter_mut().enumerate() {
            if let Writer::Free = writer {
                let bytes = self.pace.piece_bytes(now);
                *writer = Writer::Waiting { turn: self.pace.reserve(now, bytes), bytes };
            }
            if let Writer::Waiting { turn, bytes } = *writer
                && turn.max(self.pace.pause_end()) <= now
            {
                self.pace.on_bulk_write(now, bytes);
                self.queue.push_back(Write {
                    writer: Some(number),
                    began_ms,
                    left_bytes: bytes as u64,
                });
                *writer = Writer::Writing;
            }
        }
    }

    fn end_writes(&mut self, light_times: &mut Vec<u64>) {
        while let Some((_, write)) = self.syncing.pop_front_if(|(end, _)| *end <= self.now_ms) {
            if let Some(number) = write.writer {
                self.writers[number] = Writer::Free;
            } else {
                let millis = self.now_ms - write.began_ms;
                light_times.push(millis);
                self.pace.on_group(self.now(), Duration::from_millis(millis));
                self.pace.on_light_write(self.now(), Duration::from_millis(millis));
            }
        }
    }
}

#[test]
fn light_writes_stay_fast_and_bulk_writes_keep_most_of_the_rate() {
    for mb_per_s in [25, 125, 1_000] {
        for portion_ms in [1, 20, 100] {
            let disk = Disk { mb_per_s, portion_ms, ..CLOUD };
            let outcome = Model::new().run(disk, 30);
            let Outcome { share_of_rate, p50_ms, p99_ms } = outcome;
            assert!(share_of_rate > 0.8 && p50_ms <= 10 && p99_ms <= 100, "{disk:?} {outcome:?}");
        }
    }
}

#[test]
fn the_pace_follows_a_disk_that_loses_or_gains_rate() {
    let mut model = Model::new();
    for mb_per_s in [125, 25, 250] {
        let disk = Disk { mb_per_s, ..CLOUD };
        model.run(disk, 10);
        let outcome = model.run(disk, 20);
        assert!(outcome.share_of_rate > 0.8 && outcome.p50_ms <= 10, "{disk:?} {outcome:?}");
    }
}

#[test]
fn slow_syncs_cost_bulk_writes_no_rate() {
    for sync_ms in [15, 40, 100, 300] {
        let mut model = Model::new();
        let disk = Disk { mb_per_s: 125, ..CLOUD };
        model.run(disk, 10);
        model.run(Disk { sync_ms, ..disk }, 20);
        let outcome = model.run(Disk { sync_ms, ..disk }, 30);
        assert!(outcome.share_of_rate > 0.8, "{sync_ms} {outcome:?}");
    }
}

#[test]
fn nothing_is_paced_without_light_writes() {
    let mut model = Model::new();
    model.run(CLOUD, 2);
    assert!(model.pace.rate(model.now()).is_some());

    let later = model.now().after(SHARED_TIME);
    assert_eq!([0, 1].map(|_| model.pace.reserve(later, 1 << 30)), [later; 2]);
}

#[test]
fn pieces_follow_slow_syncs_before_the_first_light_write() {
    let mut pace = BulkPace::default();
    let mut now = Monotonic::default();
    pace.on_group(now, Duration::from_millis(20));
    for _ in 0..100 {
        now = now.after(Duration::from_millis(100));
        pace.on_bulk_write(now, 5_000_000);
        pace.on_group(now, Duration::from_millis(500));
    }
    assert_eq!(pace.piece_bytes(now).div_ceil(1_000), 4_000, "four syncs at 50 MB/s");
}

#[test]
fn a_light_write_every_few_seconds_limits_nothing() {
    let mut pace = BulkPace::default();
    for second in (0..60).step_by(5) {
        let now = Monotonic(Duration::from_secs(second));
        pace.on_bulk_write(now, 75_000_000);
        pace.on_light_write(now, Duration::from_millis(50));
        assert!(!pace.is_shared(now) && pace.rate(now).is_none());
    }
}

#[test]
fn a_disk_with_slow_syncs_and_a_low_rate_gets_a_short_queue() {
    let disk = Disk { mb_per_s: 5, sync_ms: 300, ..CLOUD };
    let mut model = Model::new();
    model.pace.fastest_group = Some(Duration::from_millis(disk.sync_ms));
    model.run(disk, 30);

    let outcome = model.run(disk, 120);
    assert!(outcome.share_of_rate > 0.7 && outcome.p99_ms < 2_500, "{outcome:?}");

    let after_queue = model.now().after(Duration::from_millis(2_500));
    assert!(model.pace.is_shared(after_queue), "light writes are only waiting");
}

#[test]
fn an_excluded_disk_has_large_pieces_and_no_pace_but_does_not_stall() {
    let mut model = Model::new();
    model.run(CLOUD, 10);
    assert!(model.pace.rate(model.now()).is_some());

    model.pace.is_excluded = true;
    assert_eq!(model.pace.rate(model.now()), None);
    assert_eq!(model.pace.piece_bytes(model.now()), 2 << 20);

    let outcome = model.run(Disk { mb_per_s: 5, sync_ms: 300, ..CLOUD }, 120);
    assert!(outcome.share_of_rate > 0.7 && outcome.p99_ms < 2_500, "{outcome:?}");
}
