//! Archives in the format `tar.gz`, with regular files only.

use std::io::{self, Write as _};

use flate2::{Compression, write::GzEncoder};

const BLOCK_BYTES: usize = 512;
/// The position of the checksum in a header.
const CHECKSUM_AT: usize = 148;

/// The archive of these names and contents. Names have at most 100 bytes. `seconds` is the time of the files.
pub(super) fn tar_gz(files: &[(String, Vec<u8>)], seconds: i64) -> io::Result<Vec<u8>> {
    let mut out = GzEncoder::new(Vec::new(), Compression::default());
    for (name, content) in files {
        out.write_all(&header(name, content.len(), seconds))?;
        out.write_all(content)?;
        out.write_all(&vec![0; content.len().next_multiple_of(BLOCK_BYTES) - content.len()])?;
    }
    out.write_all(&[0; 2 * BLOCK_BYTES])?;
    out.finish()
}

/// The ustar header: name, mode, owner, group, size, time, checksum, type, target of a link, version.
fn header(name: &str, size: usize, seconds: i64) -> Vec<u8> {
    let fields = format!(
        "{name:\0<100}0000644\x000000000\x000000000\0{size:011o}\0{seconds:011o}\0        0{:\0<100}ustar\x0000",
        ""
    );
    let checksum: u32 = fields.bytes().map(u32::from).sum();
    let mut header = fields.into_bytes();
    header.splice(CHECKSUM_AT..CHECKSUM_AT + 7, format!("{checksum:06o}\0").into_bytes());
    header.resize(BLOCK_BYTES, 0);
    header
}
