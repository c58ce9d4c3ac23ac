//! State of a transactional ID.

use std::time::Duration;

use chronik_protocol::batch::TransactionResult;
use chronik_types::{Monotonic, Offset, ProducerId, Timestamp, TransactionProtocol};

use super::partition_set::PartitionSet;
use super::{ProducerIdentity, TransactionalId};
use crate::undo::UndoMap;

/// The transactional IDs of a shard.
pub(super) type Transactions = UndoMap<TransactionalId, Transaction>;

/// The phase of a transactional ID. See the diagram in the [module](super).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum State {
    /// The producer has no transaction yet.
    Empty,
    /// The producer writes to the partitions of a transaction.
    Ongoing,
    /// The result is decided, and markers are written to the partitions.
    Prepare(TransactionResult),
    /// All partitions have a marker.
    Complete(TransactionResult),
}

impl State {
    /// Whether the result of the transaction is decided, but not written to all partitions.
    pub(super) fn is_prepare(self) -> bool {
        matches!(self, Self::Prepare(_))
    }

    /// The name of the state in DescribeTransactions and ListTransactions.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Empty => "Empty",
            Self::Ongoing => "Ongoing",
            Self::Prepare(TransactionResult::Commit) => "PrepareCommit",
            Self::Prepare(TransactionResult::Abort) => "PrepareAbort",
            Self::Complete(TransactionResult::Commit) => "CompleteCommit",
            Self::Complete(TransactionResult::Abort) => "CompleteAbort",
        }
    }
}

/// The state of a transactional ID in the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct StoredTransaction {
    pub(super) state: State,
    /// The current producer. In Prepare, the producer of the markers.
    pub(super) producer: ProducerIdentity,
    /// The identity that the client of the current producer had before, unless the client has started a
    /// transaction since. A request with it is a retry.
    pub(super) previous: Option<ProducerIdentity>,
    /// The producer ID after Prepare, if the epochs of the current one are exhausted.
    pub(super) next_id: Option<ProducerId>,
    /// The protocol of the last request. In Prepare, V2 if the markers have a new epoch.
    pub(super) protocol: TransactionProtocol,
    pub(super) timeout_ms: i32,
    /// The partitions of the transaction; empty except in Ongoing and Prepare.
    pub(super) partitions: PartitionSet,
    /// The start of the last transaction.
    pub(super) started_at: Option<Timestamp>,
    pub(super) updated_at: Timestamp,
}

impl StoredTransaction {
    /// The identity of the producer after Prepare.
    pub(super) fn next_producer(&self) -> ProducerIdentity {
        self.next_id.map_or(self.producer, ProducerIdentity::first)
    }

    /// The timeout of transactions; `None` if an external coordinator ends them (KIP-939).
    pub(super) fn timeout(&self) -> Option<Duration> {
        let timeout = Duration::from_millis(u64::try_from(self.timeout_ms).unwrap_or(0));
        (self.timeout_ms != i32::MAX).then_some(timeout)
    }
}

/// A transactional ID in memory.
#[derive(Clone, Debug)]
pub(super) struct Transaction {
    /// The state in the log. Only [`replay`] changes it.
    pub(super) stored: StoredTransaction,
    /// The offset of the record with `stored`. That of a Prepare record identifies its markers.
    pub(super) offset: Offset,
    /// The partitions that have no marker yet; empty except in Prepare.
    pub(super) outstanding: PartitionSet,
    /// The newest connection with a V1 request of the current producer. The producer keeps its epoch from one
    /// transaction to the next, so only the connection distinguishes a late copy of an older request.
    /// `None` from a load until the next such request: the producer can have used other coordinators. A new
    /// producer begins with `Some(0)`, which is below each connection.
    pub(super) connection: Option<u64>,
    /// In Ongoing, the time when the transaction is aborted. In Prepare, the time of the next attempt to append
    /// the Complete record, if the last one has failed.
    pub(super) deadline: Option<Monotonic>,
}

/// Applies a record of the log. `None` is a tombstone.
pub(super) fn replay(
    transactions: &mut Transactions,
    id: &TransactionalId,
    stored: Option<StoredTransaction>,
    offset: Offset,
) {
    let Some(stored) = stored else {
        transactions.remove(id);
        return;
    };
    let previous = transactions.get(id);
    let same_producer = previous.filter(|previous| previous.stored.producer == stored.producer);
    let transaction = Transaction {
        offset,
        outstanding: match stored.state {
            State::Prepare(_) => stored.partitions.clone(),
            _ => PartitionSet::default(),
        },
        connection: same_producer.map_or(Some(0), |previous| previous.connection),
        deadline: previous.filter(|p| p.stored.state == stored.state).and_then(|p| p.deadline),
        stored,
    };
    transactions.insert(TransactionalId::clone(id), transaction);
}
