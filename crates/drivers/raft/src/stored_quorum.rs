//! The metadata log of a stopped node, and its continuation after the loss of the quorum.
//!
//! **Invariants**
//! - A recovery writes one file, a snapshot, atomically. After a crash it has either happened or not. The next
//!   start discards the log before the snapshot and raises the vote to its term.
//! - The snapshot is far ahead in term and offset, so it replaces the log of every other survivor, even a longer one.
//! - All entries count, also those that are not known to be committed: a lost leader can have committed them.
//!
//! **Not here:** the changes of the image (`chronik-controller`), the choice of the lost nodes (`chronik-broker`).

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::Range;
use std::path::Path;

use chronik_env::Env;
use chronik_log::Volume;
use chronik_metadata::MetadataImage;
use chronik_types::{BrokerId, LeaderEpoch, Offset};
use openraft::type_config::alias::SnapshotOf;
use openraft::{EntryPayload, Membership, SnapshotMeta};

use crate::abstention::Abstention;
use crate::log_store::LogStore;
use crate::node::StartError;
use crate::snapshot_file::SnapshotFiles;
use crate::stored_state::StoredState;
use crate::type_config::{
    Entry, LogId, Member, StoredMembership, TypeConfig, broker_of, epoch_of, epoch_of_term, log_id,
    node_of, offset_of,
};

/// More elections than a survivor can have missed. Terms have room for 20,000 such steps.
const TERM_STEP: u64 = 100_000;
/// More entries than a survivor can have missed.
const OFFSET_STEP: i64 = 1_000_000_000;
/// Entries that are in memory at once.
const READ_ENTRIES: i64 = 256;

/// The state of the quorum after the last entry in the log of one node.
pub struct StoredQuorum {
    files: SnapshotFiles,
    abstention: Abstention,
    /// Why the entries after `last` cannot be read.
    damage: Option<String>,
    last: Option<LogId>,
    /// The highest term that the node has seen.
    term: u64,
    membership: Membership<u64, Member>,
    image: MetadataImage,
}

impl StoredQuorum {
    /// Reads the newest snapshot and all later entries, up to the first damaged one. Passes over the entries that are
    /// known to be `lost`, in ascending order. Writes nothing.
    ///
    /// # Errors
    /// When the log, the vote or the snapshot cannot be read.
    pub async fn read(
        env: &Env,
        storage: Volume,
        snapshot_dir: &Path,
        journal_dir: &Path,
        lost: &[Range<Offset>],
    ) -> Result<Self, StartError> {
        let StoredState { files, abstention, term, snapshot, store, loss, .. } =
            StoredState::read(env, storage, snapshot_dir, journal_dir).await?;
        let lost_from = loss.as_ref().map(|loss| loss.from);
        let mut stored = Self {
            files,
            abstention,
            damage: loss.map(|loss| loss.cause),
            last: None,
            term,
            membership: Membership::default(),
            image: MetadataImage::default(),
        };
        if let Some(snapshot) = snapshot {
            stored.last = snapshot.meta.last_log_id;
            stored.membership = snapshot.meta.last_membership.membership().clone();
            stored.image = snapshot.snapshot;
        }

        let Some(store) = store else { return Ok(stored) };
        let log_end = match store.last_log_id() {
            Some(last) if Some(last) > stored.last => offset_of(last.index).next(),
            // A log that ends before the snapshot, in term or offset, is left over from its installation.
            _ => Offset::ZERO,
        };
        let end = lost_from.map_or(log_end, |from| from.min(log_end));
        stored.replay(&store, end, lost).await?;
        Ok(stored)
    }

    /// Applies the entries of the log below `end`, except the `lost` ones.
    async fn replay(
        &mut self,
        store: &LogStore,
        end: Offset,
        lost: &[Range<Offset>],
    ) -> io::Result<()> {
        let mut follows_loss = false;
        while self.end() < end {
            let from = self.end();
            let next_lost = lost.iter().find(|offsets| offsets.end > from);
            if let Some(offsets) = next_lost.filter(|offsets| offsets.start <= from) {
                self.last = Some(log_id(self.last_epoch(), Offset(offsets.end.0 - 1)));
                follows_loss = true;
                continue;
            }

            let readable_end = next_lost.map_or(end, |offsets| offsets.start.min(end));
            let until = Offset(from.0.saturating_add(READ_ENTRIES)).min(readable_end);
            for read in store.reader().read_disk(from, until).await? {
                self.apply(read.entry, follows_loss)?;
            }
            if self.end() != until {
                return Err(io::Error::other(format!("entries from offset {from} on are missing")));
            }
        }
        Ok(())
    }

