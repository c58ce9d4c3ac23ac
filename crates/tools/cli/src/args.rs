//! Command-line definition.
//!
//! It imports every command, so the parts that commands use must not import it. They find the shared
//! options in `options`.

use std::path::PathBuf;

use clap::{Args, CommandFactory, Parser, Subcommand};

use crate::{
    acl::AclCommand,
    apply::{self, ApplyArgs},
    bench::BenchCommand,
    cluster::ClusterCommand,
    completion::Shell,
    config::ConfigArgs,
    connector::ConnectorCommand,
    consume::ConsumeArgs,
    dev::DevArgs,
    doctor::DoctorArgs,
    events::EventsArgs,
    exit,
    group::GroupCommand,
    login::LoginArgs,
    mirror::MirrorCommand,
    options::{Global, NodeArgs},
    partition::PartitionCommand,
    produce::ProduceArgs,
    profile_command::ProfileArgs,
    quota::QuotaCommand,
    role::RoleCommand,
    schema::SchemaArgs,
    table::TableCommand,
    tier::TierCommand,
    topic::TopicCommand,
    transaction::TransactionCommand,
    user::UserCommand,
    why::WhyCommand,
};

const AFTER_HELP: &str = "\
Without a command, chronik starts a node. Its configuration: --config, then KAFKA_* variables
(KAFKA_LOG_DIRS is log.dirs), then --override.";

/// The name of this program: `chronik-server` if it was started as such, otherwise `chronik`.
fn program_name() -> &'static str {
    const SERVER: &str = "chronik-server";
    let arguments = chronik_env::arguments();
    let file = arguments.first().and_then(|path| path.rsplit('/').next());
    if file.is_some_and(|file| file.starts_with(SERVER)) { SERVER } else { "chronik" }
}

/// Kafka-compatible event streaming: starts nodes, and works with any Kafka cluster.
#[derive(Debug, Parser)]
#[command(name = "chronik", version, after_help = format!("{AFTER_HELP}\n\n{}", exit::HELP))]
pub struct Cli {
    #[command(subcommand)]
    pub(crate) command: Option<Command>,
    #[command(flatten)]
    pub(crate) node: NodeArgs,
    /// Options of all commands.
    #[command(flatten)]
    pub global: Global,
}

impl Cli {
    /// The definition of the commands, with the name of this program in its version.
    pub(crate) fn of_program() -> clap::Command {
        Self::command().name(program_name())
    }
}

/// Arguments of `console`.
#[derive(Args, Clone, Copy, Debug)]
pub struct ConsoleArgs {
    /// Port of the console; 0 selects a free one
    #[arg(long, value_name = "PORT", default_value_t = 0, hide_default_value = true)]
    pub port: u16,
    /// Reject changes of the cluster
    #[arg(long)]
    pub read_only: bool,
    /// Only print the address; do not open a browser
    #[arg(long)]
    pub no_browser: bool,
}

