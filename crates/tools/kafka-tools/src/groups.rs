//! `kafka-consumer-groups`.

mod deletion;
mod description;
mod offset_file;
mod reset;
mod selection;

use std::path::PathBuf;

use chronik_cli::Failure;
use chronik_client::{Client, GroupListing, GroupType, Topics};
use chronik_types::internal_topics::CONSUMER_OFFSETS;
use clap::{ArgGroup, Parser};
use regex::Regex;

use self::{description::View, reset::ResetArgs, selection::TopicSelection};
use crate::{
    Result,
    connection::{API_TIMEOUT, ClusterArgs, REQUEST_TIMEOUT},
    output::{fail_if_any, join, note, print},
};

const STATES: &[&str] = &[
    "PreparingRebalance",
    "CompletingRebalance",
    "Stable",
    "Dead",
    "Empty",
    "Assigning",
    "Reconciling",
    "Unknown",
];
const TYPES: &[&str] = &["Classic", "Consumer"];

/// List, show and delete consumer groups, and move or delete their offsets.
#[derive(Parser)]
#[command(group(ArgGroup::new("action").required(true)), group(ArgGroup::new("groups")))]
#[command(group(ArgGroup::new("view").conflicts_with_all(["delete", "delete_offsets", "reset_offsets"])))]
#[command(group(ArgGroup::new("scope").args(["topic", "all_topics", "from_file"]).multiple(true)))]
pub(crate) struct Args {
    /// Addresses of one or more brokers
    #[arg(
        long,
        alias = "broker-list",
        value_name = "HOST:PORT,…",
        required_unless_present = "validate_regex"
    )]
    bootstrap_server: Option<String>,
    /// File with the properties of a client
    #[arg(long, aliases = ["producer.config", "consumer.config"], value_name = "FILE")]
    command_config: Option<PathBuf>,
    /// Time limit of the connection and of each request
    #[arg(long, value_name = "MILLISECONDS")]
    timeout: Option<u32>,

    #[arg(long, group = "action", conflicts_with = "group")]
    list: bool,
    #[arg(long, group = "action", requires = "groups")]
    describe: bool,
    #[arg(long, group = "action", requires = "groups")]
    delete: bool,
    #[arg(long, group = "action", requires_all = ["group", "topic"], conflicts_with_all = ["all_groups", "all_topics"])]
    delete_offsets: bool,
    #[arg(long, group = "action", requires_all = ["groups", "destination", "scope"])]
    reset_offsets: bool,
    #[arg(long, group = "action", value_name = "REGEX")]
    validate_regex: Option<String>,

    #[arg(long, group = "groups")]
    group: Vec<String>,
    #[arg(long, group = "groups")]
    all_groups: bool,
    /// TOPIC, or TOPIC:0,1 for some partitions
    #[arg(long, conflicts_with_all = ["list", "describe", "delete", "all_topics"])]
    topic: Vec<TopicSelection>,
    /// All topics in which the group has offsets
    #[arg(long)]
    all_topics: bool,

    #[arg(long, group = "view", conflicts_with = "list")]
    offsets: bool,
    #[arg(long, group = "view", conflicts_with = "list")]
    members: bool,
    /// Show the state; with --list and a value, only groups in these states
    #[arg(long, group = "view", num_args = 0..=1, default_missing_value = "")]
    state: Option<String>,
    /// With --list, show the type; with a value, only groups of these types
    #[arg(long = "type", num_args = 0..=1, default_missing_value = "")]
    #[arg(conflicts_with_all = ["describe", "delete", "delete_offsets", "reset_offsets"])]
    types: Option<String>,
    /// With --describe, also show epochs and assignments
    #[arg(long)]
    verbose: bool,

    #[command(flatten)]
    reset: ResetArgs,
}

/// The consumer groups that the brokers have listed.
struct Listing {
    groups: Vec<GroupListing>,
    is_complete: bool,
}

impl Listing {
    fn check_complete(&self) -> Result {
        if self.is_complete {
            return Ok(());
        }
        Err(Failure::other(
            "groups can be missing, because a coordinator is down; see `chronik cluster health`",
        ))
    }
}

impl Args {
    async fn connect(&self) -> Result<Client> {
        let cluster = ClusterArgs {
            bootstrap_server: self.bootstrap_server.clone().unwrap_or_default(),
            command_config: self.command_config.clone(),
        };
        let Some(timeout) = self.timeout else { return cluster.connect().await };

        let limits =
            [API_TIMEOUT, REQUEST_TIMEOUT].map(|name| (name.to_owned(), timeout.to_string()));
        cluster.connect_with(&limits).await
    }

