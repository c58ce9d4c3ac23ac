//! The two ways in which an instance gets partitions: from its group, or from its client.

use std::{collections::HashMap, sync::Arc};

use axum::{body::Body, http::StatusCode, response::Response};
use chronik_client::{Generation, PartitionName};
use chronik_java_regex::JavaRegex;
use chronik_security::acl::Operation;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{
    commits,
    instance::{Source, Turn},
    membership::{Assignment, Membership, Subscription},
    partitions::PartitionList,
    positions::metadata_of,
    settings::Reset,
};
use crate::{
    body::{self, V2},
    error::{ApiError, Result, code},
    lasting_client::LastingClient,
    metadata::find_partition,
    sessions::{check_topic_name, usable},
};

const TOPICS_MAX: usize = 1_000;
const PATTERN_BYTES_MAX: usize = 4_096;

/// It has one of the two fields. An empty list ends the subscription.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = Subscription)]
struct NewSubscription {
    topics: Option<Vec<String>>,
    /// A regular expression of Java.
    topic_pattern: Option<String>,
}

#[derive(Serialize, ToSchema)]
struct TopicList {
    topics: Vec<String>,
}

/// Subscribes to topics.
#[utoipa::path(
    post, path = "/consumers/{group}/instances/{name}/subscription", operation_id = "subscribe",
    request_body = NewSubscription,
    responses((status = NO_CONTENT))
)]
pub(super) async fn subscribe(mut turn: Turn, body: Body) -> Result<StatusCode> {
    let new: NewSubscription = body::read_object(&turn.proxy, body, body::LIST_BYTES_MAX).await?;
    let subscription = new.parse()?;
    match &turn.state.source {
        Source::Assigned(_) => return Err(mixed()),
        // Clients repeat a request whose response they have missed, which must not cause a rebalance.
        Source::Subscribed(membership) if membership.subscription.is_same(&subscription) => {
            return Ok(StatusCode::NO_CONTENT);
        }
        Source::Subscribed(_) | Source::None => {}
    }
    if matches!(&subscription, Subscription::Topics(topics) if topics.is_empty()) {
        return unsubscribe(turn).await;
    }

    let topics = subscription.topics(&turn.session.client).await?;
    let names = Vec::from_iter(topics.iter().map(String::as_str));
    require_reading(&turn, &names).await?;
    let client = LastingClient::connect(&turn.proxy, &turn.session.caller).await?;

    commits::before_leaving(&mut turn).await;
    turn.state.leave().await;
    let ends = note_ends(&mut turn, &names).await?;
    commits::first_offsets(&mut turn, ends).await;
    turn.state.source =
        Source::Subscribed(Membership::start(client, &turn.instance.group, subscription, topics));
    Ok(StatusCode::NO_CONTENT)
}

/// Ends the subscription.
///
/// It also ends an assignment of the client.
#[utoipa::path(
    delete, path = "/consumers/{group}/instances/{name}/subscription", operation_id = "unsubscribe",
    responses((status = NO_CONTENT))
)]
pub(super) async fn unsubscribe(mut turn: Turn) -> Result<StatusCode> {
    commits::before_leaving(&mut turn).await;
    turn.state.clear().await;
    Ok(StatusCode::NO_CONTENT)
}

/// Lists the subscribed topics.
#[utoipa::path(
    get, path = "/consumers/{group}/instances/{name}/subscription", operation_id = "getSubscription",
    responses((status = OK, body = TopicList, content_type = V2))
)]
pub(super) async fn topics(turn: Turn) -> Response {
    let topics = match &turn.state.source {
        Source::Subscribed(membership) => membership.topics(),
        Source::Assigned(_) | Source::None => Vec::new(),
    };
    body::v2(&TopicList { topics })
}

