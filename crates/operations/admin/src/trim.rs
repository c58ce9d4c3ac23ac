//! The plan of a trim: the offsets that it deletes, and the groups that still need them.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use chronik_client::{Client, PartitionName, Rejection, Results};
use chronik_types::ErrorCode;

use crate::{
    Result,
    extent::Extent,
    lookup::Unchecked,
    losses::{list, readers},
    retention::{self, count_records},
    topics, undo,
    units::plural,
};

/// The number of partitions whose offsets a description names.
const PARTITIONS_SHOWN: usize = 20;

/// The oldest offsets of some partitions of a topic.
#[derive(Debug)]
pub struct Trim {
    topic: String,
    deleted: BTreeMap<PartitionName, Range<i64>>,
}

/// The outcome of a trim.
#[derive(Debug)]
pub struct Trimmed {
    /// The result for each partition.
    pub results: Results<PartitionName, ()>,
    /// For a topic with a backup, a sentence that says how the records can return.
    pub undo: Option<String>,
}

impl Trim {
    /// Plans the deletion of the records before `ends`. All partitions are checked first, so a slip in one deletes nothing.
    ///
    /// # Errors
    /// A partition has no leader, or ends before its offset.
    pub fn plan(
        topic: &str,
        ends: BTreeMap<PartitionName, i64>,
        extents: &BTreeMap<PartitionName, Extent>,
    ) -> Result<Self> {
        let mut deleted = BTreeMap::new();
        for (partition, before) in ends {
            let Some(&Extent { start: Some(start), end: Some(end) }) = extents.get(&partition)
            else {
                return Err(
                    Rejection::from(ErrorCode::LeaderNotAvailable).about(partition.to_string())
                );
            };
            if before > end {
                let message = Some(format!("it has no offset {before}, because it ends at {end}"));
                let rejection = Rejection { code: ErrorCode::OffsetOutOfRange, message };
                return Err(rejection.about(partition.to_string()));
            }
            if before > start {
                deleted.insert(partition, start..before);
            }
        }
        Ok(Self { topic: topic.to_owned(), deleted })
    }

    /// The number of partitions that lose records.
    #[must_use]
    pub fn partitions(&self) -> usize {
        self.deleted.len()
    }

    /// Such as `5 records`.
    pub async fn records(&self, client: &Client) -> String {
        let offsets = self.deleted.values().map(|range| range.end - range.start).sum();
        count_records(client, &self.topic, offsets).await
    }

    /// Lines with the offsets of each partition, and with the groups that have not read them.
    ///
    /// # Errors
    /// The cluster would refuse the trim, because the topic is protected or only compacted.
    pub async fn details(&self, client: &Client) -> Result<String> {
        let mut unchecked = Unchecked::default();
        self.check_policy(client, &mut unchecked).await?;
        let has_backup = self.check_protection(client).await?;

        let mut lines = Vec::new();
        for (partition, range) in self.deleted.iter().take(PARTITIONS_SHOWN) {
            lines.push(format!("{partition}: offsets {} to {}", range.start, range.end - 1));
        }
        if let others @ 1.. = self.deleted.len().saturating_sub(PARTITIONS_SHOWN) {
            lines.push(format!("and {}", plural(others, "other partition")));
        }

        match self.groups_behind(client, &mut unchecked).await {
            None => lines.push("It is unknown which groups have not read them.".to_owned()),
            Some(groups) if groups.is_empty() => {}
            Some(groups) => {
                lines.push(format!("Groups that have not read all of them: {}.", list(&groups)))
            }
        }
        if has_backup {
            lines.extend(self.backup_line(client, &mut unchecked).await);
        }
        lines.extend(unchecked.sentences());
        Ok(lines.join("\n"))
    }

    /// Deletes the planned records, and none that were written since. A topic with a backup is uploaded first.
    ///
    /// # Errors
    /// The topic is protected, or see [`crate::Error`]. The results can contain further errors.
    pub async fn execute(self, client: &Client) -> Result<Trimmed> {
        let has_backup = undo::check_trim(client, &self.topic).await?;
        let undo =
            if has_backup { Some(undo::save_before_trim(client, &self.topic).await) } else { None };

        let ends = self.deleted.into_iter().map(|(partition, range)| (partition, range.end));
        Ok(Trimmed { results: topics::trim(client, ends.collect()).await?, undo })
    }

    /// Whether the records can return.
    async fn backup_line(&self, client: &Client, unchecked: &mut Unchecked) -> Option<String> {
        let backup = undo::backup::check(client, &self.topic).await;
        let backup = backup.or_note("whether the backup has these records", unchecked)?;

        let deleted =
            |partition| self.deleted.get(&PartitionName::new(&*self.topic, partition)).cloned();
        let risk = backup.risk(|partition| deleted(partition).unwrap_or_default());
        // The restore finds the objects through a catalog, which the trim must store first.
        let without_catalog = backup
            .obstacle()
            .map(|cause| format!("The last catalog of the backup can lack these records. {cause}"));
        let promise =
            "The records are uploaded first, so `chronik topic restore --at` can bring them back.";
        Some(risk.or(without_catalog).unwrap_or_else(|| promise.to_owned()))
    }

    /// Refuses a protected topic, also for a user who may only plan a trim. Returns whether it has a backup.
    async fn check_protection(&self, client: &Client) -> Result<bool> {
        let deletions = undo::deletions(client, Some(&[&self.topic])).await?;
        if deletions.protected.contains(&self.topic) {
            undo::check_trim(client, &self.topic).await?;
        }
        Ok(deletions.saved.contains(&self.topic))
    }

    async fn check_policy(&self, client: &Client, unchecked: &mut Unchecked) -> Result<()> {
        let retention = retention::of_topic(client, &self.topic, unchecked).await;
        if retention.cleanup_policy.as_deref() != Some("compact") {
            return Ok(());
        }

        let message = Some("a topic with cleanup.policy=compact cannot be trimmed".to_owned());
        Err(Rejection { code: ErrorCode::PolicyViolation, message }
            .about(format!("topic {}", self.topic)))
    }

    /// `None` if a coordinator does not respond.
    async fn groups_behind(
        &self,
        client: &Client,
        unchecked: &mut Unchecked,
    ) -> Option<BTreeSet<String>> {
        let mut readers = readers(client, unchecked).await?;
        readers.retain(|_, offsets| {
            offsets.iter().any(|(partition, next)| {
                self.deleted
                    .get(partition)
                    .is_some_and(|range| next.is_none_or(|next| next < range.end))
            })
        });
        Some(readers.into_keys().collect())
    }
}
