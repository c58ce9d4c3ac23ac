//! Transactions as their coordinators know them. `hanging` finds those that only partitions know.

pub mod hanging;
pub mod outcomes;

use std::borrow::Cow;

use chronik_client::{Client, Connection, Rejection, Topics};
use chronik_protocol::messages::{
    DescribeTransactionsRequest, DescribeTransactionsTransactionState, InitProducerIdRequest,
    ListTransactionsRequest,
};
use chronik_security::acl::{Operation, ResourceType};
use chronik_types::{ErrorCode, internal_topics::TRANSACTION_STATE};
use futures_util::future::try_join_all;
use serde::Serialize;
use utoipa::ToSchema;

use crate::{Result, lookup::Unchecked, rights::Right};

/// The state of a transaction whose producer has not ended it.
pub const ONGOING: &str = "Ongoing";
/// The states in which consumers with `read_committed` wait for a transaction.
const OPEN: [&str; 4] = [ONGOING, "PrepareCommit", "PrepareAbort", "PrepareEpochFence"];
/// Limit of the transactional IDs in one request.
const IDS_AT_ONCE: usize = 500;

/// A transactional ID with its current or last transaction.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, ToSchema)]
pub struct Transaction {
    /// The `transactional.id` of the producer.
    pub transactional_id: String,
    /// Such as `Ongoing`, `PrepareCommit` or `CompleteAbort`.
    pub state: String,
    /// The broker that decides the transaction.
    pub coordinator: i32,
    /// The producer ID.
    pub producer_id: i64,
    /// The producer epoch.
    pub producer_epoch: i16,
    /// The start of the transaction; `None` if none is open.
    pub start_ms: Option<i64>,
    /// The time after the start at which the coordinator aborts it.
    pub timeout_ms: i32,
    /// The partitions without a marker, such as `orders-0`.
    pub partitions: Vec<String>,
}

impl Transaction {
    fn new(coordinator: i32, state: &DescribeTransactionsTransactionState<'_>) -> Self {
        let partitions = state.topics.iter().flat_map(|topic| {
            topic.partitions.iter().map(move |partition| format!("{}-{partition}", topic.topic))
        });
        let is_open = OPEN.contains(&&*state.transaction_state);
        Self {
            transactional_id: state.transactional_id.to_string(),
            state: state.transaction_state.to_string(),
            coordinator,
            producer_id: state.producer_id,
            producer_epoch: state.producer_epoch,
            start_ms: Some(state.transaction_start_time_ms).filter(|time| is_open && *time >= 0),
            timeout_ms: state.transaction_timeout_ms,
            partitions: partitions.collect(),
        }
    }
}

/// The open transactions, the oldest first; with `with_ended`, followed by the other transactional IDs.
///
/// # Errors
/// Also if a coordinator is missing, whose transactions would look ended.
pub async fn list(client: &Client, with_ended: bool) -> Result<Vec<Transaction>> {
    let state_filters = if with_ended { Vec::new() } else { OPEN.map(Cow::from).to_vec() };
    let request = ListTransactionsRequest { state_filters, ..Default::default() };
    let mut listed = matching(client, &request).await?;
    listed.retain(|transaction| with_ended || OPEN.contains(&transaction.state.as_str()));
    listed.sort_by_cached_key(|transaction| {
        (transaction.start_ms.unwrap_or(i64::MAX), transaction.transactional_id.clone())
    });
    Ok(listed)
}

/// Adds to `unchecked` what [`list`] omits for this user.
pub async fn check_visibility(client: &Client, unchecked: &mut Unchecked) {
    let all_ids = Right::describe_all(ResourceType::TransactionalId);
    if all_ids.or_note(client, "the transactions that this user may not describe", unchecked).await
    {
        right_to_coordinators()
            .or_note(client, "whether a coordinator is missing", unchecked)
            .await;
    }
}

fn right_to_coordinators() -> Right<'static> {
    Right::topic(Operation::Describe, TRANSACTION_STATE)
}

