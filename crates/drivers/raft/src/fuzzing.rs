//! Entry points for the fuzz targets into decoders that are private to this crate.

use bytes::Bytes;

use crate::{entry_codec, vote_codec};

/// Decodes entries of the metadata log as received from another node, and a vote as read from disk.
pub fn entries(bytes: &Bytes) {
    let _ = entry_codec::decode(bytes).map(|entries| entries.len());
    let _ = vote_codec::decode(bytes);
}
