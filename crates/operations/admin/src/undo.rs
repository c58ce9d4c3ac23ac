//! Undoing a deletion or a trim: the deleted topics in the backup, the protection of topics, and the uploads before a trim.
//!
//! Kafka has none of these, so it answers as a cluster without a backup.

pub mod backup;
pub mod restore;

use std::collections::BTreeSet;

use chronik_client::{Client, Connection, Rejection, Topics};
use chronik_protocol::messages::{
    DescribeDeletedTopicsRequest, DescribedDeletedTopic, RestoreTopicRequest, RestoreTopicResponse,
    UnsavedOffsets,
};
use chronik_types::ErrorCode;
use futures_util::future::join_all;
use serde::Serialize;
use utoipa::ToSchema;

use crate::{Result, command_line::command, lookup::Lookup, units::plural, versions};

/// The subject of errors, whose messages name the topic and the remedy themselves.
pub const ABOUT: &str = "restore";
/// A broker saves the newer records for up to 20 s, after it has read a catalog and checked objects.
const WAIT: std::time::Duration = std::time::Duration::from_secs(45);
/// The number of ranges that a sentence names.
const RANGES_SHOWN: usize = 10;

/// A deleted topic that a restore can bring back.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct DeletedTopic {
    /// Its name.
    pub topic: String,
    /// Its ID, which tells deletions of one name apart.
    pub id: String,
    /// The client that has deleted it.
    pub deleted_by: String,
    /// The time of the deletion, in milliseconds since the Unix epoch.
    pub deleted_ms: i64,
    /// The time up to which it can certainly be restored.
    pub restorable_until_ms: i64,
    /// The number of partitions.
    pub partitions: i32,
    /// The number of saved offsets. Compacted topics and those with transactions have fewer records.
    pub records: i64,
    /// The offsets that cannot return.
    pub missing: Vec<MissingOffsets>,
    /// The topics that have its records now.
    pub restored_as: Vec<String>,
}

/// Offsets that were deleted before their upload.
#[derive(Clone, Copy, Debug, Serialize, ToSchema)]
pub struct MissingOffsets {
    /// The partition.
    pub partition: i32,
    /// The first offset.
    pub first: i64,
    /// The last offset; null if the partition had no leader, which can also mean that none is missing.
    pub last: Option<i64>,
}

impl From<&UnsavedOffsets> for MissingOffsets {
    fn from(wire: &UnsavedOffsets) -> Self {
        Self {
            partition: wire.partition,
            first: wire.first,
            last: (wire.end >= 0).then(|| wire.end - 1),
        }
    }
}

impl DeletedTopic {
    fn new(wire: &DescribedDeletedTopic<'_>, delete_delay_ms: i64) -> Self {
        Self {
            topic: wire.name.to_string(),
            id: wire.topic_id.to_string(),
            deleted_by: wire.principal.to_string(),
            deleted_ms: wire.deleted_ms,
            restorable_until_ms: wire.deleted_ms.saturating_add(delete_delay_ms),
            partitions: wire.partitions,
            records: wire.offsets,
            missing: wire.missing.iter().map(MissingOffsets::from).collect(),
            restored_as: wire.restored_as.iter().map(ToString::to_string).collect(),
        }
    }
}

/// A sentence that names these offsets; `None` if there are none.
#[must_use]
pub fn describe_missing(topic: &str, missing: &[MissingOffsets]) -> Option<String> {
    let range = |one: &MissingOffsets| match one.last {
        Some(last) => format!("{} to {last} of {topic}-{}", one.first, one.partition),
        None => format!("any from {} on of {topic}-{}", one.first, one.partition),
    };
    let mut ranges: Vec<_> = missing.iter().take(RANGES_SHOWN).map(range).collect();
    if let others @ 1.. = missing.len().saturating_sub(RANGES_SHOWN) {
        ranges.push(format!("and some of {}", plural(others, "other partition")));
    }
    let text = format!(
        "These offsets were deleted before their upload, and cannot return: {}.",
        ranges.join(", ")
    );
    (!missing.is_empty()).then_some(text)
}

/// What the cluster says about the deletion of topics.
#[derive(Debug, Default)]
pub struct Deletions {
    /// The past ones, the newest first.
    pub deleted: Vec<DeletedTopic>,
    /// The requested topics whose deletion a restore could undo.
    pub saved: BTreeSet<String>,
    /// The requested topics whose deletion is refused.
    pub protected: BTreeSet<String>,
    /// The time for which a deletion can be undone.
    pub delete_delay_ms: i64,
}

/// Requests the deletions of these names, or of all that the user may describe.
///
/// # Errors
/// See [`crate::Error`].
pub async fn deletions(client: &Client, names: Option<&[&str]>) -> Result<Deletions> {
    let broker = client.any().await?;
    if !versions::is_chronik(&broker).await? {
        return Ok(Deletions::default());
    }

    let names = names.map(|names| names.iter().map(|name| (*name).into()).collect());
    let reply = broker.call(&DescribeDeletedTopicsRequest { names }).await?;
    let response = reply.decode()?;
    Rejection::check(response.error_code, response.error_message.as_deref())
        .map_err(|rejection| rejection.about("deleted topics"))?;

    let delete_delay_ms = response.delete_delay_ms;
    let mut deleted: Vec<_> =
        response.topics.iter().map(|one| DeletedTopic::new(one, delete_delay_ms)).collect();
    deleted.sort_by_key(|topic| std::cmp::Reverse(topic.deleted_ms));
    Ok(Deletions {
        deleted,
        saved: response.saved_names.iter().map(ToString::to_string).collect(),
        protected: response.protected_names.iter().map(ToString::to_string).collect(),
        delete_delay_ms,
    })
}

