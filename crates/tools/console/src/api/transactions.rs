//! Open and hanging transactions.

use axum::{Extension, Json, http::StatusCode};
use chronik_admin::{
    explanation::explain,
    lookup::Unchecked,
    rights,
    transactions::{
        self, Transaction,
        hanging::{self, HangingTransaction, Refusal},
    },
    units::plural,
};
use chronik_client::PartitionName;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{Caller, Change, Done};
use crate::failure::{ApiError, Result};

/// Limit of the rows of each list.
const ROWS_MAX: usize = 1_000;

/// The transactions for which consumers with `read_committed` wait.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Transactions {
    /// The oldest first.
    open: Vec<Transaction>,
    open_count: usize,
    /// Open in a partition and without a record for `idle_ms`, but unknown to their coordinator.
    hanging: Vec<HangingTransaction>,
    hanging_count: usize,
    idle_ms: u64,
    /// The reason why hanging transactions can be missing.
    incomplete: Option<String>,
    unchecked: Unchecked,
    /// The time of the response.
    time_ms: i64,
}

/// The first offset of a hanging transaction.
#[derive(Debug, Deserialize, ToSchema)]
struct TransactionStart {
    topic: String,
    partition: i32,
    start_offset: i64,
}

pub(crate) fn routes() -> OpenApiRouter {
    OpenApiRouter::new().routes(routes!(list)).routes(routes!(abort))
}

/// Lists open transactions, and searches all partitions for hanging ones.
#[utoipa::path(get, path = "/transactions", responses((status = OK, body = Transactions)))]
async fn list(Extension(view): Caller) -> Result<Json<Transactions>> {
    let client = view.client().await?;
    let mut open = transactions::list(client, false).await?;
    let mut unchecked = Unchecked::default();
    transactions::check_visibility(client, &mut unchecked).await;
    rights::sees_all_topics(client, "the topics that this user may not describe", &mut unchecked)
        .await;
    let idle = hanging::timeout_max(client, &mut unchecked).await;
    let hanging::Search { mut hanging, failed } = hanging::find(client, None, idle).await?;
    let open_count = open.len();
    let hanging_count = hanging.len();
    let count = failed.len();
    open.truncate(ROWS_MAX);
    hanging.truncate(ROWS_MAX);
    let incomplete = failed.into_iter().next().map(|(name, rejection)| {
        let reason = explain(rejection.about(name.to_string())).message;
        format!("{} could not be searched; {reason}.", plural(count, "partition"))
    });
    let idle_ms = u64::try_from(idle.as_millis()).unwrap_or(u64::MAX);
    let time_ms = view.env().clock.wall().0;
    Ok(Json(Transactions {
        open,
        open_count,
        hanging,
        hanging_count,
        idle_ms,
        incomplete,
        unchecked,
        time_ms,
    }))
}

/// Aborts a hanging transaction in one partition.
#[utoipa::path(
    post, path = "/transactions/abort", request_body = TransactionStart,
    responses((status = OK, body = Done))
)]
async fn abort(
    Extension(view): Caller,
    Change(mut intent, start): Change<TransactionStart>,
) -> Result<Json<Done>> {
    let client = view.client().await?;
    let partition = PartitionName::new(start.topic, start.partition);
    let mut unchecked = Unchecked::default();
    let idle = hanging::timeout_max(client, &mut unchecked).await;
    intent.warnings.extend(unchecked.warnings());
    let checked = hanging::check(client, &partition, start.start_offset, idle).await?;
    let refused =
        |Refusal { message, help }| ApiError::new(StatusCode::CONFLICT, message).hint(help);
    let transaction = checked.map_err(refused)?;
    if intent.is_dry_run {
        let effect =
            format!("Would abort the transaction at {partition} offset {}.", start.start_offset);
        return Ok(Json(intent.planned(effect)));
    }

    hanging::abort(client, &transaction).await?;
    Ok(Json(intent.done()))
}
