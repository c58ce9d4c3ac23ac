//! Seeded ordinary conditions: mixed disks with jitter and bursts, and changes of the controller.

use std::ops::RangeInclusive;

use proptest::prelude::Rng as _;
use proptest::test_runner::{RngAlgorithm, TestRng};

use super::*;

/// A broker confirms a slow disk after this many slow seconds in a row.
const SUSPICION_SECONDS: u32 = 5;
const SLOW_MILLIS: u64 = 50;

/// Three brokers with one partition. Broker 1 is the one that becomes slow.
struct Run {
    seed: u64,
    rng: TestRng,
    cluster: Cluster,
    partition: TopicPartition,
    term: u64,
    slow_seconds: [u32; 3],
    /// The times that a broker has left the in-sync set.
    exclusions: u32,
    /// The seconds in which acknowledgements have waited for a slow disk.
    delayed_seconds: u32,
}

impl Run {
    fn new(seed: u64, is_enabled: bool) -> Self {
        let mut cluster = Cluster::new_cluster_of(3);
        cluster.configure_broker("", EXCLUSION_KEY, &is_enabled.to_string());
        let partition = cluster.create_on(1, &[1, 2, 3]);
        Self {
            seed,
            rng: TestRng::from_seed(RngAlgorithm::ChaCha, &seed.to_le_bytes().repeat(4)),
            cluster,
            partition,
            term: 1,
            slow_seconds: [0; 3],
            exclusions: 0,
            delayed_seconds: 0,
        }
    }

    fn draw(&mut self, range: RangeInclusive<u64>) -> u64 {
        range.start() + self.rng.next_u64() % (range.end() - range.start() + 1)
    }

    fn change_controller(&mut self) {
        self.term += 1;
        let cluster = &mut self.cluster;
        cluster.controller.deactivate();
        cluster.controller.activate(cluster.now, self.term, cluster.committed.clone());
    }

    fn is_in_sync(&self, broker: i32) -> bool {
        self.cluster.partition(self.partition).isr.contains(&BrokerId(broker))
    }

    fn members(&self) -> usize {
        self.cluster.partition(self.partition).isr.len()
    }

    /// Passes time with these usual sync times, and a jitter of a fifth.
    fn pass(&mut self, seconds: u64, millis: [u64; 3]) {
        for _ in 0..seconds {
            let micros = millis.map(|usual| usual * self.draw(800..=1_200));
            self.second(micros);
        }
    }

    fn second(&mut self, micros: [u64; 3]) {
        self.cluster.now = self.cluster.now.after(Duration::from_secs(1));
        let members = self.members();
        for (broker, (micros, slow_seconds)) in (1..).zip(micros.iter().zip(&mut self.slow_seconds))
        {
            *slow_seconds = if *micros >= SLOW_MILLIS * 1_000 { *slow_seconds + 1 } else { 0 };
            let heartbeat = BrokerHeartbeat {
                sync_micros: Some(*micros),
                disk_slow: *slow_seconds >= SUSPICION_SECONDS,
                ..self.cluster.heartbeat(broker)
            };
            self.cluster.send(heartbeat).unwrap();
        }
        self.cluster.controller.on_deadline(self.cluster.now);
        self.cluster.commit();
        self.exclusions += u32::from(self.members() < members);

        for broker in 1..=3 {
            if !self.is_in_sync(broker) && speed(&self.cluster, broker) != DiskSpeed::Excluded {
                self.cluster.join(self.partition, broker);
            }
        }
        self.delayed_seconds += u32::from(self.is_in_sync(1) && self.slow_seconds[0] > 0);
    }

    /// Disks that are no reason for an exclusion. The first one is below the limit of time, or below the ratio.
    fn usual_millis(&mut self) -> [u64; 3] {
        if self.draw(0..=1) == 0 {
            [self.draw(1..=40), self.draw(1..=4), self.draw(1..=4)]
        } else {
            let other = self.draw(10..=15);
            [other * self.draw(4..=6), other, other]
        }
    }

