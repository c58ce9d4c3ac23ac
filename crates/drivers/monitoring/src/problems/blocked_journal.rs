//! A journal that cannot reuse its files, because a log cannot be opened or flushed.

use std::sync::atomic::Ordering;

use chronik_core::Core;
use chronik_core::problem::{Problem, by_count};
use chronik_log::{Log, Volume};

use super::kinds::JOURNAL_BLOCKED;

const REPAIR_REMEDY: &str = "Repair this replica, or give up its damaged records. When the journal is full, the node \
     rejects the records of all partitions in it (docs/disks.md#a-full-journal).";

/// The problem `journal_blocked` of this node.
pub fn problem(core: &Core) -> Option<Problem> {
    of_unopenable_logs(core).or_else(|| {
        let log = core.storage.volumes().iter().find_map(Volume::damaged_log_blocking_journal)?;
        Some(of_damaged_log(core, &log))
    })
}

/// Corrects the text and the remedy of a stall if the flushes of `volume` fail on a damaged log. Its node hands over
/// partitions as for a stalled disk, but a new disk would lose the records of all partitions without another replica.
pub fn explain_stall(core: &Core, volume: &Volume, stall: Problem) -> Problem {
    let Some(log) = volume.damaged_log_blocking_journal() else { return stall };
    if core.disk_watch.stalled_directory(volume, core.now()).is_some() {
        return stall;
    }

    let node = core.options.node_id;
    let Problem { remedy, command, .. } = of_damaged_log(core, &log);
    let text = format!("Node {node} cannot flush its damaged replica of {}.", name(&log));
    Problem { text, remedy, command, ..stall }
}

fn of_unopenable_logs(core: &Core) -> Option<Problem> {
    let node = core.options.node_id;
    let count = core.storage.logs_blocking_journal().len();
    if count == 0 || !core.has_unopenable_logs.load(Ordering::Relaxed) {
        return None;
    }

    let logs =
        by_count(count, "log that cannot be opened keeps", "logs that cannot be opened keep");
    let text = format!("{count} {logs} the journal of node {node} from shrinking.");
    Some(Problem::of_node(&JOURNAL_BLOCKED, node, text))
}

fn of_damaged_log(core: &Core, log: &Log) -> Problem {
    let node = core.options.node_id;
    let text = format!(
        "The damaged replica of {} keeps the journal of node {node} from shrinking.",
        name(log)
    );
    let command = format!("chronik partition repair {}:{}", log.topic(), log.partition().partition);
    let problem = Problem::of_node(&JOURNAL_BLOCKED, node, text);
    Problem { remedy: REPAIR_REMEDY.to_owned(), command: Some(command), ..problem }
}

fn name(log: &Log) -> String {
    format!("{}-{}", log.topic(), log.partition().partition)
}
