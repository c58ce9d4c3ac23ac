//! State machine of the metadata quorum: applies committed entries to the metadata image, and
//! builds and installs snapshots.
//!
//! **Invariants**
//! - `applied` only grows. A published image contains all records of an entry or none. A proposer
//!   is notified after the image with its records is published.
//! - Entries are applied in slices. After each slice the image is published and the task yields, so
//!   that a long recovery delays neither heartbeats nor tasks that wait for the first entries.
//! - Applying an entry is deterministic. A record that cannot be applied (unknown type, missing
//!   topic) stops the node, because continuing would make the images diverge.
//! - A batch whose sequence number does not follow the last applied one of its term is ignored on
//!   every node.
//!
//! **Not here:** which records to propose (`chronik-controller`); the log (`log_store`).

use std::io;
use std::time::Duration;

use chronik_env::Env;
use chronik_metadata::{BatchOutcome, MetadataImage};
use chronik_types::{LeaderEpoch, Offset};
use futures_util::{Stream, StreamExt};
use openraft::storage::{ApplyResponder, EntryResponder, RaftSnapshotBuilder, RaftStateMachine};
use openraft::type_config::alias::{SnapshotMetaOf, SnapshotOf};
use openraft::{EntryPayload, SnapshotMeta};
use tokio::sync::watch;

use crate::proposal::ApplyOutcome;
use crate::snapshot_file::SnapshotFiles;
use crate::type_config::{
    Entry, LogId, StoredMembership, TypeConfig, epoch_of, epoch_of_term, offset_of,
};

/// Entries applied between two publications of the image.
const SLICE_ENTRIES: usize = 256;
/// The wait before a snapshot is written again after the disk was full.
const FULL_DISK_RETRY_DELAY: Duration = Duration::from_secs(10);

/// The committed metadata image and its position in the log.
#[derive(Clone, Debug, Default)]
pub struct CommittedImage {
    /// The image after the last applied entry.
    pub image: MetadataImage,
    /// Log id of the last applied entry.
    pub applied: Option<LogId>,
    /// Epoch of the last applied blank entry. The first entry of each term is blank; once it is
    /// applied, the leader can act as active controller.
    pub activated: Option<LeaderEpoch>,
}

impl CommittedImage {
    /// The offset after the last applied entry.
    pub fn end(&self) -> Offset {
        self.applied.map_or(Offset::ZERO, |id| offset_of(id.index).next())
    }

    /// The epoch of the last applied entry.
    pub fn epoch(&self) -> LeaderEpoch {
        self.applied.as_ref().map_or(LeaderEpoch::ZERO, epoch_of)
    }
}

/// Snapshot data: the image at that time, shared and not copied.
pub(crate) type ImageSnapshot = MetadataImage;

/// The state machine that openraft drives.
pub(crate) struct MetadataStateMachine {
    env: Env,
    files: SnapshotFiles,
    committed: watch::Sender<CommittedImage>,
    membership: StoredMembership,
    snapshot: Option<SnapshotOf<TypeConfig, ImageSnapshot>>,
}

impl MetadataStateMachine {
    /// Starts with `snapshot`, the newest of `files`; the image is empty if there is none.
    pub fn new(
        env: Env,
        files: SnapshotFiles,
        snapshot: Option<SnapshotOf<TypeConfig, ImageSnapshot>>,
    ) -> (Self, watch::Receiver<CommittedImage>) {
        let mut start = CommittedImage::default();
        let mut membership = StoredMembership::default();
        if let Some(snapshot) = &snapshot {
            start.image = snapshot.snapshot.clone();
            start.applied = snapshot.meta.last_log_id;
            membership = snapshot.meta.last_membership.clone();
        }
        let (committed, watch) = watch::channel(start);
        (Self { env, files, committed, membership, snapshot }, watch)
    }
}

impl MetadataStateMachine {
    fn apply_entry(
        &mut self,
        next: &mut CommittedImage,
        entry: &Entry,
    ) -> io::Result<ApplyOutcome> {
        let outcome = match &entry.payload {
            EntryPayload::Blank => {
                next.activated = Some(epoch_of_term(entry.log_id.leader_id.term));
                ApplyOutcome::Applied
            }
            EntryPayload::Normal(proposal) => {
                let batch = proposal.batch().map_err(io::Error::other)?;
                match next.image.apply_batch(&batch).map_err(io::Error::other)? {
                    BatchOutcome::Applied => ApplyOutcome::Applied,
                    BatchOutcome::Ignored => ApplyOutcome::OutOfSequence,
                }
            }
            EntryPayload::Membership(membership) => {
                self.membership = StoredMembership::new(Some(entry.log_id), membership.clone());
                ApplyOutcome::Applied
            }
        };
        next.applied = Some(entry.log_id);
        Ok(outcome)
    }

