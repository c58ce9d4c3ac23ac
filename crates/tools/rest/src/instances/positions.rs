//! The positions of an instance: for each partition, the offset after the records that its client has received.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    time::Duration,
};

use chronik_admin::extent;
use chronik_client::{Client, GroupOffsets, Isolation, Metadata, PartitionName, Topics};
use chronik_types::Uuid;
use tokio::time::timeout;

use super::{instance::Instance, membership::Assignment, settings::Reset};
use crate::{
    error::{ApiError, Result, code},
    follower::Cursor,
    sessions::usable,
};

/// The time for end offsets. A partition without a leader must not delay the others for long.
const ENDS_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Default)]
pub(super) struct Positions {
    known: BTreeMap<PartitionName, Position>,
    /// For `auto.offset.reset=latest`: where each partition ended at the subscription, by its topic ID and index.
    /// So the records that arrive during the join are not skipped. `None` if the leader did not answer.
    first_ends: HashMap<(Uuid, i32), Option<i64>>,
}

struct Position {
    cursor: Cursor,
    /// See [`Assignment::partitions`].
    since: i32,
    /// The offset that the group is known to have.
    committed: Option<i64>,
}

impl Positions {
    /// Notes where these topics end now, and returns the known first ends.
    pub async fn note_ends(
        &mut self,
        client: &Client,
        topics: &[&str],
    ) -> Result<HashMap<PartitionName, i64>> {
        let metadata = client.metadata(Topics::Named(topics)).await?;
        let partitions = Vec::from_iter(metadata.topics.iter().flat_map(extent::partitions));
        let ends = current_ends(client, &partitions).await;

        // A topic that was subscribed before keeps its first end.
        self.first_ends.retain(|(id, _), _| metadata.topics.iter().any(|topic| topic.id == *id));
        let mut first_ends = HashMap::new();
        for topic in &metadata.topics {
            for name in extent::partitions(topic) {
                let end = self
                    .first_ends
                    .entry((topic.id, name.partition))
                    .or_insert(ends.get(&name).copied());
                first_ends.extend(end.map(|end| (name, end)));
            }
        }
        Ok(first_ends)
    }

    /// The cursors of the assigned partitions. A new one gets its committed offset, or else that of `auto.offset.reset`.
    pub async fn cursors(
        &mut self,
        client: &Client,
        instance: &Instance,
        assignment: &Assignment,
    ) -> Result<BTreeMap<PartitionName, Cursor>> {
        let topic_ids = topic_ids(client, assignment.partitions.keys()).await?;
        self.known.retain(|name, position| {
            assignment.partitions.get(name) == Some(&position.since)
                && topic_ids.get(name) == Some(&position.cursor.topic_id)
        });

        let new =
            Vec::from_iter(topic_ids.iter().filter(|(name, _)| !self.known.contains_key(name)));
        if !new.is_empty() {
            let stored = committed_offsets(client, &instance.group).await?;
            for (name, topic_id) in new {
                let committed = stored.get(name).map(|committed| committed.offset);
                let offset = match committed {
                    Some(offset) => Some(offset),
                    None => {
                        self.reset_offset(client, instance.settings.reset, name, *topic_id).await?
                    }
                };
                if let Some((offset, since)) = offset.zip(assignment.partitions.get(name).copied())
                {
                    let cursor = Cursor { topic_id: *topic_id, offset };
                    self.known.insert(name.clone(), Position { cursor, since, committed });
                }
            }
        }
        Ok(self.known.iter().map(|(name, position)| (name.clone(), position.cursor)).collect())
    }

    /// `None` while it is unknown. Reading begins at the first record if the offset 0 is deleted.
    async fn reset_offset(
        &self,
        client: &Client,
        reset: Reset,
        name: &PartitionName,
        topic_id: Uuid,
    ) -> Result<Option<i64>> {
        match (reset, self.first_ends.get(&(topic_id, name.partition))) {
            (Reset::None, _) => Err(needs_seek(format!("The group has no offset for {name}"))),
            // A partition that is newer than the subscription has only later records.
            (Reset::Earliest, _) | (Reset::Latest, None) => Ok(Some(0)),
            (Reset::Latest, Some(Some(end))) => Ok(Some(*end)),
            (Reset::Latest, Some(None)) => {
                Ok(current_ends(client, std::slice::from_ref(name)).await.remove(name))
            }
        }
    }

