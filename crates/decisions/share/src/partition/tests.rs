//! Scenarios of a share partition.

use std::sync::Arc;
use std::time::Duration;

use chronik_coordinator::share_state::{StoredDelivery, StoredRange};
use chronik_types::ErrorCode::{self, InvalidRecordState, InvalidRequest};

use super::*;
use crate::{Acknowledgement, Acknowledgements, AcquireLimits};

const GAP: i8 = 0;
const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;
const REJECT: i8 = 3;
const RENEW: i8 = 4;

pub(super) const CONFIG: ShareConfig = ShareConfig {
    lock_duration: Duration::from_secs(30),
    delivery_limit: 5,
    record_locks_max: 100,
    allows_renewal: true,
    retry_delay: Duration::ZERO,
    retry_delay_max: Duration::from_secs(60),
    has_dead_letters: false,
};

/// A share partition on an endless log of batches with ten records.
struct Queue {
    partition: SharePartition,
    config: ShareConfig,
    limits: AcquireLimits,
    now: Monotonic,
}

impl Queue {
    fn new(config: ShareConfig) -> Self {
        Self::with(config, &[])
    }

    fn with(config: ShareConfig, stored: &[StoredRange]) -> Self {
        let now = Monotonic::default();
        let limits = AcquireLimits { max_records: 0, is_exact: false, batch_size: 500 };
        Self {
            partition: SharePartition::load(
                Offset::ZERO,
                stored,
                now,
                chronik_types::Timestamp(0),
                &config,
            ),
            config,
            limits,
            now,
        }
    }

    /// The first offset, the last offset and the delivery count of each acquired range.
    fn fetch(&mut self, member: &str, max_records: i64) -> Vec<(i64, i64, i16)> {
        let limits = AcquireLimits { max_records, ..self.limits };
        let mut selection = self.partition.begin_selection(limits, &self.config);
        while let Some(next) = self.partition.next_selectable(&selection) {
            self.partition.select(&mut selection, next..Offset(next.0 / 10 * 10 + 10));
        }
        let acquired = self.partition.acquire(selection, &Arc::from(member), self.now);
        acquired
            .iter()
            .map(|r| (r.offsets.start.0, r.offsets.end.0 - 1, r.delivery_count))
            .collect()
    }

    fn acknowledge(
        &mut self,
        member: &str,
        batches: &[(i64, i64, &[i8])],
    ) -> Result<bool, ErrorCode> {
        let batches = batches.iter().map(|&(first, last, types)| Acknowledgement {
            first: Offset(first),
            last: Offset(last),
            types,
        });
        let batches = Acknowledgements::new(batches.collect(), true).ok_or(InvalidRequest)?;
        self.partition.acknowledge(member, &batches, self.now, &self.config).map_err(|e| e.code)
    }

    /// Acknowledges records and writes the change.
    fn finish(&mut self, member: &str, first: i64, last: i64, code: i8) {
        assert_eq!(self.acknowledge(member, &[(first, last, &[code])]), Ok(true));
        self.write(true);
    }

    fn write(&mut self, is_written: bool) -> Vec<StoredRange> {
        let change = self.partition.begin_write();
        self.partition.end_write(is_written);
        change.ranges
    }

    fn wait(&mut self, seconds: u64) {
        self.now = self.now.after(Duration::from_secs(seconds));
        self.partition.expire(self.now, &self.config);
    }

    fn summary(&self) -> Summary {
        self.partition.summary(&self.config)
    }
}

fn stored(first: i64, last: i64, state: StoredDelivery, delivery_count: i16) -> StoredRange {
    StoredRange { first: Offset(first), last: Offset(last), state, delivery_count, delay_end: None }
}

