//! States of a mirror, as clients have read them.

use chronik_protocol::messages::DescribedMirrorPartition;

use super::Token;

/// The tokens of the clients of the mirrored topics follow those of all other clients.
pub const FIRST_SOURCE_TOKEN: Token = 3 << 32;
pub const FIRST_TARGET_TOKEN: Token = 4 << 32;

/// A topic in the response to DescribeMirrors.
#[derive(Clone, Debug)]
pub struct MirroredTopic {
    pub is_promoted: bool,
    pub is_failover: bool,
    pub partitions: Vec<DescribedMirrorPartition>,
}
