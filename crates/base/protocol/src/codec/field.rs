//! Encoding and decoding of each field type.

use std::borrow::Cow;

use chronik_types::Uuid;

use super::{DecodeError, EncodeError, Reader, Version, Writer};

/// A field type that can be decoded.
pub(crate) trait ReadField<'a>: Sized {
    /// Whether the type is a struct of a schema.
    const IS_STRUCT: bool = false;

    /// The minimum encoded length of a value in this version.
    fn min_bytes(v: Version) -> usize;

    /// Reads a value.
    fn read(r: &mut Reader<'a>, v: Version) -> Result<Self, DecodeError>;

    /// Reads a nullable value. Nullable structs are prefixed with a byte, which is negative for null.
    fn read_nullable(r: &mut Reader<'a>, v: Version) -> Result<Option<Self>, DecodeError> {
        if r.i8()? < 0 { Ok(None) } else { Self::read(r, v).map(Some) }
    }

    /// Reads the value of a tagged field.
    fn read_tagged(r: &mut Reader<'a>, v: Version) -> Result<Self, DecodeError> {
        Self::read(r, v)
    }

    /// The minimum encoded length of a nullable value.
    fn min_nullable_bytes(_: Version) -> usize {
        1
    }
}

/// A field type that can be encoded.
pub(crate) trait WriteField {
    /// Whether the type is a struct of a schema.
    const IS_STRUCT: bool = false;

    /// Writes a value.
    fn write(&self, w: &mut Writer, v: Version) -> Result<(), EncodeError>;

    /// Writes a nullable value.
    fn write_nullable(this: Option<&Self>, w: &mut Writer, v: Version) -> Result<(), EncodeError> {
        match this {
            None => w.put(&[0xFF]),
            Some(value) => {
                w.put(&[1]);
                value.write(w, v)?;
            }
        }
        Ok(())
    }

    /// Writes the value of a tagged field.
    fn write_tagged(&self, w: &mut Writer, v: Version) -> Result<(), EncodeError> {
        self.write(w, v)
    }

    /// Whether the value is null.
    fn is_null(&self) -> bool {
        false
    }

    /// See [`Encode::throttle_time_ms`](crate::codec::Encode::throttle_time_ms).
    fn throttle_time_ms(&mut self) -> Option<&mut i32> {
        None
    }
}

/// Whether a field differs from its default.
pub(crate) fn differs<T: PartialEq>(field: &T, default: T) -> bool {
    *field != default
}

macro_rules! fixed_width {
    ($($ty:ty, $read:ident, $bytes:literal, |$value:ident| $wire:expr;)+) => {$(
        impl<'a> ReadField<'a> for $ty {
            fn min_bytes(_: Version) -> usize {
                $bytes
            }

            fn read(r: &mut Reader<'a>, _: Version) -> Result<Self, DecodeError> {
                r.$read()
            }
        }

        impl WriteField for $ty {
            fn write(&self, w: &mut Writer, _: Version) -> Result<(), EncodeError> {
                let $value = self;
                w.put(&$wire);
                Ok(())
            }
        }
    )+};
}

fixed_width! {
    bool, bool, 1, |value| [u8::from(*value)];
    i8, i8, 1, |value| value.to_be_bytes();
    i16, i16, 2, |value| value.to_be_bytes();
    u16, u16, 2, |value| value.to_be_bytes();
    i32, i32, 4, |value| value.to_be_bytes();
    i64, i64, 8, |value| value.to_be_bytes();
    f64, f64, 8, |value| value.to_be_bytes();
    Uuid, uuid, 16, |value| value.0;
}

impl<'a> ReadField<'a> for Cow<'a, str> {
    fn min_bytes(v: Version) -> usize {
        if v.flexible { 1 } else { 2 }
    }

    fn read(r: &mut Reader<'a>, v: Version) -> Result<Self, DecodeError> {
        Self::read_nullable(r, v)?.ok_or(DecodeError::UnexpectedNull)
    }

    fn read_nullable(r: &mut Reader<'a>, v: Version) -> Result<Option<Self>, DecodeError> {
        match r.string_length(v.flexible)? {
            None => Ok(None),
            Some(length) => r.text(length).map(Some),
        }
    }

    fn min_nullable_bytes(v: Version) -> usize {
        Self::min_bytes(v)
    }
}

