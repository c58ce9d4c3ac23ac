//! Protocol Buffers encoding of Rust values, with prost's encoders. `prost::Message` cannot be derived
//! for them, because they contain `Result`, tuples and newtypes.
//!
//! | Rust | Protocol Buffers |
//! |---|---|
//! | unsigned and signed integers, `bool`, `f64` | `uint64`, `sint64`, `bool`, `double` |
//! | strings, `Vec<u8>`, UUIDs | `string`, `bytes` |
//! | struct, pair | message; a pair has the fields 1 and 2 |
//! | enum, `Result` | message with a `oneof`; `Ok` is 1 and `Err` is 2 |
//! | `Option`, list | `optional` and `repeated` (not packed); inside each other, field 1 of a message |
//!
//! **Invariants**
//! - A field with a zero or empty value is not written, and an absent field has that value. A new
//!   field is therefore invisible to older nodes until it is set.
//! - Decoding never panics, and allocates in proportion to the bytes that it has read.

use std::borrow::Cow;
use std::sync::Arc;

use chronik_metadata::BrokerList;
use chronik_types::Uuid;
use prost::encoding::{
    DecodeContext, WireType, check_wire_type, decode_key, decode_varint, double, encode_key,
    encode_varint, key_len, sint64, skip_field, uint64,
};

use super::DecodeError;

impl From<prost::DecodeError> for DecodeError {
    fn from(_: prost::DecodeError) -> Self {
        Self
    }
}

/// The encoded value of a field after its key; `None` if the field is absent.
pub type Value<'a> = Option<(WireType, &'a [u8])>;

/// A value with a Protocol Buffers encoding.
pub trait Protobuf: Sized {
    /// Appends the key and the value.
    fn put(&self, tag: u32, out: &mut Vec<u8>);

    /// Decodes one value.
    fn get(value: Value<'_>) -> Result<Self, DecodeError>;

    /// Appends the value as a field of a message.
    fn put_field(&self, tag: u32, out: &mut Vec<u8>) {
        put_unless_zero(tag, out, |out| self.put(tag, out));
    }

    /// Decodes a field of a message.
    fn get_field(message: &[u8], tag: u32) -> Result<Self, DecodeError> {
        Self::get(field(message, tag)?)
    }
}

/// Appends the field that `write` appends, unless its value is zero or empty.
pub fn put_unless_zero(tag: u32, out: &mut Vec<u8>, write: impl FnOnce(&mut Vec<u8>)) {
    let start = out.len();
    write(out);
    if out.iter().skip(start + key_len(tag)).all(|byte| *byte == 0) {
        out.truncate(start);
    }
}

/// The value of a field that is not repeated.
pub fn field(message: &[u8], tag: u32) -> Result<Value<'_>, DecodeError> {
    Ok(last(message, &[tag])?.and_then(|(_, value)| value))
}

/// The fields of a message that have one of `tags`.
pub fn fields<'a>(
    mut message: &'a [u8],
    tags: &[u32],
) -> impl Iterator<Item = Result<(u32, Value<'a>), DecodeError>> {
    let mut next = move || -> Result<Option<(u32, Value<'a>)>, DecodeError> {
        while !message.is_empty() {
            let (tag, wire_type) = decode_key(&mut message)?;
            let value = message;
            skip_field(wire_type, tag, &mut message, DecodeContext::default())?;
            if tags.contains(&tag) {
                return Ok(Some((tag, Some((wire_type, value)))));
            }
        }
        Ok(None)
    };
    std::iter::from_fn(move || next().transpose())
}

/// The last field that has one of `tags`.
pub fn last<'a>(message: &'a [u8], tags: &[u32]) -> Result<Option<(u32, Value<'a>)>, DecodeError> {
    fields(message, tags).try_fold(None, |_, field| field.map(Some))
}

/// Appends a field of variable length, whose content `write` appends.
pub fn put_delimited(tag: u32, out: &mut Vec<u8>, write: impl FnOnce(&mut Vec<u8>)) {
    encode_key(tag, WireType::LengthDelimited, out);
    let start = out.len();
    write(out);
    let end = out.len();
    encode_varint((end - start) as u64, out);
    let length_bytes = out.len() - end;
    out.split_at_mut(start).1.rotate_right(length_bytes);
}

/// The content of a field of variable length.
pub fn delimited(value: Value<'_>) -> Result<&[u8], DecodeError> {
    let Some((wire_type, mut bytes)) = value else { return Ok(&[]) };
    check_wire_type(WireType::LengthDelimited, wire_type)?;
    let length = usize::try_from(decode_varint(&mut bytes)?).map_err(|_| DecodeError)?;
    bytes.get(..length).ok_or(DecodeError)
}

