//! CRC-32C: the checksum of record batches, files and messages.
//!
//! The functions of `crc-fast` are compiled into their caller, at the optimization level of the caller. Behind
//! these functions they are compiled once, and are optimized in every profile.

use crc_fast::{CrcAlgorithm, Digest};

/// The checksum of `bytes`.
#[must_use]
pub fn crc32c(bytes: &[u8]) -> u32 {
    crc_fast::crc32_iscsi(bytes)
}

/// The checksum of the concatenation of `parts`.
#[must_use]
pub fn crc32c_of_parts(parts: &mut dyn Iterator<Item = &[u8]>) -> u32 {
    let mut digest = Digest::new(CrcAlgorithm::Crc32Iscsi);
    parts.for_each(|part| digest.update(part));
    digest.finalize() as u32
}

/// The checksum of two concatenated parts, from their own checksums and the size of the second.
#[must_use]
pub fn crc32c_combined(first: u32, second: u32, second_bytes: u64) -> u32 {
    let algorithm = CrcAlgorithm::Crc32Iscsi;
    crc_fast::checksum_combine(algorithm, first.into(), second.into(), second_bytes) as u32
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_way_gives_the_check_value() {
        const CHECK: u32 = 0xE306_9283;
        assert_eq!(crc32c(b"123456789"), CHECK);
        assert_eq!(crc32c_of_parts(&mut [&b"1234"[..], b"", b"56789"].into_iter()), CHECK);
        assert_eq!(crc32c_combined(crc32c(b"1234"), crc32c(b"56789"), 5), CHECK);
    }
}