/// A command.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Run a node (default command)
    Start(NodeArgs),
    /// Run a temporary cluster on this machine
    Dev(DevArgs),
    /// List, create, change and delete topics
    #[command(subcommand, alias = "topics")]
    Topic(TopicCommand),
    /// Create and change topics, users, roles, ACLs, quotas, group settings and schemas so that they match a file
    #[command(after_help = apply::HELP)]
    Apply(ApplyArgs),
    /// Write records to a topic
    Produce(Box<ProduceArgs>),
    /// Read records: the newest 10, then new ones
    Consume(ConsumeArgs),
    /// Show, check and register the schemas of records
    #[command(alias = "schemas")]
    Schema(SchemaArgs),
    /// Show consumer, share and streams groups with their lag, and move their offsets
    #[command(subcommand, alias = "groups")]
    Group(GroupCommand),
    /// Show open transactions, and find and abort hanging ones
    #[command(subcommand, alias = "transactions")]
    Transaction(TransactionCommand),
    /// Show and change the configuration of topics, brokers and the cluster
    Config(ConfigArgs),
    /// Limit users, client IDs and addresses
    #[command(subcommand, alias = "quotas")]
    Quota(QuotaCommand),
    /// Show the health of a cluster, and drain and remove nodes
    #[command(subcommand)]
    Cluster(ClusterCommand),
    /// List partitions, move replicas and elect leaders
    #[command(subcommand, alias = "partitions")]
    Partition(PartitionCommand),
    /// Copy another cluster at the same offsets, for a migration or for disaster recovery
    #[command(subcommand, alias = "mirrors")]
    Mirror(MirrorCommand),
    /// Show and check the topics in the object store, and restore a cluster from it
    #[command(subcommand)]
    Tier(TierCommand),
    /// Show, change and repair the connectors of Kafka Connect
    #[command(subcommand, aliases = ["connectors", "connect"])]
    Connector(ConnectorCommand),
    /// Show the Iceberg tables of topics, and connect a reader
    #[command(subcommand)]
    Table(TableCommand),
    /// Show and change ACLs: the permissions of users, groups and roles
    #[command(subcommand, alias = "acls")]
    Acl(AclCommand),
    /// Manage roles (RBAC), which give the same permissions to several users and groups
    #[command(subcommand, alias = "roles")]
    Role(RoleCommand),
    /// Manage users with SCRAM passwords
    #[command(subcommand, alias = "users")]
    User(UserCommand),
    /// Find the reason why a group is behind, a partition is not in sync or requests are slow
    #[command(subcommand)]
    Why(WhyCommand),
    /// Show changes and faults of a Chronik Stream cluster with their causes
    Events(EventsArgs),
    /// Check each step from this machine to a record in the cluster
    Doctor(DoctorArgs),
    /// Measure throughput and latency
    #[command(subcommand)]
    Bench(BenchCommand),
    /// Watch nodes, topics and groups in the terminal
    Top,
    /// Serve the web console of a cluster on this machine
    Console(ConsoleArgs),
    /// Manage named clusters
    #[command(alias = "profiles")]
    Profile(ProfileArgs),
    /// Log in at the identity provider of a profile (SSO)
    Login(LoginArgs),
    /// End the login of a profile
    Logout,
    /// Print the code that enables completion in a shell
    Completion {
        /// The shell
        shell: Shell,
    },
    /// Write the manual pages of all commands to a directory, for packages
    #[command(hide = true)]
    Manual {
        /// The directory
        directory: PathBuf,
    },
    /// Inspect the journal of a stopped node, or skip damaged parts of it
    #[command(subcommand)]
    Journal(JournalCommand),
    /// Inspect the metadata log of a stopped node, or recover from the loss of most voters
    #[command(subcommand)]
    Quorum(QuorumCommand),
    /// Check that the node in this container is ready; the health check of the image
    Healthcheck,
    /// Print the version
    Version,
}

/// A command for the metadata log of a stopped node.
#[derive(Debug, Subcommand)]
pub enum QuorumCommand {
    /// Show how far the metadata log reaches; the best survivor has the highest epoch, then the highest end offset
    Inspect(NodeArgs),
    /// Make this node the only voter, after a majority of the voters is lost for good or abstains; run it on one node only
    Recover {
        /// The nodes whose data is lost; they can return only with empty data directories
        #[arg(
            long,
            required_unless_present = "abstaining",
            value_name = "NODE,…",
            value_delimiter = ','
        )]
        lost: Vec<i32>,
        /// The voters that may have lost entries of the metadata log; they return with their data
        #[arg(long, value_name = "NODE,…", value_delimiter = ',')]
        abstaining: Vec<i32>,
        /// Only show the effects
        #[arg(long)]
        dry_run: bool,
        /// The configuration of this node.
        #[command(flatten)]
        node: NodeArgs,
    },
}

/// A command for a journal.
#[derive(Debug, Subcommand)]
pub enum JournalCommand {
    /// Print every file, group and entry (read-only)
    Inspect(NodeArgs),
    /// Skip damaged parts, so that the node can start; acknowledged records in them are lost on this node
    Skip {
        /// Only name the records that are lost
        #[arg(long)]
        dry_run: bool,
        /// In a partition whose other replicas were not in sync, keep the records behind the damage instead of copying from those
        #[arg(long)]
        keep_later_records: bool,
        /// In such a partition, drop the records behind the damage, and copy those that the other replicas have
        #[arg(long, conflicts_with = "keep_later_records")]
        drop_later_records: bool,
        /// The node
        #[command(flatten)]
        node: NodeArgs,
    },
}
