//! Proposals to the metadata log, and the futures that report their outcome.
//!
//! ```text
//! propose ─► encoded once ─► log (bytes) ─► followers (bytes) ─► apply (decoded once)
//!               │               └─ durable here ─► PendingProposal::leader_synced
//!               └─ committed and applied here ─► PendingProposal::applied
//! ```
//!
//! **Invariants**
//! - A proposal is encoded once, and the bytes never change; only the state machine decodes them.
//! - `leader_synced` completes when the entry is durable in this node's journal at the index where
//!   it was appended in its term. If the entry is rejected or truncated before that, the future
//!   fails.
//!
//! **Not here:** the decision whether the response can be sent at that point (the controller
//! runtime checks [`crate::LeadershipStatus`] again).

use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use chronik_metadata::{DecodeBatchError, MetadataBatch};
use chronik_types::Offset;
use openraft::errors::ClientWriteError;
use openraft::raft::ClientWriteResult;
use openraft::type_config::alias::OneshotReceiverOf;
use parking_lot::Mutex;
use tokio::sync::oneshot;

use crate::type_config::{TypeConfig, offset_of};

/// The content of one Raft entry: the records of one or more requests. Clones share the data.
#[derive(Clone)]
pub struct Proposal(Arc<ProposalInner>);

struct ProposalInner {
    encoded: Bytes,
    /// Set only on the proposing node, until the entry is applied. It is many times larger than `encoded`, which is all
    /// that the caches of entries count.
    decoded: Mutex<Option<MetadataBatch>>,
    /// Notified when the entry is durable on this node. Set only on the proposing node, until the
    /// entry is appended.
    sync_sender: Mutex<Option<oneshot::Sender<Offset>>>,
}

impl Proposal {
    /// Creates a proposal of `batch`, and the future that completes when it is durable on this
    /// node.
    pub(crate) fn new(batch: MetadataBatch) -> (Self, LeaderSyncedFuture) {
        let (sender, receiver) = oneshot::channel();
        let encoded = chronik_metadata::encode_batch(&batch);
        let inner = ProposalInner {
            encoded,
            decoded: Mutex::new(Some(batch)),
            sync_sender: Mutex::new(Some(sender)),
        };
        (Self(Arc::new(inner)), LeaderSyncedFuture { receiver })
    }

    /// Creates a proposal from the encoding of its batch.
    pub(crate) fn from_encoded(encoded: Bytes) -> Self {
        Self(Arc::new(ProposalInner {
            encoded,
            decoded: Mutex::new(None),
            sync_sender: Mutex::new(None),
        }))
    }

    /// The encoded batch.
    pub(crate) fn encoded(&self) -> &Bytes {
        &self.0.encoded
    }

    /// The decoded batch, which the proposal does not keep.
    ///
    /// # Errors
    /// When this version does not know one of the records.
    pub(crate) fn batch(&self) -> Result<Arc<MetadataBatch>, DecodeBatchError> {
        let proposed = self.0.decoded.lock().take();
        proposed.map_or_else(|| chronik_metadata::decode_batch(&self.0.encoded), Ok).map(Arc::new)
    }

    /// Takes the channel to notify when the entry is durable; `None` after the first call.
    pub(crate) fn take_sync_sender(&self) -> Option<oneshot::Sender<Offset>> {
        self.0.sync_sender.lock().take()
    }
}

impl PartialEq for Proposal {
    fn eq(&self, other: &Self) -> bool {
        self.0.encoded == other.0.encoded
    }
}

impl fmt::Debug for Proposal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Proposal({} bytes)", self.0.encoded.len())
    }
}

impl fmt::Display for Proposal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// The result of applying an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ApplyOutcome {
    /// The committed image contains the records.
    Applied,
    /// The batch does not follow the last applied batch of its term; the image is unchanged.
    OutOfSequence,
}

impl fmt::Display for ApplyOutcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// Why a proposal was not applied.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// The proposal was not appended: this node is not the leader in its term, has no lease, or is
    /// transferring its leadership.
    #[error("this node is not the leader of the metadata quorum in the term of the proposal")]
    NotLeader,
    /// The state machine ignored the proposal, because it does not follow the last one of its term.
    #[error("the proposal is out of sequence in its term and was ignored")]
    OutOfSequence,
    /// The entry may have been appended, and may still be committed.
    #[error("the outcome of the proposal is unknown; it may still be committed")]
    Unknown,
    /// openraft has stopped on this node.
    #[error("the metadata quorum on this node is stopped: {0}")]
    Stopped(String),
}

/// A proposal whose outcome is not known yet.
#[derive(Debug)]
pub struct PendingProposal {
    /// Completes when the entry is durable on this node, the leader.
    pub leader_synced: LeaderSyncedFuture,
    /// Completes when the entry is committed and applied on this node, or has failed.
    pub applied: AppliedFuture,
}

/// Resolves to the offset of the entry when it is durable on this node in the term of the proposal.
/// Fails with [`ProposeError::Unknown`] if that is no longer possible; [`AppliedFuture`] then
/// reports the outcome.
#[derive(Debug)]
pub struct LeaderSyncedFuture {
    receiver: oneshot::Receiver<Offset>,
}

impl Future for LeaderSyncedFuture {
    type Output = Result<Offset, ProposeError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let synced = ready!(Pin::new(&mut self.receiver).poll(cx));
        Poll::Ready(synced.map_err(|_| ProposeError::Unknown))
    }
}

/// Resolves to the offset of the entry when it is applied to the committed image on this node.
pub struct AppliedFuture {
    receiver: OneshotReceiverOf<TypeConfig, ClientWriteResult<TypeConfig>>,
}

impl AppliedFuture {
    pub(crate) fn new(
        receiver: OneshotReceiverOf<TypeConfig, ClientWriteResult<TypeConfig>>,
    ) -> Self {
        Self { receiver }
    }
}

impl fmt::Debug for AppliedFuture {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("AppliedFuture")
    }
}

impl Future for AppliedFuture {
    type Output = Result<Offset, ProposeError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        Poll::Ready(match ready!(Pin::new(&mut self.receiver).poll(cx)) {
            Ok(Ok(response)) => match response.data {
                ApplyOutcome::Applied => Ok(offset_of(response.log_id.index)),
                ApplyOutcome::OutOfSequence => Err(ProposeError::OutOfSequence),
            },
            Ok(Err(ClientWriteError::ForwardToLeader(_))) => Err(ProposeError::NotLeader),
            Ok(Err(_)) | Err(_) => Err(ProposeError::Unknown),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_proposal_keeps_only_the_encoding_of_an_applied_batch() {
        let (proposal, _synced) = Proposal::new(MetadataBatch::default());
        for _ in 0..2 {
            assert_eq!(Arc::strong_count(&proposal.batch().expect("decoded")), 1);
            assert!(proposal.0.decoded.lock().is_none());
        }
    }
}
