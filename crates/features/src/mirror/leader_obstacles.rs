//! Obstacles to a promotion that only the leader of a local partition knows. Equal end offsets and equal last batches
//! do not show them.

use std::collections::BTreeSet;
use std::sync::Arc;

use chronik_mirror::{Cause, CauseKind};

use super::led_copy::LedCopy;
use crate::mirror::Mirrors;
use crate::tier::repair::{StoredRecords, stored_records};

/// The copies that are known to lack records. The last check of a promotion also names those whose checks are still
/// running. Earlier ones do not, because a dry run would always find the checks that it has begun itself.
pub(super) fn of(mirrors: &Mirrors, copies: &[Arc<LedCopy>], is_last_check: bool) -> Vec<Cause> {
    let damaged: BTreeSet<_> = mirrors.repairs.damaged().into_iter().map(|log| log.tp).collect();

    let mut obstacles = Vec::new();
    for copy in copies.iter().filter(|copy| !copy.partition.has_ended()) {
        let local = copy.local();
        let obstacle = match stored_records(&mirrors.tier, &copy.partition) {
            _ if damaged.contains(&copy.tp()) => {
                let text = "The copy has damaged records that no replica has repaired yet.";
                Some(CauseKind::DifferentRecords.because(text))
            }
            StoredRecords::Damaged => {
                let text =
                    "The copy lacks records, because an object of its tier is missing or damaged.";
                Some(CauseKind::DifferentRecords.because(text))
            }
            _ if !is_last_check => None,
            StoredRecords::Unchecked => {
                let text = "The leader has not yet looked for missing objects in the object store.";
                Some(CauseKind::LocalPartition.because(text))
            }
            StoredRecords::Intact => copy.state.lock().uncompared(&local),
        };

        let topic = &copy.partition.topic;
        obstacles.extend(obstacle.map(|cause| cause.of_partition(topic, copy.tp().partition)));
    }
    obstacles
}
