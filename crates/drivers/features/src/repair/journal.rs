//! Checks of the journals. A running node has their content in memory, so it repairs one by writing that again.
//!
//! **Not here:** the replacement of the files (`chronik-journal`), damage that a start finds (`journal skip`).

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use chronik_core::event::Severity;
use chronik_core::node::timed_flush::flush_all_logs;
use chronik_core::problem::Problem;
use chronik_log::Volume;
use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::repair::Repairs;
use crate::repair::problems::DAMAGED_JOURNAL;
use crate::repair::scrubber::{ScrubMode, pace};

/// The wait for the journal after each flush, and the number of flushes after which a repair counts
/// as failed.
const STEP_DELAY: Duration = Duration::from_millis(250);
const STEPS_MAX: usize = 40;
/// The wait before a failed repair is repeated.
const RETRY_DELAY: Duration = Duration::from_secs(10);

/// The damage that has not been repaired yet, by the data directories of its volume.
#[derive(Default)]
pub(super) struct JournalRepairs {
    damaged: Mutex<BTreeMap<Vec<PathBuf>, JournalDamage>>,
    failed: Notify,
}

#[derive(Clone)]
struct JournalDamage {
    /// The sequence of the newest damaged file.
    sequence: u64,
    /// That file and its damage.
    place: String,
}

/// The result of a check of all journals.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct JournalCheck {
    pub checked_bytes: u64,
    /// The damage that was repaired, and that which remains.
    pub repaired: Vec<String>,
    pub remaining: Vec<String>,
}

/// Checks all journals, and repairs them.
pub(super) async fn scrub(repairs: &Repairs, mode: ScrubMode) -> JournalCheck {
    let mut check = JournalCheck::default();
    for volume in repairs.core.storage.volumes() {
        let damage =
            volume.unless_offline(find_damage(&volume, mode, &mut check.checked_bytes)).await;
        let Some(damage) = damage.flatten() else { continue };
        if repairs.journals.damaged.lock().insert(volume.dirs(), damage.clone()).is_none() {
            repairs.metrics.damages.inc();
            report(repairs, Severity::Warn, &format!("has damage in {}", damage.place));
        }

        if repair(repairs, &volume, damage.sequence).await {
            check.repaired.push(damage.place);
        } else {
            check.remaining.push(damage.place);
        }
    }
    repairs.metrics.scrubbed_bytes.inc_by(check.checked_bytes);
    check
}

/// Repeats the repairs that have failed.
pub(super) async fn run(repairs: &Repairs) {
    loop {
        repairs.journals.failed.notified().await;
        tokio::time::sleep(RETRY_DELAY).await;
        for volume in repairs.core.storage.volumes() {
            let damage = repairs.journals.damaged.lock().get(&volume.dirs()).cloned();
            if let Some(damage) = damage {
                repair(repairs, &volume, damage.sequence).await;
            }
        }
    }
}

pub(super) fn problem(repairs: &Repairs) -> Option<Problem> {
    let node = repairs.core.options.node_id;
    let place = repairs.journals.damaged.lock().values().next()?.place.clone();
    let text = format!(
        "A journal of node {node} has damage in {place}. Until its repair, the node would not \
         start again."
    );
    Some(Problem::of_node(&DAMAGED_JOURNAL, node, text))
}

/// Checks all files of a journal, and returns the damage of the last damaged one.
async fn find_damage(
    volume: &Volume,
    mode: ScrubMode,
    checked_bytes: &mut u64,
) -> Option<JournalDamage> {
    let mut damage = None;
    for sequence in volume.journal().recovered_files() {
        let journal = volume.journal().clone();
        let check = mode.run(move || journal.check_file(sequence)).await;
        *checked_bytes += check.checked_bytes;
        if let Some((file, what)) = check.damage {
            damage =
                Some(JournalDamage { sequence, place: format!("{} ({what})", file.display()) });
        }

        // Known damage ends the pauses, because the node would not start again before the repair.
        if let ScrubMode::Regular { rate } = mode
            && damage.is_none()
        {
            pace(check.checked_bytes, rate).await;
        }
    }
    damage
}

/// Flushes the logs of a volume from memory, until no recovery needs the journal files up to
/// `sequence`. Returns whether that has succeeded.
async fn repair(repairs: &Repairs, volume: &Volume, sequence: u64) -> bool {
    for _ in 0..STEPS_MAX {
        if volume.journal().replace_through(sequence) {
            if repairs.journals.damaged.lock().remove(&volume.dirs()).is_some() {
                report(repairs, Severity::Info, "is repaired from the records in memory");
            }
            return true;
        }

        // A flush logs its errors.
        let flushed = volume.unless_offline(flush_all_logs(&repairs.core, volume)).await;
        if flushed.is_none_or(|result| result.is_err()) {
            break;
        }
        tokio::time::sleep(STEP_DELAY).await;
    }

    repairs.journals.failed.notify_one();
    false
}

fn report(repairs: &Repairs, severity: Severity, what: &str) {
    let text = format!("A journal of node {} {what}.", repairs.core.options.node_id);
    tracing::warn!("{text}");
    repairs.core.add_node_event(severity, text);
}
