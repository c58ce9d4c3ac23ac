//! File size check. The list of exceptions may only shrink.

use std::path::Path;

use crate::sources::{is_test_file, rust_files};
use crate::test_code;

/// Maximum number of lines of a file.
const LINES_MAX: usize = 800;
/// Larger files, with their maximum sizes.
const EXCEPTIONS: &[(&str, usize, &str)] = &[];

pub fn faults(root: &Path) -> Vec<String> {
    let mut faults = Vec::new();
    for (path, text) in rust_files(root) {
        if is_test_file(&path) {
            continue;
        }
        let lines = test_code::lines(&text).iter().filter(|line| !line.is_test).count();
        let limit = EXCEPTIONS
            .iter()
            .find(|(name, _, _)| path.ends_with(name))
            .map_or(LINES_MAX, |(_, limit, _)| *limit);
        if lines > limit {
            faults.push(format!("{path}: {lines} lines, at most {limit}; is it one idea?"));
        }
    }
    faults
}
