//! Files that the user names. Each can be a pipe, and `-` is standard input.

use std::{io, path::Path};

use chronik_env::Env;

/// The path, or `None` for standard input.
#[must_use]
pub fn unless_standard_input(path: &Path) -> Option<&Path> {
    (path != Path::new("-")).then_some(path)
}

/// The text of a file as editors and shells of Windows also write it: with a byte order mark, or in UTF-16.
///
/// # Errors
/// The file cannot be read, is no text, or has more than `bytes_max` bytes.
pub fn read_text(env: &Env, path: &Path, bytes_max: u64) -> io::Result<String> {
    let path = unless_standard_input(path).unwrap_or(Path::new("/dev/stdin"));
    Ok(chronik_config::text::decode(&env.disk.read(path, bytes_max)?)?)
}
