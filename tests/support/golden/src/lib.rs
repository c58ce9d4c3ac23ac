//! Golden files: the bytes of each version of each stored format and of each message between nodes.
//!
//! A golden file is `files/NAME.hex`, and its name contains the version. It has named samples:
//!
//! ```text
//! # vote
//! 000000070000000301
//! ```
//!
//! **Invariant:** a sample never changes. `UPDATE=1` only adds samples, so a changed layout needs a new
//! version and a new file.

#![allow(clippy::panic, clippy::disallowed_methods, reason = "a part of the tests")]

use std::fs::{self, File};
use std::io::Write as _;
use std::path::{Path, PathBuf};

/// Bytes in one line of a file.
const LINE_BYTES: usize = 48;

/// Checks that `bytes` are the sample in the golden file.
///
/// # Panics
/// If they differ, or if the sample is missing and `UPDATE` is not set.
#[track_caller]
pub fn check(file: &str, sample: &str, bytes: &[u8]) {
    match find(file, sample) {
        Some(golden) => assert!(
            golden == bytes,
            "the layout of `{sample}` differs from {}; a changed layout needs a new version \
             (docs/formats/README.md)\ngolden:\n{}now:\n{}",
            path(file).display(),
            hex(&golden),
            hex(bytes)
        ),
        None if std::env::var_os("UPDATE").is_some() => {
            let added = add(&path(file), &format!("# {sample}\n{}", hex(bytes)));
            added.unwrap_or_else(|error| panic!("{}: {error}", path(file).display()));
        }
        None => panic!("{} has no sample `{sample}`; UPDATE=1 adds it", path(file).display()),
    }
}

/// The bytes of a sample, for versions that are only read.
///
/// # Panics
/// If it is missing.
#[must_use]
#[track_caller]
pub fn read(file: &str, sample: &str) -> Vec<u8> {
    find(file, sample)
        .unwrap_or_else(|| panic!("{} has no sample `{sample}`", path(file).display()))
}

fn path(file: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("files/{file}.hex"))
}

fn find(file: &str, sample: &str) -> Option<Vec<u8>> {
    let text = fs::read_to_string(path(file)).ok()?;
    let mut lines = text.lines();
    lines.find(|line| line.strip_prefix("# ") == Some(sample))?;
    let digits: Vec<u8> =
        lines.take_while(|line| !line.starts_with('#')).flat_map(str::bytes).collect();
    let byte = |pair| {
        let byte = str::from_utf8(pair).ok().and_then(|pair| u8::from_str_radix(pair, 16).ok());
        byte.unwrap_or_else(|| panic!("{}: `{sample}` is not hexadecimal", path(file).display()))
    };
    Some(digits.chunks(2).map(byte).collect())
}

fn add(path: &Path, text: &str) -> std::io::Result<()> {
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    File::options().create(true).append(true).open(path)?.write_all(text.as_bytes())
}

fn hex(bytes: &[u8]) -> String {
    let line = |bytes: &[u8]| bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>();
    bytes.chunks(LINE_BYTES).map(|bytes| line(bytes) + "\n").collect()
}
