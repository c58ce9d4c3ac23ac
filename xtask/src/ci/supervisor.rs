//! Stage supervisor: a process that runs one command, measures it, and ends what it leaves behind.
//!
//! The supervisor adopts the orphans of its command. So it finds the processes of this stage and no
//! others, also those with a session of their own or a cleared environment.

use std::collections::BTreeSet;
use std::os::unix::process::{CommandExt, parent_id};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use std::{fs, io, thread};

use super::processes::{self, Reaped, Signal};
use super::report::Verdict;
use super::stage::Stage;

/// The time for processes that are already exiting when their stage ends.
const GRACE: Duration = Duration::from_secs(10);
/// A process that waits for a frozen filesystem survives SIGKILL.
const KILL_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The result of a stage, which the supervisor passes to the runner in a file.
pub struct Summary {
    pub verdict: Verdict,
    pub cpu_time: Duration,
}

impl Summary {
    fn encode(&self) -> String {
        format!("{} {}", self.cpu_time.as_millis(), self.verdict.text())
    }

    pub fn decode(text: &str) -> Option<Self> {
        let (millis, verdict) = text.split_once(' ')?;
        let known = [Verdict::Passed, Verdict::Failed, Verdict::TimedOut, Verdict::LeftProcesses];
        Some(Self {
            verdict: known.into_iter().find(|known| known.text() == verdict)?,
            cpu_time: Duration::from_millis(millis.parse().ok()?),
        })
    }
}

/// The command that starts the supervisor of `stage`.
pub fn command(stage: &Stage, summary_file: &Path) -> Command {
    // A build can replace the file of this program during the run.
    let mut command = Command::new("/proc/self/exe");
    command.arg0("xtask").arg("supervise").arg(std::process::id().to_string());
    command.arg(summary_file).arg(stage.limit.as_secs().to_string()).args(stage.command_line());

    // The supervisor must survive Ctrl-C to end its stage. It inherits the standard input, which is
    // the lock of `.ci/run`, so the next run waits for that.
    command.process_group(0);
    command
}

/// The internal command `xtask supervise`.
pub fn supervise(arguments: &[String]) -> io::Result<()> {
    let [runner, summary_file, limit, command @ ..] = arguments else {
        return Err(io::Error::other("usage: supervise PARENT SUMMARY_FILE SECONDS COMMAND..."));
    };
    let runner = runner.parse().map_err(io::Error::other)?;
    let limit = Duration::from_secs(limit.parse().map_err(io::Error::other)?);

    processes::adopt_orphans()?;
    let mut verdict = run(command, limit, runner)?;

    if !await_no_children(GRACE) {
        for process in kill_descendants()? {
            eprintln!("error: killed a process that the stage left behind: {process}");
        }
        if verdict == Verdict::Passed {
            verdict = Verdict::LeftProcesses;
        }
    }

    let cpu_time = processes::cpu_time_of_children();
    let cpu_time = cpu_time.ok_or_else(|| io::Error::other("/proc/self/stat cannot be read"))?;
    fs::write(summary_file, Summary { verdict, cpu_time }.encode())
}

/// Runs the command until it ends, its time is over, or the process `runner` ends.
fn run(words: &[String], limit: Duration, runner: u32) -> io::Result<Verdict> {
    // `timeout` creates a process group, and passes signals on to it. SIGTERM comes first, because
    // suites then stop their servers.
    let mut command = Command::new("setpriv");
    command.args(["--pdeathsig", "TERM", "timeout", "--kill-after", "60"]);
    command.arg(limit.as_secs().to_string()).args(words).stdin(Stdio::null());

    let begin = Instant::now();
    let leader = command.spawn()?.id().cast_signed();
    let mut is_interrupted = false;
    let has_succeeded = loop {
        match processes::reap() {
            Reaped::Child { pid, has_succeeded } if pid == leader => break has_succeeded,
            Reaped::Child { .. } => {}
            Reaped::AllRunning => thread::sleep(POLL_INTERVAL),
            Reaped::NoChildren => return Err(io::Error::other("the exit status is lost")),
        }
        if !is_interrupted && parent_id() != runner {
            is_interrupted = true;
            processes::send(Signal::Terminate, leader);
        }
    };

    Ok(match has_succeeded {
        true => Verdict::Passed,
        false if begin.elapsed() < limit => Verdict::Failed,
        false => Verdict::TimedOut,
    })
}

/// Returns whether all children have ended in time.
fn await_no_children(timeout: Duration) -> bool {
    let begin = Instant::now();
    loop {
        match processes::reap() {
            Reaped::NoChildren => return true,
            Reaped::Child { .. } => {}
            Reaped::AllRunning if begin.elapsed() >= timeout => return false,
            Reaped::AllRunning => thread::sleep(POLL_INTERVAL),
        }
    }
}

/// Returns the ID and the command line of each killed process.
fn kill_descendants() -> io::Result<Vec<String>> {
    let begin = Instant::now();
    let mut killed = BTreeSet::new();
    let mut descriptions = Vec::new();

    // The children of a killed process become children of this one, for the next round.
    loop {
        for child in processes::children()? {
            if killed.insert(child) {
                descriptions.push(format!("{child} {}", processes::command_line(child)));
            }
            processes::send(Signal::Kill, child);
        }
        if await_no_children(POLL_INTERVAL) || begin.elapsed() >= KILL_TIMEOUT {
            return Ok(descriptions);
        }
    }
}
