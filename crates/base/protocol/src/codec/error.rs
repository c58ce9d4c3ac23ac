//! Errors of decoding and encoding.

/// Bytes are not a valid message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The bytes end within the message.
    #[error("unexpected end of message: {expected} bytes expected, {left} remaining")]
    UnexpectedEnd {
        /// The minimum length of the next value.
        expected: usize,
        /// The number of remaining bytes.
        left: usize,
    },
    /// A length or count is out of range.
    #[error("invalid length {0}")]
    InvalidLength(i64),
    /// An array has more elements than the remaining bytes can encode.
    #[error("array of {count} elements exceeds the {left} remaining bytes")]
    CountTooLarge {
        /// The number of elements.
        count: usize,
        /// The number of remaining bytes.
        left: usize,
    },
    /// The decoded message would need too much memory for its length.
    #[error("too many empty elements for the message length")]
    TooManyElements,
    /// A variable-length integer exceeds 32 bits.
    #[error("variable-length integer too long")]
    VarintTooLong,
    /// A value that is not nullable is null.
    #[error("unexpected null")]
    UnexpectedNull,
    /// A field is null, but not nullable in this version.
    #[error("{field} is null, but not nullable in version {version}")]
    NullField {
        /// The struct and field, as `Struct.field`.
        field: &'static str,
        /// The version of the message.
        version: i16,
    },
    /// Tagged fields are not in ascending order (KIP-482).
    #[error("tagged field {0} is out of order or repeated")]
    TagOrder(u32),
    /// A tagged field is shorter than its size.
    #[error("tagged field {tag} has {left} trailing bytes")]
    TagSize {
        /// The tag.
        tag: u32,
        /// The number of trailing bytes.
        left: usize,
    },
    /// Bytes follow the message.
    #[error("{0} bytes follow the message")]
    TrailingBytes(usize),
    /// The schema does not have this version.
    #[error("unsupported message version {0}")]
    UnsupportedVersion(i16),
}

/// A message cannot be encoded in a version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EncodeError {
    /// The version does not have this field, which is not ignorable and differs from its default.
    #[error("{field} is set, but version {version} does not have it")]
    FieldNotInVersion {
        /// The struct and field, as `Struct.field`.
        field: &'static str,
        /// The version of the message.
        version: i16,
    },
    /// The field is null, but not nullable in this version.
    #[error("{field} is null, but not nullable in version {version}")]
    NullField {
        /// The struct and field, as `Struct.field`.
        field: &'static str,
        /// The version of the message.
        version: i16,
    },
    /// The length of a string, byte array or array exceeds the range of its length field.
    #[error("length {0} exceeds the range of the length field")]
    TooLong(usize),
    /// The schema does not have this version.
    #[error("unsupported message version {0}")]
    UnsupportedVersion(i16),
}
