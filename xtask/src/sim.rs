//! `cargo xtask sim`: builds the simulator, runs one process per seed, and reports failures.

mod coverage;

use std::collections::BTreeSet;
use std::collections::hash_map::RandomState;
use std::hash::BuildHasher as _;
use std::io::Write as _;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Mutex, OnceLock};
use std::time::{Duration, Instant};

use self::coverage::Coverage;

const USAGE: &str = "usage: cargo xtask sim [what] [options]

  without `what`:  the seeds of crates/programs/sim/seeds.txt, each twice; then the same 400 seeds each time
  --quick          one seed of each kind from that file, three of them twice; then 8 of the 400 seeds
  --seed N         one seed; with --trace print all events, with --debug also debug events
  --seeds A..B     a range of seeds
  --mutations      run each mutation with a range of seeds (default 1..41) and count how often it is detected
  --detect A,B     fail unless one of the 400 seeds fails with each of these mutations, and passes without it

  --with A,B       these parts, instead of those that follow from the seed: faults, cut-links, damage,
                   half-failures, slow-disks, schemas, tier, tables, cross-rack, mirror, defaults,
                   write-caching, reassignments, the pasts grown, new-node, new-disk, shrunk and restarted, or none
  --nodes N        number of nodes
  --groups A,B     groups with members: consumer, converting, share, streams, or none
  --scenario NAME  half failures with only this scenario
  --mutation NAME  switch on a mutation
  --minutes M      then run new seeds until M minutes after the start
  --jobs N         number of parallel runs (default: number of cores)";

/// Compiler flags of a simulation build: simulated environment and a seeded async runtime.
const RUSTFLAGS: &str = "--cfg chronik_sim --cfg tokio_unstable";
/// The folder of that build.
const TARGET: &str = "target/sim";
/// Seeds of every run.
const REGULAR: Range<u64> = 1..401;
/// The part of them that runs for every change.
const QUICK: Range<u64> = 1..9;
/// The number of seeds that such a run repeats.
const QUICK_REPETITIONS: usize = 3;
/// Exit codes of the simulator: violation found; too few events to be meaningful.
const FOUND: i32 = 10;
const TOO_LITTLE: i32 = 11;

#[derive(Default)]
struct Options {
    seed: Option<u64>,
    seeds: Option<Range<u64>>,
    quick: bool,
    mutations: bool,
    detect: Option<String>,
    minutes: Option<u64>,
    jobs: Option<usize>,
    /// Arguments for every run.
    run_arguments: Vec<String>,
}

fn options(words: &[String]) -> Result<Options, String> {
    let mut options = Options::default();
    let mut words = words.iter();
    while let Some(word) = words.next() {
        let mut value = || words.next().cloned().ok_or_else(|| format!("{word} needs a value"));
        let number = |text: String| text.parse::<u64>().map_err(|e| format!("{text}: {e}"));
        match word.as_str() {
            "--seed" => options.seed = Some(number(value()?)?),
            "--seeds" => {
                let text = value()?;
                let (from, to) = text.split_once("..").ok_or("--seeds needs A..B")?;
                options.seeds = Some(number(from.to_owned())?..number(to.to_owned())?);
            }
            "--quick" => options.quick = true,
            "--mutations" => options.mutations = true,
            "--detect" => options.detect = Some(value()?),
            "--minutes" => options.minutes = Some(number(value()?)?),
            "--jobs" => options.jobs = usize::try_from(number(value()?)?).ok(),
            "--trace" | "--debug" => options.run_arguments.push(word.clone()),
            "--with" | "--nodes" | "--groups" | "--mutation" | "--scenario" => {
                options.run_arguments.extend([word.clone(), value()?])
            }
            _ => return Err(USAGE.to_owned()),
        }
    }
    Ok(options)
}

/// A run: its seed and additional arguments.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Run {
    seed: u64,
    extra: Vec<String>,
}

