//! Transactions in the history.

use chronik_types::TopicPartition;

use super::{History, Token};
use crate::simulation::trace;

/// A group and a partition that it consumes.
pub type GroupPartition = (String, TopicPartition);
/// Position of a transaction in the history.
pub type TransactionId = usize;

/// What is known about the end of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ending {
    /// No commit was sent, or it was refused.
    Aborted,
    /// A commit was sent. The transaction is committed or aborted.
    Unknown,
    /// The commit was acknowledged, or a record was delivered to a `read_committed` consumer.
    Committed,
}

/// A transaction of a client.
#[derive(Clone, Debug)]
pub struct Transaction {
    /// The offset that the transaction consumes, if it consumes one.
    pub input: Option<(GroupPartition, i64)>,
    /// The first one is in a topic that is neither compacted nor deleted.
    pub records: Vec<Token>,
    pub ending: Ending,
}

impl History {
    pub fn begin_transaction(&self, input: Option<(GroupPartition, i64)>) -> TransactionId {
        let mut transactions = self.transactions.borrow_mut();
        transactions.push(Transaction { input, records: Vec::new(), ending: Ending::Aborted });
        transactions.len() - 1
    }

    pub fn add_records(&self, id: TransactionId, records: &[Token]) {
        self.transactions.borrow_mut()[id].records.extend(records);
    }

    /// Registers a commit of this offset that is sent, or that is acknowledged.
    pub fn commit_offset(&self, consumer: GroupPartition, offset: i64, is_acked: bool) {
        let mut groups = self.groups.borrow_mut();
        let committed = groups.entry(consumer).or_default();
        let known = if is_acked { &mut committed.acked } else { &mut committed.sent };
        *known = offset.max(*known);
    }

    /// Registers what a client knows about the end of its transaction.
    pub fn end_transaction(&self, id: TransactionId, ending: Ending) {
        let mut transactions = self.transactions.borrow_mut();
        // A consumer can know more than the client.
        if transactions[id].ending != Ending::Committed {
            transactions[id].ending = ending;
        } else if ending == Ending::Aborted {
            trace::violation(format_args!(
                "transaction {id} was read before its commit was refused"
            ));
        }
    }

    /// Registers a record that a `read_committed` consumer has received.
    pub fn deliver(&self, who: &str, token: Token) {
        let sent = self.sent.borrow();
        let Some(id) = sent.get(&token).and_then(|sent| sent.transaction) else { return };
        let ending = &mut self.transactions.borrow_mut()[id].ending;
        if *ending == Ending::Aborted {
            trace::violation(format_args!(
                "{who} read record {token} of transaction {id}, which is not committed"
            ));
        }
        *ending = Ending::Committed;
    }
}
