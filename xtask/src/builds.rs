//! Build checks: the tests compile no crate a second time, the program has none of their features, and each example in
//! a comment runs.

use std::collections::BTreeSet;
use std::path::Path;

use crate::commands::cargo;
use crate::sources::rust_files;

pub fn faults(root: &Path) -> Vec<String> {
    let mut faults = crates_compiled_twice(root).unwrap_or_else(|error| vec![error]);
    faults.extend(features_of_tests(root).unwrap_or_else(|error| vec![error]));
    faults.extend(untested_examples(root));
    faults
}

fn crates_compiled_twice(root: &Path) -> Result<Vec<String>, String> {
    let shared = ["--package", "chronik-shared-features", "--edges", "no-dev"];
    let of_program = crates_with_features(root, &shared)?;
    let of_tests = crates_with_features(root, &["--workspace"])?;
    let fault = |line| {
        format!(
            "{line}: the tests request more features; add them to tests/support/shared-features/Cargo.toml"
        )
    };
    Ok(of_program.difference(&of_tests).map(fault).collect())
}

/// With `test-util`, each timer of tokio asks whether a test has paused the clock.
fn features_of_tests(root: &Path) -> Result<Vec<String>, String> {
    let of_program = crates_with_features(root, &["--edges", "no-dev"])?;
    let for_tests = of_program.iter().filter(|line| line.contains("test-util"));
    Ok(for_tests
        .map(|line| format!("{line}: `cargo build` includes a feature for tests"))
        .collect())
}

/// A line for each crate that Cargo compiles for this selection.
fn crates_with_features(root: &Path, selection: &[&str]) -> Result<BTreeSet<String>, String> {
    let mut tree = cargo(root);
    tree.args(["tree", "--prefix", "none", "--color", "never", "--format", "{p} [{f}]"]);
    let output = tree.args(selection).output().map_err(|error| format!("cargo tree: {error}"))?;
    if !output.status.success() {
        return Err(format!("cargo tree: {}", String::from_utf8_lossy(&output.stderr)));
    }

    let text = String::from_utf8_lossy(&output.stdout);
    Ok(text.lines().map(|line| line.trim_end_matches(" (*)").to_owned()).collect())
}

/// The search for examples reads a whole crate again, so crates without one have `doctest = false`.
fn untested_examples(root: &Path) -> Vec<String> {
    let mut faults = Vec::new();
    for (path, text) in rust_files(root) {
        let Some((folder, _)) = path.split_once("/src/").filter(|_| has_example(&text)) else {
            continue;
        };
        let manifest = std::fs::read_to_string(root.join(folder).join("Cargo.toml"));
        if manifest.is_ok_and(|manifest| manifest.contains("doctest = false")) {
            faults.push(format!("{path}: has an example; remove `doctest = false` from its crate"));
        }
    }
    faults
}

fn has_example(source: &str) -> bool {
    let lines = source.lines().map(str::trim);
    let fences =
        lines.filter_map(|line| line.strip_prefix("/// ```").or(line.strip_prefix("//! ```")));
    let mut languages = fences.step_by(2);
    languages.any(|language| ["", "rust", "no_run"].contains(&language))
}

#[cfg(test)]
mod tests {
    use super::has_example;

    #[test]
    fn a_diagram_is_no_example() {
        let diagram = "//! ```text\n//! a -> b\n//! ```\n";
        assert!(!has_example(diagram));
        assert!(has_example(&format!("{diagram}    /// ```\n    /// run();\n    /// ```")));
    }
}
