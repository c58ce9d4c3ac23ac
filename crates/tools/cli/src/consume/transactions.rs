//! Records that consumers with `read_committed` do not get. Without a mark, a copy would turn them into committed ones.

use chronik_admin::transactions::outcomes::{OutcomeReader, TransactionOutcome};
use chronik_client::{Client, ConsumedRecord, Error};

use super::ConsumeArgs;
use crate::{failure::Result, output::Output, units::plural};

/// Finds and counts such records.
pub(super) struct Transactions {
    /// `None` if the output has no use for the outcomes.
    reader: Option<OutcomeReader>,
    /// Whether the command outlasts an outage of the cluster.
    retries: bool,
    output: Output,
    aborted: usize,
    undecided: usize,
}

impl Transactions {
    pub fn new(client: &Client, args: &ConsumeArgs, output: &Output) -> Self {
        let is_needed = !args.committed && (output.is_structured() || !output.is_quiet);
        let reader = is_needed.then(|| OutcomeReader::new(client.with_own_connections()));
        Self { reader, retries: args.can_wait(), output: output.clone(), aborted: 0, undecided: 0 }
    }

    /// The outcome of a record, unless it is committed or has no transaction.
    pub async fn mark_of(&mut self, record: &ConsumedRecord) -> Result<Option<TransactionOutcome>> {
        let Some(reader) = &mut self.reader else { return Ok(None) };
        let outcome = loop {
            match reader.outcome_of(record).await {
                Err(error)
                    if self.retries
                        && (error.is_retriable() || matches!(error, Error::Unreachable(_))) =>
                {
                    self.output.note(&format!("{error}; trying again"));
                }
                result => break result?,
            }
        };

        match outcome {
            None | Some(TransactionOutcome::Committed) => return Ok(None),
            Some(TransactionOutcome::Aborted) => self.aborted += 1,
            Some(TransactionOutcome::Pending | TransactionOutcome::Unknown) => self.undecided += 1,
        }
        Ok(outcome)
    }

    pub fn reset_counts(&mut self) {
        self.aborted = 0;
        self.undecided = 0;
    }

    /// Notes their number, unless the output has their marks.
    pub fn report(&self) {
        let counts = [(self.aborted, "aborted"), (self.undecided, "open")];
        let existing = counts.into_iter().filter(|(count, _)| *count > 0);
        let parts: Vec<String> = existing
            .map(|(count, state)| format!("{} of {state} transactions", plural(count, "record")))
            .collect();
        if !parts.is_empty() && !self.output.is_structured() {
            let parts = parts.join(" and ");
            self.output.note(&format!("The output has {parts}. `--committed` leaves them out."));
        }
    }
}