impl Run {
    fn of(seed: u64) -> Self {
        Self { seed, extra: Vec::new() }
    }

    /// Its parts or its scenario.
    fn kind(&self) -> Option<String> {
        self.extra.get(1).cloned()
    }

    /// Parses a line of the seeds file: seed, options, comment.
    fn parse(line: &str) -> Option<Self> {
        let line = line.split('#').next().unwrap_or_default();
        let mut words = line.split_whitespace();
        let seed = words.next()?.parse().ok()?;
        Some(Self { seed, extra: words.map(str::to_owned).collect() })
    }
}

/// See [`USAGE`].
pub fn run(root: &Path, words: &[String]) -> Result<(), String> {
    let options = options(words)?;
    let program = build(root)?;
    let jobs = options.jobs.unwrap_or_else(|| {
        std::thread::available_parallelism().map_or(1, std::num::NonZeroUsize::get)
    });
    let runner = Runner { program, run_arguments: options.run_arguments.clone(), jobs };
    if let Some(seed) = options.seed {
        return runner.one(seed);
    }
    if let Some(names) = options.detect {
        return names.split(',').try_for_each(|name| runner.detect(name));
    }
    if options.mutations {
        return runner.mutations(options.seeds.unwrap_or(1..41));
    }
    if let Some(seeds) = options.seeds {
        return runner.sweep(seeds.map(Run::of).collect(), false);
    }
    let fixed = std::fs::read_to_string(root.join("crates/programs/sim/seeds.txt"))
        .map_err(|error| format!("crates/programs/sim/seeds.txt: {error}"))?;
    let begin = Instant::now();

    // A repetition checks that the simulation is deterministic.
    let mut twice: Vec<Run> = fixed.lines().filter_map(Run::parse).collect();
    let mut once = Vec::new();
    if options.quick {
        let mut kinds = BTreeSet::new();
        twice.retain(|run| kinds.insert(run.kind()));
        once = twice.split_off(QUICK_REPETITIONS.min(twice.len()));
    }

    println!("{} fixed seeds, each twice", twice.len());
    runner.sweep(twice, true)?;
    let seeds = if options.quick { QUICK } else { REGULAR };
    println!("{} fixed seeds, and seeds {} to {}", once.len(), seeds.start, seeds.end - 1);
    runner.sweep(once.into_iter().chain(seeds.map(Run::of)).collect(), false)?;
    let Some(minutes) = options.minutes else { return Ok(()) };
    // Short seeds are easier to copy.
    let first = RandomState::new().hash_one(std::process::id()) >> 32;
    println!("new seeds from {first}");
    runner.run_until(first, begin + Duration::from_secs(60 * minutes))
}

/// A command of Cargo, such as `build`, with the flags and the folder of the simulator.
pub fn cargo_for_simulator(root: &Path, subcommand: &str) -> Command {
    let mut cargo = crate::commands::cargo(root);
    cargo.args([
        subcommand,
        "--package",
        "chronik-sim",
        "--profile",
        "sim",
        "--target-dir",
        TARGET,
    ]);
    cargo.env("RUSTFLAGS", RUSTFLAGS);
    cargo
}

fn build(root: &Path) -> Result<PathBuf, String> {
    let status = cargo_for_simulator(root, "build")
        .arg("--quiet")
        .status()
        .map_err(|error| format!("cargo could not be run: {error}"))?;
    if !status.success() {
        return Err("the simulator could not be built".to_owned());
    }
    Ok(root.join(TARGET).join("sim/chronik-sim"))
}

struct Runner {
    program: PathBuf,
    run_arguments: Vec<String>,
    jobs: usize,
}

/// Number of runs by result.
#[derive(Default)]
struct Totals {
    runs: AtomicU64,
    found: AtomicU64,
    too_little: AtomicU64,
    coverage: Mutex<Coverage>,
}

