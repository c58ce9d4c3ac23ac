//! The Protocol Buffers encoding of the core, for types of `chronik-controller` and `chronik-metadata`.
//!
//! Rust does not let this crate implement the core's trait [`Protobuf`] for the types of a third crate. [`Encoding`]
//! has the same methods, and writes the same bytes.

use chronik_controller::RestoreTopic;
use chronik_core::control::DecodeError;
use chronik_core::control::protobuf::{
    Protobuf, Value, delimited, field, fields, put_delimited, put_unless_zero,
};
use chronik_metadata::record::{
    ConsoleSession, Mirror, SavedState, TableCommit, TierPointer, TierRestore, TopicDefinition,
    TopicRestore,
};
use chronik_security::acl::{Acl, RoleEntry};
use chronik_security::quota::EntityPart;
use chronik_types::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, TopicId, TopicPartition, Uuid};

/// A part of a feature's request to the controller.
pub(super) trait Encoding: Sized {
    /// Appends the key and the value.
    fn put(&self, tag: u32, out: &mut Vec<u8>);

    /// Decodes one value.
    fn get(value: Value<'_>) -> Result<Self, DecodeError>;

    /// Appends the value as a field of a message.
    fn put_field(&self, tag: u32, out: &mut Vec<u8>) {
        put_unless_zero(tag, out, |out| Encoding::put(self, tag, out));
    }

    /// Decodes a field of a message.
    fn get_field(message: &[u8], tag: u32) -> Result<Self, DecodeError> {
        Encoding::get(field(message, tag)?)
    }
}

/// A repeated field. Inside a `oneof`, it is field 1 of a message.
impl<T: Encoding> Encoding for Vec<T> {
    fn put(&self, tag: u32, out: &mut Vec<u8>) {
        put_delimited(tag, out, |out| Encoding::put_field(self, 1, out));
    }

    fn get(value: Value<'_>) -> Result<Self, DecodeError> {
        Encoding::get_field(delimited(value)?, 1)
    }

    fn put_field(&self, tag: u32, out: &mut Vec<u8>) {
        for element in self {
            Encoding::put(element, tag, out);
        }
    }

    fn get_field(message: &[u8], tag: u32) -> Result<Self, DecodeError> {
        fields(message, &[tag]).map(|element| <T as Encoding>::get(element?.1)).collect()
    }
}

impl Encoding for Box<RestoreTopic> {
    fn put(&self, tag: u32, out: &mut Vec<u8>) {
        Encoding::put(&**self, tag, out);
    }

    fn get(value: Value<'_>) -> Result<Self, DecodeError> {
        <RestoreTopic as Encoding>::get(value).map(Box::new)
    }
}

/// Implements [`Encoding`] for types that the core encodes.
macro_rules! encoded_by_core {
    ($($name:ty),+) => {$(
        impl Encoding for $name {
            fn put(&self, tag: u32, out: &mut Vec<u8>) {
                Protobuf::put(self, tag, out);
            }

            fn get(value: Value<'_>) -> Result<Self, DecodeError> {
                Protobuf::get(value)
            }

            fn put_field(&self, tag: u32, out: &mut Vec<u8>) {
                Protobuf::put_field(self, tag, out);
            }

            fn get_field(message: &[u8], tag: u32) -> Result<Self, DecodeError> {
                Protobuf::get_field(message, tag)
            }
        }
    )+};
}

encoded_by_core!((), bool, i16, i32, i64, u32, u64, Option<f64>, String, Vec<u8>);
encoded_by_core!(BrokerEpoch, BrokerId, LeaderEpoch, Offset, TopicId, TopicPartition, Uuid);
encoded_by_core!((String, String), (Acl, bool), (RoleEntry, bool), EntityPart);

/// Implements [`Encoding`] for records that are sent with the bytes that they have in the metadata log.
macro_rules! metadata_records {
    ($($name:ty),+) => {$(
        impl Encoding for $name {
            fn put(&self, tag: u32, out: &mut Vec<u8>) {
                Protobuf::put(&prost::Message::encode_to_vec(self), tag, out);
            }

            fn get(value: Value<'_>) -> Result<Self, DecodeError> {
                <Self as prost::Message>::decode(delimited(value)?).map_err(DecodeError::from)
            }
        }
    )+};
}

metadata_records!(ConsoleSession, SavedState, TopicDefinition, TopicRestore);
metadata_records!(Box<Mirror>, Box<TableCommit>, Box<TierPointer>, Box<TierRestore>, TierPointer);
