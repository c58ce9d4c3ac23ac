//! Final checks of transactions.

use std::collections::{BTreeMap, BTreeSet};

use crate::simulation::history::{Ending, GroupPartition, History, Token};
use crate::simulation::trace;

/// Checks that `read_committed` consumers receive all records of a transaction or none, and stores what this shows about
/// transactions of unknown outcome.
pub fn are_atomic(history: &History) {
    let committed = history.committed.borrow();
    let received: BTreeSet<Token> =
        committed.values().flat_map(|log| log.values()).copied().collect();
    let sent = history.sent.borrow();
    for (id, transaction) in history.transactions.borrow_mut().iter_mut().enumerate() {
        // Compaction can have removed the others.
        let lasts = |token: &&Token| {
            let record = &sent[*token];
            record.key.is_none() && !history.deletion_requested(record.tp)
        };
        let (found, missing): (Vec<Token>, Vec<Token>) =
            transaction.records.iter().filter(lasts).partition(|token| received.contains(token));
        match transaction.ending {
            Ending::Aborted if !found.is_empty() => trace::violation(format_args!(
                "records {found:?} of the aborted transaction {id} are readable"
            )),
            Ending::Committed if !missing.is_empty() => trace::violation(format_args!(
                "records {missing:?} of the committed transaction {id} are lost"
            )),
            Ending::Unknown if !found.is_empty() && !missing.is_empty() => {
                trace::violation(format_args!(
                    "transaction {id} is incomplete: records {found:?} exist, {missing:?} do not"
                ));
            }
            Ending::Unknown if found.is_empty() => transaction.ending = Ending::Aborted,
            Ending::Unknown => transaction.ending = Ending::Committed,
            Ending::Aborted | Ending::Committed => {}
        }
    }
}

/// Checks that the committed offset of each group matches its transactions: each input was processed once.
pub fn inputs_are_processed_once(history: &History) {
    let mut processed: BTreeMap<&GroupPartition, Vec<i64>> = BTreeMap::new();
    let transactions = history.transactions.borrow();
    for transaction in transactions.iter() {
        if let Some((consumer, input)) = &transaction.input {
            let inputs = processed.entry(consumer).or_default();
            inputs.extend((transaction.ending == Ending::Committed).then_some(*input));
        }
    }
    let groups = history.groups.borrow();
    for (consumer, mut inputs) in processed {
        inputs.sort_unstable();
        let end = groups.get(consumer).map_or(0, |committed| committed.found);
        if !inputs.iter().copied().eq(0..end) {
            trace::violation(format_args!(
                "{} has committed the offset {end}, but processed the inputs {inputs:?}",
                consumer.0
            ));
        }
    }
}
