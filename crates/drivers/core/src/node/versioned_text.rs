//! Text files of a node: the line `version=1`, then lines `KEY=VALUE`.

use std::fmt::Display;
use std::io;
use std::path::Path;

use chronik_env::Disk;
use chronik_types::NewerFormat;

const VERSION: u32 = 1;
/// Read limit. The largest files have a line for each topic.
const FILE_BYTES_MAX: u64 = 256 << 20;

/// The content of a file with these keys and values.
pub fn format(lines: impl IntoIterator<Item = (impl Display, impl Display)>) -> Vec<u8> {
    let lines: String = lines.into_iter().map(|(key, value)| format!("{key}={value}\n")).collect();
    format!("version={VERSION}\n{lines}").into_bytes()
}

/// The lines of a file, each as `parse` returns it for its key and value. A missing or corrupt file has
/// none; that must be safe for the caller.
///
/// # Errors
/// When the file cannot be read, or a newer version wrote it.
pub fn read<T>(
    disk: &dyn Disk,
    path: &Path,
    parse: impl Fn(&str, &str) -> Option<T>,
) -> io::Result<Vec<T>> {
    if !disk.exists(path) {
        return Ok(Vec::new());
    }
    let bytes = disk.read(path, FILE_BYTES_MAX)?;
    let text = String::from_utf8_lossy(&bytes);
    let mut lines = text.lines();
    let parsed = match lines.next().and_then(|line| line.strip_prefix("version=")?.parse().ok()) {
        Some(VERSION) => lines
            .map(|line| line.split_once('=').and_then(|(key, value)| parse(key, value)))
            .collect(),
        Some(found) if found > VERSION => {
            let newer = NewerFormat { format: "the file", found, supported: VERSION };
            return Err(io::Error::other(format!("{}: {newer}", path.display())));
        }
        _ => None,
    };
    Ok(parsed.unwrap_or_else(|| {
        tracing::warn!(file = %path.display(), "corrupt file; it counts as empty");
        Vec::new()
    }))
}
