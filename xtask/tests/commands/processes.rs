//! Processes of a stage: their CPU time and their end.

use crate::project::Project;

const START_DAEMON: &str = "env -i setsid sleep 99 >/dev/null 2>&1 & echo $! >target/pid";

#[test]
fn the_cpu_time_includes_orphans() {
    let project = Project::new();
    project.script("bin/spin", "ulimit -t 2; while :; do :; done");
    project.script("tests/groups/run", "setsid --fork spin | cat");

    let run = project.xtask("ci groups");
    let row = run.output.lines().find(|line| line.starts_with("groups ")).unwrap();
    assert!(matches!(row.split_whitespace().nth(3), Some("0:01" | "0:02")));
}

#[test]
fn a_daemon_fails_only_its_own_stage_and_is_killed() {
    let project = Project::new();
    project.script("tests/console/run", START_DAEMON);
    project.script("tests/groups/run", "await target/pid; sleep 0.3 &");

    let run = project.xtask("ci");
    assert!(run.output.contains(" sleep 99\n=== console: FAILED by leaving processes behind"));
    assert!(run.output.contains("=== groups: passed"));
    assert!(!project.is_process_running());
}

#[test]
fn the_time_limit_ends_a_child_process_that_ignores_sigterm() {
    let project = Project::new();
    project.script("bin/hang", "(trap '' TERM; sleep 99; echo survived) & wait");

    let run = project.xtask("supervise $$ target/summary 2 hang; cat target/summary");
    assert!(run.output.ends_with("FAILED at its time limit"));
    assert!(!run.output.contains("survived"));
}

#[test]
fn a_killed_run_ends_its_stage_and_can_be_resumed() {
    let project = Project::new();
    let hang_once = format!("[ ! -e target/pid ] || exit 0; {START_DAEMON}; wait; echo survived");
    project.script("tests/groups/run", &hang_once);

    let run = project.xtask("ci checks groups & await target/pid; kill -9 $!");
    assert!(!run.output.contains("survived"));
    assert!(!project.is_process_running());
    assert_eq!(project.xtask("ci --resume checks groups").started(), ["build", "groups"]);
}
