//! `cargo xtask ci` and `cargo xtask soak`: the stages of the test suite, and which of them run in parallel.
//!
//! A stage that runs beside another one writes to `target/ci/<stage>.log`; its output is printed when it ends.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Instant;

/// One suite: its name and the command that runs it.
struct Stage {
    name: &'static str,
    command: &'static [&'static str],
    /// Runs only on cores that no other stage uses: for work without time limits.
    background: bool,
}

const fn stage(name: &'static str, command: &'static [&'static str]) -> Stage {
    Stage { name, command, background: false }
}

const CHECKS: Stage = stage("checks", &["cargo", "xtask", "check"]);
/// One build for the tests and the suites, so that the suites check the assertions of debug builds, too.
const BUILD: Stage = stage("build", &["cargo", "build", "--workspace", "--bins", "--tests"]);
/// With a fixed seed for property tests, so that a change fails only because of its own fault.
const TESTS: Stage = stage(
    "tests",
    &["env", "PROPTEST_RNG_SEED=1", "cargo", "test", "--workspace", "--quiet", "--no-fail-fast"],
);
/// The build of the long campaigns. Without link-time optimization, which takes longer than the rest.
const RELEASE: Stage = stage(
    "release",
    &[
        "cargo",
        "build",
        "--release",
        "--bin",
        "chronik-server",
        "--config",
        "profile.release.lto=\"off\"",
        "--config",
        "profile.release.codegen-units=16",
    ],
);
const SIM: Stage = Stage { name: "sim", command: &["cargo", "xtask", "sim"], background: true };
const DIFFERENTIAL: Stage = stage("differential", &["tests/differential/run"]);
const AUTHORIZATION: Stage = stage("authorization", &["tests/differential/run", "--secured"]);
const CLIENTS: Stage = stage("clients", &["tests/clients/run", "--target", "chronik"]);
const CLUSTER: Stage = stage("cluster", &["tests/cluster/check.sh"]);
const SECURE: Stage = stage("secure", &["tests/cluster/secure.sh"]);
const CLUSTER_CLIENTS: Stage =
    stage("cluster-clients", &["tests/clients/run", "--target", "cluster"]);
const TRANSACTIONS: Stage =
    stage("transactions", &["tests/transactions/run", "--test", "bank", "--test", "streams"]);
const CONSOLE: Stage = stage("console", &["tests/console/run"]);
const CHAOS: Stage = stage("chaos", &["tests/chaos/run"]);

/// The folder of the stages' output.
const LOGS: &str = "target/ci";

/// The programs of [`BUILD`] that the suites use, with the variables that name them.
const PROGRAMS: [(&str, &str); 2] = [
    ("CHRONIK_BIN", "target/debug/chronik-server"),
    ("DIFFERENTIAL_BIN", "target/debug/chronik-differential"),
];

/// The suite of every change. The background stages are the last ones.
const CI: &[Stage] = &[
    CHECKS,
    BUILD,
    TESTS,
    DIFFERENTIAL,
    AUTHORIZATION,
    CLIENTS,
    CLUSTER,
    SECURE,
    CLUSTER_CLIENTS,
    TRANSACTIONS,
    CONSOLE,
    CHAOS,
    SIM,
];

/// The mutations that no test of a crate detects.
const SIMULATED_MUTATIONS: &str =
    "acknowledge_before_high_watermark,activate_early,resume_term,lead_unregistered";

/// Long campaigns, for a release or a night.
const SOAK: &[Stage] = &[
    RELEASE,
    stage("properties", &["env", "PROPTEST_CASES=5000", "cargo", "test", "--workspace", "--lib"]),
    stage("fuzz", &["fuzz/run"]),
    stage("sim-hour", &["cargo", "xtask", "sim", "--minutes", "60"]),
    stage("mutations", &["cargo", "xtask", "sim", "--detect", SIMULATED_MUTATIONS]),
    stage("chaos-full", &["tests/chaos/run", "--full"]),
    stage("false-alarms", &["tests/chaos/false_alarms.py"]),
    stage("transactions-long", &["tests/transactions/run", "--long"]),
    stage("tls", &["tests/tls/run"]),
    stage(
        "transcripts",
        &[
            "env",
            "BROKER=kafka",
            "cargo",
            "test",
            "--workspace",
            "--test",
            "program",
            "transcripts::",
        ],
    ),
    stage("console-scale", &["tests/console/run", "--scale"]),
];

/// Programs that the suites need, with the Debian packages that have them.
const TOOLS: &[(&str, &str)] = &[
    ("cc", "build-essential"),
    ("kcat", "kcat"),
    ("strace", "strace"),
    ("iptables", "iptables"),
    ("tmux", "tmux"),
];

/// Runs the whole suite, or the named stages one after the other.
pub fn ci(root: &Path, names: &[String]) -> Result<(), String> {
    let runner = Runner { root, programs: &PROGRAMS };
    if !names.is_empty() {
        return runner.run_named(names, CI);
    }
    install_tools()?;
    let passed = runner.run_all(CI);
    let failed = CI.iter().zip(&passed).filter(|(_, passed)| !**passed);
    failed.for_each(|(stage, _)| print_failures(root, stage));
    summary(&passed)
}

/// Runs the long campaigns, or the named ones.
pub fn soak(root: &Path, names: &[String]) -> Result<(), String> {
    let all: Vec<_> = SOAK.iter().map(|stage| stage.name.to_owned()).collect();
    Runner { root, programs: &[] }.run_named(if names.is_empty() { &all } else { names }, SOAK)
}

struct Runner<'a> {
    root: &'a Path,
    /// Environment variables with paths of programs, relative to the root.
    programs: &'a [(&'a str, &'a str)],
}

