//! Decoding of varints, the numbers of variable length in Kafka's protocol, Avro and Protobuf.
//!
//! Each byte has seven bits of the number, the lowest first. Its high bit is set if another byte follows.
//! All readers accept padding, such as `[0x80, 0x00]` for zero, up to the maximum length of the type.
//! They advance `bytes` past each byte that they have read, also when they fail.

/// The maximum length of a 32-bit varint.
const MAX_VARINT_BYTES: usize = 5;
/// The maximum length of a 64-bit varint.
const MAX_VARLONG_BYTES: usize = 10;

/// The bits of a byte that belong to the number.
const GROUP_MASK: u8 = 0x7F;
/// The bit of a byte that announces another byte.
const CONTINUES: u8 = 0x80;

/// The reason why bytes are not a varint.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidVarint {
    /// The bytes end within the number.
    #[error("truncated varint")]
    Truncated,
    /// The number has more bytes or more bits than its type allows.
    #[error("too long varint")]
    TooLong,
}

/// Decodes a varint of at most 64 bits byte by byte, for input that is not in one slice.
#[derive(Clone, Copy, Debug, Default)]
pub struct Accumulator {
    number: u64,
    shift: u32,
}

impl Accumulator {
    /// Adds a byte. Returns the unsigned number after its last byte.
    ///
    /// # Errors
    /// The number exceeds 64 bits or 10 bytes.
    #[inline]
    pub fn push(&mut self, byte: u8) -> Result<Option<u64>, InvalidVarint> {
        let group = u64::from(byte & GROUP_MASK);
        // The tenth byte has only the 64th bit.
        if self.shift > 63 || (self.shift == 63 && group > 1) {
            return Err(InvalidVarint::TooLong);
        }

        self.number |= group << self.shift;
        self.shift += 7;
        Ok((byte < CONTINUES).then_some(self.number))
    }
}

/// Reads an unsigned 32-bit number from the start of `bytes`.
///
/// # Errors
/// The number is truncated, or exceeds 32 bits or 5 bytes.
#[inline]
pub fn read_u32(bytes: &mut &[u8]) -> Result<u32, InvalidVarint> {
    let number = read_at_most(bytes, MAX_VARINT_BYTES)?;
    u32::try_from(number).map_err(|_| InvalidVarint::TooLong)
}

/// Reads a signed 64-bit number in zigzag encoding from the start of `bytes`.
///
/// # Errors
/// The number is truncated, or exceeds 64 bits or 10 bytes.
#[inline]
pub fn read_i64(bytes: &mut &[u8]) -> Result<i64, InvalidVarint> {
    read_at_most(bytes, MAX_VARLONG_BYTES).map(zigzag_to_i64)
}

/// Reads an unsigned 64-bit number from the start of `bytes`. Unlike the other readers, it drops the bits
/// of the last byte that do not fit into the type.
///
/// # Errors
/// The number is truncated, or exceeds 10 bytes.
#[inline]
pub fn read_u64_wrapping(bytes: &mut &[u8]) -> Result<u64, InvalidVarint> {
    let mut number = 0;
    for shift in (0..u64::BITS).step_by(7) {
        let byte = next_byte(bytes)?;
        number |= u64::from(byte & GROUP_MASK) << shift;
        if byte < CONTINUES {
            return Ok(number);
        }
    }
    Err(InvalidVarint::TooLong)
}

/// Reverses the zigzag encoding, in which 0, 1, 2, 3 stand for 0, -1, 1, -2.
#[inline]
#[must_use]
pub fn zigzag_to_i32(encoded: u32) -> i32 {
    (encoded >> 1).cast_signed() ^ -(encoded & 1).cast_signed()
}

/// Reverses the zigzag encoding, in which 0, 1, 2, 3 stand for 0, -1, 1, -2.
#[inline]
#[must_use]
pub fn zigzag_to_i64(encoded: u64) -> i64 {
    (encoded >> 1).cast_signed() ^ -(encoded & 1).cast_signed()
}

#[inline]
fn read_at_most(bytes: &mut &[u8], bytes_max: usize) -> Result<u64, InvalidVarint> {
    let mut accumulator = Accumulator::default();
    for _ in 0..bytes_max {
        if let Some(number) = accumulator.push(next_byte(bytes)?)? {
            return Ok(number);
        }
    }
    Err(InvalidVarint::TooLong)
}

#[inline]
fn next_byte(bytes: &mut &[u8]) -> Result<u8, InvalidVarint> {
    let (&byte, rest) = bytes.split_first().ok_or(InvalidVarint::Truncated)?;
    *bytes = rest;
    Ok(byte)
}

#[cfg(test)]
mod tests {
    use super::InvalidVarint::{TooLong, Truncated};
    use super::*;

    /// `count` times the byte `filler`, and then `last`.
    fn varint(filler: u8, count: usize, last: u8) -> Vec<u8> {
        let mut bytes = vec![filler; count];
        bytes.push(last);
        bytes
    }

    #[test]
    fn numbers_are_read_one_after_the_other() {
        let mut rest: &[u8] = &[0xAC, 0x02, 0x81, 0x01, 0x96, 0x01, 7];
        assert_eq!(read_u32(&mut rest), Ok(300));
        assert_eq!(read_i64(&mut rest), Ok(-65));
        assert_eq!(read_u64_wrapping(&mut rest), Ok(150));
        assert_eq!(rest, [7]);
    }

    #[test]
    fn padding_is_accepted_up_to_the_maximum_length() {
        assert_eq!(read_u32(&mut &varint(0x80, 4, 0)[..]), Ok(0));
        assert_eq!(read_u32(&mut &varint(0x80, 5, 0)[..]), Err(TooLong));
        assert_eq!(read_i64(&mut &varint(0x80, 9, 0)[..]), Ok(0));
        assert_eq!(read_i64(&mut &varint(0x80, 10, 0)[..]), Err(TooLong));
        assert_eq!(read_u64_wrapping(&mut &varint(0x80, 9, 0)[..]), Ok(0));
        assert_eq!(read_u64_wrapping(&mut &varint(0x80, 10, 0)[..]), Err(TooLong));
    }

    #[test]
    fn only_the_wrapping_reader_accepts_excess_bits() {
        assert_eq!(read_u32(&mut &varint(0xFF, 4, 0x0F)[..]), Ok(u32::MAX));
        assert_eq!(read_u32(&mut &varint(0xFF, 4, 0x10)[..]), Err(TooLong));
        assert_eq!(read_i64(&mut &varint(0xFF, 9, 1)[..]), Ok(i64::MIN));
        assert_eq!(read_i64(&mut &varint(0xFF, 9, 2)[..]), Err(TooLong));
        assert_eq!(read_u64_wrapping(&mut &varint(0xFF, 9, 0x7F)[..]), Ok(u64::MAX));
    }

    #[test]
    fn truncated_numbers_are_errors() {
        assert_eq!(read_u32(&mut &[0x80; 4][..]), Err(Truncated));
        assert_eq!(read_u64_wrapping(&mut &[0x80; 9][..]), Err(Truncated));

        let mut rest: &[u8] = &[0x80; 9];
        assert_eq!(read_i64(&mut rest), Err(Truncated));
        assert!(rest.is_empty());
    }

    #[test]
    fn zigzag_alternates_the_sign() {
        assert_eq!([0, 1, 2, u32::MAX].map(zigzag_to_i32), [0, -1, 1, i32::MIN]);
        assert_eq!([0, 1, 2, u64::MAX - 1].map(zigzag_to_i64), [0, -1, 1, i64::MAX]);
    }
}
