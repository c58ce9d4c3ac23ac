//! The budget in a model of a node and its disk, compared with the same node without the budget.

mod disk;
mod node;

use std::time::Duration;

use chronik_env::{Rng, test_rounds};
use chronik_types::Monotonic;

use self::disk::{Disk, Jitter};
use self::node::{Arrivals, LIGHT_BYTES, Load, Node, Outcome};
use super::pace::BulkPace;

const CLOUD: Disk = Disk {
    mb_per_s: 25,
    limits_operations: false,
    portion_ms: 100,
    credit_ms: 0,
    sync_ms: 2,
    jitter: Jitter::None,
};
const IMPORT: Load = Load {
    arrivals: Arrivals::Import { window_bytes: 32 << 20 },
    record_bytes: 256 << 10,
    is_direct: true,
    light_gap_ms: 10,
};
const NO_BULK: Load = Load { arrivals: Arrivals::None, ..IMPORT };
const SLOW_PHASES: Jitter = Jitter::SlowPhases { sync_ms: 25, length_ms: 600, period_ms: 3_000 };

fn pick<T: Copy>(rng: &Rng, choices: &[T]) -> T {
    choices[rng.below(choices.len() as u64) as usize]
}

fn seeded_disk(rng: &Rng) -> Disk {
    let period_ms = 1_000 + rng.below(6_000);
    let length_ms = period_ms * (5 + rng.below(30)) / 100;
    let sync_ms = pick(rng, &[15, 25, 50, 100]);
    let jitters = [
        Jitter::None,
        Jitter::SlowPhases { sync_ms, length_ms, period_ms },
        Jitter::SlowSyncs { sync_ms, percent: pick(rng, &[1, 5, 20]) },
        Jitter::Neighbor { percent: pick(rng, &[50, 80, 100]), length_ms, period_ms },
    ];
    Disk {
        mb_per_s: pick(rng, &[25, 60, 125, 250]),
        limits_operations: rng.chance(0.25),
        portion_ms: pick(rng, &[1, 20, 100]),
        credit_ms: pick(rng, &[0, 0, 1_000, 10_000]),
        sync_ms: pick(rng, &[1, 2, 5]),
        jitter: pick(rng, &jitters),
    }
}

/// A load with this share of what the disk can write beside the light writes.
fn seeded_load(rng: &Rng, disk: Disk, percent: u64) -> Load {
    let sizes = [200_000, 1_000_000, 16_000];
    // A write for each small record would use up the operations, whatever the bytes are.
    let record_bytes = pick(rng, &sizes[..if disk.limits_operations { 2 } else { 3 }]);
    let light_gap_ms = pick(rng, &[10, 100, 500]);
    let light_percent = 100 * LIGHT_BYTES / light_gap_ms / disk.limit(LIGHT_BYTES).max(1);
    let left_percent = 100_u64.saturating_sub(light_percent);
    let rate = disk.limit(record_bytes) * left_percent / 100 * percent / 100;

    let arrivals = [
        Arrivals::Steady { rate },
        Arrivals::Random { rate },
        Arrivals::Bursts { rate, period_ms: pick(rng, &[100, 300, 1_000, 4_000]) },
    ];
    Load {
        arrivals: pick(rng, &arrivals),
        record_bytes,
        is_direct: record_bytes >= 200_000 && rng.chance(0.4),
        light_gap_ms,
    }
}

/// The outcomes of the same load with the budget and without it.
#[derive(Debug)]
struct Comparison {
    with: Outcome,
    without: Outcome,
}

impl Comparison {
    fn run(disk: Disk, load: Load, seed: u64) -> Self {
        let outcome = |is_enabled| {
            let mut node = Node::new(disk, seed);
            node.budget.set_enabled(is_enabled);
            node.run(Load { arrivals: Arrivals::None, ..load }, 2);
            node.run(load, 30)
        };
        Self { with: outcome(true), without: outcome(false) }
    }

