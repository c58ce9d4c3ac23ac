//! Records of `__share_group_state`.

use std::borrow::Cow;

use chronik_types::Uuid;

use super::decode_versioned;
use crate::codec::{DecodeError, Reader, messages};

messages! {
    record ShareStateKey<'a>, 0-1, None;

    /// The key of a share partition: `ShareSnapshotKey` and `ShareUpdateKey` in Kafka.
    struct ShareStateKey<'a> {
        group_id: Cow<'a, str>;
        topic_id: Uuid;
        partition: i32;
    }
}

impl<'a> ShareStateKey<'a> {
    /// The key version of a [`ShareSnapshotValue`].
    pub const SNAPSHOT: i16 = 0;
    /// The key version of a [`ShareUpdateValue`].
    pub const UPDATE: i16 = 1;

    /// Decodes a key, and returns its version with it.
    ///
    /// # Errors
    /// [`DecodeError::UnsupportedVersion`] for a record of an unknown type; others if the key is malformed.
    pub fn decode_with_version(key: &'a [u8]) -> Result<(i16, Self), DecodeError> {
        Ok((Reader::new(key).i16()?, decode_versioned(key)?))
    }
}

messages! {
    record ShareSnapshotValue, 0-0, Some(0);

    /// The whole state of a share partition.
    struct ShareSnapshotValue {
        snapshot_epoch: i32;
        state_epoch: i32;
        leader_epoch: i32;
        start_offset: i64;
        delivery_complete_count: i32, tag 0, default -1;
        create_timestamp: i64;
        write_timestamp: i64;
        state_batches: Vec<StateBatch>;
    }

    struct StateBatch {
        first_offset: i64;
        last_offset: i64;
        delivery_state: i8;
        delivery_count: i16;
        // Not in Kafka.
        delay_end_ms: i64, 0+, tag 10000, default -1;
    }
}

messages! {
    record ShareUpdateValue, 0-0, Some(0);

    /// A change of a share partition since its last snapshot.
    struct ShareUpdateValue {
        snapshot_epoch: i32;
        leader_epoch: i32;
        start_offset: i64;
        delivery_complete_count: i32, tag 0, default -1;
        state_batches: Vec<StateBatch>;
    }
}