/// Fails if one of these topics has `deletion.protection`. For a change that must not begin if a later deletion fails.
///
/// # Errors
/// The first protected topic, or see [`crate::Error`].
pub async fn check_unprotected(client: &Client, names: &[&str]) -> Result<()> {
    let protected = deletions(client, Some(names)).await?.protected;
    let Some(name) = protected.first() else { return Ok(()) };

    let remedy = command(&["config", "set", &format!("topic/{name}"), "deletion.protection=false"]);
    let message = format!("The topic {name} is protected. To delete it, first run `{remedy}`.");
    Err(Rejection { code: ErrorCode::PolicyViolation, message: Some(message) }
        .about(format!("topic {name}")))
}

/// Sends RestoreTopic. `None` if the broker does not know it.
async fn call<T>(
    broker: &Connection,
    request: &RestoreTopicRequest<'_>,
    about: &str,
    read: impl FnOnce(&RestoreTopicResponse<'_>) -> T,
) -> Result<Option<T>> {
    if !versions::is_chronik(broker).await? {
        return Ok(None);
    }

    let reply = broker.call_up_to(i16::MAX, request, WAIT).await?;
    let response = reply.decode()?;
    Rejection::check(response.error_code, response.error_message.as_deref())
        .map_err(|rejection| rejection.about(about))?;
    Ok(Some(read(&response)))
}

/// Returns whether a restore can undo a trim of this topic.
///
/// # Errors
/// The topic is protected, or the user may not trim it.
pub async fn check_trim(client: &Client, topic: &str) -> Result<bool> {
    let request = RestoreTopicRequest {
        validate_only: true,
        ..before_trim(RestoreTopicRequest::PREPARE_TRIM, topic)
    };
    let has_backup =
        |response: &RestoreTopicResponse<'_>| response.state != RestoreTopicResponse::NO_BACKUP;
    let answer =
        call(&client.any().await?, &request, &format!("topic {topic}"), has_backup).await?;
    Ok(answer == Some(true))
}

fn before_trim(action: i8, topic: &str) -> RestoreTopicRequest<'_> {
    RestoreTopicRequest { action, name: topic.into(), ..Default::default() }
}

/// Brings the backup of a topic up to date. Returns a sentence that says how to undo the trim, or why that can fail.
/// A failure of the store stops no trim, because that is the remedy for a full disk.
pub async fn save_before_trim(client: &Client, topic: &str) -> String {
    match Lookup::from(upload_and_store_catalog(client, topic).await) {
        Lookup::Known(SavedTopic { time_ms, is_complete }) => {
            let name = format!("{topic}-before");
            let remedy = command(&[
                "topic",
                "restore",
                topic,
                "--at",
                &format!("@{time_ms}"),
                "--as",
                &name,
            ]);
            let part = if is_complete { "them" } else { "those that were uploaded in time" };
            format!("`{remedy}` brings {part} back.")
        }
        Lookup::NotPermitted(cause) | Lookup::Unavailable(cause) => {
            format!("The backup can lack the newest of them: {cause}.")
        }
    }
}

struct SavedTopic {
    /// The time of the catalog.
    time_ms: i64,
    is_complete: bool,
}

async fn upload_and_store_catalog(client: &Client, topic: &str) -> Result<SavedTopic> {
    let about = &format!("topic {topic}");
    let leaders = leaders_of(client, topic).await?;

    let request = &before_trim(RestoreTopicRequest::PREPARE_TRIM, topic);
    let uploads = leaders.iter().flatten().map(|&leader| async move {
        call(&client.broker(leader).await?, request, about, |response| response.partitions_left)
            .await
    });
    let is_uploaded = join_all(uploads).await.iter().all(|left| matches!(left, Ok(Some(0))));
    let is_complete = is_uploaded && !leaders.contains(&None);

    let request = before_trim(RestoreTopicRequest::STORE_CATALOG, topic);
    let time_ms = call(&client.any().await?, &request, about, |response| response.time_ms).await?;
    let time_ms =
        time_ms.ok_or_else(|| Rejection::from(ErrorCode::UnsupportedVersion).about(about))?;
    Ok(SavedTopic { time_ms, is_complete })
}

/// The leaders of a topic, with `None` if a partition has none.
async fn leaders_of(client: &Client, topic: &str) -> Result<BTreeSet<Option<i32>>> {
    let metadata = client.metadata(Topics::Named(&[topic])).await?;
    let partitions = metadata.topic(topic).into_iter().flat_map(|topic| &topic.partitions);
    Ok(partitions.map(|partition| partition.leader).collect())
}
