//! Transfer of a snapshot to a member, in chunks over its own stream.
//!
//! **Invariants**: neither side holds more than one chunk in addition to the image, and both yield
//! to other tasks between chunks.

use std::time::Duration;

use chronik_metadata::MetadataImage;
use chronik_metadata::snapshot::{self, SnapshotReader};
use chronik_peer::{Channel, Message, PeerStream};
use openraft::errors::StreamingError;
use openraft::raft::SnapshotResponse;
use openraft::type_config::alias::{SnapshotMetaOf, SnapshotOf};

use crate::network::messages::{
    MessageError, SnapshotEndHead, SnapshotResponseHead, decode_head, encode_message, kind,
};
use crate::network::{TargetMember, disconnected, unreachable};
use crate::state_machine::ImageSnapshot;
use crate::type_config::{TypeConfig, Vote, broker_of};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// Sends `snapshot`, and returns when the member has installed it or rejected the leader's vote.
pub(super) async fn send_snapshot(
    target: &TargetMember,
    vote: Vote,
    snapshot: SnapshotOf<TypeConfig, ImageSnapshot>,
) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
    let first = target.open_message(kind::SNAPSHOT_STREAM);
    let (node, deadline) = (broker_of(target.node), target.deadline_in(CONNECT_TIMEOUT));
    let opened = target.peers.open(node, Channel::Raft, first, deadline).await;
    let mut stream = opened.map_err(|error| unreachable(&error))?;
    if stream.peer.directory_id != target.member.directory {
        let error = MessageError(
            "the data directory of the node differs from its membership entry".to_owned(),
        );
        return Err(unreachable(&error).into());
    }
    let end = encode_message(kind::SNAPSHOT_END, &SnapshotEndHead::new(&vote, &snapshot.meta));
    for chunk in snapshot::write(&snapshot.snapshot) {
        let chunk = Message::new(kind::SNAPSHOT_CHUNK, Vec::new()).with_payload(vec![chunk]);
        let queued = stream.sender.send(chunk).await;
        queued.map_err(|_| disconnected("the snapshot stream was disconnected"))?;
        tokio::task::yield_now().await;
    }
    stream
        .sender
        .send(end)
        .await
        .map_err(|_| disconnected("the snapshot stream was disconnected"))?;
    let response = stream
        .receiver
        .next()
        .await
        .ok_or_else(|| disconnected("the snapshot stream was disconnected"))?;
    let read = || decode_head::<SnapshotResponseHead>(&response, kind::SNAPSHOT_RESPONSE)?.vote();
    let vote = read().map_err(|error| unreachable(&error))?;
    Ok(SnapshotResponse { vote })
}

/// A received snapshot.
pub(crate) struct ReceivedSnapshot {
    /// The vote of the leader that sent it.
    pub vote: Vote,
    /// The last log id and the membership of the snapshot.
    pub meta: SnapshotMetaOf<TypeConfig>,
    pub image: MetadataImage,
}

/// Receives a snapshot.
///
/// # Errors
/// When it is truncated or inconsistent.
pub(crate) async fn receive_snapshot(
    stream: &mut PeerStream,
) -> Result<ReceivedSnapshot, MessageError> {
    let mut reader = SnapshotReader::default();
    let message_error = |error: snapshot::SnapshotError| MessageError(error.to_string());
    loop {
        let truncated =
            || MessageError("the snapshot stream was disconnected before its end".to_owned());
        let message = stream.receiver.next().await.ok_or_else(truncated)?;
        if message.kind == kind::SNAPSHOT_CHUNK {
            reader.push(&message.body()).map_err(message_error)?;
            tokio::task::yield_now().await;
            continue;
        }
        let (vote, meta) = decode_head::<SnapshotEndHead>(&message, kind::SNAPSHOT_END)?.parts()?;
        let image = reader.finish().map_err(message_error)?;
        return Ok(ReceivedSnapshot { vote, meta, image });
    }
}