#[test]
fn the_number_of_records_is_rounded_up_to_a_batch_unless_it_is_exact() {
    let mut queue = Queue::new(CONFIG);
    assert_eq!(queue.fetch("a", 11), [(0, 19, 1)]);
    queue.limits.batch_size = 15;
    assert_eq!(queue.fetch("a", 30), [(20, 39, 1), (40, 49, 1)]);
    queue.limits.is_exact = true;
    assert_eq!(queue.fetch("a", 23), [(50, 72, 1)]);
    assert_eq!(queue.fetch("b", 3), [(73, 75, 1)]);
    assert_eq!(queue.fetch("b", 0), []);
    assert!(!queue.partition.has_unwritten(), "acquisitions are not written");
}

#[test]
fn a_full_window_delivers_only_its_available_records() {
    let mut queue = Queue::new(CONFIG);
    assert_eq!(queue.fetch("a", 500), [(0, 99, 1)]);
    queue.finish("a", 50, 99, ACCEPT);
    assert!(queue.summary().is_window_full && queue.fetch("b", 500).is_empty());
    queue.finish("a", 10, 14, RELEASE);
    assert_eq!(queue.fetch("b", 500), [(10, 14, 2)]);
    assert_eq!(queue.acknowledge("a", &[(0, 9, &[ACCEPT])]), Ok(true));
    assert_eq!(queue.fetch("b", 500), [(100, 109, 1)], "it opens before the write");
    assert_eq!(queue.summary().start, Offset(0));
    queue.write(true);
    assert_eq!(queue.summary().start, Offset(10));
}

#[test]
fn one_write_has_the_changes_of_all_members_and_their_start_offset() {
    let mut queue = Queue::new(CONFIG);
    queue.fetch("a", 10);
    queue.fetch("b", 20);
    let mixed: &[i8] = &[ACCEPT, GAP, REJECT, RELEASE, RELEASE];
    assert_eq!(queue.acknowledge("a", &[(0, 4, mixed), (5, 9, &[ACCEPT])]), Ok(true));
    assert_eq!(queue.acknowledge("b", &[(10, 19, &[ACCEPT])]), Ok(true));
    let change = queue.partition.begin_write();
    assert_eq!(change.start, Some(Offset(3)));
    let expected = [
        stored(3, 4, StoredDelivery::Available, 1),
        stored(5, 19, StoredDelivery::Acknowledged, 1),
    ];
    assert_eq!(change.ranges, expected);
    assert_eq!(queue.fetch("c", 1), [(30, 39, 1)], "released records wait for the write");
    queue.partition.end_write(true);
    assert_eq!(queue.fetch("c", 1), [(3, 4, 2)]);
    let expected = Counts { accepted: 16, rejected: 1, released: 2, ..Counts::default() };
    assert_eq!(queue.partition.take_counts(), expected);
}

#[test]
fn wrong_acknowledgements_get_the_errors_of_kafka_and_change_nothing() {
    let mut queue = Queue::new(CONFIG);
    assert_eq!(queue.acknowledge("a", &[(0, 0, &[ACCEPT])]), Err(InvalidRecordState));
    queue.fetch("a", 10);
    queue.fetch("b", 10);
    let accept: &[i8] = &[ACCEPT];
    for (batches, code) in [
        (&[(3, 2, accept)][..], InvalidRequest),
        (&[(4, 5, accept), (0, 1, accept)], InvalidRequest),
        (&[(0, 5, accept), (4, 9, accept)], InvalidRequest),
        (&[(0, 5, accept), (5, 9, accept)], InvalidRecordState),
        (&[(0, 0, &[])], InvalidRequest),
        (&[(0, 2, &[ACCEPT, ACCEPT])], InvalidRequest),
        (&[(0, 0, &[5])], InvalidRequest),
        (&[(0, 0, &[-1])], InvalidRequest),
        (&[(0, 20, accept)], InvalidRequest),
        (&[(0, i64::MAX, accept)], InvalidRequest),
        (&[(-1, i64::MAX, &[ACCEPT, ACCEPT])], InvalidRequest),
        (&[(i64::MAX, i64::MAX, accept)], InvalidRequest),
        (&[(i64::MIN, 5, accept)], InvalidRequest),
        (&[(0, 9, accept), (10, 10, accept)], InvalidRecordState),
    ] {
        assert_eq!(queue.acknowledge("a", batches), Err(code), "{batches:?}");
        assert!(!queue.partition.has_unwritten() && queue.summary().in_flight == 20);
    }
    let renewal = Acknowledgement { first: Offset(0), last: Offset(0), types: &[RENEW] };
    assert_eq!(Acknowledgements::new(vec![renewal], false), None);
    queue.finish("a", 0, 9, ACCEPT);
    assert_eq!(queue.acknowledge("c", &[(0, 9, accept)]), Ok(false), "below the start offset");
}

