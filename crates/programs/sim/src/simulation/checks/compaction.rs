//! Final check of compacted topics.

use std::collections::BTreeMap;

use chronik_types::Offset;

use super::is_guaranteed;
use crate::simulation::history::{Ending, History, Outcome, Sent, Token};
use crate::simulation::plan::Plan;
use crate::simulation::trace;

/// Checks that a reader of the whole log gets the last value of each key, or nothing if the key was deleted.
pub fn last_record_of_each_key_exists(plan: &Plan, history: &History) {
    let (sent, seen, committed) =
        (history.sent.borrow(), history.seen.borrow(), history.committed.borrow());
    let mut latest: BTreeMap<_, (Offset, Token)> = BTreeMap::new();
    let mut add = |offset, token: Token, record: &Sent| {
        let Some(key) = record.key.filter(|_| is_committed(history, record)) else { return };
        let latest = latest.entry((record.tp, key.number)).or_insert((offset, token));
        *latest = (*latest).max((offset, token));
    };
    for (token, record) in sent.iter().filter(|(_, record)| is_guaranteed(plan, record.acks)) {
        if let Outcome::Acked(offset) = record.outcome {
            add(offset, *token, record);
        }
    }
    for (offset, token) in seen.values().flatten() {
        if let Some(record) = sent.get(token) {
            add(*offset, *token, record);
        }
    }
    for ((tp, key), (offset, token)) in latest {
        let mut log = committed.get(&tp).into_iter().flatten();
        let of_key = |(_, token): &(&Offset, &Token)| {
            sent[*token].key.is_some_and(|found| found.number == key)
        };
        let found = log.rfind(of_key).map(|(offset, token)| (*offset, *token));
        // Compaction can remove a tombstone before a client knows that the tombstone was written.
        let can_be_deleted = || {
            let of_key = |record: &&Sent| {
                record.tp == tp
                    && record.key.is_some_and(|found| found.number == key && found.is_tombstone)
            };
            sent.values().filter(of_key).any(|record| match record.outcome {
                Outcome::Unknown | Outcome::AckedDuplicate => true,
                Outcome::Acked(deleted) => deleted >= offset,
                Outcome::Rejected => false,
            })
        };
        if found.is_none() && can_be_deleted() {
            trace::count("tombstones_removed");
        } else if found != Some((offset, token)) {
            trace::violation(format_args!(
                "the last record of key {key} in {tp} is {token} at {offset}, but a reader gets {found:?}"
            ));
        }
    }
}

fn is_committed(history: &History, record: &Sent) -> bool {
    let transactions = history.transactions.borrow();
    record.transaction.is_none_or(|id| transactions[id].ending == Ending::Committed)
}
