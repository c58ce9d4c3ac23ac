//! Development commands of the project: `cargo xtask <command>`.

#![allow(clippy::disallowed_methods, reason = "a development tool that runs on the real machine")]

mod builds;
mod ci;
mod commands;
mod deps;
mod docs;
mod files;
mod sim;
mod sources;
mod test_code;
mod tree;
mod vocabulary;

use std::path::PathBuf;
use std::process::ExitCode;

const USAGE: &str = "usage: cargo xtask <command>

  ci       every check and test; `ci STAGE...` runs some (`ci --help`, tests/README.md)
  soak     long campaigns and repetitions; `soak STAGE...` runs some
  stages   `stages suites` and `stages soak` print names as JSON, for the jobs of the workflows
  check    formatting, lints, tidy: what must hold before a commit (changes nothing)
  tidy     dependency edges and features, file sizes, vocabulary, paths that documents name
  sim      clusters in the deterministic simulator (`sim --help`)
";

fn main() -> ExitCode {
    let root = root();
    let command = std::env::args().nth(1).unwrap_or_default();
    let arguments: Vec<String> = std::env::args().skip(2).collect();
    let result = match command.as_str() {
        "tidy" => tidy(&root).map(|()| true),
        "check" => tidy(&root).and_then(|()| commands::check(&root)).map(|()| true),
        "ci" => ci::run(&root, ci::Mode::Ci, &arguments),
        "soak" => ci::run(&root, ci::Mode::Soak, &arguments),
        "supervise" => ci::supervise(&arguments).map(|()| true).map_err(|error| error.to_string()),
        "stages" => ci::print_names(&arguments).map(|()| true),
        "sim" => sim::run(&root, &arguments).map(|()| true),
        _ => Err(USAGE.to_owned()),
    };
    match result {
        Ok(true) => ExitCode::SUCCESS,
        // The report of the stages remains the last output.
        Ok(false) => ExitCode::FAILURE,
        Err(message) => {
            eprintln!("{message}");
            ExitCode::FAILURE
        }
    }
}

/// The repository. Cargo sets the variable also at run time, and the tests set it to a small tree.
fn root() -> PathBuf {
    let manifest = std::env::var_os("CARGO_MANIFEST_DIR");
    let manifest = manifest.map_or_else(|| env!("CARGO_MANIFEST_DIR").into(), PathBuf::from);
    manifest.parent().map(PathBuf::from).unwrap_or(manifest)
}

/// Checks the structure, the vocabulary and the documents of the repository.
fn tidy(root: &std::path::Path) -> Result<(), String> {
    let mut faults = Vec::new();
    faults.extend(deps::faults(root));
    faults.extend(builds::faults(root));
    faults.extend(files::faults(root));
    faults.extend(sources::faults(root));
    faults.extend(docs::faults(root));
    faults.extend(vocabulary::findings(root));
    if faults.is_empty() {
        println!("tidy: no findings");
        return Ok(());
    }
    Err(format!("tidy: {} findings\n  {}", faults.len(), faults.join("\n  ")))
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_repository_is_tidy() {
        if let Err(faults) = super::tidy(&super::root()) {
            panic!("{faults}");
        }
    }
}
