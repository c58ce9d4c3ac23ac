//! Entry point of one simulation run: setup, time limit, report.

mod args;
mod chance;
mod checks;
mod client;
mod cluster;
mod damage;
mod faults;
mod firewall;
mod history;
mod mutations;
mod node;
mod plan;
mod replicas;
mod samples;
mod trace;
mod workload;
mod world;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::ExitCode;
use std::time::Duration;

use self::args::{Args, Command};
use self::world::Verdict;

/// Exit code of a run that found a violation.
const FOUND: u8 = 10;
/// Exit code of a run in which too little happened to be meaningful.
const TOO_LITTLE: u8 = 11;
/// Limit in real time, also for a busy machine; a longer run hangs.
const REAL_TIME_MAX: Duration = Duration::from_secs(900);

pub fn main() -> ExitCode {
    let args = match args::parse(std::env::args().skip(1)) {
        Ok(Command::Run(args)) => args,
        Ok(Command::ListMutations) => {
            mutations::TABLE
                .iter()
                .for_each(|mutation| println!("{}\t{}", mutation.name, mutation.what));
            return ExitCode::SUCCESS;
        }
        Err(usage) => {
            eprintln!("{usage}");
            return ExitCode::FAILURE;
        }
    };
    // Before any code that uses random numbers of the system.
    chance::seed(args.seed);
    trace::install(&args);
    chronik_types::mutations::enable(args.mutation);
    limit_real_time(args.seed);
    std::panic::set_hook(Box::new(|panic| trace::violation(format_args!("panic: {panic}"))));
    let run = catch_unwind(AssertUnwindSafe(|| world::run(&args)));
    // A panic in a task causes a second panic in its runtime. The first one is the relevant one.
    let panicked = || trace::violated().unwrap_or_else(|| "panic".to_owned());
    let verdict = run.unwrap_or_else(|_| Verdict::Found(panicked()));
    report(&args, &verdict)
}

/// Exits the process if the run hangs within one simulation step.
fn limit_real_time(seed: u64) {
    std::thread::spawn(move || {
        #[expect(clippy::disallowed_methods, reason = "the limit is in real time")]
        std::thread::sleep(REAL_TIME_MAX);
        println!("SEED={seed} FAILED: hangs");
        std::process::exit(i32::from(FOUND));
    });
}

fn report(args: &Args, verdict: &Verdict) -> ExitCode {
    let (lines, hash) = trace::digest();
    let counts = trace::counts();
    match verdict {
        Verdict::Passed => {
            println!("SEED={} passed trace={hash:016x} lines={lines} {counts}", args.seed);
            ExitCode::SUCCESS
        }
        Verdict::TooLittle(what) => {
            println!(
                "SEED={} too few events: {what} trace={hash:016x} lines={lines} {counts}",
                args.seed
            );
            ExitCode::from(TOO_LITTLE)
        }
        Verdict::Found(what) => {
            if !args.quiet {
                trace::print_tail();
            }
            println!("SEED={} FAILED: {what} trace={hash:016x} lines={lines} {counts}", args.seed);
            ExitCode::from(FOUND)
        }
    }
}