impl WriteField for Cow<'_, str> {
    fn write(&self, w: &mut Writer, v: Version) -> Result<(), EncodeError> {
        w.string_length(Some(self.len()), v.flexible)?;
        w.put(self.as_bytes());
        Ok(())
    }

    fn write_nullable(this: Option<&Self>, w: &mut Writer, v: Version) -> Result<(), EncodeError> {
        match this {
            None => w.string_length(None, v.flexible),
            Some(text) => text.write(w, v),
        }
    }
}

impl<'a> ReadField<'a> for Cow<'a, [u8]> {
    fn min_bytes(v: Version) -> usize {
        if v.flexible { 1 } else { 4 }
    }

    fn read(r: &mut Reader<'a>, v: Version) -> Result<Self, DecodeError> {
        Self::read_nullable(r, v)?.ok_or(DecodeError::UnexpectedNull)
    }

    fn read_nullable(r: &mut Reader<'a>, v: Version) -> Result<Option<Self>, DecodeError> {
        match r.length(v.flexible)? {
            None => Ok(None),
            Some(length) => r.take(length).map(|bytes| Some(Cow::Borrowed(bytes))),
        }
    }

    fn min_nullable_bytes(v: Version) -> usize {
        Self::min_bytes(v)
    }
}

impl WriteField for Cow<'_, [u8]> {
    fn write(&self, w: &mut Writer, v: Version) -> Result<(), EncodeError> {
        w.length(Some(self.len()), v.flexible)?;
        w.put(self);
        Ok(())
    }

    fn write_nullable(this: Option<&Self>, w: &mut Writer, v: Version) -> Result<(), EncodeError> {
        match this {
            None => w.length(None, v.flexible),
            Some(bytes) => bytes.write(w, v),
        }
    }
}

impl<'a, T: ReadField<'a>> ReadField<'a> for Vec<T> {
    fn min_bytes(v: Version) -> usize {
        if v.flexible { 1 } else { 4 }
    }

    fn read(r: &mut Reader<'a>, v: Version) -> Result<Self, DecodeError> {
        Self::read_nullable(r, v)?.ok_or(DecodeError::UnexpectedNull)
    }

    fn read_nullable(r: &mut Reader<'a>, v: Version) -> Result<Option<Self>, DecodeError> {
        let Some(count) = r.length(v.flexible)? else { return Ok(None) };
        let capacity = r.check_elements(count, T::min_bytes(v), size_of::<T>())?;
        let mut elements = Self::with_capacity(capacity);
        for _ in 0..count {
            elements.push(T::read(r, v)?);
        }
        Ok(Some(elements))
    }

    fn min_nullable_bytes(v: Version) -> usize {
        Self::min_bytes(v)
    }
}

impl<T: WriteField> WriteField for Vec<T> {
    fn write(&self, w: &mut Writer, v: Version) -> Result<(), EncodeError> {
        w.length(Some(self.len()), v.flexible)?;
        self.iter().try_for_each(|element| element.write(w, v))
    }

    fn write_nullable(this: Option<&Self>, w: &mut Writer, v: Version) -> Result<(), EncodeError> {
        match this {
            None => w.length(None, v.flexible),
            Some(elements) => elements.write(w, v),
        }
    }
}

impl<'a, T: ReadField<'a>> ReadField<'a> for Option<T> {
    fn min_bytes(v: Version) -> usize {
        T::min_nullable_bytes(v)
    }

    fn read(r: &mut Reader<'a>, v: Version) -> Result<Self, DecodeError> {
        T::read_nullable(r, v)
    }

    /// In a tagged field, the prefix of a nullable struct is a varint, which is 0 for null.
    fn read_tagged(r: &mut Reader<'a>, v: Version) -> Result<Self, DecodeError> {
        if !T::IS_STRUCT {
            return Self::read(r, v);
        }
        (r.unsigned_varint()? > 0).then(|| T::read(r, v)).transpose()
    }
}

impl<T: WriteField> WriteField for Option<T> {
    fn write(&self, w: &mut Writer, v: Version) -> Result<(), EncodeError> {
        T::write_nullable(self.as_ref(), w, v)
    }

    fn write_tagged(&self, w: &mut Writer, v: Version) -> Result<(), EncodeError> {
        if T::IS_STRUCT && self.is_none() {
            w.unsigned_varint(0);
            return Ok(());
        }
        self.write(w, v)
    }

    fn is_null(&self) -> bool {
        self.is_none()
    }
}
