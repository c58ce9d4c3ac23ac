//! The program `chronik`: start and stop of a node, HTTP listeners, journal and quorum commands.
//!
//! ```text
//!  command line ─► configuration ─► sockets bound ─► node started ─► ready line ─► serving
//!                       │ 3              │ 1             │ 1                       │  │
//!                       ▼                ▼               ▼           first signal ◄┘  └► storage
//!                    exit codes, see [`Exit`]          drained, stopped: 0              failed: 4
//! ```
//!
//! **Invariants**
//! - Standard output contains the result of a command; for `start`, exactly one line when clients can
//!   connect. Everything else is written to standard error.
//! - Sockets are bound before the storage is opened, so that a port conflict is detected before recovery.
//! - After a failed sync or a failed assertion, the process exits immediately.
//!
//! **Not here:** the command line and the commands for a cluster (`cli`), the parts of a node (`broker`), the
//! configuration keys (`config`).

#![cfg_attr(not(feature = "cli"), allow(dead_code, reason = "only the commands use some parts"))]

mod access;
mod cgroup;
#[cfg(feature = "cli")]
mod config_command;
#[cfg(feature = "cli")]
mod connect;
#[cfg_attr(not(feature = "console"), path = "no_console.rs")]
mod console;
#[cfg(feature = "cli")]
mod healthcheck;
mod http;
mod iceberg;
#[cfg(feature = "cli")]
mod journal_command;
mod listener;
mod logging;
mod login;
mod machine;
mod net_metrics;
#[cfg(feature = "cli")]
mod node_client;
mod options;
#[cfg(feature = "cli")]
mod panics;
#[cfg(feature = "cli")]
mod permissions;
#[cfg(feature = "cli")]
mod private_files;
mod process_metrics;
#[cfg(feature = "cli")]
mod proxy;
#[cfg(feature = "cli")]
mod quorum_command;
mod quorum_discovery;
mod readiness;
mod registry;
mod running;
#[cfg(feature = "cli")]
mod setup;
#[cfg(feature = "cli")]
mod start;
#[cfg(feature = "cli")]
mod zookeeper;

#[cfg(feature = "cli")]
pub use chronik_cli::Exit;
pub use listener::HttpListenerError;
pub use logging::LogLevel;
pub use running::{Running, StartError};

/// Runs the command line of this process.
#[cfg(feature = "cli")]
pub fn main() -> std::process::ExitCode {
    use chronik_cli::{Cli, Command};

    if let Some(exit) = console::run_filter_process().or_else(chronik_kafka_tools::run_if_named) {
        return exit;
    }
    let (global, command) = Cli::from_process();
    if !matches!(command, Command::Start(_) | Command::Dev(_)) {
        chronik_cli::end_on_signals();
    }
    let exit = match &command {
        Command::Start(node) => {
            panics::abort_on_panic();
            start::run(node)
        }
        Command::Journal(command) => journal_command::run(command),
        Command::Quorum(command) => quorum_command::run(command, &global),
        Command::Config(args) => match args.local_node() {
            Some(node) => config_command::run(node, &global),
            None => chronik_cli::run(&global, &command),
        },
        Command::Healthcheck => chronik_cli::run_async(healthcheck::run()),
        Command::Console(args) => chronik_cli::run_async(console::run(&global, args)),
        _ => chronik_cli::run(&global, &command),
    };
    (exit as u8).into()
}
