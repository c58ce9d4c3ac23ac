//! Keys of the records in `__consumer_offsets`. The version of a key is the type of its record.

use std::borrow::Cow;

use bytes::Bytes;

use super::{GroupMetadataKey, OffsetCommitKey, decode_versioned, encode_versioned};
use crate::codec::{DecodeError, EncodeError, Reader, messages};

/// Defines [`RecordKey`], and the keys that consist of a group ID and at most one other string.
macro_rules! record_keys {
    ($($constant:ident = $version:literal: $variant:ident($key:ident $(, $field:ident)?);)+) => {
        $(messages! {
            record $key<'a>, $version - $version, None;

            /// The key for the value of the same name.
            struct $key<'a> {
                group_id: Cow<'a, str>;
                $($field: Cow<'a, str>;)?
            }
        })+

        /// The key of a record in `__consumer_offsets`. Variants have the names of Kafka's record types.
        #[derive(Clone, Debug, PartialEq)]
        #[allow(missing_docs, reason = "see the values")]
        pub enum RecordKey<'a> {
            OffsetCommit(OffsetCommitKey<'a>),
            GroupMetadata(GroupMetadataKey<'a>),
            $($variant($key<'a>),)+
            /// A record of an unknown type. The value is the key version.
            Other(i16),
        }

        impl<'a> RecordKey<'a> {
            /// The key version of committed offsets. Version 0 has the same type.
            pub const OFFSET_COMMIT: i16 = 1;
            /// The key version of classic groups.
            pub const GROUP_METADATA: i16 = 2;
            $(
                #[doc = concat!("The version of [`", stringify!($key), "`].")]
                pub const $constant: i16 = $version;
            )+

            /// Decodes a key.
            ///
            /// # Errors
            /// The bytes are not a valid key.
            pub fn decode(key: &'a [u8]) -> Result<Self, DecodeError> {
                match Reader::new(key).i16()? {
                    0 | Self::OFFSET_COMMIT => decode_versioned(key).map(Self::OffsetCommit),
                    Self::GROUP_METADATA => decode_versioned(key).map(Self::GroupMetadata),
                    $($version => decode_versioned(key).map(Self::$variant),)+
                    other => Ok(Self::Other(other)),
                }
            }

            /// Encodes the key with its version.
            ///
            /// # Errors
            /// The type is unknown, or a string has more than 32,767 bytes.
            pub fn encode(&self) -> Result<Bytes, EncodeError> {
                match self {
                    Self::OffsetCommit(key) => encode_versioned(key, self.version()),
                    Self::GroupMetadata(key) => encode_versioned(key, self.version()),
                    $(Self::$variant(key) => encode_versioned(key, $version),)+
                    Self::Other(version) => Err(EncodeError::UnsupportedVersion(*version)),
                }
            }

            /// The version of the key.
            #[must_use]
            pub fn version(&self) -> i16 {
                match self {
                    Self::OffsetCommit(_) => Self::OFFSET_COMMIT,
                    Self::GroupMetadata(_) => Self::GROUP_METADATA,
                    $(Self::$variant(_) => $version,)+
                    Self::Other(version) => *version,
                }
            }

            /// The group of the record; `None` if the type is unknown.
            #[must_use]
            pub fn group_id(&self) -> Option<&str> {
                match self {
                    Self::OffsetCommit(key) => Some(&key.group),
                    Self::GroupMetadata(key) => Some(&key.group),
                    $(Self::$variant(key) => Some(&key.group_id),)+
                    Self::Other(_) => None,
                }
            }
        }
    };
}

record_keys! {
    CONSUMER_GROUP_METADATA = 3: ConsumerGroupMetadata(ConsumerGroupMetadataKey);
    CONSUMER_GROUP_PARTITION_METADATA = 4:
        ConsumerGroupPartitionMetadata(ConsumerGroupPartitionMetadataKey);
    CONSUMER_GROUP_MEMBER_METADATA = 5:
        ConsumerGroupMemberMetadata(ConsumerGroupMemberMetadataKey, member_id);
    CONSUMER_GROUP_TARGET_ASSIGNMENT_METADATA = 6:
        ConsumerGroupTargetAssignmentMetadata(ConsumerGroupTargetAssignmentMetadataKey);
    CONSUMER_GROUP_TARGET_ASSIGNMENT_MEMBER = 7:
        ConsumerGroupTargetAssignmentMember(ConsumerGroupTargetAssignmentMemberKey, member_id);
    CONSUMER_GROUP_CURRENT_MEMBER_ASSIGNMENT = 8:
        ConsumerGroupCurrentMemberAssignment(ConsumerGroupCurrentMemberAssignmentKey, member_id);
    SHARE_GROUP_MEMBER_METADATA = 10:
        ShareGroupMemberMetadata(ShareGroupMemberMetadataKey, member_id);
    SHARE_GROUP_METADATA = 11: ShareGroupMetadata(ShareGroupMetadataKey);
    SHARE_GROUP_TARGET_ASSIGNMENT_METADATA = 12:
        ShareGroupTargetAssignmentMetadata(ShareGroupTargetAssignmentMetadataKey);
    SHARE_GROUP_TARGET_ASSIGNMENT_MEMBER = 13:
        ShareGroupTargetAssignmentMember(ShareGroupTargetAssignmentMemberKey, member_id);
    SHARE_GROUP_CURRENT_MEMBER_ASSIGNMENT = 14:
        ShareGroupCurrentMemberAssignment(ShareGroupCurrentMemberAssignmentKey, member_id);
    SHARE_GROUP_STATE_PARTITION_METADATA = 15:
        ShareGroupStatePartitionMetadata(ShareGroupStatePartitionMetadataKey);
    CONSUMER_GROUP_REGULAR_EXPRESSION = 16:
        ConsumerGroupRegularExpression(ConsumerGroupRegularExpressionKey, regular_expression);
    STREAMS_GROUP_METADATA = 17: StreamsGroupMetadata(StreamsGroupMetadataKey);
    STREAMS_GROUP_MEMBER_METADATA = 19:
        StreamsGroupMemberMetadata(StreamsGroupMemberMetadataKey, member_id);
    STREAMS_GROUP_TARGET_ASSIGNMENT_METADATA = 20:
        StreamsGroupTargetAssignmentMetadata(StreamsGroupTargetAssignmentMetadataKey);
    STREAMS_GROUP_TARGET_ASSIGNMENT_MEMBER = 21:
        StreamsGroupTargetAssignmentMember(StreamsGroupTargetAssignmentMemberKey, member_id);
    STREAMS_GROUP_CURRENT_MEMBER_ASSIGNMENT = 22:
        StreamsGroupCurrentMemberAssignment(StreamsGroupCurrentMemberAssignmentKey, member_id);
    STREAMS_GROUP_TOPOLOGY = 23: StreamsGroupTopology(StreamsGroupTopologyKey);
}
