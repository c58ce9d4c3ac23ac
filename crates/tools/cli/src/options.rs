//! Options that several commands share: the global ones, and those that select a node.

use std::{path::PathBuf, time::Duration};

use clap::{Args, builder::FalseyValueParser};
use clap_complete::ArgValueCandidates;

use crate::{format::Format, profile, units::parse_duration};

/// Options of all commands.
#[derive(Args, Clone, Debug, Default)]
#[command(next_help_heading = "Global options")]
pub struct Global {
    /// Addresses of one or more brokers [default: 127.0.0.1:9092]
    #[arg(
        short,
        long,
        aliases = ["brokers", "bootstrap-server", "bootstrap-servers", "broker-list"],
        global = true,
        value_name = "HOST:PORT,…",
        env = "CHRONIK_BOOTSTRAP",
        hide_env = true
    )]
    pub bootstrap: Option<String>,
    /// Use the cluster and settings of this profile
    #[arg(short = 'P', long, global = true, value_name = "NAME", add = ArgValueCandidates::new(profile::candidates), env = "CHRONIK_PROFILE", hide_env = true)]
    pub profile: Option<String>,
    /// Set a client property of Java or librdkafka; can be repeated
    #[arg(
        short = 'X',
        long = "property",
        global = true,
        value_name = "KEY=VALUE",
        env = "CHRONIK_PROPERTY",
        hide_env = true
    )]
    pub properties: Vec<String>,
    /// URL of the schema registry, or none [default: port 8081 of the brokers]
    #[arg(
        long,
        alias = "schema-registry",
        global = true,
        value_name = "URL",
        env = "CHRONIK_REGISTRY",
        hide_env = true
    )]
    pub registry: Option<String>,
    /// URL of a Kafka Connect worker, or the name of a Connect cluster in the profile
    #[arg(long, global = true, value_name = "URL", env = "CHRONIK_CONNECT", hide_env = true)]
    pub connect: Option<String>,
    /// Output format: json, yaml, wide, table, or a template such as '%t %p:%o %k %s\n'
    #[arg(
        short,
        long,
        global = true,
        value_name = "FORMAT",
        default_value = "table",
        hide_default_value = true,
        env = "CHRONIK_FORMAT",
        hide_env = true
    )]
    pub format: Format,
    /// Do not print progress and confirmations
    #[arg(short, long, global = true, env = "CHRONIK_QUIET", hide_env = true, value_parser = FalseyValueParser::new())]
    pub quiet: bool,
    /// Print every request and response
    #[arg(short, long, global = true, env = "CHRONIK_VERBOSE", hide_env = true, value_parser = FalseyValueParser::new())]
    pub verbose: bool,
    /// When to use colours: auto, always or never
    #[arg(
        long,
        global = true,
        value_name = "WHEN",
        default_value = "auto",
        hide_default_value = true,
        hide_possible_values = true,
        env = "CHRONIK_COLOR",
        hide_env = true
    )]
    pub color: Color,
    /// Time limit of a request [default: 10s]
    #[arg(long, global = true, value_name = "DURATION", value_parser = parse_duration, env = "CHRONIK_TIMEOUT", hide_env = true)]
    pub timeout: Option<Duration>,
}

/// When the output has colours.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum Color {
    /// On a terminal, unless `NO_COLOR` is set.
    #[default]
    Auto,
    /// Also in pipes.
    Always,
    /// Never.
    Never,
}

/// Selects the configuration of a node.
#[derive(Args, Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeArgs {
    /// Configuration file in the format of Kafka's server.properties
    #[arg(long, value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// Data directory; sets log.dirs [default: ./data]
    #[arg(long, value_name = "DIR")]
    pub data_dir: Option<PathBuf>,
    /// Set a configuration key; can be repeated
    #[arg(long = "override", value_name = "KEY=VALUE")]
    pub overrides: Vec<String>,
}
