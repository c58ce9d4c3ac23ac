//! Direct writes: copies slices of any length to an aligned buffer and writes it without the page
//! cache.
//!
//! # Invariants
//!
//! - The address, position and length of each write are aligned.
//! - The buffer is as large as the largest write so far, and at most `CHUNK_BYTES`.

use std::fs::File;
use std::io::{self, IoSlice, Write as _};
use std::os::unix::fs::FileExt as _;

use crate::DIRECT_ALIGNMENT;

/// Limit of a single write; a larger one is split.
const CHUNK_BYTES: usize = 1 << 20;

/// Writes slices through an aligned buffer.
#[derive(Default)]
pub struct AlignedWriter {
    /// Longer than the largest write by at least [`DIRECT_ALIGNMENT`], so that it contains an
    /// aligned part of that size.
    buffer: Vec<u8>,
}

impl AlignedWriter {
    /// Writes all slices from `position`.
    ///
    /// # Errors
    ///
    /// `InvalidInput` when position or length is not aligned, or another error of the operating
    /// system.
    pub fn write(
        &mut self,
        file: &File,
        slices: &[IoSlice<'_>],
        mut position: u64,
    ) -> io::Result<()> {
        let mut rest: usize = slices.iter().map(|slice| slice.len()).sum();
        if !rest.is_multiple_of(DIRECT_ALIGNMENT)
            || !position.is_multiple_of(DIRECT_ALIGNMENT as u64)
        {
            return Err(io::ErrorKind::InvalidInput.into());
        }
        let mut slices = slices.iter();
        let mut slice: &[u8] = &[];
        while rest > 0 {
            let chunk = self.aligned_buffer(rest.min(CHUNK_BYTES));
            let mut free = &mut *chunk;
            while !free.is_empty() {
                if slice.is_empty() {
                    let Some(next) = slices.next() else { break };
                    slice = next;
                }
                let copied = free.write(slice)?;
                slice = slice.get(copied..).unwrap_or_default();
            }
            write_blocks(file, chunk, position)?;
            position = position.saturating_add(chunk.len() as u64);
            rest -= chunk.len();
        }
        Ok(())
    }

    /// An aligned buffer of `bytes`, with arbitrary content.
    fn aligned_buffer(&mut self, bytes: usize) -> &mut [u8] {
        if self.buffer.len() < bytes + DIRECT_ALIGNMENT {
            // Frees the old buffer before it allocates the new one.
            self.buffer = Vec::new();
            self.buffer = vec![0; bytes.next_power_of_two() + DIRECT_ALIGNMENT];
        }
        let start = self.buffer.as_ptr().align_offset(DIRECT_ALIGNMENT).min(DIRECT_ALIGNMENT);
        self.buffer.get_mut(start..start + bytes).unwrap_or_default()
    }
}

/// Writes whole blocks; after a short write it continues at the last whole block.
fn write_blocks(file: &File, mut blocks: &[u8], mut position: u64) -> io::Result<()> {
    while !blocks.is_empty() {
        let written = match file.write_at(blocks, position) {
            Ok(written) => written / DIRECT_ALIGNMENT * DIRECT_ALIGNMENT,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
            Err(error) => return Err(error),
        };
        if written == 0 {
            return Err(io::ErrorKind::WriteZero.into());
        }
        blocks = blocks.get(written..).unwrap_or_default();
        position = position.saturating_add(written as u64);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn buffer_is_aligned_and_never_shrinks() {
        let mut writer = AlignedWriter::default();
        for (bytes, allocated) in [(4_096, 4_096), (12_288, 16_384), (4_096, 16_384)] {
            let buffer = writer.aligned_buffer(bytes);
            assert_eq!((buffer.len(), buffer.as_ptr().addr() % DIRECT_ALIGNMENT), (bytes, 0));
            assert_eq!(writer.buffer.len(), allocated + DIRECT_ALIGNMENT);
        }
    }
}