#[test]
fn a_renewal_restarts_the_lock_without_a_write() {
    let mut queue = Queue::new(CONFIG);
    queue.fetch("a", 10);
    queue.wait(20);
    assert_eq!(queue.acknowledge("a", &[(0, 4, &[RENEW])]), Ok(false));
    assert!(!queue.partition.has_unwritten());
    queue.wait(10);
    assert_eq!(queue.fetch("b", 1), [(5, 9, 2)], "before the expiration is written");
    assert_eq!(queue.write(true), [stored(5, 9, StoredDelivery::Available, 1)]);
    assert_eq!(queue.partition.next_deadline(), Some(Monotonic(Duration::from_secs(50))));
    queue.config.allows_renewal = false;
    assert_eq!(queue.acknowledge("a", &[(0, 4, &[RENEW])]), Err(InvalidRecordState));
}

#[test]
fn a_failed_write_restores_the_lock_with_its_deadline() {
    let mut queue = Queue::new(CONFIG);
    queue.fetch("a", 10);
    assert_eq!(queue.acknowledge("a", &[(0, 9, &[ACCEPT])]), Ok(true));
    assert_eq!(queue.acknowledge("a", &[(0, 9, &[ACCEPT])]), Err(InvalidRecordState));
    queue.write(false);
    assert_eq!(queue.acknowledge("a", &[(0, 9, &[ACCEPT])]), Ok(true));
    queue.wait(30);
    queue.write(false);
    queue.wait(0);
    assert_eq!(queue.fetch("b", 1), [(0, 9, 2)]);
}

#[test]
fn repeated_deliveries_get_smaller_until_a_record_is_alone() {
    let mut queue = Queue::new(ShareConfig { delivery_limit: 6, record_locks_max: 20, ..CONFIG });
    for (last, count) in [(19, 1), (19, 2), (19, 3), (9, 4), (4, 5), (0, 6)] {
        assert_eq!(queue.fetch("a", 500), [(0, last, count)]);
        queue.partition.release_member("a", queue.now, &queue.config);
    }
    assert_eq!(queue.fetch("a", 500), [(1, 1, 6)]);
    assert_eq!(queue.partition.take_counts().out_of_attempts, 1);
}

#[test]
fn one_record_that_ends_its_workers_is_the_only_dead_one_with_every_limit() {
    for delivery_limit in 2..=10 {
        let mut queue = Queue::new(ShareConfig { delivery_limit, ..CONFIG });
        while queue.summary().start < Offset(40) {
            let ranges = queue.fetch("a", 40);
            if ranges.iter().any(|(first, last, _)| (*first..=*last).contains(&17)) {
                queue.partition.release_member("a", queue.now, &queue.config);
                queue.write(true);
            } else {
                ranges.iter().for_each(|(first, last, _)| queue.finish("a", *first, *last, ACCEPT));
            }
        }
        assert_eq!(queue.partition.take_counts().out_of_attempts, 1, "limit {delivery_limit}");
    }
}

