//! Faults of the share groups that read from this node.

use std::collections::BTreeSet;
use std::time::Duration;

use super::kinds::{DEAD_LETTERS_FAILING, SHARE_SESSIONS_FULL};
use super::{Problem, by_count};
use crate::Broker;

/// A refused member tries again more often.
const REFUSAL_AGE_MAX: Duration = Duration::from_secs(60);
/// Limit of the characters of a group ID in a sentence.
const NAME_CHARS_MAX: usize = 100;

pub(super) fn of(broker: &Broker) -> impl Iterator<Item = Problem> + use<> {
    [dead_letters(broker), sessions(broker)].into_iter().flatten()
}

/// One problem for all groups, so that the size of a report has a limit.
fn dead_letters(broker: &Broker) -> Option<Problem> {
    let mut failing = broker.share_leader.reports(None);
    failing.retain(|report| report.dead_letter_error.is_some());
    let (first, node) = (failing.first()?, broker.options.node_id);
    // Clients choose the name, and terminals show the sentence.
    let group: String = first.group.escape_debug().take(NAME_CHARS_MAX).collect();
    let others = match failing.iter().map(|report| &report.group).collect::<BTreeSet<_>>().len() - 1
    {
        0 => String::new(),
        count => {
            format!(" The same applies to {count} other {}.", by_count(count, "group", "groups"))
        }
    };
    let reason = first.dead_letter_error.as_deref()?.trim_end_matches('.');
    let reason = reason.replace(char::is_control, " ");
    let text =
        format!("Node {node} cannot write the dead letters of group {group}: {reason}.{others}");
    let image = broker.committed.borrow().image.clone();
    let topics = failing.iter().filter_map(|report| Some(&*image.topic(report.tp.topic_id)?.name));
    Some(Problem::new(&DEAD_LETTERS_FAILING, text).subject(node).topics(topics))
}

fn sessions(broker: &Broker) -> Option<Problem> {
    let (node, sessions) = (broker.options.node_id, broker.share_leader.session_report());
    let age = broker.env.clock.monotonic().since(sessions.last_refusal?);
    let (limit, noun) = (sessions.limit, by_count(sessions.limit, "session", "sessions"));
    let text =
        format!("Node {node} refuses members of share groups at its limit of {limit} {noun}.");
    (age < REFUSAL_AGE_MAX).then(|| Problem::new(&SHARE_SESSIONS_FULL, text).subject(node))
}
