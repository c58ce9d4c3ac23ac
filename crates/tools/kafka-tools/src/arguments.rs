//! The syntax of Kafka's parser, and the remedies for the flags that we refuse.

use clap::{
    Arg, ArgAction, Command, Parser,
    error::{ContextKind, Error},
};

use crate::output::{join, note};

/// Flags that do not make the start of another name ambiguous. Scripts write `--partition` for `--partitions`.
const RARE_FLAGS: &[&str] = &[
    "add-config-file",
    "at-min-isr-partitions",
    "batch-size",
    "delete-offsets",
    "export",
    "formatter-config",
    "include",
    "partition-size-limit-per-response",
    "reader-config",
    "replica-assignment",
    "request-timeout-ms",
    "timeout",
    "validate-regex",
    "value-deserializer",
    "verbose",
];

/// Like Kafka's parser, accepts the start of a name, names with one dash, and words without a flag.
pub(crate) fn parse<A: Parser>(words: Vec<String>) -> Result<A, Error> {
    const STRAY: &str = "stray";

    let mut command = A::command().version(env!("CARGO_PKG_VERSION")).infer_long_args(true);
    if !command.has_subcommands() {
        command = command.arg(Arg::new(STRAY).action(ArgAction::Append).hide(true));
    }
    command.build();

    let words =
        Vec::from_iter(words.into_iter().map(|word| in_full(&command, &word).unwrap_or(word)));
    let found = command.try_get_matches_from(words)?;
    if let Ok(Some(stray)) = found.try_get_many::<String>(STRAY) {
        note(&format!("These words belong to no flag, and have no effect: {}", join(stray, " ")));
    }
    A::from_arg_matches(&found)
}

/// The word with two dashes and the whole name of its flag; `None` leaves the word to the parser.
fn in_full(command: &Command, word: &str) -> Option<String> {
    let (flag, value) = word.split_at(word.find('=').unwrap_or(word.len()));
    let name = flag.strip_prefix("--").or(flag.strip_prefix('-'))?;
    if command.get_arguments().flat_map(names).any(|known| known == name) {
        return Some(format!("--{name}{value}"));
    }

    let start = flag.strip_prefix("--")?;
    let mut candidates = command
        .get_arguments()
        .filter(|flag| names(flag).any(|known| known.starts_with(start)))
        .filter_map(Arg::get_long)
        .filter(|name| !RARE_FLAGS.contains(name));
    let name = candidates.next()?;
    candidates.next().is_none().then(|| format!("--{name}{value}"))
}

fn names(flag: &Arg) -> impl Iterator<Item = &str> {
    flag.get_long().into_iter().chain(flag.get_all_aliases().unwrap_or_default())
}

/// Why a flag or command of Kafka's tools is refused, and what to use instead.
pub(crate) fn remedy(error: &Error) -> Option<&'static str> {
    let refused =
        error.get(ContextKind::InvalidArg).or(error.get(ContextKind::InvalidSubcommand))?;
    Some(match refused.to_string().as_str() {
        "--zookeeper" | "--zookeeper_connect" | "-z" | "--authorizer-properties" => {
            "There is no ZooKeeper. Name a broker with --bootstrap-server."
        }
        "zk-ready" => "There is no ZooKeeper. Wait for the brokers with `cub kafka-ready`.",
        "--bootstrap-controller" | "-C" => {
            "These tools connect only to brokers. Name a broker with --bootstrap-server."
        }
        "--delete-config" => "Only kafka-configs deletes settings, with --alter --delete-config.",
        "--ignore-cert" | "--ignore_cert" => {
            "Certificates are always checked. Set SSL_CERT_FILE to the file of the authority."
        }
        "unregister" | "unregister-controller" => {
            "A node must first hand over its replicas and its vote. \
             Run `chronik cluster drain`, then `chronik cluster remove`."
        }
        _ => return None,
    })
}