/// Implements [`Protobuf`] for structs and enums, from the tags of all their fields and variants.
///
/// A first line `impl Trait;` selects another trait with the same methods. A last line `_ => TABLE` in an enum leaves
/// its other variants to a table of `feature_requests`.
#[macro_export]
macro_rules! messages {
    (impl $encoding:ident; $($keyword:ident $name:ident $tags:tt)+) => {
        $($crate::message!($encoding, $keyword $name $tags);)+
    };
    ($($keyword:ident $name:ident $tags:tt)+) => {
        $($crate::message!($crate::control::protobuf::Protobuf, $keyword $name $tags);)+
    };
}

#[doc(hidden)]
#[macro_export]
macro_rules! message {
    ($encoding:path, struct $name:ident { $($tag:literal = $field:ident),+ $(,)? }) => {
        const _: () = {
        use $crate::control::{DecodeError, protobuf::*};

        impl $encoding for $name {
            fn put(&self, tag: u32, out: &mut Vec<u8>) {
                let Self { $($field),+ } = self;
                put_delimited(tag, out, |out| { $(<_ as $encoding>::put_field($field, $tag, out);)+ });
            }

            fn get(value: Value<'_>) -> Result<Self, DecodeError> {
                let message = delimited(value)?;
                Ok(Self { $($field: <_ as $encoding>::get_field(message, $tag)?),+ })
            }
        }
        };
    };
    ($encoding:path, enum $name:ident {$(
        $tag:literal = $variant:ident $(($value:ident))? $({ $first:ident, $second:ident })?
    ),+ $(,)? $(_ => $registered:ident)? }) => {
        const _: () = {
        use $crate::control::{DecodeError, protobuf::*};

        impl $encoding for $name {
            fn put(&self, tag: u32, out: &mut Vec<u8>) {
                put_delimited(tag, out, |out| match self {
                    $(Self::$variant $(($value))? $({ $first, $second })? => {
                        $crate::message!(@put $encoding, $tag, out, $($value)? $($first $second)?)
                    })+
                    $(other => $registered.put_variant(other, out),)?
                });
            }

            fn get(value: Value<'_>) -> Result<Self, DecodeError> {
                match last(delimited(value)?, &[$($tag),+])? {
                    $(Some(($tag, _value)) => {
                        $(let $value = <_ as $encoding>::get(_value)?;)?
                        $(let ($first, $second) = Protobuf::get(_value)?;)?
                        Ok(Self::$variant $(($value))? $({ $first, $second })?)
                    })+
                    $(None => $registered.get_variant(delimited(value)?),)?
                    _ => Err(DecodeError),
                }
            }
        }
        };
    };
    (@put $encoding:path, $tag:literal, $out:ident,) => { <() as $encoding>::put(&(), $tag, $out) };
    (@put $encoding:path, $tag:literal, $out:ident, $value:ident) => {
        <_ as $encoding>::put($value, $tag, $out)
    };
    (@put $encoding:path, $tag:literal, $out:ident, $first:ident $second:ident) => {
        $crate::control::protobuf::put_pair($tag, $out, $first, $second)
    };
}

/// Implements [`Protobuf`] for types that are encoded as another type.
macro_rules! converted {
    ($($name:ty as $other:ty: $to:expr, $from:expr;)+) => {$(
        impl Protobuf for $name {
            fn put(&self, tag: u32, out: &mut Vec<u8>) {
                let to: fn(&Self) -> $other = $to;
                to(self).put(tag, out);
            }

            fn get(value: Value<'_>) -> Result<Self, DecodeError> {
                let from: fn($other) -> Option<Self> = $from;
                from(Protobuf::get(value)?).ok_or(DecodeError)
            }
        }
    )+};
}

pub(super) use converted;

macro_rules! scalars {
    ($($name:ty: $encoding:ident),+) => {$(
        impl Protobuf for $name {
            fn put(&self, tag: u32, out: &mut Vec<u8>) {
                $encoding::encode(tag, self, out);
            }

            fn get(value: Value<'_>) -> Result<Self, DecodeError> {
                let mut decoded = Self::default();
                if let Some((wire_type, mut bytes)) = value {
                    $encoding::merge(wire_type, &mut decoded, &mut bytes, DecodeContext::default())?;
                }
                Ok(decoded)
            }
        }
    )+};
}

scalars!(u64: uint64, i64: sint64, f64: double);