impl Runner {
    fn command(&self, run: &Run) -> Command {
        let mut command = Command::new(&self.program);
        command.args(["--seed", &run.seed.to_string()]).args(&self.run_arguments).args(&run.extra);
        command
    }

    fn output(&self, run: &Run, more: &[&str]) -> Result<Output, String> {
        let mut command = self.command(run);
        command.args(more).output().map_err(|error| format!("a run could not be started: {error}"))
    }

    /// Runs one seed and prints its output.
    fn one(&self, seed: u64) -> Result<(), String> {
        let status = self.command(&Run::of(seed)).status();
        let status = status.map_err(|error| format!("the run could not be started: {error}"))?;
        if status.success() { Ok(()) } else { Err(format!("seed {seed} failed")) }
    }

    /// Calls `work` with increasing numbers on all job threads until it returns `false`.
    fn parallel(&self, work: impl Fn(usize) -> bool + Sync) {
        let next = AtomicUsize::new(0);
        std::thread::scope(|scope| {
            for _ in 0..self.jobs {
                scope.spawn(|| while work(next.fetch_add(1, Ordering::Relaxed)) {});
            }
        });
    }

    /// Executes a run, or the same run twice, and prints its failure.
    fn execute(&self, run: &Run, twice: bool, totals: &Totals) {
        totals.runs.fetch_add(1, Ordering::Relaxed);
        let more: &[&str] = if twice { &["--debug", "--trace"] } else { &[] };
        let (text, code) = match self.output(run, more) {
            Ok(output) => (output.stdout, output.status.code()),
            Err(error) => (error.into_bytes(), None),
        };
        let differs = twice && self.output(run, more).is_ok_and(|again| again.stdout != text);
        let text = String::from_utf8_lossy(&text);
        let verdict = text.lines().last().unwrap_or("no output").to_owned();
        if let Ok(mut coverage) = totals.coverage.lock() {
            coverage.add(&verdict);
        }
        let extra = if run.extra.is_empty() { String::new() } else { run.extra.join(" ") + " " };
        match code {
            Some(0) if differs => {
                totals.found.fetch_add(1, Ordering::Relaxed);
                println!("SEED={} {extra}FAILED: two runs differ", run.seed);
            }
            Some(0) => {}
            Some(TOO_LITTLE) => {
                totals.too_little.fetch_add(1, Ordering::Relaxed);
                println!("{extra}{verdict}");
            }
            Some(FOUND) => {
                totals.found.fetch_add(1, Ordering::Relaxed);
                println!("{extra}{verdict}");
            }
            _ => {
                totals.found.fetch_add(1, Ordering::Relaxed);
                println!(
                    "SEED={} {extra}FAILED: the process exited with {code:?}: {verdict}",
                    run.seed
                );
            }
        }
        let _ = std::io::stdout().flush();
    }

    fn sweep(&self, runs: Vec<Run>, twice: bool) -> Result<(), String> {
        let (totals, begin) = (Totals::default(), Instant::now());
        self.parallel(|at| runs.get(at).map(|run| self.execute(run, twice, &totals)).is_some());
        summary(&totals, begin)
    }

    /// Runs new seeds until `end`.
    fn run_until(&self, first: u64, end: Instant) -> Result<(), String> {
        let (totals, begin) = (Totals::default(), Instant::now());
        self.parallel(|at| {
            let more = Instant::now() < end;
            if more {
                self.execute(&Run::of(first + at as u64), false, &totals);
            }
            more
        });
        summary(&totals, begin)
    }

    /// The failure of a seed with a mutation, if the seed passes without it.
    fn failure_with(&self, mutation: &str, seed: u64) -> Option<String> {
        let run = Run { seed, extra: vec!["--mutation".to_owned(), mutation.to_owned()] };
        let output = self.output(&run, &["--quiet"]).ok()?;
        let passes_without = || {
            let output = self.output(&Run::of(seed), &["--quiet"]);
            output.is_ok_and(|output| matches!(output.status.code(), Some(0 | TOO_LITTLE)))
        };
        (output.status.code() == Some(FOUND) && passes_without())
            .then(|| reason(&String::from_utf8_lossy(&output.stdout)))
    }

