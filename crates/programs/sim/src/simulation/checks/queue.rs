//! Final check of the share group.

use crate::simulation::history::History;
use crate::simulation::plan::{GroupKind, Plan};
use crate::simulation::trace;

/// Checks all deliveries, and that each record below the start offset has reached its end.
pub fn records_are_completed(plan: &Plan, history: &History) {
    let group = history.group(GroupKind::Share);
    let sent = history.sent.borrow();
    let seen = history.seen.borrow();
    let committed = history.committed.borrow();
    let mut passed = Vec::new();
    for (tp, start) in &group.start_offsets {
        // Only the final reader has read nothing that compaction removes later.
        let has_aborted = !plan.groups.reads_committed && !history.is_compacted(*tp);
        let log = if has_aborted { seen.get(tp) } else { committed.get(tp) };
        let records = log.into_iter().flatten().filter(|(_, token)| sent.contains_key(token));
        passed.extend(records.map(|(offset, _)| (*tp, offset.0)).filter(|(_, at)| at < start));
    }
    trace::check(group.queue.check(plan.groups.queue, passed));
}
