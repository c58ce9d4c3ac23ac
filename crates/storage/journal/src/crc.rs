//! CRC-32C: the checksum of record batches and of the journal.

pub use chronik_types::crc32c;
use chronik_types::{crc32c_combined, crc32c_of_parts};

/// Bytes of a batch before the part that its CRC covers; the last four are the CRC.
const BATCH_PREFIX_BYTES: usize = 21;
/// Batch size from which combining CRCs is cheaper than computing one.
const COMBINE_BYTES_MIN: usize = 768 << 10;

/// CRC-32C of the eight bytes of `salt` and `bytes`. The salt rejects data of an earlier use of the
/// file, and data that a client crafted.
#[must_use]
pub fn salted(salt: u64, bytes: &[u8]) -> u32 {
    crc32c_of_parts(&mut [&salt.to_le_bytes(), bytes].into_iter())
}

/// Restores one wrong byte. `difference` is the XOR of the stored CRC and that of `bytes`. Returns whether a change of
/// one byte explains it.
///
/// Other damage looks like such a change with a probability of 255 in 2^32 for each byte, so `bytes` must be short.
pub fn correct_byte(bytes: &mut [u8], difference: u32) -> bool {
    /// Reflected, as the register shifts to the right.
    const POLYNOMIAL: u32 = 0x82F6_3B78;
    // A CRC is linear: the difference is the wrong bits after they have passed through the register, followed by zeros.
    // So the register runs backwards until only those bits are left.
    let step_back = |register: u32| match register >> 31 {
        0 => register << 1,
        _ => ((register ^ POLYNOMIAL) << 1) | 1,
    };
    let mut register = difference;
    for byte in bytes.iter_mut().rev() {
        register = (0..8).fold(register, |register, _| step_back(register));
        if let Ok(wrong_bits) = u8::try_from(register) {
            *byte ^= wrong_bits;
            return true;
        }
    }
    false
}

/// CRC-32C of a whole record batch, derived from the batch's own, verified CRC; `None` when
/// computing it from the bytes is cheaper.
#[must_use]
pub fn batch_crc(batch: &[u8]) -> Option<u32> {
    if batch.len() < COMBINE_BYTES_MIN {
        return None;
    }
    let (prefix, rest) = batch.split_at_checked(BATCH_PREFIX_BYTES)?;
    let own = prefix.last_chunk::<4>().map(|bytes| u32::from_be_bytes(*bytes))?;
    Some(crc32c_combined(crc32c(prefix), own, rest.len() as u64))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn crc32c_matches_the_check_value_and_salts_differ() {
        assert_eq!(crc32c(b"123456789"), 0xE306_9283);
        assert_ne!(salted(1, b"123456789"), salted(2, b"123456789"));
    }

    #[test]
    fn batch_crc_equals_the_crc_of_all_bytes() {
        let mut batch: Vec<u8> = (0..1_000_000u32).map(|n| (n ^ (n >> 7)) as u8).collect();
        let own = crc32c(&batch[21..]);
        batch[17..21].copy_from_slice(&own.to_be_bytes());
        assert_eq!(batch_crc(&batch), Some(crc32c(&batch)));
        assert_eq!(batch_crc(&batch[..1_000]), None);
    }
}
