//! Command line: the definition of all commands, and those that work with any Kafka cluster.
//!
//! ```text
//!  args ─► Context (profile, cluster, output) ─► one module for each command ─► rows ─► table, JSON, YAML …
//!                                                        │
//!                                                  chronik-client
//! ```
//!
//! **Invariants**
//! - Standard output contains only results. Everything else is written to standard error.
//! - An unknown value is `-` in tables and `null` in JSON, never 0.
//! - Fields of the JSON output are renamed or removed only with a step in the changelog.
//! - A closed pipe ends a stream of records successfully. It neither interrupts a change nor hides a failure.
//! - An option has its effect, or is rejected.
//!
//! **Not here:** starting nodes and reading their journal (`chronik-server`).

mod acl;
mod apply;
mod args;
mod bench;
mod browser;
mod cluster;
mod columns;
mod completion;
mod config;
mod connect;
mod connector;
mod console_api;
mod consume;
mod context;
mod dev;
mod doctor;
mod entries;
mod events;
mod exit;
mod failure;
mod format;
mod group;
mod habits;
mod import;
mod login;
mod manual;
mod mirror;
mod observer;
mod options;
mod output;
mod partition;
mod position;
mod problems;
mod produce;
mod profile;
mod profile_command;
mod progress;
mod properties;
mod quota;
mod reassignment;
mod records;
mod registry;
mod role;
mod schema;
mod security;
mod settings;
mod signals;
mod similarity;
mod style;
mod table;
mod template;
mod tier;
mod top;
mod topic;
mod transaction;
mod user;
mod watch;
mod why;

use chronik_admin::{extent, files, lag, sizes, sum, units};
use clap::{CommandFactory, FromArgMatches, error::ErrorKind, parser::ValueSource};

pub use args::{Cli, Command, ConsoleArgs, JournalCommand, QuorumCommand};
pub use bench::UNOPTIMIZED_NOTICE;
pub use browser::open_browser;
pub use columns::{Align, Cell, Column};
pub use context::Cluster;
pub use dev::DevNode;
pub use dev::initial_topics::initial_dev_topics;
pub use entries::lines;
pub use exit::Exit;
pub use failure::Failure;
pub use format::Format;
pub use import::client_options;
pub use options::{Global, NodeArgs};
pub use output::Output;
pub use records::write::producer;
pub use signals::{end_on_signals, interrupted};

use self::{context::Context, options::Color};

/// Threads that decode records while the main thread prints them.
const WORKER_THREADS: usize = 2;

impl Cli {
    /// Parses the command line of this process. Exits with an explanation if it is invalid.
    #[must_use]
    pub fn from_process() -> (Global, Command) {
        completion::respond(Self::command);
        let words = chronik_env::arguments();
        let matches = Self::of_program().try_get_matches();
        let matches = matches.unwrap_or_else(|error| habits::add_pointer(error, &words).exit());
        let (global, command) =
            Self::from_matches(&matches, &words).unwrap_or_else(|error| error.exit());

        let choice = match global.color {
            Color::Auto => anstream::ColorChoice::Auto,
            Color::Always => anstream::ColorChoice::Always,
            Color::Never => anstream::ColorChoice::Never,
        };
        choice.write_global();
        (global, command)
    }

    /// The command that the parser has found in `words`.
    ///
    /// # Errors
    /// Options contradict each other or the command.
    pub fn from_matches(
        matches: &clap::ArgMatches,
        words: &[String],
    ) -> Result<(Global, Command), clap::Error> {
        let mut cli = Self::from_arg_matches(matches)?;
        let is_typed = |id: &str| matches.value_source(id) == Some(ValueSource::CommandLine);
        if let Err(reason) = cli.settle_options(is_typed, words) {
            return Err(Self::command().error(ErrorKind::ArgumentConflict, reason));
        }
        cli.into_command()
    }

