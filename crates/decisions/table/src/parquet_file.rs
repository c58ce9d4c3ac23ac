//! Parquet files. The footer has the CRC of each column chunk, and the name that of the footer.

mod copy;
mod downloaded;
mod find;
mod read;
mod rows;
mod scan;
mod write;

pub(crate) use copy::{KeptRows, copy};
pub use downloaded::Downloaded;
pub(crate) use find::SearchedValue;
pub use read::{Stored, footer_bytes};
pub use rows::{Cells, LiveRows};
pub use scan::Selection;
pub(crate) use write::{Finished, delete_file, finish, open, write_rows};

/// The key of the footer with the CRCs, in hexadecimal and in the order of the chunks.
const CHECKSUMS: &str = "chronik.crc32c";
/// The hexadecimal digits of one of these CRCs.
const CRC_DIGITS: usize = 8;
/// The key of the footer with the place of the index of keys.
const KEY_INDEX: &str = "chronik.keys";
/// Iceberg's IDs of the columns of a delete file.
pub(crate) const FILE_PATH_ID: i32 = 2_147_483_546;
const POSITION_ID: i32 = 2_147_483_545;
/// The rows that are converted at a time.
const STEP_ROWS: usize = 4096;
