//! The names of data directories in requests and responses.

use std::path::{Path, PathBuf};

/// The name that clients see. As in Kafka, it is absolute, also if `log.dirs` has a relative path.
pub(crate) fn listed(dir: &Path) -> PathBuf {
    std::path::absolute(dir).unwrap_or_else(|_| dir.to_owned())
}

/// Whether `name` is the listed or the configured name of `dir`.
pub(crate) fn is_name_of(name: &Path, dir: &Path) -> bool {
    name == dir || name == listed(dir)
}
