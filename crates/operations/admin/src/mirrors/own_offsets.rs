//! The offsets that groups have committed in copies, kept through a resync, which deletes these topics.

use std::{collections::BTreeMap, time::Duration};

use chronik_client::{Client, GroupOffsets, Topics};
use chronik_mirror::CauseKind;
use chronik_types::{ErrorCode, Uuid};

use super::Mirror;
use crate::Result;

/// The time for the mirror to create the topics again.
const WAIT: Duration = Duration::from_secs(60);
const INTERVAL: Duration = Duration::from_secs(1);

/// The offsets of the groups that do not follow the source.
#[derive(Debug, Default)]
pub struct OwnOffsets {
    /// By group, those in topics whose new copy has the same records at the same offsets.
    pub kept: BTreeMap<String, GroupOffsets>,
    /// The groups with offsets in the other topics, which the source has replaced or rewritten.
    pub dropped: Vec<String>,
    /// The ID of each topic before the resync.
    old_ids: BTreeMap<String, Uuid>,
}

impl OwnOffsets {
    /// Reads the offsets in `topics` of the moved groups, and of the `committing` ones.
    ///
    /// # Errors
    /// See [`chronik_client::Error`].
    pub async fn read(
        client: &Client,
        mirror: &Mirror,
        topics: &[String],
        committing: &[String],
    ) -> Result<Self> {
        let mut groups = mirror.moved_groups.clone();
        groups.extend(committing.iter().cloned());
        let has_other_records = |topic: &str| {
            let kinds = [CauseKind::Diverged, CauseKind::SourceTopicDeleted].map(CauseKind::name);
            let mut causes = mirror.causes.iter();
            causes
                .any(|cause| cause.topic.as_deref() == Some(topic) && kinds.contains(&&*cause.kind))
        };

        let mut own = Self { old_ids: topic_ids(client, topics).await?, ..Self::default() };
        for (group, offsets) in client.committed_offsets(&Vec::from_iter(groups)).await? {
            let mut offsets = match offsets {
                Err(rejection) if rejection.code == ErrorCode::GroupIdNotFound => continue,
                other => other.map_err(|rejection| rejection.about(format!("group {group}")))?,
            };
            offsets.retain(|name, _| own.old_ids.contains_key(&*name.topic));

            let dropped = offsets.extract_if(.., |name, _| has_other_records(&name.topic));
            if dropped.count() > 0 {
                own.dropped.push(group.clone());
            }
            // With an epoch above that of the new partition, Java's consumer would receive nothing.
            offsets.values_mut().for_each(|committed| committed.leader_epoch = -1);
            if !offsets.is_empty() {
                own.kept.insert(group, offsets);
            }
        }
        Ok(own)
    }

    /// Commits the kept offsets in the new copies. Returns those that were not accepted in time.
    pub async fn commit(&self, client: &Client) -> BTreeMap<String, GroupOffsets> {
        let clock = &client.env().clock;
        let begin = clock.monotonic();
        let mut remaining = self.kept.clone();
        while !remaining.is_empty() && clock.monotonic().since(begin) < WAIT {
            tokio::time::sleep(INTERVAL).await;
            if !self.has_new_topics(client).await {
                continue;
            }
            for (group, offsets) in std::mem::take(&mut remaining) {
                if !try_commit(client, &group, &offsets).await {
                    remaining.insert(group, offsets);
                }
            }
        }
        remaining
    }

    async fn has_new_topics(&self, client: &Client) -> bool {
        let offsets = self.kept.values().flat_map(BTreeMap::keys);
        let names: Vec<String> = offsets.map(|name| name.topic.to_string()).collect();
        let Ok(ids) = topic_ids(client, &names).await else { return false };
        names.iter().all(|name| ids.get(name).is_some_and(|id| self.old_ids.get(name) != Some(id)))
    }
}

async fn topic_ids(client: &Client, topics: &[String]) -> Result<BTreeMap<String, Uuid>> {
    let names: Vec<&str> = topics.iter().map(String::as_str).collect();
    let listed = client.metadata(Topics::Named(&names)).await?.topics.into_iter();
    let existing = listed.filter(|topic| !topic.error.is_error());
    Ok(existing.map(|topic| (topic.name.to_string(), topic.id)).collect())
}

/// Whether the group has these offsets now.
async fn try_commit(client: &Client, group: &str, offsets: &GroupOffsets) -> bool {
    let Ok(results) = client.commit_offsets(group, offsets).await else { return false };
    if let Some(rejection) = results.iter().find_map(|(_, result)| result.as_ref().err()) {
        // The group has members. It keeps its offsets if these have committed again.
        if rejection.code != ErrorCode::UnknownMemberId {
            return false;
        }
    }

    // A coordinator that still had the old topic has accepted the commit, and deletes it next.
    tokio::time::sleep(INTERVAL).await;
    let Ok(mut stored) = client.committed_offsets(&[group.to_owned()]).await else { return false };
    let Some((_, Ok(stored))) = stored.pop() else { return false };
    offsets.iter().all(|(name, kept)| stored.get(name).is_some_and(|now| now.offset >= kept.offset))
}
