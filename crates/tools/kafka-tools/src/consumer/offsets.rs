//! The offsets at which the consumer reads. A partition without a leader waits, while the others are read.

use std::{collections::BTreeMap, time::Duration};

use chronik_cli::Failure;
use chronik_client::{Error, PartitionName, Position};
use chronik_types::ErrorCode;

use super::Consumer;
use crate::{
    Result,
    output::{join, note},
    subscription::Partitions,
};

/// The longest time by which the last check delays the end after `--timeout-ms`.
const CHECK_TIMEOUT: Duration = Duration::from_secs(5);

impl Consumer<'_> {
    pub(super) fn assigned_offsets(&self) -> impl Iterator<Item = (PartitionName, i64)> {
        self.assigned.iter().filter_map(|name| Some((name.clone(), *self.next.get(name)?)))
    }

    pub(super) fn without_offset(&self) -> impl Iterator<Item = &PartitionName> {
        self.assigned.iter().filter(|name| !self.next.contains_key(name))
    }

    pub(super) async fn seek(
        &mut self,
        partitions: Vec<PartitionName>,
        position: Option<Position>,
    ) -> Result<(), Error> {
        let Some(first) = partitions.first() else { return Ok(()) };
        let Some(position) = position else {
            note(&format!(
                "{first} has no valid offset; set auto.offset.reset to earliest or latest."
            ));
            self.lacks_offset = true;
            return Ok(());
        };

        for name in partitions {
            self.next.remove(&name);
            // A partition that already waits is not new, so the position for new ones does not apply.
            self.pending.entry(name).or_insert(position);
        }
        self.resolve_pending().await?;

        let waiting = join(self.without_offset(), ", ");
        if !waiting.is_empty() {
            note(&format!("Waiting for a leader of {waiting}."));
        }
        Ok(())
    }

    /// Replaces the pending positions with offsets, in the partitions whose leaders respond.
    pub(super) async fn resolve_pending(&mut self) -> Result<(), Error> {
        let with_position = |name: &PartitionName| Some((name.clone(), *self.pending.get(name)?));
        let positions = Vec::from_iter(self.without_offset().filter_map(with_position));

        // The end applies where no record is as late as a time. It is read first, so that no new record is skipped.
        let times = positions.iter().filter(|(_, position)| matches!(position, Position::Time(_)));
        let ends = Vec::from_iter(times.map(|(name, _)| (name.clone(), Position::End)));

        let mut offsets = BTreeMap::from_iter(positions.iter().map(|(name, _)| (name.clone(), 0)));
        let mut unavailable = Partitions::new();
        for request in [ends, positions] {
            for (name, found) in self.client.list_offsets(request, self.options.isolation).await? {
                match found {
                    Ok(found) => offsets.extend(found.map(|found| (name, found.offset))),
                    Err(rejection) if rejection.code.is_retriable() => {
                        unavailable.insert(name);
                    }
                    Err(rejection) => return Err(rejection.about(name.to_string())),
                }
            }
        }

        self.next.extend(offsets.into_iter().filter(|(name, _)| !unavailable.contains(name)));
        self.pending.retain(|name, _| !self.next.contains_key(name));
        Ok(())
    }

    /// Fails if an outage can be the reason why no more records have arrived.
    pub(super) async fn check_complete(&self) -> Result {
        let reason = match tokio::time::timeout(CHECK_TIMEOUT, self.unread()).await {
            Ok(Ok(unread)) if unread.is_empty() => return Ok(()),
            Ok(Ok(unread)) => format!("{} could not be read", join(unread, ", ")),
            Ok(Err(error)) => error.to_string(),
            Err(_) => "a leader or the coordinator does not respond".to_owned(),
        };
        Err(Failure::other(format!(
            "records can be missing: {reason}; see `chronik cluster health`"
        )))
    }

    /// The own partitions that were never read, or that cannot be read now.
    async fn unread(&self) -> Result<Partitions, Error> {
        // Without its coordinator, a member is assigned no partitions.
        if let Some(group) = &self.options.group {
            self.client.coordinator(group).await?;
        }

        let mut unread = Partitions::from_iter(self.without_offset().cloned());
        let subscribed = self.options.subscription.partitions(self.client).await?;
        let existing = self.assigned.intersection(&subscribed);
        let request = existing.map(|name| (name.clone(), Position::End)).collect();
        for (name, found) in self.client.list_offsets(request, self.options.isolation).await? {
            // A deleted topic has no records to miss.
            if found.is_err_and(|rejection| rejection.code != ErrorCode::UnknownTopicOrPartition) {
                unread.insert(name);
            }
        }
        Ok(unread)
    }
}
