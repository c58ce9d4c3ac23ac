//! The option `--resume`.

use crate::project::Project;

#[test]
fn a_stage_is_skipped_only_for_the_same_content_and_mode() {
    let project = Project::new();
    project.write("note", "first");
    project.xtask("ci groups");

    project.write("note", "first");
    project.write("target/ignored", "");
    let resumed = project.xtask("ci --resume groups");
    assert!(resumed.has_passed && resumed.started().is_empty());
    assert_eq!(project.xtask("soak --resume groups").started(), ["release", "groups"]);

    project.write("note", "other");
    assert_eq!(project.xtask("ci --resume groups").started(), ["build", "groups"]);
}

#[test]
fn an_undone_edit_during_the_build_prevents_the_record() {
    let project = Project::new();
    project.write("note", "first");
    project.script("bin/cargo", "printf other >note; printf first >note");

    assert!(project.xtask("ci groups").has_passed);
    assert_eq!(project.xtask("ci --resume groups").started(), ["build", "groups"]);
}

#[test]
fn a_failure_replaces_an_earlier_success() {
    let project = Project::new();
    project.script("tests/groups/run", "mkdir target/once");

    assert!(project.xtask("ci groups").has_passed);
    assert!(!project.xtask("ci groups").has_passed);
    assert_eq!(project.xtask("ci --resume build groups").started(), ["build", "groups"]);
}

#[test]
fn a_run_without_a_build_is_not_recorded() {
    let project = Project::new();
    assert!(project.xtask("ci --no-build groups").has_passed);
    assert_eq!(project.xtask("ci --resume groups").started(), ["build", "groups"]);
}