    fn view(&self) -> View {
        match self.state.as_deref() {
            Some("") => View::State,
            Some(_) => {
                note("The value of --state has no effect: only --list selects groups by state.");
                View::State
            }
            None if self.members => View::Members,
            None => View::Offsets,
        }
    }
}

pub(crate) async fn run(args: Args) -> Result {
    if let Some(text) = &args.validate_regex {
        return validate_regex(text);
    }
    if args.verbose && !args.describe {
        note("--verbose has no effect without --describe.");
    }

    let client = args.connect().await?;
    if args.list {
        return list(&client, &args).await;
    }

    if !args.all_groups {
        return run_action(&client, &args, &args.group).await;
    }

    let listing = consumer_groups(&client).await?;
    let names = Vec::from_iter(listing.groups.iter().map(|group| group.id.clone()));
    let result = run_action(&client, &args, &names).await;
    fail_if_any([result, listing.check_complete()].into_iter().filter_map(Result::err))
}

async fn run_action(client: &Client, args: &Args, names: &[String]) -> Result {
    if args.delete {
        deletion::delete_groups(client, names).await
    } else if args.delete_offsets {
        deletion::delete_offsets(client, names, &args.topic).await
    } else if args.reset_offsets {
        reset::run(client, args, names).await
    } else {
        description::print_all(client, names, args.view(), args.verbose).await
    }
}

fn validate_regex(text: &str) -> Result {
    match Regex::new(text) {
        Ok(_) => print(&format!("The regular expression `{text}` is valid.")),
        Err(error) => {
            // The lines before the last one repeat the expression.
            let error = error.to_string();
            let reason = error.lines().last().unwrap_or_default().trim_start_matches("error: ");
            print(&format!("The regular expression `{text}` is invalid: {reason}."))
        }
    }
}

async fn consumer_groups(client: &Client) -> Result<Listing> {
    let mut groups = client.list_groups().await?;
    groups.retain(|group| {
        matches!(group.kind, GroupType::Classic | GroupType::Consumer)
            && matches!(&*group.protocol_type, "" | "consumer")
    });

    // No broker lists the groups of a partition without a leader.
    let topics = client.metadata(Topics::Named(&[CONSUMER_OFFSETS])).await?.topics;
    let mut partitions = topics.iter().flat_map(|topic| &topic.partitions);
    let is_complete = partitions.all(|partition| partition.leader.is_some());
    Ok(Listing { groups, is_complete })
}

async fn list(client: &Client, args: &Args) -> Result {
    let states = parse_filter("--state", args.state.as_deref(), STATES)?;
    let types = parse_filter("--type", args.types.as_deref(), TYPES)?;
    let listing = consumer_groups(client).await?;
    if args.state.is_none() && args.types.is_none() {
        listing.groups.iter().try_for_each(|group| print(&group.id))?;
        return listing.check_complete();
    }

    let print_line = |id: &str, kind: &str, state: &str| {
        let kind = args.types.as_ref().map(|_| format!("{kind:20}"));
        let state = args.state.as_ref().map(|_| state.to_owned());
        print(format!("{id:25} {}", join(kind.into_iter().chain(state), " ")).trim_end())
    };
    let selects = |filter: &[&str], value: &str| filter.is_empty() || filter.contains(&value);

    print_line("GROUP", "TYPE", "STATE")?;
    for group in &listing.groups {
        let kind = format!("{:?}", group.kind);
        let state = group.state.as_deref().unwrap_or("Unknown");
        if selects(&types, &kind) && selects(&states, state) {
            print_line(&group.id, &kind, state)?;
        }
    }
    listing.check_complete()
}

/// A misspelt name fails, because an empty list would say that there are no such groups.
fn parse_filter(
    flag: &str,
    text: Option<&str>,
    known: &[&'static str],
) -> Result<Vec<&'static str>> {
    let parse = |name: &str| {
        let found = known.iter().copied().find(|one| one.eq_ignore_ascii_case(name.trim()));
        found.ok_or_else(|| {
            Failure::other(format!("{flag}: `{name}` is none of {}", known.join(", ")))
        })
    };
    text.unwrap_or_default().split_terminator(',').map(parse).collect()
}
