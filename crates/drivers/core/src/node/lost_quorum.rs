//! Running nodes after a recovery from the loss of the quorum.
//!
//! **Invariants**
//! - A directory that was declared lost is refused, and its node ends. It has the old voters, and could form a
//!   second quorum with another such directory.
//! - A broker never applies a recovery as a change of the image, which would delete the logs that the recovered
//!   image lacks. It ends, and keeps them as strays at its next start.
//!
//! **Not here:** the recovery itself (`stopped`).

use chronik_log::Storage;
use chronik_metadata::MetadataImage;
use chronik_peer::{HandshakeRejection, Identity, Peers};
use chronik_types::DirectoryId;

use crate::Core;

/// Refuses a node whose directory was declared lost.
pub fn admit(core: &Core, peer: &Identity) -> Result<(), HandshakeRejection> {
    let committed = core.committed.borrow();
    let mut lost = committed.image.quorum_recovery().into_iter().flat_map(|all| &all.lost);
    if !lost.any(|node| DirectoryId::from(node.directory) == peer.directory_id) {
        return Ok(());
    }
    Err(HandshakeRejection::declared_lost(format!(
        "node {} was declared lost by `chronik quorum recover`; start it with empty data directories",
        peer.node_id
    )))
}

/// Ends this node when another one refuses it as lost.
pub async fn end_when_declared_lost(peers: Peers, storage: Storage) {
    storage.primary().fail(peers.declared_lost().await);
}

/// Ends this broker if the quorum was recovered between two images.
pub fn ends_this_run(core: &Core, seen: &MetadataImage, image: &MetadataImage) -> bool {
    let ends =
        core.options.cluster.roles.broker && seen.quorum_recovery() != image.quorum_recovery();
    if ends {
        let reason =
            "the metadata quorum was recovered while this node was running; start it again";
        core.storage.primary().fail(reason.to_owned());
    }
    ends
}
