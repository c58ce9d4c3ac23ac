//! Formatting and lint checks.

use std::path::Path;
use std::process::Command;

use crate::sim;

/// Format and lints; writes nothing.
pub fn check(root: &Path) -> Result<(), String> {
    const STRICT: [&str; 4] = ["--quiet", "--", "-D", "warnings"];
    run(cargo(root).args(["fmt", "--all", "--check"]))?;

    // Most of the simulator exists only with its own compiler flags. Its build has its own folder and lock.
    std::thread::scope(|scope| {
        let simulator = scope.spawn(|| run(sim::cargo_for_simulator(root, "clippy").args(STRICT)));
        run(cargo(root).args(["clippy", "--workspace", "--all-targets"]).args(STRICT))?;
        simulator.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

/// The Cargo that has started this program.
pub fn cargo(root: &Path) -> Command {
    let mut command = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    command.current_dir(root);
    command
}

fn run(cargo: &mut Command) -> Result<(), String> {
    let words: Vec<_> = cargo.get_args().map(|word| word.to_string_lossy()).collect();
    let name = format!("cargo {}", words.join(" "));
    println!("{name}");

    let status = cargo.status().map_err(|error| format!("cargo could not be run: {error}"))?;
    if status.success() { Ok(()) } else { Err(format!("{name} failed")) }
}
