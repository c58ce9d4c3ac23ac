//! Report at the end of a run: the table of times, the failures, and `N passed, N failed`.

use std::time::Duration;

/// The way in which a stage ended.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    Passed,
    PassedEarlier,
    Failed,
    TimedOut,
    LeftProcesses,
    NeedsRoot,
}

impl Verdict {
    pub fn text(self) -> &'static str {
        match self {
            Self::Passed => "passed",
            Self::PassedEarlier => "passed earlier",
            Self::Failed => "FAILED",
            Self::TimedOut => "FAILED at its time limit",
            Self::LeftProcesses => "FAILED by leaving processes behind",
            Self::NeedsRoot => "FAILED: needs root",
        }
    }

    pub fn is_success(self) -> bool {
        matches!(self, Self::Passed | Self::PassedEarlier)
    }
}

pub struct Outcome {
    pub name: &'static str,
    pub verdict: Verdict,
    /// Absent for a stage that did not run.
    pub times: Option<Times>,
    /// Empty if the stage wrote directly to the output of the run.
    pub output: String,
}

#[derive(Clone, Copy)]
pub struct Times {
    /// Time since the start of the run.
    pub start: Duration,
    pub elapsed: Duration,
    pub cpu: Duration,
}

/// Returns whether all stages passed.
pub fn print(mut outcomes: Vec<Outcome>, elapsed: Duration) -> bool {
    outcomes.sort_by_key(|outcome| outcome.times.map(|times| times.start));
    let failed: Vec<_> = outcomes.iter().filter(|outcome| !outcome.verdict.is_success()).collect();

    println!("{:<24}{:>8}{:>8}{:>8}  result", "stage", "start", "time", "CPU");
    for Outcome { name, verdict, times, .. } in &outcomes {
        let columns = times.map(|times| [times.start, times.elapsed, times.cpu].map(clock));
        let [start, time, cpu] = columns.unwrap_or_default();
        println!("{name:<24}{start:>8}{time:>8}{cpu:>8}  {}", verdict.text());
    }
    let cpu = outcomes.iter().filter_map(|outcome| outcome.times).map(|times| times.cpu).sum();
    println!("{:<32}{:>8}{:>8}\n", "total", clock(elapsed), clock(cpu));

    // A viewer that shows only the end of the output must still show the cause.
    failed.iter().copied().filter(|outcome| !outcome.output.is_empty()).for_each(print_failures);
    println!("{} passed, {} failed", outcomes.len() - failed.len(), failed.len());
    failed.is_empty()
}

/// Minutes and seconds.
fn clock(duration: Duration) -> String {
    format!("{}:{:02}", duration.as_secs() / 60, duration.as_secs() % 60)
}

fn print_failures(outcome: &Outcome) {
    const MARKS: [&str; 6] = ["FAIL", "TIMEOUT [", "panicked at", "error:", "error[", "✖"];
    /// These lines only name a failure, and the lines behind them belong to other tests.
    const SUMMARIES: [&str; 3] = ["... FAILED", "test result: FAILED", "error: test failed"];
    const LINES_PER_FAILURE: usize = 25;
    const LINES_MAX: usize = 100;
    /// A log line begins with its time, in faint text.
    const LOG_LINE: &str = "\x1b[2m";
    let mut left = 0;
    // Tests that passed, the logs of their nodes and the frames of a backtrace would use up the lines before the
    // next failure.
    let is_noise = |line: &str| {
        let frame = line.trim_start().split_once(": ").map(|(number, _)| number.parse::<u8>());
        line.ends_with(" ... ok")
            || line.starts_with(LOG_LINE)
            || line.starts_with("             at ")
            || matches!(frame, Some(Ok(_)))
    };
    let failures = outcome.output.lines().filter(|line| !is_noise(line)).filter(|line| {
        let is_failure = MARKS.iter().any(|mark| line.contains(mark));
        let is_summary = SUMMARIES.iter().any(|mark| line.contains(mark));
        left = match (is_failure, is_summary) {
            (true, true) => 1,
            (true, false) => LINES_PER_FAILURE,
            (false, _) => left.saturating_sub(1),
        };
        left > 0
    });
    println!("=== failures of {}", outcome.name);
    failures.take(LINES_MAX).for_each(|line| println!("{line}"));
}
