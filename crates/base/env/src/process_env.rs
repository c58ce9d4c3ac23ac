//! Environment variables, arguments and program file of this process.

use std::io;
use std::path::PathBuf;

/// The variable `name`; `None` when it is unset or not Unicode.
#[must_use]
#[expect(clippy::disallowed_methods, reason = "the only access to environment variables")]
pub fn env_var(name: &str) -> Option<String> {
    std::env::var(name).ok()
}

/// The length of a long randomized test: `all` if `CHRONIK_ALL_ROUNDS` is set, and otherwise a tenth.
#[must_use]
pub fn test_rounds(all: u64) -> u64 {
    if env_var("CHRONIK_ALL_ROUNDS").is_some() { all } else { all.div_ceil(10) }
}

/// All variables with Unicode names and values, sorted by name.
#[must_use]
pub fn env_vars() -> Vec<(String, String)> {
    let mut vars: Vec<_> = std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
        .collect();
    vars.sort();
    vars
}

/// The arguments of this process, without those that are not Unicode.
#[must_use]
pub fn arguments() -> Vec<String> {
    std::env::args_os().filter_map(|argument| argument.into_string().ok()).collect()
}

/// The program file of this process.
///
/// # Errors
///
/// The error of the operating system.
pub fn program() -> io::Result<PathBuf> {
    std::env::current_exe()
}