converted! {
    bool as u64: |flag| (*flag).into(), |number| Some(number != 0);
    u16 as u64: |number| (*number).into(), |number| number.try_into().ok();
    u32 as u64: |number| (*number).into(), |number| number.try_into().ok();
    i8 as i64: |number| (*number).into(), |number| number.try_into().ok();
    i16 as i64: |number| (*number).into(), |number| number.try_into().ok();
    i32 as i64: |number| (*number).into(), |number| number.try_into().ok();
}

macro_rules! texts {
    ($($name:ty),+) => {$(
        impl Protobuf for $name {
            fn put(&self, tag: u32, out: &mut Vec<u8>) {
                put_delimited(tag, out, |out| out.extend_from_slice(self.as_bytes()));
            }

            fn get(value: Value<'_>) -> Result<Self, DecodeError> {
                let text = str::from_utf8(delimited(value)?).map_err(|_| DecodeError)?;
                Ok(text.to_owned().into())
            }
        }
    )+};
}

texts!(String, Arc<str>, Cow<'static, str>);

impl Protobuf for Vec<u8> {
    fn put(&self, tag: u32, out: &mut Vec<u8>) {
        put_delimited(tag, out, |out| out.extend_from_slice(self));
    }

    fn get(value: Value<'_>) -> Result<Self, DecodeError> {
        delimited(value).map(<[u8]>::to_vec)
    }
}

impl Protobuf for Uuid {
    fn put(&self, tag: u32, out: &mut Vec<u8>) {
        let bytes: &[u8] = if *self == Self::ZERO { &[] } else { &self.0 };
        put_delimited(tag, out, |out| out.extend_from_slice(bytes));
    }

    fn get(value: Value<'_>) -> Result<Self, DecodeError> {
        match delimited(value)? {
            [] => Ok(Self::ZERO),
            bytes => bytes.try_into().map(Self).map_err(|_| DecodeError),
        }
    }
}

impl Protobuf for () {
    fn put(&self, tag: u32, out: &mut Vec<u8>) {
        put_delimited(tag, out, |_| {});
    }

    fn get(value: Value<'_>) -> Result<Self, DecodeError> {
        delimited(value).map(|_| ())
    }
}

pub fn put_pair(tag: u32, out: &mut Vec<u8>, first: &impl Protobuf, second: &impl Protobuf) {
    put_delimited(tag, out, |out| {
        first.put_field(1, out);
        second.put_field(2, out);
    });
}

impl<A: Protobuf, B: Protobuf> Protobuf for (A, B) {
    fn put(&self, tag: u32, out: &mut Vec<u8>) {
        put_pair(tag, out, &self.0, &self.1);
    }

    fn get(value: Value<'_>) -> Result<Self, DecodeError> {
        let message = delimited(value)?;
        Ok((A::get_field(message, 1)?, B::get_field(message, 2)?))
    }
}

impl<T: Protobuf, E: Protobuf> Protobuf for Result<T, E> {
    fn put(&self, tag: u32, out: &mut Vec<u8>) {
        put_delimited(tag, out, |out| match self {
            Ok(value) => value.put(1, out),
            Err(error) => error.put(2, out),
        });
    }

    fn get(value: Value<'_>) -> Result<Self, DecodeError> {
        match last(delimited(value)?, &[1, 2])?.ok_or(DecodeError)? {
            (1, value) => T::get(value).map(Ok),
            (_, error) => E::get(error).map(Err),
        }
    }
}

/// Types with a field for each element.
macro_rules! collections {
    ($([$($generic:tt)*] $name:ty: $get_field:ident;)+) => {$(
        impl<$($generic)*> Protobuf for $name {
            fn put(&self, tag: u32, out: &mut Vec<u8>) {
                put_delimited(tag, out, |out| self.put_field(1, out));
            }

            fn get(value: Value<'_>) -> Result<Self, DecodeError> {
                Self::get_field(delimited(value)?, 1)
            }

            fn put_field(&self, tag: u32, out: &mut Vec<u8>) {
                self.iter().for_each(|element| element.put(tag, out));
            }

            fn get_field(message: &[u8], tag: u32) -> Result<Self, DecodeError> {
                $get_field(message, tag)
            }
        }
    )+};
}

collections! {
    [T: Protobuf] Option<T>: optional;
    [T: Protobuf] Vec<T>: repeated;
    [T: Protobuf] Arc<[T]>: repeated;
    [] BrokerList: repeated;
}

fn optional<T: Protobuf>(message: &[u8], tag: u32) -> Result<Option<T>, DecodeError> {
    last(message, &[tag])?.map(|(_, value)| T::get(value)).transpose()
}

fn repeated<T: Protobuf, L: FromIterator<T>>(message: &[u8], tag: u32) -> Result<L, DecodeError> {
    fields(message, &[tag]).map(|field| T::get(field?.1)).collect()
}
