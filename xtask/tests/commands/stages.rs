//! Selection, requirements and order of the stages.

use crate::project::Project;

#[test]
fn a_suite_follows_one_successful_build() {
    let project = Project::new();
    for arguments in ["ci groups", "ci build groups", "ci groups build"] {
        assert_eq!(project.xtask(arguments).started(), ["build", "groups"]);
    }
    assert_eq!(project.xtask("ci checks").started(), ["checks"]);

    project.script("bin/cargo", "false");
    assert_eq!(project.xtask("soak groups").started(), ["release"]);
}

#[test]
fn no_setting_of_cargo_moves_the_programs_away_from_the_suites() {
    let project = Project::new();
    // This variable has precedence over all other settings of the folder.
    project.script("bin/cargo", "[ \"$CARGO_TARGET_DIR\" -ef target ]");
    assert!(project.shell("CARGO_BUILD_TARGET_DIR=other \"$XTASK\" ci groups").has_passed);
}

#[test]
fn given_programs_are_not_built() {
    let project = Project::new();
    let by_option = project.xtask("ci --no-build groups");
    let by_variable = project.shell("CHRONIK_BIN=other \"$XTASK\" soak groups");

    for run in [by_option, by_variable] {
        assert_eq!(run.started(), ["groups"]);
        assert!(run.output.contains("without a build"));
    }
}

#[test]
fn wrong_arguments_are_named() {
    let project = Project::new();
    for (arguments, error) in [
        ("ci --resum", "there is no option --resum"),
        ("ci group", "there is no stage \"group\""),
        ("ci --jobs 0", "--jobs needs a number"),
        ("soak --jobs 2", "--jobs applies only"),
        ("ci --resume --no-build", "--resume needs a build"),
    ] {
        let run = project.xtask(arguments);
        assert!(!run.has_passed && run.output.starts_with(error));
    }
}

#[test]
fn all_missing_programs_are_named_before_the_first_stage() {
    let project = Project::new();
    project.shell("cp \"$REPOSITORY/tests/install\" tests");
    project.shell("for name in bash dirname sort tr; do ln -s $(command -v $name) bin; done");

    let run = project.shell("PATH=$PWD/bin \"$XTASK\" ci groups");
    assert!(!run.has_passed && !run.output.contains("==="));
    for text in ["mvn: apt-get install maven", "go: install Go", "python3: ", "kcat: "] {
        assert!(run.output.contains(text), "{text}");
    }
    assert!(!run.output.contains("micromamba"));

    project.script("bin/apt-get", "");
    let is_root = project.shell("[ $(id -u) = 0 ]").has_passed;
    let run = project.shell("PATH=$PWD/bin \"$XTASK\" ci groups");
    assert_eq!(run.output.contains("kcat: "), !is_root);
}

#[test]
fn the_queue_continues_beside_a_long_suite() {
    let project = Project::new();
    project.script("tests/console/run", "await target/chaos");
    project.script("tests/chaos/run", "touch target/chaos");
    let suites = project.xtask("stages suites").output;

    let run = project.xtask("ci");
    assert!(run.output.contains("=== console: passed"));
    assert_eq!(run.most_parallel(|name| suites.contains(name)), 2);
}

#[test]
fn without_namespaces_the_permitted_suites_run_one_at_a_time() {
    let project = Project::new();
    project.script("bin/unshare", "false");
    let suites = project.xtask("stages suites").output;

    let run = project.xtask("ci");
    assert_eq!(run.most_parallel(|name| suites.contains(name)), 1);

    let run = project.xtask("ci chaos groups");
    assert!(run.output.starts_with("These stages need root and count as failed: chaos\n"));
    assert_eq!(run.started(), ["build", "groups"]);
    assert!(!run.has_passed);
}
