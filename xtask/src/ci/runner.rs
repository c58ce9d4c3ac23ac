//! Stage runner: starts the supervisor of each stage, and collects and records the outcomes.

use std::fs::{self, File};
use std::io;
use std::path::Path;
use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Instant;

use super::options::{Mode, Options};
use super::passed::PassedStages;
use super::report::{self, Outcome, Times, Verdict};
use super::stage::Stage;
use super::stages::PROGRAMS;
use super::supervisor::{self, Summary};

const INSTALL: &str = "install";

pub struct Runner<'a> {
    root: &'a Path,
    options: &'a Options,
    passed: PassedStages<'a>,
    begin: Instant,
    outcomes: Mutex<Vec<Outcome>>,
}

impl<'a> Runner<'a> {
    pub fn new(root: &'a Path, options: &'a Options, passed: PassedStages<'a>) -> Self {
        Self { root, options, passed, begin: Instant::now(), outcomes: Mutex::default() }
    }

    /// Installs the tools, as the stage `install`. Returns whether that succeeded.
    pub fn install(&self, tools: &[&str]) -> bool {
        let command = format!("tests/install {}", tools.join(" "));
        tools.is_empty() || self.run(&Stage::new(INSTALL, 30, &command))
    }

    /// Adds stages to the report that do not run.
    pub fn skip(&self, names: &[&'static str], verdict: Verdict) {
        for name in names {
            self.add(Outcome { name, verdict, times: None, output: String::new() });
        }
    }

    /// Starts the stages in their order, at most `jobs` at once, and returns when all have ended.
    pub fn run_queue(&self, stages: &[Stage], jobs: usize) {
        let next = AtomicUsize::new(0);
        std::thread::scope(|scope| {
            for _ in 0..jobs.min(stages.len()) {
                scope.spawn(|| {
                    while let Some(stage) = stages.get(next.fetch_add(1, Ordering::Relaxed)) {
                        self.run(stage);
                    }
                });
            }
        });
    }

    /// Returns whether the stage passed.
    pub fn run(&self, stage: &Stage) -> bool {
        let name = stage.name;
        let begin = Instant::now();
        println!("=== {name}: started: {}", stage.command);
        let mut outcome = self.execute(stage).unwrap_or_else(|error| {
            let output = format!("error: the stage could not be run: {error}\n");
            Outcome { name, verdict: Verdict::Failed, times: None, output }
        });

        // On a new machine, a Debian package can start its service. That is no fault of a change.
        if name == INSTALL && outcome.verdict == Verdict::LeftProcesses {
            outcome.verdict = Verdict::Passed;
        }

        let has_passed = outcome.verdict.is_success();
        if has_passed
            && self.options.prebuilt.is_none()
            && let Err(error) = self.passed.insert(name)
        {
            outcome.output += &format!("not recorded for --resume: {error}\n");
        }

        let seconds = begin.elapsed().as_secs();
        println!("{}=== {name}: {} in {seconds} s\n", outcome.output, outcome.verdict.text());
        self.add(outcome);
        has_passed
    }

    fn execute(&self, stage: &Stage) -> io::Result<Outcome> {
        let name = stage.name;
        let folder = self.root.join("target/ci");
        fs::create_dir_all(&folder)?;
        // An earlier success must not hide a failure on the same files.
        self.passed.remove(name)?;

        let summary_file = folder.join(format!("{name}.{}.summary", std::process::id()));
        let mut command = supervisor::command(stage, &summary_file);
        self.set_environment(&mut command);

        // The outputs of parallel stages would mix, so each is printed when its stage ends.
        let log = self.options.is_parallel().then(|| folder.join(format!("{name}.log")));
        if let Some(log) = &log {
            let file = File::create(log)?;
            command.stderr(file.try_clone()?).stdout(file);
        }

        let start = self.begin.elapsed();
        let status = command.status()?;
        let elapsed = self.begin.elapsed() - start;

        let output = log.map(fs::read).transpose()?.unwrap_or_default();
        let output = String::from_utf8_lossy(&output).into_owned();
        if !status.success() {
            return Err(io::Error::other(format!("its supervisor ended with {status}\n{output}")));
        }

        let summary = Summary::decode(&fs::read_to_string(&summary_file)?);
        let summary = summary.ok_or(io::ErrorKind::InvalidData)?;
        fs::remove_file(summary_file)?;

        let times = Times { start, elapsed, cpu: summary.cpu_time };
        Ok(Outcome { name, verdict: summary.verdict, times: Some(times), output })
    }

    fn set_environment(&self, command: &mut Command) {
        command.current_dir(self.root);
        command.env("CARGO_TERM_COLOR", "never").env("CARGO_INCREMENTAL", "0");

        // After a build into another folder, the suites would test the old programs in `target`.
        command.env("CARGO_TARGET_DIR", self.root.join("target"));
        if self.options.mode == Mode::Ci {
            command.envs(PROGRAMS.iter().map(|(variable, path)| (variable, self.root.join(path))));
        }
    }

    fn add(&self, outcome: Outcome) {
        self.outcomes.lock().unwrap_or_else(PoisonError::into_inner).push(outcome);
    }

    /// Prints the report. Returns whether all stages passed.
    pub fn report(self) -> bool {
        let outcomes = self.outcomes.into_inner().unwrap_or_else(PoisonError::into_inner);
        report::print(outcomes, self.begin.elapsed())
    }
}
