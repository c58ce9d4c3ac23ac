//! `cargo xtask ci` and `cargo xtask soak`: the order in which their stages run.

mod options;
mod passed;
mod plan;
mod processes;
mod report;
mod runner;
mod stage;
mod stages;
mod supervisor;

use std::path::Path;

pub use options::Mode;
use options::Options;
use passed::PassedStages;
use plan::Plan;
use report::Verdict;
use runner::Runner;
pub use stages::print_names;
use stages::{BACKGROUND, BUILD, CHECKS, SUITES, TESTS};
pub use supervisor::supervise;

/// Runs all stages of the mode, or the named stages. Returns whether they passed.
pub fn run(root: &Path, mode: Mode, arguments: &[String]) -> Result<bool, String> {
    if arguments.iter().any(|argument| argument == "--help") {
        println!("{}", options::USAGE);
        return Ok(true);
    }

    let options = Options::parse(mode, arguments)?;
    let passed = PassedStages::new(root, mode);
    let plan = Plan::new(&options, |stage| passed.contains(stage));
    announce(&plan, &options);
    plan.check_base_tools(root)?;

    let runner = Runner::new(root, &options, passed);
    runner.skip(&plan.passed_earlier, Verdict::PassedEarlier);
    runner.skip(&plan.not_permitted, Verdict::NeedsRoot);
    if options.is_parallel() {
        run_in_parallel(&runner, &plan, options.jobs());
    } else {
        run_in_sequence(&runner, &plan);
    }
    Ok(runner.report())
}

fn announce(plan: &Plan, options: &Options) {
    if let Some(programs) = &options.prebuilt {
        println!("Testing {programs} without a build.");
    }
    if !plan.passed_earlier.is_empty() {
        println!("These stages have passed on the same files: {}", plan.passed_earlier.join(" "));
    } else if options.resumes {
        println!("No stage can be skipped for these files.");
    }
    if !plan.not_permitted.is_empty() {
        println!("These stages need root and count as failed: {}", plan.not_permitted.join(" "));
        println!("Run them as root. A container also needs --privileged.");
    }
}

fn run_in_parallel(runner: &Runner, plan: &Plan, mut jobs: usize) {
    let is_ready = std::thread::scope(|scope| {
        let installed = scope.spawn(|| runner.install(&plan.tools()));
        let is_built = plan.among(&[CHECKS, BUILD]).iter().all(|stage| runner.run(stage));
        is_built && installed.join().unwrap_or(false)
    });
    if !is_ready {
        return;
    }

    if !stage::can_isolate() {
        println!("Without network namespaces, the suites share ports and run one at a time.");
        jobs = 1;
    }
    std::thread::scope(|scope| {
        scope.spawn(|| runner.run_queue(&plan.among(BACKGROUND), 1));
        // No suite runs beside the tests, because they use all cores and have short deadlines.
        runner.run_queue(&plan.among(&[TESTS]), 1);
        runner.run_queue(&plan.among(SUITES), jobs);
    });
}

fn run_in_sequence(runner: &Runner, plan: &Plan) {
    if !runner.install(&plan.tools()) {
        return;
    }
    for stage in &plan.stages {
        if !runner.run(stage) && stages::is_build(stage) {
            return;
        }
    }
}
