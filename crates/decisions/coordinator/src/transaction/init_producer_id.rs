//! InitProducerId: assigns a new identity to a producer, and fences the previous one.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use chronik_types::internal_topics::TRANSACTION_STATE;
use chronik_types::{ErrorCode, ProducerId, TransactionProtocol};

use super::call::Call;
use super::partition_set::PartitionSet;
use super::state::{State, StoredTransaction};
use super::waiting::ProducerRequest;
use super::{ProducerIdentity, Rejection, TransactionalId};
use crate::ClientConnection;
use crate::shard::share_of;

/// An InitProducerId request with a transactional ID.
#[derive(Clone, Debug)]
pub struct InitProducerId {
    /// The transactional ID; not empty.
    pub transactional_id: TransactionalId,
    /// The transaction timeout of the producer.
    pub timeout_ms: i32,
    /// The identity of a client that continues after an error (KIP-360). The request is rejected if another
    /// client has used the transactional ID since.
    pub expected: Option<ProducerIdentity>,
    /// An unused producer ID, for a new transactional ID, when the epochs of the current ID are exhausted, or
    /// when only the new ID is in the cluster range.
    pub new_id: ProducerId,
    /// Set to the previous producer if the request aborts its open transaction. The response cannot say so: it comes
    /// only after the markers, when the client can have left.
    pub displaced: Arc<OnceLock<ProducerId>>,
}

impl ProducerRequest for InitProducerId {
    type Response = Result<ProducerIdentity, Rejection>;

    fn transactional_id(&self) -> &TransactionalId {
        &self.transactional_id
    }

    fn attempt(&self, call: &mut Call<'_>, _: ClientConnection) -> Option<Self::Response> {
        let timeout = u64::try_from(self.timeout_ms).map(Duration::from_millis).unwrap_or_default();
        if timeout.is_zero() || timeout > call.config.timeout_max {
            return Some(Err(ErrorCode::InvalidTransactionTimeout.into()));
        }
        let Some(stored) = call.stored(&self.transactional_id) else {
            let share = share_of(call.config.ids_max, call.ctx.image, TRANSACTION_STATE);
            if call.transactions.len() >= share {
                call.effects.is_full = true;
                return Some(Err(ErrorCode::PolicyViolation.into()));
            }
            return Some(Ok(self.assign(call, ProducerIdentity::first(self.new_id))));
        };
        let (state, current, previous) = (stored.state, stored.producer, stored.previous);
        let is_retry = self.expected.is_some() && self.expected == previous;
        match state {
            State::Prepare(_) => None,
            _ if !is_retry && self.expected.is_some_and(|expected| expected != current) => {
                Some(Err(ErrorCode::ProducerFenced.into()))
            }
            State::Ongoing => {
                // With an expected identity, a producer ends its own transaction.
                if self.expected.is_none() {
                    self.displaced.get_or_init(|| current.id);
                }
                call.fence(&self.transactional_id, self.expected);
                None
            }
            State::Empty if is_retry => Some(Ok(current)),
            // After a transaction, a retry gets another epoch too. The current one is valid for EndTxn requests
            // of the previous identity.
            State::Empty | State::Complete(_) => {
                // A producer of another cluster can have the current ID in a copied log.
                let is_outdated =
                    self.new_id.is_in_cluster_range() && !current.id.is_in_cluster_range();
                let next = match is_outdated {
                    true => ProducerIdentity::first(self.new_id),
                    false => current.successor(self.new_id),
                };
                Some(Ok(self.assign(call, next)))
            }
        }
    }

    fn rejected(&self, code: ErrorCode) -> Self::Response {
        Err(code.into())
    }
}

impl InitProducerId {
    fn assign(&self, call: &mut Call<'_>, producer: ProducerIdentity) -> ProducerIdentity {
        let stored = StoredTransaction {
            state: State::Empty,
            producer,
            previous: self.expected,
            next_id: None,
            protocol: TransactionProtocol::V1,
            timeout_ms: self.timeout_ms,
            partitions: PartitionSet::default(),
            started_at: None,
            updated_at: call.ctx.now.wall,
        };
        call.append(&self.transactional_id, Some(stored));
        producer
    }
}
