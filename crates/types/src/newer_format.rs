//! The error for stored data that only a newer version can read.

/// Intact data has a higher format version than this program reads. It is not damaged, and must not be changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "{format} was written by a newer version of Chronik (format {found}; this version reads up to \
     {supported}); start that version again, see docs/upgrading.md"
)]
pub struct NewerFormat {
    /// What was read, for example "the journal".
    pub format: &'static str,
    /// The version of the data.
    pub found: u32,
    /// The highest version that this program reads.
    pub supported: u32,
}
