//! Source check: forbidden calls and unfinished work.

use std::path::Path;

use crate::test_code::{self, Line};
use crate::tree;

/// Calls that access clocks, files, random numbers or the environment. They are allowed only in `crates/base/env` and in tools.
const OUTSIDE: &[&str] = &[
    "Instant::now(",
    "SystemTime::now(",
    "std::fs::",
    "tokio::fs::",
    "std::env::",
    "thread_rng(",
    "rand::rng(",
    "thread::sleep(",
    "spawn_blocking(",
];
/// Path prefixes where they are allowed. The signal thread must end the process also if the runtime is blocked.
const ALLOWED: &[&str] = &[
    "crates/base/env/",
    "crates/tools/cli/src/signals.rs",
    "crates/programs/sim/",
    "xtask/",
    "bench/",
    "tests/",
];

/// The handlers of the broker, and the only file outside their folder that imports them.
const HANDLERS: &str = "crates/assembly/broker/src/api";
const ROUTER: &str = "crates/assembly/broker/src/request/router.rs";

/// The folder of the features, and those that no other module there imports. The registry and the store are shared.
const FEATURES: &str = "crates/drivers/features/src/";
const ISOLATED_FEATURES: &[&str] = &["mirror", "queues", "repair", "tables", "tier"];

/// The folder of the command line, and its only files that import `args`. That module imports every
/// command, so an import from a command or a shared part would be a cycle.
const CLI: &str = "crates/tools/cli/src/";
const USERS_OF_ARGS: &[&str] = &["lib.rs", "manual.rs"];

/// Marks of unfinished code.
const UNFINISHED: &[&str] = &["todo!(", "unimplemented!(", "dbg!(", "FIXME", " XXX", " HACK"];

pub fn faults(root: &Path) -> Vec<String> {
    let mut faults = Vec::new();
    for (path, text) in rust_files(root) {
        if path.starts_with("xtask/") {
            continue;
        }
        for feature in imported_features(&path, &text) {
            faults.push(format!("{path}: must not import {feature}; use a hook of `Feature`"));
        }
        if imports_args(&path, &text) {
            faults.push(format!("{path}: must not import args; shared options are in options.rs"));
        }

        let test_file = is_test_file(&path);
        for (number, Line { text: line, is_test }) in test_code::lines(&text).iter().enumerate() {
            let in_tests = test_file || *is_test;
            let at = || format!("{path}:{}", number + 1);
            if UNFINISHED.iter().any(|word| line.contains(word)) {
                faults.push(format!("{}: unfinished: {}", at(), line.trim()));
            }
            let allowed = ALLOWED.iter().any(|prefix| path.starts_with(prefix));
            let comment = line.trim_start().starts_with("//");
            let reached = OUTSIDE.iter().find(|call| line.contains(**call));
            if let (Some(call), false, false, false) = (reached, allowed, in_tests, comment) {
                faults.push(format!("{}: {call} is allowed only in crates/base/env", at()));
            }
            if in_tests && path.starts_with("crates/") && is_fixed_wait(line) {
                faults.push(format!(
                    "{}: wait for a state with a deadline, not for a fixed time",
                    at()
                ));
            }
            if imports_handler(&path, line) && !comment && !in_tests {
                faults.push(format!(
                    "{}: only the router imports handlers; move the shared code",
                    at()
                ));
            }
            if line.contains("#[ignore") {
                faults.push(format!("{}: tests must not be ignored", at()));
            }
        }
    }
    faults
}

/// A test can inject a slow call, which waits for nothing. Its line must say so.
fn is_fixed_wait(line: &str) -> bool {
    line.contains("thread::sleep(") && !line.ends_with("// The delay is the fault.")
}

/// Whether `line` of the file at `path` uses a handler of the broker although it must not.
fn imports_handler(path: &str, line: &str) -> bool {
    let is_below = path.starts_with("crates/assembly/broker/")
        && !path.starts_with(HANDLERS)
        && path != ROUTER;
    let words = line.split(|c: char| !c.is_alphanumeric() && !"_:".contains(c));
    is_below
        && words
            .map(|word| word.trim_start_matches("crate::").trim_start_matches("super::"))
            .any(|word| word.starts_with("api::") || word == "api" && line.contains("use crate::"))
}