impl Runner<'_> {
    fn run_named(&self, names: &[String], stages: &[Stage]) -> Result<(), String> {
        let known = || stages.iter().map(|stage| stage.name).collect::<Vec<_>>().join(" ");
        let find = |name: &String| {
            let found = stages.iter().find(|stage| stage.name == name);
            found.ok_or_else(|| format!("there is no stage {name:?}; the stages are: {}", known()))
        };
        let chosen = names.iter().map(find).collect::<Result<Vec<_>, _>>()?;
        install_tools()?;
        let passed = chosen.iter().map(|stage| self.run(stage, None));
        summary(&passed.collect::<Vec<_>>())
    }

    /// Runs the background stages beside the others, which run one after the other.
    fn run_all(&self, stages: &[Stage]) -> Vec<bool> {
        let logs = self.root.join(LOGS);
        let run = |stage: &Stage| self.run(stage, Some(&logs));
        std::thread::scope(|scope| {
            let [beside, others] = [true, false].map(|background| {
                stages.iter().filter(move |stage| stage.background == background)
            });
            let beside = beside.map(|stage| scope.spawn(move || run(stage))).collect::<Vec<_>>();
            let mut passed: Vec<_> = others.map(run).collect();
            passed.extend(beside.into_iter().map(|thread| thread.join().unwrap_or(false)));
            passed
        })
    }

    /// Runs one stage. With `logs` its output goes to a file there first, so that the output of stages that run
    /// at the same time does not mix.
    fn run(&self, stage: &Stage, logs: Option<&Path>) -> bool {
        let begin = Instant::now();
        let (nice, words) = (["nice", "-n", "19"], stage.command);
        let words: Vec<_> =
            nice.iter().filter(|_| stage.background).chain(words).copied().collect();
        println!("=== {}: started: {}", stage.name, stage.command.join(" "));
        let log = logs.map(|folder| folder.join(format!("{}.log", stage.name)));
        let outcome = self.spawn(&words, log.as_deref());
        let mut text = String::new();
        if let Some(log) = &log {
            text = String::from_utf8_lossy(&fs::read(log).unwrap_or_default()).into_owned();
        }
        let seconds = begin.elapsed().as_secs();
        let verdict = match &outcome {
            Ok(true) => format!("passed in {seconds} s"),
            Ok(false) => format!("FAILED in {seconds} s"),
            Err(error) => format!("FAILED: {error}"),
        };
        println!("{text}=== {}: {verdict}\n", stage.name);
        matches!(outcome, Ok(true))
    }

    fn spawn(&self, words: &[&str], log: Option<&Path>) -> Result<bool, String> {
        let [program, arguments @ ..] = words else { return Err("no command".to_owned()) };
        let program = match self.root.join(program) {
            path if path.is_file() => path,
            _ => PathBuf::from(program),
        };
        let mut command = Command::new(&program);
        command.args(arguments).current_dir(self.root).stdin(Stdio::null());
        command.env("CARGO_TERM_COLOR", "never").env("CARGO_INCREMENTAL", "0");
        command.envs(self.programs.iter().map(|(variable, path)| (variable, self.root.join(path))));
        if let Some(log) = log {
            let file =
                log.parent().map_or(Ok(()), fs::create_dir_all).and_then(|()| File::create(log));
            let file = file.map_err(|error| format!("{}: {error}", log.display()))?;
            let copy = file.try_clone().map_err(|error| format!("{}: {error}", log.display()))?;
            command.stdout(file).stderr(copy);
        }
        let status = command.status();
        Ok(status.map_err(|error| format!("{}: {error}", program.display()))?.success())
    }
}

/// Prints the failures of a stage again, because the output of all stages is long.
fn print_failures(root: &Path, stage: &Stage) {
    const LINES_PER_FAILURE: usize = 25;
    const LINES_MAX: usize = 100;
    let log = fs::read(root.join(LOGS).join(format!("{}.log", stage.name))).unwrap_or_default();
    let log = String::from_utf8_lossy(&log);
    let mut left = 0;
    let failures = log.lines().filter(|line| {
        let is_failure =
            ["FAILED", "panicked at", "error:", "error["].iter().any(|w| line.contains(w));
        left = if is_failure { LINES_PER_FAILURE } else { left.saturating_sub(1) };
        left > 0
    });
    println!("=== failures of {}", stage.name);
    failures.take(LINES_MAX).for_each(|line| println!("{line}"));
}

fn summary(passed: &[bool]) -> Result<(), String> {
    let failed = passed.iter().filter(|passed| !**passed).count();
    println!("{} passed, {failed} failed", passed.len() - failed);
    if failed == 0 { Ok(()) } else { Err("see the stages that FAILED above".to_owned()) }
}

/// Installs the tools that are missing, where that is possible.
fn install_tools() -> Result<(), String> {
    let has = |tool: &str| {
        let paths = std::env::var_os("PATH").unwrap_or_default();
        std::env::split_paths(&paths).any(|folder| folder.join(tool).is_file())
    };
    let missing: Vec<_> = TOOLS.iter().filter(|(tool, _)| !has(tool)).collect();
    if missing.is_empty() {
        return Ok(());
    }
    let packages: Vec<_> = missing.iter().map(|(_, package)| *package).collect();
    println!("installing {}", packages.join(" "));
    let apt = |arguments: &[&str]| {
        let mut command = Command::new("apt-get");
        command.args(arguments).env("DEBIAN_FRONTEND", "noninteractive").stdout(Stdio::null());
        command.status().is_ok_and(|status| status.success())
    };
    let install = [&["install", "-y", "-qq"], packages.as_slice()].concat();
    if apt(&install) || (apt(&["update", "-qq"]) && apt(&install)) {
        return Ok(());
    }
    Err(format!("install these Debian packages, or their equivalents: {}", packages.join(" ")))
}