    /// Gives typed options precedence over variables, and rejects those that would be ignored.
    fn settle_options(
        &mut self,
        is_typed: impl Fn(&str) -> bool,
        words: &[String],
    ) -> Result<(), &'static str> {
        // The parser keeps only the values of one command level.
        let options = words.iter().take_while(|word| *word != "--");
        let is_property = |word: &&String| word.starts_with("-X") || word.starts_with("--property");
        if options.filter(is_property).count() > self.global.properties.len() {
            return Err("all -X must be on the same side of the command");
        }
        let is_local = match &self.command {
            None
            | Some(
                Command::Start(_) | Command::Journal(_) | Command::Quorum(_) | Command::Healthcheck,
            ) => true,
            Some(Command::Config(args)) => args.local_node().is_some(),
            Some(_) => false,
        };
        let is_json = match &self.command {
            Some(Command::Consume(args)) => args.json,
            Some(Command::Schema(args)) => args.json,
            _ => false,
        };
        if is_json {
            if is_typed("format") && self.global.format != Format::Json {
                return Err("--json and --format select different formats");
            }
            self.global.format = Format::Json;
        }
        if is_local && ["bootstrap", "profile", "properties"].into_iter().any(&is_typed) {
            return Err(
                "-b, -P and -X select a cluster, but this command is for a node on this machine; use --override \
                 KEY=VALUE, or a command such as `cluster status` or `config show broker/ID`",
            );
        }
        if is_local && is_typed("registry") {
            return Err(
                "--registry selects the registry of a command; a node serves one at schema.registry.listener",
            );
        }
        if is_local && is_typed("connect") {
            return Err(
                "--connect selects the Connect cluster of a command; a node has the keys connect.cluster.NAME.urls",
            );
        }
        let is_profile_command = matches!(self.command, Some(Command::Profile(_)));
        if is_profile_command && !is_typed("properties") {
            self.global.properties.clear();
        }
        let mut names = self.global.properties.iter().filter_map(|text| text.split('=').next());
        let has_addresses = is_typed("properties")
            && names.any(|name| properties::stored_name(name) == properties::BOOTSTRAP);
        if !is_typed("bootstrap") && (is_typed("profile") || has_addresses || is_profile_command) {
            self.global.bootstrap = None;
        }
        if !is_typed("registry") && (is_typed("profile") || is_profile_command) {
            self.global.registry = None;
        }
        if !is_typed("connect") && (is_typed("profile") || is_profile_command) {
            self.global.connect = None;
        }
        Ok(())
    }

    /// The command; `start` if none is given.
    fn into_command(self) -> Result<(Global, Command), clap::Error> {
        match self.command {
            None => Ok((self.global, Command::Start(self.node))),
            Some(command) if self.node == NodeArgs::default() => Ok((self.global, command)),
            Some(_) => {
                let reason = "--config, --data-dir and --override follow the command, as in `start --config FILE`";
                Err(Self::command().error(ErrorKind::ArgumentConflict, reason))
            }
        }
    }
}

/// Runs a command that works with a cluster.
#[must_use]
pub fn run(global: &Global, command: &Command) -> Exit {
    if let Some(name) = global.format.name_of_file()
        && !matches!(command, Command::Consume(_))
    {
        print_error(&format!("only `chronik consume` has the format {name}"));
        return Exit::Usage;
    }
    if global.verbose {
        print_requests();
    }
    let result = match command {
        Command::Profile(args) => profile_command::run(global, args),
        // It needs no cluster, so a wrong profile must not stop it.
        Command::Cluster(cluster::ClusterCommand::Init(args)) => {
            cluster::init::run(&chronik_env::Env::real(), &Output::new(global), args)
        }
        Command::Login(args) => block_on(login::log_in(global, args)),
        Command::Logout => block_on(login::log_out(global)),
        Command::Dev(args) => block_on(dev::run(global, args)),
        _ => run_with_cluster(global, command),
    };
    finish(result)
}

/// Runs a command that is implemented elsewhere.
#[must_use]
pub fn run_async(command: impl Future<Output = Result<(), Failure>>) -> Exit {
    finish(block_on(command))
}

/// Checks that the selected cluster responds.
///
/// # Errors
/// The options are invalid, or no broker is reachable.
pub async fn connect(global: &Global) -> Result<Cluster, Failure> {
    let context = Context::new(global)?;
    context.client().await?;
    context.into_cluster()
}

/// Reports the failure of a command. Returns its exit code.
#[must_use]
pub fn finish(result: Result<(), Failure>) -> Exit {
    match result {
        Ok(()) => Exit::Done,
        Err(failure) => {
            if !failure.message.is_empty() {
                print_error(&failure);
            }
            failure.exit
        }
    }
}

/// Prints an error.
pub fn print_error(error: &dyn std::fmt::Display) {
    let bad = style::BAD;
    output::write_error(&format!("{bad}error:{bad:#} {error}\n"));
}