    fn spares_heavy_topic(&self) -> bool {
        self.with.heavy_p99_ms <= 2 * self.without.heavy_p99_ms + 50
    }
}

#[test]
fn slow_phases_of_syncs_do_not_hold_back_a_steady_producer() {
    for (mb_per_s, portion_ms) in [(25, 1), (25, 100), (125, 20)] {
        for (percent, record_bytes) in [(10, 200_000), (32, 200_000), (50, 16_000), (75, 200_000)] {
            let disk = Disk { mb_per_s, portion_ms, sync_ms: 1, jitter: SLOW_PHASES, ..CLOUD };
            let arrivals = Arrivals::Steady { rate: mb_per_s * 10 * percent };
            let load = Load { arrivals, record_bytes, is_direct: false, light_gap_ms: 100 };

            let comparison = Comparison::run(disk, load, 1);
            assert!(comparison.spares_heavy_topic(), "{disk:?} {load:?} {comparison:?}");
        }
    }
}

/// The exceptions are mostly large bursts, and syncs of 50 ms or more. Until the disk has shown its throughput, such a
/// load looks like the start of an import, and gets small pieces.
#[test]
fn below_the_limit_a_heavy_topic_rarely_waits_much_longer() {
    let seeds = test_rounds(800);
    let mut exceptions = Vec::new();
    for seed in 0..seeds {
        let rng = Rng::from_seed(seed);
        let disk = seeded_disk(&rng);
        let percent = 10 + rng.below(70);
        let load = seeded_load(&rng, disk, percent);

        let comparison = Comparison::run(disk, load, seed);
        let case = format!("seed {seed}: {percent} % {disk:?} {load:?} {comparison:?}");
        assert!(comparison.with.share_of_disk >= 0.8 * comparison.without.share_of_disk, "{case}");
        exceptions.extend((!comparison.spares_heavy_topic()).then_some(case));
    }
    assert!(exceptions.len() as u64 <= seeds / 16, "{exceptions:#?}");
}

#[test]
fn near_the_limit_a_heavy_topic_keeps_over_half_of_its_throughput() {
    for seed in 0..20 {
        let rng = Rng::from_seed(seed);
        let disk = seeded_disk(&rng);
        let percent = 80 + rng.below(21);
        let load = seeded_load(&rng, disk, percent);

        let Comparison { with, without } = Comparison::run(disk, load, seed);
        assert!(
            with.share_of_disk >= 0.6 * without.share_of_disk,
            "seed {seed}: {with:?} {without:?}"
        );
    }
}

#[test]
fn beside_an_import_light_writes_stay_fast_and_the_import_keeps_most_of_its_throughput() {
    let disks = [
        CLOUD,
        Disk { portion_ms: 1, ..CLOUD },
        Disk { mb_per_s: 125, portion_ms: 20, ..CLOUD },
        Disk { mb_per_s: 1_000, ..CLOUD },
        Disk { mb_per_s: 500, limits_operations: true, ..CLOUD },
        Disk { credit_ms: 10_000, ..CLOUD },
        Disk { jitter: SLOW_PHASES, ..CLOUD },
    ];
    let loads = [IMPORT, Load { is_direct: false, ..IMPORT }, Load { light_gap_ms: 100, ..IMPORT }];
    for disk in disks {
        for load in loads {
            let Comparison { with, without } = Comparison::run(disk, load, 1);
            let case = format!("{disk:?} {load:?} {with:?} {without:?}");
            assert!(with.light_p50_ms <= 10 && with.light_p99_ms <= 150, "{case}");
            assert!(with.share_of_disk > 0.75 * without.share_of_disk, "{case}");
        }
    }
}

#[test]
fn an_import_with_a_small_window_is_paced_too() {
    let arrivals = Arrivals::Import { window_bytes: 480_000 };
    let load = Load { arrivals, record_bytes: 16_000, is_direct: false, ..IMPORT };
    let Comparison { with, without } = Comparison::run(CLOUD, load, 1);
    assert!(with.light_p50_ms <= 5 && without.light_p50_ms > 20, "{with:?} {without:?}");
    assert!(with.share_of_disk > 0.9, "{with:?}");
}