#[test]
fn the_retry_delay_doubles_up_to_its_limit_while_other_records_go_on() {
    let retry_delay = Duration::from_secs(2);
    let retry_delay_max = Duration::from_secs(7);
    let mut queue = Queue::new(ShareConfig { retry_delay, retry_delay_max, ..CONFIG });
    queue.limits.is_exact = true;
    queue.fetch("a", 1);
    for (delay, count) in [(2, 2), (4, 3), (7, 4), (7, 5)] {
        queue.finish("a", 0, 0, RELEASE);
        queue.wait(delay - 1);
        // More records than fit into the window.
        for _ in 0..3 {
            for (first, last, count) in queue.fetch("b", 50) {
                assert_eq!(count, 1, "only new records");
                queue.finish("b", first, last, ACCEPT);
            }
        }
        assert_eq!((queue.summary().delayed, queue.summary().retried), (1, 1));
        queue.wait(1);
        assert!(!queue.partition.can_unload(&queue.config), "a load would restart the delay");
        assert_eq!(queue.fetch("a", 1), [(0, 0, count)]);
    }
    assert_eq!(queue.partition.ranges.iter().count(), 3);
    queue.finish("a", 0, 0, RELEASE);
    assert!(queue.summary().start == Offset(601) && queue.partition.can_unload(&queue.config));
    let config = ShareConfig { retry_delay, retry_delay_max: Duration::ZERO, ..CONFIG };
    assert_eq!(config.delay_after(i16::MAX), retry_delay);
}

#[test]
fn a_dead_letter_follows_its_state_and_precedes_the_start_offset() {
    let mut queue = Queue::new(ShareConfig { has_dead_letters: true, delivery_limit: 1, ..CONFIG });
    queue.fetch("a", 10);
    assert_eq!(queue.acknowledge("a", &[(0, 4, &[REJECT])]), Ok(true));
    queue.wait(30);
    assert_eq!(queue.partition.dead_letters().count(), 0);
    queue.write(true);
    let letters: Vec<_> = queue.partition.dead_letters().map(|l| (l.offsets, l.cause)).collect();
    let rejected = Offset(0)..Offset(5);
    let expired = Offset(5)..Offset(10);
    let causes = [DeadLetterCause::Rejected, DeadLetterCause::OutOfAttempts];
    assert_eq!(letters, [(rejected, causes[0]), (expired, causes[1])]);
    queue.partition.archive(Offset(0)..Offset(7));
    queue.write(false);
    assert!(queue.summary().start == Offset(0) && queue.partition.has_unwritten());
    queue.write(true);
    assert_eq!((queue.summary().start, queue.summary().archiving), (Offset(7), 3));
}

#[test]
fn a_load_delivers_the_records_between_the_stored_ranges() {
    let ranges = [
        stored(0, 1, StoredDelivery::Archived, 1),
        stored(5, 6, StoredDelivery::Acknowledged, 1),
        stored(7, 7, StoredDelivery::Available, 2),
        stored(8, 8, StoredDelivery::Archiving, 1),
    ];
    let mut queue = Queue::with(CONFIG, &ranges);
    assert_eq!((queue.summary().start, queue.partition.dead_letters().count()), (Offset(2), 1));
    assert_eq!(queue.fetch("a", 1), [(2, 4, 1), (7, 7, 3), (9, 9, 1)]);
}

#[test]
fn any_number_of_deleted_offsets_is_skipped_at_once() {
    let mut queue = Queue::new(CONFIG);
    queue.fetch("a", 10);
    queue.finish("a", 0, 4, RELEASE);
    let limits = AcquireLimits { max_records: 1, ..queue.limits };
    let mut selection = queue.partition.begin_selection(limits, &queue.config);
    selection.skip(Offset(0)..Offset(1 << 60));
    assert_eq!(queue.partition.acquire(selection, &Arc::from("b"), queue.now), []);
    queue.write(true);
    assert_eq!(queue.summary().start, Offset(5), "the member keeps the records that it has");
    queue.finish("a", 5, 9, ACCEPT);
    assert_eq!(queue.summary().start, Offset(1 << 60));
}
