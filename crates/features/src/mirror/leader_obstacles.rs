//! Obstacles to a promotion that only the leader of a local partition knows.

use std::collections::BTreeSet;
use std::sync::Arc;

use chronik_mirror::{Cause, CauseKind};

use super::led_copy::LedCopy;
use crate::mirror::Mirrors;
use crate::tier;

/// The copies that are not compared with the source, and those that are known to lack records. Equal end offsets and
/// equal last batches show neither.
pub(super) fn of(mirrors: &Mirrors, copies: &[Arc<LedCopy>]) -> Vec<Cause> {
    let damaged: BTreeSet<_> = mirrors.repairs.damaged().into_iter().map(|log| log.tp).collect();

    let mut obstacles = Vec::new();
    for copy in copies.iter().filter(|copy| !copy.partition.has_ended()) {
        let local = copy.local();
        let obstacle = if damaged.contains(&copy.tp()) {
            let text = "The copy has damaged records that no replica has repaired yet.";
            Some(CauseKind::DifferentRecords.because(text))
        } else if tier::repair::lacks_records(&mirrors.tier, &copy.partition) {
            let text =
                "The copy lacks records, because an object of its tier is missing or damaged.";
            Some(CauseKind::DifferentRecords.because(text))
        } else {
            copy.state.lock().uncompared(&local)
        };

        let topic = &copy.partition.topic;
        obstacles.extend(obstacle.map(|cause| cause.of_partition(topic, copy.tp().partition)));
    }
    obstacles
}
