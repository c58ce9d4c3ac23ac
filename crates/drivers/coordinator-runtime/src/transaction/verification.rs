//! Verification of transactions: before a partition leader appends the first batch of a transaction, it asks
//! the transaction coordinator whether the partition is, or can be, part of the transaction (KIP-890).
//!
//! **Invariants**
//! - No append capacity and no lock is held during the question.
//!
//! **Not here:** the validity of a confirmation (`chronik-log`).

use std::sync::Arc;

use chronik_coordinator::partition_of;
use chronik_core::control::kind;
use chronik_core::partition::Partition;
use chronik_log::{TransactionStart, VerificationGuard};
use chronik_types::internal_topics::TRANSACTION_STATE;
use chronik_types::{BrokerId, ErrorCode, Monotonic};

use crate::Coordinators;
use crate::transaction::messages::{AddPartitions, AddedPartitions};

/// Verifies that these partitions can receive batches of one producer's transaction. The result of each
/// partition is the error code of the log or of the coordinator; COORDINATOR_NOT_AVAILABLE means that there
/// was no answer.
pub async fn verify(
    runtime: &Arc<Coordinators>,
    transactional_id: &str,
    partitions: Vec<(Arc<Partition>, TransactionStart)>,
    deadline: Monotonic,
) -> Vec<Result<(), ErrorCode>> {
    let mut questions = Vec::new();
    let mut results = Vec::with_capacity(partitions.len());
    for (partition, start) in &partitions {
        results.push(match partition.begin_verification(start) {
            Ok(None) => Ok(()),
            Ok(Some(guard)) => {
                questions.push(Question { position: results.len(), partition, guard });
                Err(ErrorCode::CoordinatorNotAvailable)
            }
            Err(error) => Err(error.code),
        });
    }
    let Some((_, start)) = partitions.first().filter(|_| !questions.is_empty()) else {
        return results;
    };
    let request = AddPartitions {
        transactional_id: transactional_id.to_owned(),
        producer_id: start.producer_id,
        producer_epoch: start.producer_epoch.0,
        protocol: start.protocol,
        partitions: questions
            .iter()
            .map(|question| (question.partition.tp.topic_id, question.partition.tp.partition))
            .collect(),
    };
    let (coordinator_epoch, answers) = match ask(runtime, request, deadline).await {
        Ok(added) => (added.coordinator_epoch, added.results),
        Err(code) => (-1, vec![Err(code); questions.len()]),
    };
    for (question, answer) in questions.iter().zip(answers) {
        if let Some(result) = results.get_mut(question.position) {
            *result = question.complete(coordinator_epoch, answer);
        }
    }
    results
}

/// The question about one partition.
struct Question<'p> {
    position: usize,
    partition: &'p Partition,
    guard: VerificationGuard,
}

impl Question<'_> {
    fn complete(
        &self,
        coordinator_epoch: i32,
        answer: Result<(), ErrorCode>,
    ) -> Result<(), ErrorCode> {
        let log = &self.partition.log;
        match answer {
            Ok(()) if log.confirm_verification(self.guard, coordinator_epoch) => Ok(()),
            Ok(()) => Err(ErrorCode::CoordinatorNotAvailable),
            Err(code) => {
                if !code.is_retriable() {
                    log.reject_verification(self.guard);
                }
                Err(code)
            }
        }
    }
}

/// Asks the coordinator, which can be this broker.
async fn ask(
    runtime: &Arc<Coordinators>,
    request: AddPartitions,
    deadline: Monotonic,
) -> Result<AddedPartitions, ErrorCode> {
    let unavailable = ErrorCode::CoordinatorNotAvailable;
    let coordinator = coordinator_of(runtime, &request.transactional_id).ok_or(unavailable)?;
    if coordinator == runtime.core.options.node_id {
        let left = deadline.since(runtime.core.now());
        let answer = runtime.transactions.add_partitions(runtime, request);
        return tokio::time::timeout(left, answer).await.unwrap_or(Err(unavailable));
    }
    let question = (kind::ADD_PARTITIONS, &request);
    runtime
        .core
        .ask(coordinator, question, kind::ADDED_PARTITIONS, deadline)
        .await
        .unwrap_or(Err(unavailable))
}

/// The leader of the partition of `__transaction_state` for a transactional ID.
fn coordinator_of(runtime: &Coordinators, transactional_id: &str) -> Option<BrokerId> {
    let committed = runtime.core.committed.borrow();
    let partitions = &committed.image.topic_named(TRANSACTION_STATE)?.partitions;
    let partition = partition_of(transactional_id, i32::try_from(partitions.len()).ok()?);
    let leader = partitions.get(partition)?.leader;
    (leader != BrokerId::NONE).then_some(leader)
}
