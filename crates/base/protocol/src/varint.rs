//! Zigzag varints of records.
//!
//! **Invariants**: reading takes at most 5 bytes for 32 bits and 10 bytes for 64 bits. A number that
//! exceeds its type is an error and never truncated.
//!
//! **Not here**: the unsigned varints of flexible messages (`codec`).

use bytes::BufMut;
use chronik_types::varint::{read_i64, read_u32, zigzag_to_i32};

/// The bytes end within the number, or the number exceeds its type.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("truncated or too long varint")]
pub struct VarintError;

/// Reads a 32-bit varint from the start of `bytes` and advances `bytes`.
///
/// # Errors
/// The number is truncated or exceeds 32 bits; `bytes` is then unchanged.
#[inline]
pub fn read_varint(bytes: &mut &[u8]) -> Result<i32, VarintError> {
    // Most numbers of records take one byte.
    if let Some((&first, rest)) = bytes.split_first()
        && first < 0x80
    {
        *bytes = rest;
        return Ok(zigzag_to_i32(u32::from(first)));
    }

    let mut rest = *bytes;
    let raw = read_u32(&mut rest).map_err(|_| VarintError)?;
    *bytes = rest;
    Ok(zigzag_to_i32(raw))
}

/// Reads a 64-bit varint from the start of `bytes` and advances `bytes`.
///
/// # Errors
/// The number is truncated or exceeds 64 bits; `bytes` is then unchanged.
#[inline]
pub fn read_varlong(bytes: &mut &[u8]) -> Result<i64, VarintError> {
    let mut rest = *bytes;
    let number = read_i64(&mut rest).map_err(|_| VarintError)?;
    *bytes = rest;
    Ok(number)
}

/// Writes a 32-bit varint.
#[inline]
pub fn write_varint(out: &mut impl BufMut, value: i32) {
    write_raw(out, u64::from(zigzag_from_i32(value)));
}

/// Writes a 64-bit varint.
#[inline]
pub fn write_varlong(out: &mut impl BufMut, value: i64) {
    write_raw(out, zigzag_from_i64(value));
}

/// The encoded length of a 32-bit varint.
#[must_use]
pub fn varint_bytes(value: i32) -> usize {
    raw_bytes(u64::from(zigzag_from_i32(value)))
}

/// The encoded length of a 64-bit varint.
#[must_use]
pub fn varlong_bytes(value: i64) -> usize {
    raw_bytes(zigzag_from_i64(value))
}

fn write_raw(out: &mut impl BufMut, mut raw: u64) {
    while raw >= 0x80 {
        out.put_u8((raw & 0x7F) as u8 | 0x80);
        raw >>= 7;
    }
    out.put_u8(raw as u8);
}

fn raw_bytes(raw: u64) -> usize {
    let bits = (64 - raw.leading_zeros()).max(1);
    bits.div_ceil(7) as usize
}

fn zigzag_from_i32(value: i32) -> u32 {
    ((value << 1) ^ (value >> 31)) as u32
}

fn zigzag_from_i64(value: i64) -> u64 {
    ((value << 1) ^ (value >> 63)) as u64
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn varlong(value: i64) -> Vec<u8> {
        let mut out = Vec::new();
        write_varlong(&mut out, value);
        out
    }

    fn varint(value: i32) -> Vec<u8> {
        let mut out = Vec::new();
        write_varint(&mut out, value);
        out
    }

    #[test]
    fn known_encodings() {
        assert_eq!(varint(0), [0]);
        assert_eq!(varint(-1), [1]);
        assert_eq!(varint(63), [0x7E]);
        assert_eq!(varint(-65), [0x81, 0x01]);
        assert_eq!(varint(i32::MAX), [0xFE, 0xFF, 0xFF, 0xFF, 0x0F]);
        assert_eq!(varint(i32::MIN), [0xFF, 0xFF, 0xFF, 0xFF, 0x0F]);
        assert_eq!(varlong(i64::MIN), [0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0x01]);
    }

    #[test]
    fn truncated_and_too_long_numbers_are_errors() {
        for malformed in [
            &[][..],
            &[0x80],
            &[0x80, 0x80, 0x80, 0x80, 0x80, 0x00],
            &[0xFF, 0xFF, 0xFF, 0xFF, 0x1F],
        ] {
            let mut rest = malformed;
            assert_eq!(read_varint(&mut rest), Err(VarintError), "{malformed:?}");
            assert_eq!(rest, malformed);
        }
        let mut eleven = &[0x80; 11][..];
        assert_eq!(read_varlong(&mut eleven), Err(VarintError));
        let mut sixty_five_bits = &[0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0x02][..];
        assert_eq!(read_varlong(&mut sixty_five_bits), Err(VarintError));
    }

    proptest! {
        #[test]
        fn numbers_round_trip(small: i32, large: i64) {
            let bytes = varint(small);
            prop_assert_eq!(bytes.len(), varint_bytes(small));
            let mut rest = &bytes[..];
            prop_assert_eq!(read_varint(&mut rest), Ok(small));
            prop_assert!(rest.is_empty());

            let bytes = varlong(large);
            prop_assert_eq!(bytes.len(), varlong_bytes(large));
            let mut rest = &bytes[..];
            prop_assert_eq!(read_varlong(&mut rest), Ok(large));
            prop_assert!(rest.is_empty());
        }

        #[test]
        fn random_bytes_do_not_panic(bytes in proptest::collection::vec(any::<u8>(), 0..16)) {
            let _ = read_varint(&mut &bytes[..]);
            let _ = read_varlong(&mut &bytes[..]);
        }
    }
}
