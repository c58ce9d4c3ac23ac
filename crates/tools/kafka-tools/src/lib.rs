//! Kafka's command-line tools, for scripts and health checks that were written for its images. A link with the name of a
//! tool, with or without `.sh`, makes the program that tool.
//!
//! **Invariants**
//! - Results and exit codes are those of Kafka's tools; `tests/packages/image` compares them. Errors have our texts.
//! - A flag has its effect, or causes a warning if it could change the result. One that is not covered fails, and the error names our own command.
//!
//! **Not here:** the requests (`admin`, `client`), and the properties of clients (`cli`).

mod acls;
mod arguments;
mod cluster;
mod configs;
mod connection;
mod consumer;
mod groups;
mod output;
mod producer;
mod properties;
mod readiness;
mod subscription;
mod time;
mod topics;

use std::process::ExitCode;

use chronik_cli::{Exit, Failure};
use clap::{Parser, error::ErrorKind};

use crate::output::note;

type Result<T = (), E = Failure> = std::result::Result<T, E>;

/// Runs the tool whose name this program has; `None` for another name.
#[must_use]
pub fn run_if_named() -> Option<ExitCode> {
    let words = chronik_env::arguments();
    let file = words.first()?.rsplit('/').next()?;

    let is_done = match file.trim_end_matches(".sh") {
        "kafka-topics" => run(words, "topic", topics::run),
        "kafka-configs" => run(configs::expand_entities(words), "config", configs::run),
        "kafka-acls" => run(words, "acl", acls::run),
        "kafka-consumer-groups" => run(words, "group", groups::run),
        "kafka-console-producer" => run(words, "produce", producer::run),
        "kafka-console-consumer" => run(words, "consume", consumer::run),
        "kafka-broker-api-versions" => run(words, "cluster versions", cluster::api_versions),
        "kafka-cluster" => run(words, "cluster", cluster::run),
        "cub" | "ub" => run(words, "cluster health", readiness::run),
        _ => return None,
    };
    Some(if is_done { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Returns whether the tool has succeeded. `own` is the command of `chronik` for the same tasks.
fn run<A: Parser>(words: Vec<String>, own: &str, tool: impl AsyncFnOnce(A) -> Result) -> bool {
    chronik_cli::end_on_signals();
    let error = match arguments::parse(words) {
        Ok(args) => return chronik_cli::run_async(tool(args)) == Exit::Done,
        Err(error) => error,
    };

    let _ = error.print();
    if matches!(error.kind(), ErrorKind::DisplayHelp | ErrorKind::DisplayVersion) {
        return true;
    }

    if let Some(remedy) = arguments::remedy(&error) {
        note(remedy);
    }
    note(&format!("This is Chronik Stream. For other tasks, see `chronik {own} --help`."));
    false
}
