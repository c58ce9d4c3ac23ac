//! Copies of selected records, in their own topic or another one.

use axum::{Extension, Json, extract::Path};
use chronik_admin::{extent, transactions::outcomes::TransactionOutcome, units::plural};
use chronik_client::{ConsumedRecord, PartitionName};
use chronik_records::copy::{Goal, Placement, Route, Router};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{ROWS_MAX, outcomes_of, produce::write, read_one};
use crate::{
    api::{Caller, Change, Done, topics},
    failure::{ApiError, Result},
    view::View,
};

/// Limit of the memory of the records.
const MEBIBYTES_MAX: usize = 16;
const LIMIT_HINT: &str = "Use `chronik topic copy`, which has no such limit.";

/// Exactly one of `topic` and `to_header` names the target.
#[derive(Debug, Deserialize, ToSchema)]
struct Replay {
    /// At most 500.
    records: Vec<ReplayedRecord>,
    topic: Option<String>,
    /// The header of each record that names its target.
    to_header: Option<String>,
}

#[derive(Debug, Deserialize, ToSchema, PartialEq, Eq, PartialOrd, Ord)]
struct ReplayedRecord {
    partition: i32,
    offset: i64,
}

/// The result of a replay.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Replayed {
    records: usize,
    /// The topics that have got them.
    topics: Vec<String>,
    #[serde(flatten)]
    done: Done,
}

pub(super) fn routes() -> OpenApiRouter {
    OpenApiRouter::new().routes(routes!(replay))
}

/// Copies records of a topic byte for byte. It copies none if one of them is not committed.
#[utoipa::path(
    post, path = "/topics/{topic}/replay", request_body = Replay,
    responses((status = OK, body = Replayed))
)]
async fn replay(
    Extension(view): Caller,
    Path(topic): Path<String>,
    Change(mut intent, request): Change<Replay>,
) -> Result<Json<Replayed>> {
    let goal = match (request.topic, request.to_header) {
        (Some(target), None) => Goal::Topic(target),
        (None, Some(header)) => Goal::Header(header),
        _ => return Err(ApiError::invalid("name the target with either `topic` or `to_header`")),
    };
    let client = view.client().await?;
    let source = extent::partitions(&topics::find(client, &topic).await?);
    let originals = read_all(&view, &topic, request.records).await?;
    require_committed(&view, &originals).await?;

    let mut router = Router::new(client, source, goal, Placement::Preserved);
    let mut copies = Vec::new();
    for original in originals {
        match router.route(&original).await? {
            Route::To(partition) => copies.push((partition, original.record)),
            Route::EmptyLetter(position) => {
                return Err(refusal(
                    &original,
                    &format!("is a dead letter without a copy of its record, {position}"),
                ));
            }
            Route::NoHeader(name) => {
                return Err(refusal(&original, &format!("has no header {name}")));
            }
        }
    }
    intent.warnings.append(&mut router.take_warnings());

    let records = write(client, &mut intent, copies).await?.records;
    let topics: Vec<String> = router.topics().into_iter().map(str::to_owned).collect();
    let done = match intent.is_dry_run && records > 0 {
        true => intent.planned(format!(
            "All consumers of {} get {}.",
            topics.join(", "),
            plural(records, "record")
        )),
        false => intent.done(),
    };
    Ok(Json(Replayed { records, topics, done }))
}

async fn read_all(
    view: &View,
    topic: &str,
    mut positions: Vec<ReplayedRecord>,
) -> Result<Vec<ConsumedRecord>> {
    if positions.len() > ROWS_MAX {
        return Err(
            ApiError::invalid(format!("a replay has at most {ROWS_MAX} records")).hint(LIMIT_HINT)
        );
    }
    // This keeps the order of the records of each key.
    positions.sort();
    positions.dedup();

    let mut originals = Vec::new();
    let mut bytes = 0;
    for ReplayedRecord { partition, offset } in positions {
        let found = read_one(view, &PartitionName::new(topic, partition), offset).await?;
        bytes += found.memory_bytes();
        if bytes > MEBIBYTES_MAX << 20 {
            return Err(ApiError::invalid(format!("the records exceed {MEBIBYTES_MAX} MiB"))
                .hint(LIMIT_HINT));
        }
        originals.push(detached(found));
    }
    Ok(originals)
}

/// The contents of a record share the memory of their whole response.
fn detached(mut found: ConsumedRecord) -> ConsumedRecord {
    let record = &mut found.record;
    let headers =
        record.headers.iter_mut().flat_map(|header| [Some(&mut header.key), header.value.as_mut()]);
    for content in record.key.iter_mut().chain(&mut record.value).chain(headers.flatten()) {
        *content = bytes::Bytes::copy_from_slice(content);
    }
    found
}

async fn require_committed(view: &View, originals: &[ConsumedRecord]) -> Result<()> {
    let outcomes = outcomes_of(view.reading_client().await?, &Vec::from_iter(originals)).await;
    for original in originals {
        match outcomes.of(original) {
            None | Some(TransactionOutcome::Committed) => {}
            Some(TransactionOutcome::Aborted) => {
                return Err(refusal(original, "belongs to an aborted transaction"));
            }
            Some(_) => {
                return Err(refusal(
                    original,
                    "belongs to a transaction that is not known to be committed",
                ));
            }
        }
    }
    Ok(())
}

fn refusal(original: &ConsumedRecord, cause: &str) -> ApiError {
    let ConsumedRecord { partition, offset, .. } = original;
    ApiError::invalid(format!("{partition} offset {offset} {cause}; no record was written"))
        .hint("Select only the other records.")
}