    /// Applies the next entry. After a loss, its records can refer to objects that the image lacks.
    fn apply(&mut self, entry: Entry, follows_loss: bool) -> io::Result<()> {
        match entry.payload {
            EntryPayload::Blank => {}
            EntryPayload::Membership(membership) => self.membership = membership,
            EntryPayload::Normal(proposal) => {
                let batch = proposal.batch().map_err(io::Error::other)?;
                if follows_loss {
                    self.image.apply_after_loss(&batch);
                } else {
                    self.image.apply_batch(&batch).map_err(io::Error::other)?;
                }
            }
        }
        self.last = Some(entry.log_id);
        Ok(())
    }

    /// Whether the node may have lost entries, and does not vote.
    #[must_use]
    pub fn abstains(&self) -> bool {
        self.abstention.is_active() || self.damage.is_some()
    }

    /// The damage that hides the entries from [`Self::end`] on.
    #[must_use]
    pub fn damage(&self) -> Option<&str> {
        self.damage.as_deref()
    }

    /// The offset after the last entry.
    #[must_use]
    pub fn end(&self) -> Offset {
        self.last.map_or(Offset::ZERO, |last| offset_of(last.index).next())
    }

    /// The epoch of the last entry.
    #[must_use]
    pub fn last_epoch(&self) -> LeaderEpoch {
        self.last.as_ref().map_or(LeaderEpoch::ZERO, epoch_of)
    }

    /// The image after the last entry.
    #[must_use]
    pub fn image(&self) -> &MetadataImage {
        &self.image
    }

    /// The voters and observers.
    #[must_use]
    pub fn members(&self) -> BTreeMap<BrokerId, Member> {
        self.membership.nodes().map(|(id, member)| (broker_of(*id), member.clone())).collect()
    }

    /// The voters.
    #[must_use]
    pub fn voters(&self) -> BTreeSet<BrokerId> {
        self.membership.voter_ids().map(broker_of).collect()
    }

    /// Whether the voters can elect a leader without the `lost` ones.
    #[must_use]
    pub fn has_quorum_without(&self, lost: &BTreeSet<BrokerId>) -> bool {
        self.membership.get_joint_config().iter().all(|voters| {
            let left = voters.iter().filter(|id| !lost.contains(&broker_of(**id)));
            left.count() > voters.len() / 2
        })
    }

    /// The term of the snapshot that [`Self::recover`] writes.
    #[must_use]
    pub fn recovery_term(&self) -> u64 {
        let of_log = self.last.map_or(0, |last| last.leader_id.term);
        self.term.max(of_log).saturating_add(TERM_STEP)
    }

    /// Makes `node` the only voter, with `image`. The other `members` are observers; those that were voters become
    /// voters again when they have caught up. Ends the abstention of this node.
    ///
    /// # Errors
    /// When the snapshot cannot be written.
    pub async fn recover(
        &self,
        env: &Env,
        node: BrokerId,
        members: BTreeMap<BrokerId, Member>,
        image: MetadataImage,
    ) -> io::Result<()> {
        let voters = self.voters();
        let members = members.into_iter().map(|(id, member)| {
            let promotable = member.promotable || id == node || voters.contains(&id);
            (node_of(id), Member { promotable, ..member })
        });
        let members: BTreeMap<_, _> = members.collect();
        let membership = Membership::new(vec![BTreeSet::from([node_of(node)])], members);
        let membership = membership.map_err(io::Error::other)?;

        let offset = Offset(self.end().0.saturating_add(OFFSET_STEP));
        let last = Some(log_id(epoch_of_term(self.recovery_term()), offset));
        let meta = SnapshotMeta {
            last_log_id: last,
            last_membership: StoredMembership::new(last, membership),
        };

        if self.damage.is_some() {
            // A damaged snapshot can have a higher offset.
            self.files.set_aside(env, offset)?;
        }
        self.files.write(env, &SnapshotOf::<TypeConfig, _> { meta, snapshot: image }).await?;
        self.abstention.end().await.map(drop)
    }
}