    /// Publishes `next`, then notifies the proposers of the entries in it.
    fn publish(
        &self,
        next: &CommittedImage,
        responders: &mut Vec<(ApplyResponder<TypeConfig>, ApplyOutcome)>,
    ) {
        self.committed.send_replace(next.clone());
        for (responder, outcome) in responders.drain(..) {
            responder.send(outcome);
        }
    }
}

impl RaftStateMachine<TypeConfig> for MetadataStateMachine {
    type SnapshotData = ImageSnapshot;
    type SnapshotBuilder = SnapshotBuilder;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        Ok((self.committed.borrow().applied, self.membership.clone()))
    }

    async fn apply<Strm>(&mut self, mut entries: Strm) -> io::Result<()>
    where
        Strm: Stream<Item = io::Result<EntryResponder<TypeConfig>>> + Unpin + Send,
    {
        let mut next = self.committed.borrow().clone();
        let mut responders = Vec::new();
        let mut in_slice = 0;
        while let Some(item) = entries.next().await {
            let (entry, responder) = item?;
            let outcome = self.apply_entry(&mut next, &entry)?;
            responders.extend(responder.map(|responder| (responder, outcome)));
            in_slice += 1;
            if in_slice == SLICE_ENTRIES {
                in_slice = 0;
                self.publish(&next, &mut responders);
                tokio::task::yield_now().await;
            }
        }
        self.publish(&next, &mut responders);
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder {
        let committed = self.committed.borrow().clone();
        SnapshotBuilder {
            env: self.env.clone(),
            files: self.files.clone(),
            snapshot: SnapshotOf::<TypeConfig, ImageSnapshot> {
                meta: SnapshotMeta {
                    last_log_id: committed.applied,
                    last_membership: self.membership.clone(),
                },
                snapshot: committed.image,
            },
        }
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMetaOf<TypeConfig>,
        snapshot: ImageSnapshot,
    ) -> io::Result<()> {
        let snapshot = SnapshotOf::<TypeConfig, ImageSnapshot> { meta: meta.clone(), snapshot };
        self.files.write(&self.env, &snapshot).await?;
        self.membership = meta.last_membership.clone();
        self.committed.send_modify(|committed| {
            committed.image = snapshot.snapshot.clone();
            committed.applied = meta.last_log_id;
        });
        self.snapshot = Some(snapshot);
        Ok(())
    }

    async fn get_current_snapshot(
        &mut self,
    ) -> io::Result<Option<SnapshotOf<TypeConfig, ImageSnapshot>>> {
        // A background build has written its file before openraft calls this function, so the
        // newest file is authoritative. The copy in memory only avoids reading it.
        if self.files.newest_written() != self.snapshot.as_ref().and_then(|s| s.meta.last_log_id) {
            match self.files.load_newest(&self.env) {
                Ok(Some(snapshot)) => self.snapshot = Some(snapshot),
                // After an error, openraft would stop. The current image serves a follower as well.
                Ok(None) | Err(_) => {
                    self.files.suspect();
                    return Ok(Some(self.get_snapshot_builder().await.snapshot));
                }
            }
        }
        Ok(self.snapshot.clone())
    }
}

/// Writes one snapshot in the background. The image is shared, so applying entries continues
/// meanwhile.
pub(crate) struct SnapshotBuilder {
    env: Env,
    files: SnapshotFiles,
    snapshot: SnapshotOf<TypeConfig, ImageSnapshot>,
}

impl RaftSnapshotBuilder<TypeConfig> for SnapshotBuilder {
    type SnapshotData = ImageSnapshot;

    async fn build_snapshot(&mut self) -> io::Result<SnapshotOf<TypeConfig, ImageSnapshot>> {
        // After any error, openraft ends. A snapshot only saves space in the journal, so it can wait for a full disk.
        loop {
            match self.files.write(&self.env, &self.snapshot).await {
                Ok(()) => return Ok(self.snapshot.clone()),
                Err(error) if is_full(&error) => {
                    tracing::error!(%error, "metadata snapshot not written; free some disk space");
                    tokio::time::sleep(FULL_DISK_RETRY_DELAY).await;
                }
                Err(error) => return Err(error),
            }
        }
    }
}

fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}
