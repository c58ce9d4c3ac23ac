//! Faults of the share groups that read from this node.

use std::collections::BTreeSet;
use std::time::Duration;

use chronik_core::kinds;
use chronik_core::problem::{Problem, by_count};

use crate::queues::Queues;

kinds! {
    DEAD_LETTERS_FAILING: "dead_letters_failing", Notice,
        "Create the dead-letter topic, let it accept dead letters, or restore its replicas \
         (docs/queues.md#dead-letters). `chronik why group GROUP` checks it.";
    SHARE_SESSIONS_FULL: "share_sessions_full", Warn,
        "Stop members that are not needed, or increase group.share.max.share.sessions and restart the node.",
        "chronik group list --type share";
}

/// A refused member tries again more often.
const REFUSAL_AGE_MAX: Duration = Duration::from_secs(60);
/// Limit of the characters of a group ID in a sentence.
const NAME_CHARS_MAX: usize = 100;

pub(super) fn of(queues: &Queues) -> Vec<Problem> {
    [dead_letters(queues), sessions(queues)].into_iter().flatten().collect()
}

/// One problem for all groups, so that the size of a report has a limit.
fn dead_letters(queues: &Queues) -> Option<Problem> {
    let mut failing = queues.reports(None);
    failing.retain(|report| report.dead_letter_error.is_some());
    let first = failing.first()?;
    let node = queues.core.options.node_id;

    // Clients choose the name, and terminals show the sentence.
    let group: String = first.group.escape_debug().take(NAME_CHARS_MAX).collect();
    let groups: BTreeSet<_> = failing.iter().map(|report| &report.group).collect();
    let others = match groups.len() - 1 {
        0 => String::new(),
        count => {
            format!(" The same applies to {count} other {}.", by_count(count, "group", "groups"))
        }
    };
    let reason = first.dead_letter_error.as_deref()?.trim_end_matches('.');
    let reason = reason.replace(char::is_control, " ");
    let text =
        format!("Node {node} cannot write the dead letters of group {group}: {reason}.{others}");

    let image = queues.core.image();
    let topics = failing.iter().filter_map(|report| Some(&*image.topic(report.tp.topic_id)?.name));
    Some(Problem::new(&DEAD_LETTERS_FAILING, text).subject(node).topics(topics))
}

fn sessions(queues: &Queues) -> Option<Problem> {
    let node = queues.core.options.node_id;
    let sessions = queues.session_report();
    let age = queues.core.now().since(sessions.last_refusal?);
    if age >= REFUSAL_AGE_MAX {
        return None;
    }

    let limit = sessions.limit;
    let noun = by_count(limit, "session", "sessions");
    let text =
        format!("Node {node} refuses members of share groups at its limit of {limit} {noun}.");
    Some(Problem::new(&SHARE_SESSIONS_FULL, text).subject(node))
}
