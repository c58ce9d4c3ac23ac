//! The poll of an instance.

use std::{collections::BTreeMap, time::Duration};

use axum::{extract::Query, http::HeaderMap, response::Response};
use chronik_client::PartitionName;
use chronik_types::Monotonic;
use serde::Deserialize;
use tokio::time::sleep;

use super::{
    commits,
    instance::{Source, Turn},
    membership::Assignment,
    positions::needs_seek,
    settings::{Reset, Settings},
};
use crate::{
    Proxy, delivery,
    error::{ApiError, Result, code},
    follower::{Fetched, Follower, Part},
    list::{self, List},
    openapi::RECORDS,
    shown::{ShownRecord, View},
};

/// A poll gives way to another request only after this time, so that two clients of one instance do not poll without pause.
const TURN_MIN: Duration = Duration::from_millis(100);

#[derive(Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(super) struct Parameters {
    /// The milliseconds to wait for a record, up to 30,000. -1 means the default.
    timeout: Option<i64>,
    /// Limit of the response: 1 MiB by default, and at most 8 MiB. The first record is returned whatever its size is.
    max_bytes: Option<i64>,
    /// Adds `timestamp` and `headers` to each record.
    #[serde(default)]
    details: bool,
}

/// The response so far.
struct Poll {
    list: List,
    /// The positions after it.
    next_offsets: BTreeMap<PartitionName, i64>,
}

/// The reason why a poll stops reading its partitions.
enum Ending {
    Complete,
    Rebalance,
}

/// Polls for committed records.
///
/// `Accept` must allow the format of the instance. The default of `timeout` is its `consumer.request.timeout.ms`.
#[utoipa::path(
    get, path = "/consumers/{group}/instances/{name}/records", operation_id = "poll",
    params(Parameters),
    responses((status = OK, body = Vec<ShownRecord>, content_type = RECORDS))
)]
pub(super) async fn records(
    Query(parameters): Query<Parameters>,
    headers: HeaderMap,
    mut turn: Turn,
) -> Result<Response> {
    let format = turn.instance.settings.format;
    if !format.is_accepted(&headers) {
        let text = format!(
            "The instance has another format; accept {}, or create it with your `format`.",
            format.media_type()
        );
        return Err(ApiError::new(code::OTHER_FORMAT, text));
    }
    wait_for_first_assignment(&mut turn).await?;

    let view = View::new(&turn.proxy, &turn.session, format, parameters.details);
    let list = List::new(&turn.proxy, view, parameters.max_bytes);
    let mut poll = Poll { list, next_offsets: BTreeMap::new() };
    let deadline =
        turn.proxy.now().after(list::wait_of(parameters.timeout, turn.instance.settings.wait));
    while let Ending::Rebalance = poll.read_assignment(&mut turn, deadline).await? {
        if !poll.list.is_empty() {
            break;
        }
        poll.next_offsets.clear();
    }

    // The next request waits for the turn, and so sees the positions after this response or those before it.
    let Turn { proxy, mut state, .. } = turn;
    let Poll { list, next_offsets } = poll;
    Ok(delivery::then(
        list.into_response(&proxy),
        async move { state.positions.advance(next_offsets) },
    ))
}

/// Scripts poll once, and take an empty response for an empty topic.
async fn wait_for_first_assignment(turn: &mut Turn) -> Result<()> {
    match &mut turn.state.source {
        Source::None => {
            let text =
                "The instance has no partitions; first POST …/subscription or …/assignments.";
            Err(ApiError::new(code::ILLEGAL_STATE, text))
        }
        Source::Subscribed(membership) if !membership.has_waited => {
            // A refusal occurs again below, and a long rebalance is no error of the poll.
            let _ = membership.stable().await;
            membership.has_waited = true;
            Ok(())
        }
        Source::Subscribed(_) | Source::Assigned(_) => Ok(()),
    }
}

impl Poll {
    /// Reads the partitions that the instance has now, which are none during a rebalance.
    async fn read_assignment(&mut self, turn: &mut Turn, deadline: Monotonic) -> Result<Ending> {
        let assignment: Option<Assignment> = match &mut turn.state.source {
            Source::Subscribed(membership) => membership.current()?,
            _ => Some(turn.state.assignment()),
        };

        // The commit also stores where a new partition begins. Otherwise the next instance could begin at a later end.
        let mut cursors = BTreeMap::new();
        if let Some(assignment) = assignment {
            cursors = turn
                .state
                .positions
                .cursors(&turn.session.client, &turn.instance, &assignment)
                .await?;
            commits::automatically(turn).await?;
        }

        let Turn { proxy, session, instance, state, .. } = turn;
        let mut follower = Follower::new(proxy, session, cursors, self.list.bytes_max());
        let settings = &instance.settings;
        follower.restarts_after_end = settings.reset == Reset::Earliest;
        while !self.list.has_enough(settings.payload_bytes_min) {
            let is_wanted = async {
                sleep(TURN_MIN).await;
                instance.is_wanted().await;
            };
            let first = tokio::select! {
                biased;
                () = rebalance(&mut state.source) => return Ok(Ending::Rebalance),
                fetched = follower.next_before(deadline) => fetched?,
                () = is_wanted => None,
                () = proxy.stopping() => None,
            };
            let Some(first) = first else { break };

            let mut round = vec![first];
            round.extend(follower.finish_round().await);
            self.add_round(proxy, settings, round).await?;
        }

        // Partitions without a leader only have no records, as in Kafka's consumer. A lack of memory asks for a pause.
        match follower.failure() {
            Some(failure) if failure.error_code == code::BUSY && self.list.is_empty() => {
                Err(failure.clone())
            }
            _ => Ok(Ending::Complete),
        }
    }

    async fn add_round(
        &mut self,
        proxy: &Proxy,
        settings: &Settings,
        mut round: Vec<Fetched>,
    ) -> Result<()> {
        // The own broker always answers first, and its records could fill each response.
        let first = proxy.env.rng.below(round.len() as u64);
        round.rotate_left(first as usize);

        for Fetched { parts, reservation } in round {
            self.list.absorb(reservation);
            for part in parts {
                match part {
                    Part::Records { partition, records, next_offset } => {
                        let left_out = self.list.extend(&records).await?;
                        self.next_offsets.insert(partition, left_out.unwrap_or(next_offset));
                    }
                    Part::Gap { partition, from, .. } if settings.reset == Reset::None => {
                        return Err(needs_seek(format!("{partition} has no offset {from}")));
                    }
                    Part::Gap { partition, to, .. } => {
                        self.next_offsets.insert(partition, to);
                    }
                }
            }
        }
        Ok(())
    }
}

/// Completes when the assignment is no longer the one that the poll has seen.
async fn rebalance(source: &mut Source) {
    match source {
        Source::Subscribed(membership) => membership.changed().await,
        Source::Assigned(_) | Source::None => std::future::pending().await,
    }
}