/// Assigns partitions in place of a subscription. An empty list ends the assignment.
///
/// A partition that the instance has already keeps its position.
#[utoipa::path(
    post, path = "/consumers/{group}/instances/{name}/assignments", operation_id = "assign",
    request_body = PartitionList,
    responses((status = NO_CONTENT))
)]
pub(super) async fn assign(mut turn: Turn, body: Body) -> Result<StatusCode> {
    let list: PartitionList = body::read_object(&turn.proxy, body, body::BYTES_MAX).await?;
    let partitions = list.names()?;
    if matches!(turn.state.source, Source::Subscribed(_)) {
        return Err(mixed());
    }
    if partitions.is_empty() {
        return unsubscribe(turn).await;
    }

    let metadata = metadata_of(&turn.session.client, &partitions).await?;
    for name in &partitions {
        find_partition(usable(&name.topic, metadata.topic(&name.topic))?, name.partition)?;
    }
    let topics = Vec::from_iter(metadata.topics.iter().map(|topic| &*topic.name));
    require_reading(&turn, &topics).await?;

    commits::before_leaving(&mut turn).await;
    let mut ends = note_ends(&mut turn, &topics).await?;
    ends.retain(|name, _| partitions.contains(name));
    commits::first_offsets(&mut turn, ends).await;
    let generation = Generation::default();
    let partitions = partitions.into_iter().map(|name| (name, generation.id)).collect();
    turn.state.source = Source::Assigned(Assignment { generation, partitions });
    Ok(StatusCode::NO_CONTENT)
}

/// Lists the assigned partitions.
#[utoipa::path(
    get, path = "/consumers/{group}/instances/{name}/assignments", operation_id = "getAssignment",
    responses((status = OK, body = PartitionList, content_type = V2))
)]
pub(super) async fn partitions(mut turn: Turn) -> Result<Response> {
    let assignment = turn.state.stable_assignment().await?;
    Ok(body::v2(&PartitionList::new(assignment.partitions.keys())))
}

impl NewSubscription {
    fn parse(self) -> Result<Subscription> {
        match (self.topics, self.topic_pattern) {
            (Some(topics), Some(_)) if !topics.is_empty() => Err(ApiError::new(
                code::ILLEGAL_STATE,
                "A subscription has `topics` or `topic_pattern`, and not both.",
            )),
            (_, Some(text)) if text.len() > PATTERN_BYTES_MAX => Err(ApiError::bad_request(
                format!("`topic_pattern` has at most {PATTERN_BYTES_MAX} bytes."),
            )),
            (_, Some(text)) => {
                let pattern = JavaRegex::whole(&text).map_err(|error| {
                    ApiError::bad_request(format!("Invalid `topic_pattern`: {error}"))
                })?;
                Ok(Subscription::Pattern(text, Arc::new(pattern)))
            }
            (Some(topics), None) if topics.len() > TOPICS_MAX => Err(ApiError::bad_request(
                format!("A subscription has at most {TOPICS_MAX} topics; use `topic_pattern`."),
            )),
            (Some(mut topics), None) => {
                topics.iter().try_for_each(|topic| check_topic_name(topic))?;
                topics.sort_unstable();
                topics.dedup();
                Ok(Subscription::Topics(topics))
            }
            (None, None) => Err(ApiError::new(
                code::UNPROCESSABLE,
                "A subscription needs `topics` or `topic_pattern`.",
            )),
        }
    }
}

/// A member without the right would take partitions from the others, and read none of them.
async fn require_reading(turn: &Turn, topics: &[&str]) -> Result<()> {
    for topic in topics {
        turn.session.require_on_topic(Operation::Read, topic).await?;
    }
    Ok(())
}

/// None unless `auto.offset.reset` is `latest`.
async fn note_ends(turn: &mut Turn, topics: &[&str]) -> Result<HashMap<PartitionName, i64>> {
    if turn.instance.settings.reset != Reset::Latest {
        return Ok(HashMap::new());
    }
    turn.state.positions.note_ends(&turn.session.client, topics).await
}

fn mixed() -> ApiError {
    let text = "An instance has a subscription or an assignment, and not both; end the other with DELETE …/subscription.";
    ApiError::new(code::ILLEGAL_STATE, text)
}
