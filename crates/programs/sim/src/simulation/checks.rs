//! Final checks over the history of all clients.

mod compaction;
pub mod mirror;
mod queue;
mod schemas;
mod transactions;

use std::collections::BTreeMap;

use chronik_types::{Acks, Offset, Uuid};

pub use self::schemas::check_schema_logs;
use super::history::{History, Outcome, Sent, Token};
use super::plan::Plan;
use super::trace;

/// Checks the whole history and reports violations to the trace.
pub fn check_history(plan: &Plan, history: &History) {
    acknowledged_records_exist(plan, history);
    read_records_still_exist(history);
    idempotent_producers_are_in_order(history);
    acknowledged_topic_changes_persist(plan, history);
    transactions::are_atomic(history);
    transactions::inputs_are_processed_once(history);
    compaction::last_record_of_each_key_exists(plan, history);
    queue::records_are_completed(plan, history);
}

/// Whether an acknowledgement guarantees that the record survives. With `acks=1`, only for a single replica.
fn is_guaranteed(plan: &Plan, acks: Acks) -> bool {
    match acks {
        Acks::None => false,
        Acks::Leader => plan.nodes == 1,
        Acks::All => true,
    }
}

fn acknowledged_records_exist(plan: &Plan, history: &History) {
    let seen = history.seen.borrow();
    let ends = history.ends.borrow();
    for (token, sent) in history.sent.borrow().iter() {
        let can_be_removed = history.deletion_requested(sent.tp) || sent.key.is_some();
        if can_be_removed || !is_guaranteed(plan, sent.acks) {
            continue;
        }
        match sent.outcome {
            Outcome::Acked(offset) => {
                let found = seen.get(&sent.tp).and_then(|seen| seen.get(&offset));
                if found != Some(token) {
                    report_lost(*token, sent, Some(offset), ends.get(&sent.tp).copied());
                }
            }
            Outcome::AckedDuplicate => {
                let found =
                    seen.get(&sent.tp).is_some_and(|seen| seen.values().any(|t| t == token));
                if !found {
                    report_lost(*token, sent, None, ends.get(&sent.tp).copied());
                }
            }
            Outcome::Unknown | Outcome::Rejected => {}
        }
    }
}

fn report_lost(token: Token, sent: &Sent, offset: Option<Offset>, end: Option<i64>) {
    trace::violation(format_args!(
        "record {token} is lost: acknowledged at {} {offset:?} with acks={:?}; the partition was \
         read up to {end:?}",
        sent.tp, sent.acks
    ));
}

fn read_records_still_exist(history: &History) {
    let ends = history.ends.borrow();
    for (tp, seen) in history.seen.borrow().iter() {
        if history.deletion_requested(*tp) {
            continue;
        }
        let end = ends.get(tp).copied().unwrap_or(0);
        // The final reader has read everything up to the end; conflicts were reported at that time.
        if let Some((last, token)) = seen.last_key_value()
            && last.0 >= end
        {
            trace::violation(format_args!(
                "record {token} was read at {tp} {last}, but the partition ends at {end}"
            ));
        }
        let count = seen.len() as i64;
        if !history.is_compacted(*tp)
            && seen.last_key_value().is_some_and(|(last, _)| last.0 + 1 != count)
        {
            trace::violation(format_args!("the offsets of {tp} have gaps"));
        }
    }
}

fn idempotent_producers_are_in_order(history: &History) {
    let sent = history.sent.borrow();
    for (tp, seen) in history.seen.borrow().iter() {
        // Epoch and sequence number of the last record, by producer ID.
        let mut last: BTreeMap<i64, (i16, i32)> = BTreeMap::new();
        for (offset, token) in seen {
            let Some(sequence) = sent.get(token).and_then(|sent| sent.sequence) else { continue };
            let (producer, epoch) = sequence.producer;
            let before = last.insert(producer, (epoch, sequence.number));
            if before.is_some_and(|(before, _)| before > epoch) {
                trace::violation(format_args!(
                    "at {tp} {offset} the fenced epoch {epoch} of producer {producer} has written"
                ));
            }
            let expected = before.filter(|(before, _)| *before == epoch).map_or(0, |(_, n)| n + 1);
            if sequence.number != expected && !history.is_compacted(*tp) {
                trace::violation(format_args!(
                    "at {tp} {offset} producer {producer} has sequence {} instead of {expected}",
                    sequence.number
                ));
            }
        }
    }
}

/// Whether a record of this topic was acknowledged or read. Such a topic must not be lost.
fn held_a_record(history: &History, id: Uuid) -> bool {
    let acked = |sent: &Sent| matches!(sent.outcome, Outcome::Acked(_) | Outcome::AckedDuplicate);
    history.sent.borrow().values().any(|sent| sent.tp.topic_id.0 == id && acked(sent))
        || history.seen.borrow().keys().any(|tp| tp.topic_id.0 == id)
}

fn acknowledged_topic_changes_persist(plan: &Plan, history: &History) {
    let Some(found) = history.final_topics.borrow().clone() else { return };
    for (id, topic) in history.topics.borrow().iter() {
        let exists = found.contains(id);
        if topic.created.is_some() && !topic.delete_sent && !exists {
            if plan.fast_path && !held_a_record(history, *id) {
                trace::count("topics_lost");
                continue;
            }
            trace::violation(format_args!(
                "topic {} ({id}) is lost after its creation was acknowledged",
                topic.name
            ));
        }
        if topic.deleted && exists && !plan.fast_path {
            trace::violation(format_args!(
                "topic {} ({id}) exists after its deletion was acknowledged",
                topic.name
            ));
        }
    }
}
