//! Kafka's command-line tools, for scripts and health checks that were written for its images. A link with the name of a
//! tool, with or without `.sh`, makes the program that tool.
//!
//! **Invariants**
//! - Results and exit codes are those of Kafka's tools; `tests/packages/image` compares them. Errors have our texts.
//! - A flag that is not covered fails, and the error names our own command.
//!
//! **Not here:** the requests (`admin`, `client`), and the properties of clients (`cli`).

mod acls;
mod cluster;
mod configs;
mod connection;
mod consumer;
mod group_offsets;
mod groups;
mod producer;
mod properties;
mod topics;

use std::{
    io::{self, Write},
    process::ExitCode,
};

use chronik_cli::{Exit, Failure};
use clap::{Arg, ArgAction, Command, Parser, error::ErrorKind};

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
        "kafka-cluster" => run(words, "cluster", cluster::cluster_id),
        "cub" | "ub" => run(words, "cluster health", cluster::await_brokers),
        _ => return None,
    };
    Some(if is_done { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Returns whether the tool has succeeded. `own` is the command of `chronik` for the same tasks.
fn run<A: Parser>(words: Vec<String>, own: &str, tool: impl AsyncFnOnce(A) -> Result) -> bool {
    chronik_cli::end_on_signals();
    // Kafka's parser also accepts the start of a name.
    let command = A::command().version(env!("CARGO_PKG_VERSION")).infer_long_args(true);
    match parse(command, words) {
        Ok(args) => chronik_cli::run_async(tool(args)) == Exit::Done,
        Err(error) => {
            let _ = error.print();
            let is_request =
                matches!(error.kind(), ErrorKind::DisplayHelp | ErrorKind::DisplayVersion);
            if !is_request {
                note(&format!(
                    "This is Chronik Stream, which has the common flags of Kafka's tools. For other tasks, see `chronik {own} --help`."
                ));
            }
            is_request
        }
    }
}

/// Like Kafka's parser, accepts names with one dash and ignores words without a flag.
fn parse<A: Parser>(mut command: Command, mut words: Vec<String>) -> Result<A, clap::Error> {
    const STRAY: &str = "stray";
    for word in &mut words {
        let name = word.strip_prefix('-').and_then(|rest| rest.split('=').next());
        if name.is_some() && command.get_arguments().any(|flag| flag.get_long() == name) {
            word.insert(0, '-');
        }
    }
    if !command.has_subcommands() && command.get_positionals().next().is_none() {
        command = command.arg(Arg::new(STRAY).action(ArgAction::Append).hide(true));
    }
    let found = command.try_get_matches_from(words)?;
    if let Ok(Some(stray)) = found.try_get_many::<String>(STRAY) {
        note(&format!("These words belong to no flag, and have no effect: {}", join(stray, " ")));
    }
    A::from_arg_matches(&found)
}

/// Prints a line of the result.
fn print(line: &str) -> Result {
    Ok(writeln!(io::stdout(), "{line}")?)
}

/// Prints a line to standard error, which can be closed.
fn note(line: &str) {
    let _ = writeln!(io::stderr(), "{line}");
}

/// Prints an error that scripts search in the standard output of Kafka's tools, and fails.
fn fail<T>(line: &str) -> Result<T> {
    print(line)?;
    Err(Failure::other(""))
}

fn join(items: impl IntoIterator<Item = impl ToString>, separator: &str) -> String {
    items.into_iter().map(|item| item.to_string()).collect::<Vec<_>>().join(separator)
}
