//! Errors for stored data that only a newer version can read.

use std::fmt::Display;

const NEWER: &str = "was written by a newer version of Chronik";
const ADVICE: &str = "start that version again, see docs/upgrading.md";

/// Intact data has a higher format version than this program reads. It is not damaged, and must not be changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{format} {NEWER} (format {found}; this version reads up to {supported}); {ADVICE}")]
pub struct NewerFormat {
    /// What was read, for example "the journal".
    pub format: &'static str,
    /// The version of the data.
    pub found: u32,
    /// The highest version that this program reads.
    pub supported: u32,
}

impl NewerFormat {
    /// Accepts the versions up to `supported`.
    ///
    /// # Errors
    /// If `found` is higher.
    pub fn check(format: &'static str, found: u32, supported: u32) -> Result<(), Self> {
        if found > supported { Err(Self { format, found, supported }) } else { Ok(()) }
    }
}

/// The error text for intact data of a known version that contains something `unknown`, such as a record type.
#[must_use]
pub fn newer_content(format: &str, unknown: impl Display) -> String {
    format!("{format} {NEWER} (unknown {unknown}); {ADVICE}")
}