/// The features that the file at `path` names in a path from `crate` although it must not.
fn imported_features<'t>(path: &str, text: &'t str) -> Vec<&'t str> {
    let Some(file) = path.strip_prefix(FEATURES).filter(|file| *file != "lib.rs") else {
        return Vec::new();
    };
    let own = first_word(file);

    let modules = text.split("crate::").skip(1).flat_map(first_segments);
    modules.filter(|module| *module != own && ISOLATED_FEATURES.contains(module)).collect()
}

/// Whether the file at `path` uses the definition of all commands although it must not.
fn imports_args(path: &str, text: &str) -> bool {
    let is_restricted = path.strip_prefix(CLI).is_some_and(|file| !USERS_OF_ARGS.contains(&file));
    let mut names = text.split("crate::").skip(1).flat_map(first_segments);
    is_restricted && names.any(|name| ["args", "Cli", "Command"].contains(&name))
}

/// The first segment of each path at the start of `text`: `a` and `d` for `{a::{b, c}, d}`.
fn first_segments(text: &str) -> Vec<&str> {
    let Some(group) = text.strip_prefix('{') else { return vec![first_word(text)] };

    let mut segments = Vec::new();
    let mut depth = 1;
    for part in group.split_inclusive(['{', '}', ',']) {
        if depth == 1 {
            segments.push(first_word(part.trim_start()));
        }
        match part.chars().next_back() {
            Some('{') => depth += 1,
            Some('}') if depth == 1 => break,
            Some('}') => depth -= 1,
            _ => {}
        }
    }
    segments
}

fn first_word(text: &str) -> &str {
    text.split(|c: char| !c.is_alphanumeric() && c != '_').next().unwrap_or_default()
}

/// Whether the file contains only test code.
pub fn is_test_file(path: &str) -> bool {
    path.contains("/tests/")
        || path.ends_with("/tests.rs")
        || path.contains("/examples/")
        || path.contains("/benches/")
        || path.starts_with("fuzz/")
}

/// All Rust files of the repository, with their paths.
pub fn rust_files(root: &Path) -> Vec<(String, String)> {
    let folders = ["bench", "crates", "fuzz", "tests", "xtask"];
    let paths = folders.iter().flat_map(|folder| tree::below(root, folder));
    let read = |path: String| {
        let text = std::fs::read_to_string(root.join(&path)).ok()?;
        Some((path, text))
    };
    paths.filter(|path| path.ends_with(".rs")).filter_map(read).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn features_do_not_import_each_other() {
        let path = "crates/drivers/features/src/tier/collector.rs";
        for text in [
            "use crate::tables;",
            "use crate::{\n tier::{api, repair},\n tables,\n};",
            "crate::tables::restore()",
        ] {
            assert_eq!(imported_features(path, text), ["tables"], "{text}");
            assert!(imported_features("crates/drivers/features/src/lib.rs", text).is_empty());
        }
        assert!(imported_features(path, "use crate::{registry, store}; f(a, tables)").is_empty());
    }

    #[test]
    fn shared_parts_of_the_command_line_do_not_import_args() {
        let shared = "crates/tools/cli/src/context.rs";
        for text in ["use crate::{args::Cli, exit};", "crate::Cli::command()"] {
            assert!(imports_args(shared, text), "{text}");
            assert!(!imports_args("crates/tools/cli/src/manual.rs", text));
        }
        assert!(!imports_args(shared, "use crate::options::Global; run(args)"));
    }

    #[test]
    fn only_the_router_and_handlers_import_handlers() {
        let lower = "crates/assembly/broker/src/partition.rs";
        for line in ["use crate::api;", "use crate::{Broker, api::acls};", "super::api::acls::f()"]
        {
            assert!(imports_handler(lower, line), "{line}");
            assert!(!imports_handler(ROUTER, line));
            assert!(!imports_handler("crates/assembly/broker/src/api/quotas.rs", line));
        }
        assert!(!imports_handler(lower, "use chronik_protocol::api::ApiKey;"));
    }
}