    /// Runs the regular seeds until one detects the mutation.
    fn detect(&self, mutation: &str) -> Result<(), String> {
        let detected = OnceLock::new();
        self.parallel(|at| {
            let seed = REGULAR.start + at as u64;
            let is_needed = REGULAR.contains(&seed) && detected.get().is_none();
            if is_needed && let Some(reason) = self.failure_with(mutation, seed) {
                let _ = detected.set((seed, reason));
            }
            is_needed
        });
        let (seed, reason) = detected.get().ok_or_else(|| format!("no seed detects {mutation}"))?;
        println!("{mutation}: seed {seed} passes without it, and fails with it: {reason}");
        Ok(())
    }

    /// Prints for each mutation how many seeds detect it.
    fn mutations(&self, seeds: Range<u64>) -> Result<(), String> {
        let listed = Command::new(&self.program).arg("--list-mutations").output();
        let listed = listed.map_err(|error| format!("the simulator could not be run: {error}"))?;
        let listed = String::from_utf8_lossy(&listed.stdout).into_owned();
        println!(
            "| mutation | what is wrong | detected | first seed | failure |\n|---|---|---|---|---|"
        );
        let mut missed = 0;
        for line in listed.lines() {
            let (name, what) = line.split_once('\t').unwrap_or((line, ""));
            let detected: Mutex<Vec<(u64, String)>> = Mutex::default();
            self.parallel(|at| {
                let seed = seeds.start + at as u64;
                if seed >= seeds.end {
                    return false;
                }
                if let Some(reason) = self.failure_with(name, seed)
                    && let Ok(mut detected) = detected.lock()
                {
                    detected.push((seed, reason));
                }
                true
            });
            let mut detected = detected.into_inner().unwrap_or_default();
            detected.sort();
            missed += u32::from(detected.is_empty());
            let (first, reason) = match detected.first() {
                Some((seed, reason)) => (seed.to_string(), reason.as_str()),
                None => ("—".to_owned(), "missed"),
            };
            let count = detected.len();
            println!(
                "| `{name}` | {what} | {count}/{} | {first} | {reason} |",
                seeds.end - seeds.start
            );
            let _ = std::io::stdout().flush();
        }
        println!("\n{missed} missed");
        Ok(())
    }
}

/// The failure message of a run, without its counters.
fn reason(text: &str) -> String {
    let verdict = text.lines().last().unwrap_or("no output");
    let reason = verdict.split_once("FAILED: ").map_or(verdict, |(_, reason)| reason);
    let reason = reason.split(" trace=").next().unwrap_or(reason);
    reason.chars().take(120).collect::<String>().replace('|', "/")
}

fn summary(totals: &Totals, begin: Instant) -> Result<(), String> {
    let of = |count: &AtomicU64| count.load(Ordering::Relaxed);
    let (runs, found, too_little) = (of(&totals.runs), of(&totals.found), of(&totals.too_little));
    if let Ok(coverage) = totals.coverage.lock() {
        print!("{coverage}");
    }
    println!(
        "{runs} seeds in {} s: {found} failed, {too_little} with too few events",
        begin.elapsed().as_secs()
    );
    // Some runs with too few events are normal; many mean that the simulation is not effective.
    if found > 0 {
        return Err(format!("{found} seeds failed"));
    }
    if too_little * 5 > runs {
        return Err(format!("{too_little} of {runs} seeds had too few events to be meaningful"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_of_fixed_seeds_has_a_seed_options_and_a_comment() {
        let run = Run::parse("17 --nodes 3  # lost a record").unwrap();
        assert_eq!(run, Run { seed: 17, extra: vec!["--nodes".to_owned(), "3".to_owned()] });
        assert_eq!(Run::parse("# nothing"), None);
    }
}
