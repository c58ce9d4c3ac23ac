//! Checkers of leaders, problems, groups, the schema registry and tables: pure models of what clients may observe.
//!
//! **Invariants**
//! - A checker reports only what no correct cluster can do. A coordinator or a leader that is cut
//!   off still responds from its old state, so each check names its proof that a response was not
//!   such a one.
//! - Times are milliseconds of the simulation. Events of one millisecond have no order.
//!
//! The checkers need no simulated environment, so that `cargo test` runs their tests.

pub mod commits;
pub mod epochs;
pub mod exclusions;
pub mod honesty;
pub mod leaders;
pub mod ownership;
pub mod queue;
pub mod schemas;
pub mod tables;

/// Result of a check. The error describes the violation.
pub type Checked = Result<(), String>;

/// Asserts that a check has failed with this text in its message.
#[cfg(test)]
#[track_caller]
fn assert_violation<T: std::fmt::Debug>(result: Result<T, String>, text: &str) {
    let message = result.unwrap_err();
    assert!(message.contains(text), "{message}");
}