    /// Passes ordinary time: now and then, one disk is ten times slower for up to three seconds.
    fn pass_with_bursts(&mut self, rounds: u32, usual: [u64; 3]) {
        for _ in 0..rounds {
            let calm = self.draw(3..=8);
            self.pass(calm, usual);

            // A disk that is slow already would be confirmed at once.
            let disk = self.draw(0..=2) as usize;
            let mut burst = usual;
            burst[disk] *= if usual[disk] <= 40 { 10 } else { 1 };
            let length = self.draw(1..=3);
            self.pass(length, burst);
        }
    }

    fn assert_normal(&self) {
        let speeds = [1, 2, 3].map(|broker| speed(&self.cluster, broker));
        assert_eq!((speeds, self.members()), ([DiskSpeed::Normal; 3], 3), "seed {}", self.seed);
    }
}

#[test]
fn each_state_ends_when_the_disks_are_as_before() {
    for seed in 0..60 {
        let mut run = Run::new(seed, true);
        let usual = run.usual_millis();
        run.pass_with_bursts(10, usual);
        run.assert_normal();
        assert_eq!(run.exclusions, 0, "seed {seed}");

        let slow = [run.draw(300..=1_000), usual[1], usual[2]];
        let length = run.draw(10..=40);
        run.pass(length, slow);
        assert!(!run.is_in_sync(1), "seed {seed}");

        // The next controller has never seen the earlier speed.
        let until_change = run.draw(0..=70);
        run.pass(until_change, usual);
        if seed % 2 == 0 {
            run.change_controller();
        }
        run.pass_with_bursts(20, usual);
        run.assert_normal();
        assert_eq!(run.exclusions, 1, "seed {seed}");
    }
}

#[test]
fn a_disk_that_stays_slow_stays_out_through_jitter_lucky_seconds_and_new_controllers() {
    for seed in 0..20 {
        let [with, without] = [true, false].map(|is_enabled| {
            let mut run = Run::new(seed, is_enabled);
            let others = run.draw(1..=8);
            let slow = [run.draw(130..=500), others, others];
            for round in 0..15 {
                let length = run.draw(10..=30);
                run.pass(length, slow);
                match round % 3 {
                    0 => run.pass(1, [others; 3]),
                    // A load makes the others slower.
                    1 => run.pass(length, [slow[0], slow[0] / 8, slow[0] / 8]),
                    _ => run.change_controller(),
                }
            }
            run
        });

        assert_eq!((with.exclusions, without.exclusions), (1, 0), "seed {seed}");
        assert!(with.delayed_seconds <= 10 && without.delayed_seconds > 150, "seed {seed}");
    }
}

#[test]
fn a_disk_at_a_limit_does_not_flap() {
    // Without a growing wait, a cycle takes about 20 s.
    const EXCLUSIONS_MAX: u32 = 8;
    for seed in 0..12 {
        let mut run = Run::new(seed, true);
        let at_limit = match seed % 2 {
            0 => [run.draw(46..=56), 1, 1],
            _ => [run.draw(70..=110), 10, 10],
        };
        for _ in 0..2 {
            run.exclusions = 0;
            run.pass(1_800, at_limit);
            assert!(run.exclusions <= EXCLUSIONS_MAX, "seed {seed}: {}", run.exclusions);
            run.change_controller();
        }
    }
}

#[test]
fn an_exclusion_that_removes_its_own_reason_repeats_ever_more_rarely() {
    let mut run = Run::new(1, true);
    for _ in 0..3_600 {
        // Without the slow disk, the producers send more, and the other disks take longer.
        let others = if run.is_in_sync(1) { 2 } else { 40 };
        run.pass(1, [100, others, others]);
    }
    assert!((2..=16).contains(&run.exclusions), "{}", run.exclusions);
}
