//! The files and lines that `tidy` checks.

use crate::project::Project;

/// A stale path and a rejected word, which this file must not contain in one piece.
const FAULTY_NOTE: &str = concat!("`docs/none` is for no", "body");

#[test]
fn code_after_a_test_item_is_checked() {
    let project = Project::new();
    let source = "#[cfg(test)]\nmod tests;\nuse std::fs::File;\nuse crate::api;\n";
    project.write("crates/assembly/broker/src/lib.rs", &(source.to_owned() + &"\n".repeat(800)));

    let findings = project.xtask("tidy").output;
    assert!(findings.contains("lib.rs:3: std::fs:: is allowed only"));
    assert!(findings.contains("lib.rs:4: only the router"));
    assert!(findings.contains("lib.rs: 802 lines"));
}

#[test]
fn a_source_archive_is_checked_without_git() {
    let project = Project::new();
    project.write("page.md", FAULTY_NOTE);
    project.write("target/generated.md", FAULTY_NOTE);

    let findings = project.xtask("tidy").output;
    assert_eq!(findings.matches("page.md:1").count(), 2);
    assert!(!findings.contains("generated.md"));
}

#[test]
fn an_untracked_note_is_not_checked() {
    let project = Project::new();
    // A machine without git has no untracked files.
    if !project.shell("command -v git").has_passed {
        return;
    }
    project.write("page.md", FAULTY_NOTE);
    project.write("note.md", FAULTY_NOTE);
    project.shell("git init --quiet && git add page.md");

    let findings = project.xtask("tidy").output;
    assert_eq!(findings.matches("page.md:1").count(), 2);
    assert!(!findings.contains("note.md"));
}
