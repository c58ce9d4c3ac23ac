//! Obstacles to a promotion that only the leader of a local partition knows. Equal end offsets and equal last batches
//! do not show them.

use chronik_core::Core;
use chronik_core::feature::Integrity;
use chronik_mirror::{Cause, CauseKind};

use super::led_copy::LedCopy;

/// The obstacle of a copy that is known to lack records. The last check of a promotion also names a check that is still
/// running. Earlier ones do not, because a dry run would always find the checks that it has begun itself.
pub(super) fn of(core: &Core, copy: &LedCopy, is_last_check: bool) -> Option<Cause> {
    let partition = &copy.partition;
    let integrity = core.features.iter().map(|feature| feature.check_integrity(partition)).max();

    let obstacle = match integrity.unwrap_or(Integrity::Intact) {
        Integrity::DamagedSegment => CauseKind::DifferentRecords
            .because("The copy has damaged records that no replica has repaired yet."),
        Integrity::DamagedObject => CauseKind::DifferentRecords.because(
            "The copy lacks records, because an object in the object store is missing or damaged.",
        ),
        _ if !is_last_check => return None,
        Integrity::Unchecked => CauseKind::LocalPartition
            .because("The leader has not yet looked for missing objects in the object store."),
        Integrity::Intact => {
            let local = copy.local();
            copy.state.lock().uncompared(&local)?
        }
    };
    Some(obstacle.of_partition(&partition.topic, partition.tp.partition))
}
