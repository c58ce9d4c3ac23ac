//! Text scenarios: files in `testdata` with commands (`> ...`), each followed by its expected effects.
//!
//! `UPDATE_SCENARIOS=1 cargo test-crate chronik-coordinator scenarios` updates the expected effects.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::Path;

/// Runs all scenarios of a folder. `start` creates the state of a scenario; its result runs a command and returns
/// the effects.
#[allow(clippy::disallowed_methods, reason = "a test reads its own data")]
pub(crate) fn check<R: FnMut(&str) -> String>(folder: &str, start: impl Fn() -> R) {
    let update = std::env::var("UPDATE_SCENARIOS").is_ok();
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("testdata").join(folder);
    let mut ran = 0;
    for entry in std::fs::read_dir(&dir).unwrap() {
        let path = entry.unwrap().path();
        let expected = String::from_utf8(std::fs::read(&path).unwrap()).unwrap();
        let actual = run(&expected, start());
        if update {
            std::fs::write(&path, actual).unwrap();
        } else {
            assert_eq!(expected, actual, "{}", path.display());
        }
        ran += 1;
    }
    assert!(ran > 0, "the scenarios were found");
}

fn run(text: &str, mut command: impl FnMut(&str) -> String) -> String {
    let mut out = String::new();
    for line in text.lines() {
        if let Some(arguments) = line.strip_prefix("> ") {
            writeln!(out, "{line}").unwrap();
            let trace = command(arguments);
            out.push_str(if trace.is_empty() { "  (nothing)\n" } else { &trace });
        } else if line.starts_with('#') || line.is_empty() {
            writeln!(out, "{line}").unwrap();
        }
    }
    out
}

/// The arguments of a command: positional ones and `key=value` pairs.
pub(crate) struct Arguments<'t> {
    pub(crate) positional: Vec<&'t str>,
    pub(crate) pairs: BTreeMap<&'t str, &'t str>,
}

impl<'t> Arguments<'t> {
    pub(crate) fn parse(command: &'t str) -> Self {
        let (mut positional, mut pairs) = (Vec::new(), BTreeMap::new());
        for argument in command.split_whitespace() {
            match argument.split_once('=') {
                Some((key, value)) => _ = pairs.insert(key, value),
                None => positional.push(argument),
            }
        }
        Self { positional, pairs }
    }

    pub(crate) fn take(&mut self, key: &str) -> Option<&'t str> {
        self.pairs.remove(key)
    }

    pub(crate) fn number(&mut self, key: &str, default: i32) -> i32 {
        self.take(key).map_or(default, |text| text.parse().unwrap())
    }
}