/// Prints the events of the client to standard error, with the time since the start.
fn print_requests() {
    let events = tracing_subscriber::fmt()
        .with_env_filter("chronik_client=debug")
        .with_timer(tracing_subscriber::fmt::time::uptime())
        .with_target(false)
        // The report of a failed write would panic if standard error is closed.
        .log_internal_errors(false)
        .with_writer(std::io::stderr);
    // Fails only if a subscriber exists.
    let _ = events.try_init();
}

fn run_with_cluster(global: &Global, command: &Command) -> Result<(), Failure> {
    let context = Context::new(global)?;
    block_on(dispatch(&context, command))
}

fn block_on(command: impl Future<Output = Result<(), Failure>>) -> Result<(), Failure> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(WORKER_THREADS)
        .enable_all()
        .build()
        .map_err(|error| Failure::other(format!("async runtime: {error}")))?;
    let result = runtime.block_on(command);
    // A thread can wait for standard input.
    runtime.shutdown_background();
    result
}

async fn dispatch(context: &Context, command: &Command) -> Result<(), Failure> {
    match command {
        Command::Topic(command) => topic::run(context, command).await,
        Command::Apply(args) => apply::run(context, args).await,
        Command::Produce(args) => produce::run(context, args).await,
        Command::Consume(args) => consume::run(context, args).await,
        Command::Schema(args) => schema::run(context, args).await,
        Command::Group(command) => group::run(context, command).await,
        Command::Config(args) => config::run(context, args).await,
        Command::Transaction(command) => transaction::run(context, command).await,
        Command::Quota(command) => quota::run(context, command).await,
        Command::Cluster(command) => cluster::run(context, command).await,
        Command::Partition(command) => partition::run(context, command).await,
        Command::Mirror(command) => mirror::run(context, command).await,
        Command::Connector(command) => connector::run(context, command).await,
        Command::Table(command) => table::run(context, command).await,
        Command::Tier(command) => tier::run(context, command).await,
        Command::Acl(command) => acl::run(context, command).await,
        Command::Role(command) => role::run(context, command).await,
        Command::User(command) => user::run(context, command).await,
        Command::Why(command) => why::run(context, command).await,
        Command::Events(args) => events::run(context, args).await,
        Command::Doctor(args) => doctor::run(context, args).await,
        Command::Bench(command) => bench::run(context, command).await,
        Command::Top => top::run(context).await,
        Command::Completion { shell } => completion::print(&context.output, *shell),
        Command::Manual { directory } => manual::write(&context.env, directory),
        Command::Version => context.output.text(&Cli::of_program().render_version()),
        Command::Start(_)
        | Command::Journal(_)
        | Command::Quorum(_)
        | Command::Profile(_)
        | Command::Login(_)
        | Command::Logout
        | Command::Dev(_)
        | Command::Healthcheck
        | Command::Console(_) => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    fn parse(words: &[&str]) -> Result<(Global, Command), clap::Error> {
        Cli::try_parse_from(words).and_then(Cli::into_command)
    }

    #[test]
    fn command_definition_is_valid() {
        Cli::command().debug_assert();
    }

    #[test]
    fn start_is_the_default_command() {
        for words in [&["x"][..], &["x", "start"]] {
            for flags in [&[][..], &["--data-dir", "d", "--override", "a=1", "--override", "b=2"]] {
                let (_, command) = parse(&[words, flags].concat()).unwrap();
                let Command::Start(node) = command else { panic!("not start") };
                assert_eq!(node.data_dir.is_some(), !flags.is_empty());
                assert_eq!(node.overrides.len(), flags.len() / 3);
            }
        }
    }

    #[test]
    fn global_options_can_precede_the_command() {
        let (global, _) = parse(&["x", "-b", "a:1", "topic", "list", "-f", "json"]).unwrap();
        assert_eq!((global.bootstrap.as_deref(), global.format), (Some("a:1"), Format::Json));
        assert!(parse(&["x", "--data-dir", "d", "topic", "list"]).is_err());
        assert!(parse(&["x", "-X", "a=b", "profile", "set", "p", "--set", "c=d"]).is_ok());
        assert!(parse(&["x", "acl", "grant", "ann", "read,write", "topic:a", "--deny"]).is_ok());
        assert!(parse(&["x", "acl", "revoke", "ann"]).is_ok());
    }
}
