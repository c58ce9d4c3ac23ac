//! Redpanda's read of one partition, for which the client keeps its own position.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use axum::{
    extract::{Path, Query, State},
    http::HeaderMap,
    response::Response,
};
use chronik_client::PartitionName;
use serde::Deserialize;

use crate::{
    Proxy,
    error::{ApiError, Result, code},
    follower::{Cursor, Follower, Part},
    format::Format,
    list::{self, List},
    metadata::find_partition,
    openapi::RECORDS,
    sessions::Session,
    shown::{ShownRecord, View},
};

/// The time for which a read outlasts a failure, such as the election of a leader.
const FAILURE_TIMEOUT: Duration = Duration::from_secs(10);
const FAILURE_STEP: Duration = Duration::from_millis(100);

#[derive(Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct Parameters {
    offset: i64,
    /// The milliseconds to wait for a record, up to 30,000. -1 means the default.
    timeout: Option<i64>,
    /// Limit of the response: 1 MiB by default, and at most 8 MiB. The first record is returned whatever its size is.
    max_bytes: Option<i64>,
    /// Adds `timestamp` and `headers` to each record.
    #[serde(default)]
    details: bool,
}

/// Reads committed records from an offset.
///
/// `Accept` selects the format. The default is JSON. The list is empty after the timeout.
#[utoipa::path(
    get, path = "/topics/{topic}/partitions/{partition}/records", operation_id = "readPartition",
    params(Parameters),
    responses((status = OK, body = Vec<ShownRecord>, content_type = RECORDS))
)]
pub(crate) async fn records(
    State(proxy): State<Arc<Proxy>>,
    session: Session,
    Path((name, index)): Path<(String, i32)>,
    Query(parameters): Query<Parameters>,
    headers: HeaderMap,
) -> Result<Response> {
    let format = Format::accepted(&headers)?;
    let topic = session.topic(&name).await?;
    find_partition(&topic, index)?;
    let _place = proxy.sessions.add_reader(&session)?;

    let view = View::new(&proxy, &session, format, parameters.details);
    let mut list = List::new(&proxy, view, parameters.max_bytes);
    let cursor = Cursor { topic_id: topic.id, offset: parameters.offset };
    let cursors = BTreeMap::from([(PartitionName::new(name, index), cursor)]);
    let follower = Follower::new(&proxy, &session, cursors, list.bytes_max());

    let wait = list::wait_of(parameters.timeout, list::WAIT);
    tokio::select! {
        filled = fill(&proxy, &mut list, follower, wait) => filled?,
        () = proxy.stopping() => return Err(ApiError::stopping()),
    }
    Ok(list.into_response(&proxy))
}

/// Returns as soon as it has records. An empty list means that the partition had none, and not that a broker was slow.
async fn fill(
    proxy: &Proxy,
    list: &mut List,
    mut follower: Follower,
    wait: Duration,
) -> Result<()> {
    let mut deadline = proxy.now().after(wait);
    let failure_deadline = proxy.now().after(FAILURE_TIMEOUT);
    while list.is_empty() {
        let Some(fetched) = follower.next_before(deadline).await? else {
            let Some(failure) = follower.failure() else { return Ok(()) };
            if failure.error_code == code::BUSY || proxy.now() >= failure_deadline {
                return Err(failure.clone());
            }
            deadline = proxy.now().after(FAILURE_STEP);
            continue;
        };

        list.absorb(fetched.reservation);
        for part in fetched.parts {
            match part {
                Part::Records { records, .. } => list.extend(&records).await?,
                Part::Gap { partition, from, to } => {
                    return Err(ApiError::bad_request(format!(
                        "{partition} has no offset {from}; the nearest is {to}."
                    )));
                }
            };
        }
    }
    Ok(())
}