    /// For the next subscription, whose partitions begin at their committed offsets or their first ends.
    pub fn forget_cursors(&mut self) {
        self.known.clear();
    }

    /// `since` is that of the assignment.
    pub fn seek(&mut self, name: PartitionName, cursor: Cursor, since: i32) {
        self.known.insert(name, Position { cursor, since, committed: None });
    }

    /// After the delivery of a response.
    pub fn advance(&mut self, next_offsets: BTreeMap<PartitionName, i64>) {
        for (name, offset) in next_offsets {
            if let Some(position) = self.known.get_mut(&name) {
                position.cursor.offset = offset;
            }
        }
    }

    /// The positions that the group lacks, in partitions that the instance still has.
    pub fn uncommitted(&self, assignment: &Assignment) -> BTreeMap<PartitionName, i64> {
        let held = self
            .known
            .iter()
            .filter(|(name, position)| assignment.partitions.get(name) == Some(&position.since));
        let changed =
            held.filter(|(_, position)| position.committed != Some(position.cursor.offset));
        changed.map(|(name, position)| (name.clone(), position.cursor.offset)).collect()
    }

    /// The partitions whose positions belong to a topic that was deleted. In a new one, they would skip records.
    pub async fn outdated(&self, client: &Client) -> Result<BTreeSet<PartitionName>> {
        let topic_ids = topic_ids(client, self.known.keys()).await?;
        let outdated = self
            .known
            .iter()
            .filter(|(name, position)| topic_ids.get(name) != Some(&position.cursor.topic_id));
        Ok(outdated.map(|(name, _)| name.clone()).collect())
    }

    pub fn note_commit(&mut self, name: &PartitionName, offset: i64) {
        if let Some(position) = self.known.get_mut(name) {
            position.committed = Some(offset);
        }
    }
}

pub(super) fn needs_seek(cause: String) -> ApiError {
    let text =
        format!("{cause}, and auto.offset.reset is none; choose an offset with POST …/positions.");
    ApiError::new(code::ILLEGAL_STATE, text)
}

pub(super) async fn committed_offsets(client: &Client, group: &str) -> Result<GroupOffsets> {
    let mut results = client.committed_offsets(&[group.to_owned()]).await?;
    let missing =
        || ApiError::new(code::UNAVAILABLE, "The coordinator has not returned the offsets.");
    let (_, offsets) = results.pop().ok_or_else(missing)?;
    Ok(offsets.map_err(|rejection| rejection.about(format!("group {group}")))?)
}

/// The metadata of the topics of these partitions.
pub(super) async fn metadata_of<'p>(
    client: &Client,
    partitions: impl IntoIterator<Item = &'p PartitionName>,
) -> Result<Metadata> {
    let mut topics = Vec::from_iter(partitions.into_iter().map(|name| &*name.topic));
    topics.sort_unstable();
    topics.dedup();
    Ok(client.metadata(Topics::Named(&topics)).await?)
}

/// The topic ID of each partition that still exists. A deleted topic must not stop the others.
async fn topic_ids<'p>(
    client: &Client,
    partitions: impl Iterator<Item = &'p PartitionName> + Clone,
) -> Result<BTreeMap<PartitionName, Uuid>> {
    let metadata = metadata_of(client, partitions.clone()).await?;
    let mut ids = BTreeMap::new();
    for name in partitions {
        match usable(&name.topic, metadata.topic(&name.topic)) {
            Ok(topic) if (name.partition as usize) < topic.partitions.len() => {
                ids.insert(name.clone(), topic.id);
            }
            Err(error) if error.error_code == code::DENIED => return Err(error),
            Ok(_) | Err(_) => {}
        }
    }
    Ok(ids)
}

/// Without the partitions whose end is unknown.
async fn current_ends(
    client: &Client,
    partitions: &[PartitionName],
) -> HashMap<PartitionName, i64> {
    let request =
        partitions.iter().map(|name| (name.clone(), chronik_client::Position::End)).collect();
    let Ok(Ok(found)) =
        timeout(ENDS_TIMEOUT, client.list_offsets(request, Isolation::ReadCommitted)).await
    else {
        return HashMap::new();
    };
    found.into_iter().filter_map(|(name, end)| Some((name, end.ok()??.offset))).collect()
}