async fn matching(
    client: &Client,
    request: &ListTransactionsRequest<'_>,
) -> Result<Vec<Transaction>> {
    let of_broker = |broker| async move {
        let connection = client.broker(broker).await?;
        let reply = connection.call(request).await?;
        let response = reply.decode()?;
        let about =
            |rejection: Rejection| rejection.about(format!("transactions of broker {broker}"));
        Rejection::check(response.error_code, None).map_err(about)?;

        let mut listed = Vec::new();
        for part in response.transaction_states.chunks(IDS_AT_ONCE) {
            let ids = part.iter().map(|transaction| &*transaction.transactional_id).collect();
            for described in describe_at(&connection, broker, ids).await? {
                match described {
                    Err(rejection) if rejection.code == ErrorCode::TransactionalIdNotFound => {}
                    described => listed.push(described.map_err(about)?),
                }
            }
        }
        Result::Ok(listed)
    };
    let lists = try_join_all(coordinators(client).await?.into_iter().map(of_broker)).await?;
    Ok(lists.concat())
}

/// The brokers that can coordinate transactions; none before the first transactional producer.
async fn coordinators(client: &Client) -> Result<Vec<i32>> {
    // Without the right to describe the topic, each broker counts, and `check_visibility` says so.
    let is_hidden = right_to_coordinators().is_refused(client).await?;
    let topics = if is_hidden { Topics::None } else { Topics::Named(&[TRANSACTION_STATE]) };
    let metadata = client.metadata(topics).await?;

    let topic = metadata.topic(TRANSACTION_STATE);
    if topic.is_some_and(|topic| topic.error == ErrorCode::UnknownTopicOrPartition) {
        return Ok(Vec::new());
    }

    let mut partitions = topic.iter().flat_map(|topic| &topic.partitions);
    if let Some(offline) = partitions.find(|partition| partition.leader.is_none()) {
        let about = format!("transactions in {TRANSACTION_STATE}-{}", offline.index);
        return Err(Rejection::from(ErrorCode::LeaderNotAvailable).about(about));
    }
    Ok(metadata.brokers.iter().map(|broker| broker.id).collect())
}

async fn describe_at(
    connection: &Connection,
    broker: i32,
    ids: Vec<&str>,
) -> Result<Vec<Result<Transaction, Rejection>>> {
    let transactional_ids = ids.into_iter().map(Cow::from).collect();
    let reply = connection.call(&DescribeTransactionsRequest { transactional_ids }).await?;
    let states = reply.decode()?.transaction_states;
    let result = |state: &DescribeTransactionsTransactionState<'_>| {
        Rejection::check(state.error_code, None).map(|()| Transaction::new(broker, state))
    };
    Ok(states.iter().map(result).collect())
}

/// Describes a transactional ID. Unlike FindCoordinator, this never creates the topic of the coordinators.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn describe(client: &Client, id: &str) -> Result<Transaction> {
    let about = |rejection: Rejection| rejection.about(format!("transactional ID {id}"));
    let mut error = about(ErrorCode::TransactionalIdNotFound.into());
    for broker in coordinators(client).await? {
        let described =
            async { describe_at(&client.broker(broker).await?, broker, vec![id]).await };
        match described.await.map(|mut described| described.pop()) {
            Ok(Some(Err(rejection))) if rejection.code == ErrorCode::NotCoordinator => {
                if error.code() == Some(ErrorCode::TransactionalIdNotFound) {
                    error = about(rejection);
                }
            }
            Ok(Some(result)) => return result.map_err(about),
            Ok(None) => {}
            Err(failed) => error = failed,
        }
    }
    Err(error)
}

/// Fences the producer of a transaction, as its next instance would. The coordinator then aborts the transaction,
/// unless the producer has ended it meanwhile.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn fence(client: &Client, transaction: &Transaction) -> Result<()> {
    let id = &transaction.transactional_id;
    let request = InitProducerIdRequest {
        transactional_id: Some(id.into()),
        transaction_timeout_ms: transaction.timeout_ms,
        ..Default::default()
    };
    let reply = client.broker(transaction.coordinator).await?.call(&request).await?;
    match Rejection::check(reply.decode()?.error_code, None) {
        // The usual response while the markers are written.
        Err(rejection) if rejection.code == ErrorCode::ConcurrentTransactions => Ok(()),
        result => result.map_err(|rejection| rejection.about(format!("transactional ID {id}"))),
    }
}