#[test]
fn the_pace_follows_a_disk_that_loses_or_gains_throughput() {
    let mut node = Node::new(CLOUD, 1);
    node.run(NO_BULK, 2);
    for mb_per_s in [125, 25, 250] {
        node.queue.disk.mb_per_s = mb_per_s;
        node.run(IMPORT, 10);
        let outcome = node.run(IMPORT, 20);
        assert!(
            outcome.share_of_disk > 0.8 && outcome.light_p50_ms <= 10,
            "{mb_per_s} {outcome:?}"
        );
    }
}

#[test]
fn slow_syncs_cost_an_import_no_throughput() {
    for sync_ms in [15, 40, 100] {
        let mut node = Node::new(Disk { mb_per_s: 125, ..CLOUD }, 1);
        let load = Load { arrivals: Arrivals::Import { window_bytes: 256 << 20 }, ..IMPORT };
        node.run(load, 10);
        node.queue.disk.sync_ms = sync_ms;
        node.run(load, 20);
        let outcome = node.run(load, 30);
        assert!(outcome.share_of_disk > 0.75, "{sync_ms} {outcome:?}");
    }
}

#[test]
fn after_an_import_the_pace_ends_and_pieces_become_small_again() {
    for seed in 0..20 {
        let mut node = Node::new(seeded_disk(&Rng::from_seed(seed)), seed);
        node.run(Load { arrivals: Arrivals::Import { window_bytes: 8 << 20 }, ..IMPORT }, 10);

        node.queue.disk = Disk { mb_per_s: 250, ..CLOUD };
        node.run(Load { arrivals: Arrivals::Steady { rate: 1_000 }, ..IMPORT }, 15);
        assert!(!node.budget.is_paced(), "seed {seed}");
        assert_eq!(node.budget.piece_bytes(), 256 << 10, "seed {seed}");
    }
}

#[test]
fn the_pace_ends_without_light_writes_and_when_it_is_turned_off() {
    let mut node = Node::new(CLOUD, 1);
    node.run(NO_BULK, 2);
    node.run(IMPORT, 2);
    assert!(node.budget.is_paced());

    node.budget.set_enabled(false);
    assert!(!node.budget.is_paced() && !node.budget.is_shared());

    node.budget.set_enabled(true);
    node.run(Load { light_gap_ms: 60_000, ..IMPORT }, 3);
    assert!(!node.budget.is_paced() && !node.budget.is_shared());
}

#[test]
fn a_disk_with_slow_syncs_and_a_low_throughput_gets_a_short_queue() {
    let mut node = Node::new(Disk { mb_per_s: 5, sync_ms: 300, ..CLOUD }, 1);
    node.run(NO_BULK, 2);
    node.run(IMPORT, 30);

    let outcome = node.run(IMPORT, 120);
    assert!(outcome.share_of_disk > 0.7 && outcome.light_p99_ms < 2_500, "{outcome:?}");
    assert!(node.budget.is_shared(), "light writes are only waiting");
}

#[test]
fn an_excluded_disk_has_large_pieces_and_no_pace_but_does_not_stall() {
    let mut node = Node::new(CLOUD, 1);
    node.run(NO_BULK, 2);
    node.run(IMPORT, 10);
    assert!(node.budget.is_paced());

    node.budget.set_excluded(true);
    assert!(!node.budget.is_paced());
    assert_eq!(node.budget.piece_bytes(), 2 << 20);

    node.queue.disk = Disk { mb_per_s: 5, sync_ms: 300, ..CLOUD };
    let outcome = node.run(IMPORT, 120);
    assert!(outcome.share_of_disk > 0.7 && outcome.light_p99_ms < 2_500, "{outcome:?}");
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
