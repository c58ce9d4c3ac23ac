//! AddPartitionsToTxn, AddOffsetsToTxn and the verification by partition leaders: the partitions of a
//! transaction.

use std::sync::Arc;

use chronik_types::{ErrorCode, PartitionId, TransactionProtocol};

use super::call::Call;
use super::state::State;
use super::waiting::ProducerRequest;
use super::{ProducerIdentity, Rejection, TransactionalId};
use crate::{ClientConnection, mutations};

/// A request to add partitions to a transaction, or to verify that they are part of it.
#[derive(Clone, Debug)]
pub struct AddPartitions {
    /// The transactional ID; not empty.
    pub transactional_id: TransactionalId,
    /// The producer of the transaction.
    pub producer: ProducerIdentity,
    /// V1 if a client adds the partitions, V2 if their leaders do.
    pub protocol: TransactionProtocol,
    /// Whether the partitions are only verified.
    pub verify_only: bool,
    /// The topic and the index of each partition.
    pub partitions: Vec<(Arc<str>, PartitionId)>,
}

impl ProducerRequest for AddPartitions {
    /// The result of each partition, in the order of the request.
    type Response = Result<Vec<Result<(), ErrorCode>>, Rejection>;

    fn transactional_id(&self) -> &TransactionalId {
        &self.transactional_id
    }

    fn attempt(&self, call: &mut Call<'_>, connection: ClientConnection) -> Option<Self::Response> {
        let Some(stored) = call.stored(&self.transactional_id) else {
            return Some(Err(ErrorCode::InvalidProducerIdMapping.into()));
        };
        let next = stored.next_producer();
        if next.id != self.producer.id {
            return Some(Err(ErrorCode::InvalidProducerIdMapping.into()));
        }
        if next.epoch != self.producer.epoch {
            return Some(Err(ErrorCode::ProducerFenced.into()));
        }
        if self.protocol == TransactionProtocol::V1
            && !self.verify_only
            && let Err(rejection) = call.accept_connection(&self.transactional_id, connection)
        {
            return Some(Err(rejection));
        }
        if call.is_preparing(&self.transactional_id) {
            return None;
        }
        Some(Ok(if self.verify_only { self.verify(call) } else { self.add(call) }))
    }

    fn rejected(&self, code: ErrorCode) -> Self::Response {
        Err(code.into())
    }
}

impl AddPartitions {
    fn verify(&self, call: &Call<'_>) -> Vec<Result<(), ErrorCode>> {
        let stored = call.stored(&self.transactional_id);
        let is_part = |topic: &str, partition| {
            stored.is_some_and(|stored| stored.partitions.contains(topic, partition))
        };
        let result = |(topic, partition): &(Arc<str>, PartitionId)| match is_part(topic, *partition)
        {
            true => Ok(()),
            false => Err(ErrorCode::TransactionAbortable),
        };
        self.partitions.iter().map(result).collect()
    }

    /// Adds all partitions, or none if the metadata image lacks one. A later coordinator takes a partition that
    /// is missing in its image for a deleted one, which needs no marker.
    fn add(&self, call: &mut Call<'_>) -> Vec<Result<(), ErrorCode>> {
        if self.partitions.is_empty() {
            return Vec::new();
        }
        let exists = |(topic, partition): &(Arc<str>, PartitionId)| {
            let topic = call.ctx.image.topic_named(topic);
            topic.is_some_and(|topic| topic.partitions.get(*partition).is_some())
        };
        if !self.partitions.iter().all(exists) {
            let result = |partition| match exists(partition) {
                true => Err(ErrorCode::OperationNotAttempted),
                false => Err(ErrorCode::UnknownTopicOrPartition),
            };
            return self.partitions.iter().map(result).collect();
        }
        let Some(stored) = call.stored(&self.transactional_id) else { return Vec::new() };

        // A closing topic refuses the records, so the producer aborts and begins again. Each abort would add a marker,
        // and the upload of the log would never reach its end. A transaction that already has the topic must not wait,
        // because the upload waits for its end.
        let is_closing = |(topic, _): &(Arc<str>, PartitionId)| {
            let image = call.ctx.image;
            image.topic_named(topic).is_some_and(|topic| image.is_closing(topic.id))
                && !stored.partitions.has_topic(topic)
        };
        if self.partitions.iter().any(is_closing) {
            return vec![Err(ErrorCode::ConcurrentTransactions); self.partitions.len()];
        }

        let is_new = |(topic, partition): &(Arc<str>, PartitionId)| {
            !stored.partitions.contains(topic, *partition)
        };
        if stored.state != State::Ongoing || self.partitions.iter().any(is_new) {
            let mut stored = stored.clone();
            for (topic, partition) in &self.partitions {
                stored.partitions.insert(topic, *partition);
            }
            stored.protocol = self.protocol;
            // The client uses its current identity, so a request with the previous one is not a retry.
            stored.previous = None;
            stored.updated_at = call.ctx.now.wall;
            if stored.state != State::Ongoing {
                stored.state = State::Ongoing;
                stored.started_at = Some(call.ctx.now.wall);
            }
            call.append(&self.transactional_id, Some(stored));
        }
        vec![Ok(()); self.partitions.len()]
    }
}

impl Call<'_> {
    /// Accepts a V1 request of the current producer, unless the producer can have sent a later one on another
    /// connection. All V1 transactions of a producer have the same epoch, so a late copy of EndTxn would
    /// end the next transaction.
    pub(super) fn accept_connection(
        &mut self,
        id: &str,
        connection: ClientConnection,
    ) -> Result<(), Rejection> {
        let Some(transaction) = self.transactions.get_mut_untracked(id) else { return Ok(()) };
        let is_superseded = match transaction.connection {
            Some(newest) => connection.number < newest,
            // The connections to other coordinators cannot be compared. A client that still waits for the
            // response repeats the request on a new connection.
            None => connection.spans_terms,
        };
        if is_superseded && !mutations::accept_superseded_connections() {
            return Err(Rejection::SupersededConnection);
        }

        transaction.connection = Some(connection.number);
        Ok(())
    }
}
