//! States of a mirror, as clients have read them.

use chronik_protocol::messages::DescribedMirrorPartition;

use super::Token;

/// The clients of the source have lower tokens, and those of the target higher ones.
pub const FIRST_TARGET_TOKEN: Token = 1 << 32;

/// A topic in the response to DescribeMirrors.
#[derive(Clone, Debug)]
pub struct MirroredTopic {
    pub is_promoted: bool,
    pub is_failover: bool,
    pub partitions: Vec<DescribedMirrorPartition>,
}
