//! The schema ID of a key or value: a prefix, or a header of the record.
//!
//! Both contain byte 0 and an ID of four bytes, or byte 1 and a GUID. For Protobuf, message indexes follow.

use std::fmt;

use chronik_types::varint;

use crate::limits::DEPTH_MAX;
use crate::{Error, Format};

/// The header with the schema ID of the key.
pub const KEY_HEADER: &str = "__key_schema_id";
/// The header with the schema ID of the value.
pub const VALUE_HEADER: &str = "__value_schema_id";

/// The identity of a schema in all contexts and registries. It prints like a UUID.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Guid(pub [u8; 16]);

impl Guid {
    /// Reads 32 hexadecimal digits, with or without hyphens.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let digits = text.replace('-', "");
        let is_valid = digits.len() == 32 && digits.bytes().all(|byte| byte.is_ascii_hexdigit());
        if !is_valid {
            return None;
        }
        let number = u128::from_str_radix(&digits, 16).ok()?;
        Some(Self(number.to_be_bytes()))
    }
}

impl fmt::Display for Guid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().enumerate().try_for_each(|(index, byte)| {
            let hyphen = if matches!(index, 4 | 6 | 8 | 10) { "-" } else { "" };
            write!(f, "{hyphen}{byte:02x}")
        })
    }
}

/// The name of a schema in a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum SchemaId {
    /// The ID in a context.
    Id(i32),
    /// The GUID.
    Guid(Guid),
}

impl SchemaId {
    /// The prefix of a payload, or the value of its header. `message` is [`Payload::message`].
    #[must_use]
    pub fn to_bytes(self, format: Format, message: &[usize]) -> Vec<u8> {
        let mut bytes = match self {
            Self::Id(id) => [[0].as_slice(), &id.to_be_bytes()].concat(),
            Self::Guid(guid) => [[1].as_slice(), &guid.0].concat(),
        };
        if format == Format::Protobuf {
            let indexes: &[usize] = if message == [0] { &[] } else { message };
            for number in std::iter::once(indexes.len()).chain(indexes.iter().copied()) {
                write_zigzag(&mut bytes, i64::try_from(number).unwrap_or(i64::MAX));
            }
        }
        bytes
    }
}

impl fmt::Display for SchemaId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Id(id) => write!(f, "{id}"),
            Self::Guid(guid) => write!(f, "{guid}"),
        }
    }
}

/// A key or value whose schema ID is read. The meaning of the other bytes depends on the format of that schema.
#[derive(Clone, Copy, Debug)]
pub struct Framed<'a> {
    /// The schema.
    pub id: SchemaId,
    after_id: &'a [u8],
    /// The whole key or value, if the ID is from a header.
    unprefixed: Option<&'a [u8]>,
}

/// A key or value without its framing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Payload<'a> {
    /// The indexes of a Protobuf message in its file and its outer messages. Empty for the first message, and for
    /// other formats.
    pub message: Vec<usize>,
    /// The encoded value.
    pub bytes: &'a [u8],
}

impl<'a> Framed<'a> {
    /// Reads the ID of the key or value `data`. `header` is the value of the record's last [`KEY_HEADER`] or
    /// [`VALUE_HEADER`]; it takes precedence over a prefix.
    ///
    /// # Errors
    /// If the header, or without one the data, does not begin with a schema ID.
    pub fn read(header: Option<&'a [u8]>, data: &'a [u8]) -> Result<Self, Error> {
        let read = match header.unwrap_or(data).split_first() {
            Some((0, rest)) => rest
                .split_first_chunk::<4>()
                .map(|(id, rest)| (SchemaId::Id(i32::from_be_bytes(*id)), rest)),
            Some((1, rest)) => {
                rest.split_first_chunk::<16>().map(|(id, rest)| (SchemaId::Guid(Guid(*id)), rest))
            }
            _ => None,
        };
        match (read, header) {
            (Some((id, after_id)), _) => {
                Ok(Self { id, after_id, unprefixed: header.and(Some(data)) })
            }
            (None, Some(_)) => Err(Error::invalid("the schema ID header contains no ID or GUID")),
            (None, None) => Err(Error::invalid(
                "the bytes do not begin with a schema ID, and the record has no schema ID header",
            )),
        }
    }

    /// The payload, given the format of the schema.
    ///
    /// # Errors
    /// If the message indexes of Protobuf are invalid.
    pub fn payload(&self, format: Format) -> Result<Payload<'a>, Error> {
        let mut rest = self.after_id;
        let message = match format {
            Format::Protobuf => read_indexes(&mut rest)
                .ok_or_else(|| Error::invalid("no valid message indexes follow the schema ID"))?,
            Format::Avro | Format::Json => Vec::new(),
        };
        Ok(Payload { message, bytes: self.unprefixed.unwrap_or(rest) })
    }
}

fn read_indexes(rest: &mut &[u8]) -> Option<Vec<usize>> {
    let mut next = || usize::try_from(varint::read_i64(rest).ok()?).ok();
    let count = next().filter(|count| *count <= DEPTH_MAX)?;
    (0..count).map(|_| next()).collect()
}

/// Appends a signed varint.
pub(crate) fn write_zigzag(out: &mut Vec<u8>, number: i64) {
    let mut rest = ((number << 1) ^ (number >> 63)).cast_unsigned();
    while rest >= 0x80 {
        out.push(rest as u8 | 0x80);
        rest >>= 7;
    }
    out.push(rest as u8);
}
