//! Committed entries of the metadata log, decoded for operators.

use std::io;
use std::sync::Arc;

use chronik_metadata::MetadataBatch;
use chronik_types::{BrokerId, LeaderEpoch, Offset, Timestamp};
use openraft::EntryPayload;

use crate::MetadataNode;
use crate::entry_codec::StoredEntry;
use crate::type_config::{broker_of, epoch_of, offset_of};

/// An entry of the metadata log.
pub struct CommittedEntry {
    /// The offset.
    pub offset: Offset,
    /// The Raft term.
    pub epoch: LeaderEpoch,
    /// The time at which this node appended it.
    pub time: Timestamp,
    /// The content.
    pub content: EntryContent,
}

/// The content of an entry.
pub enum EntryContent {
    /// The first entry of a leader.
    NewLeader,
    /// Metadata records, which can contain secrets.
    Changes(Arc<MetadataBatch>),
    /// A change of the members, with the voters after it.
    Voters(Vec<BrokerId>),
}

impl MetadataNode {
    /// The last `count` committed entries below `end`, as far as no snapshot has replaced them.
    ///
    /// # Errors
    /// The log cannot be read.
    pub async fn committed_entries(
        &self,
        end: Offset,
        count: i64,
    ) -> io::Result<Vec<CommittedEntry>> {
        let end = end.min(self.committed().borrow().end());
        let from = Offset(end.0.saturating_sub(count)).max(self.log_range().start);
        self.store.reader().read_disk(from, end).await?.into_iter().map(decode).collect()
    }
}

fn decode(StoredEntry { entry, time, .. }: StoredEntry) -> io::Result<CommittedEntry> {
    let content = match entry.payload {
        EntryPayload::Blank => EntryContent::NewLeader,
        EntryPayload::Normal(proposal) => {
            EntryContent::Changes(proposal.batch().map_err(io::Error::other)?)
        }
        EntryPayload::Membership(members) => {
            EntryContent::Voters(members.voter_ids().map(broker_of).collect())
        }
    };
    let (offset, epoch) = (offset_of(entry.log_id.index), epoch_of(&entry.log_id));
    Ok(CommittedEntry { offset, epoch, time, content })
}
