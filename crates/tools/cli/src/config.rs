//! `chronik config`: configuration of topics, brokers and the cluster.

use std::collections::BTreeMap;

use chronik_admin::lookup::Unchecked;
use clap::{Args, Subcommand};
use serde::Serialize;

use crate::{
    columns::{Align, Cell, Column},
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    options::NodeArgs,
    output::warn,
    settings::{self, Setting, Target, parse_setting},
};

const TARGET: &str =
    "topic/NAME, broker/ID, group/NAME, or cluster for the defaults of all brokers";

/// Arguments of `config`.
#[derive(Args, Debug)]
#[command(
    args_conflicts_with_subcommands = true,
    after_help = "Without a command, `config show` runs."
)]
pub struct ConfigArgs {
    #[command(subcommand)]
    command: Option<ConfigCommand>,
    #[command(flatten)]
    node: NodeArgs,
}

/// A command for configurations.
#[derive(Debug, Subcommand)]
pub enum ConfigCommand {
    /// Show every key with its value, default and source
    Show(ShowArgs),
    /// Print the value of a key
    Get {
        #[arg(help = TARGET)]
        target: Target,
        /// The key
        key: String,
    },
    /// Set keys
    Set {
        #[arg(help = TARGET)]
        target: Target,
        /// Keys with their values, such as retention.ms=7d or segment.bytes=100MiB
        #[arg(required = true, value_name = "KEY=VALUE", value_parser = parse_setting)]
        changes: Vec<(String, String)>,
        #[command(flatten)]
        options: ChangeArgs,
    },
    /// Restore the defaults of keys
    Unset {
        #[arg(help = TARGET)]
        target: Target,
        /// The keys
        #[arg(required = true, value_name = "KEY")]
        keys: Vec<String>,
        #[command(flatten)]
        options: ChangeArgs,
    },
    /// Show the keys in which two topics, brokers or groups differ
    Diff {
        #[arg(help = TARGET)]
        left: Target,
        #[arg(help = "The same, to compare with")]
        right: Target,
    },
}

/// Arguments of `config show`.
#[derive(Args, Debug)]
pub struct ShowArgs {
    #[arg(
        help = "topic/NAME, broker/ID, group/NAME or cluster; without it, the configuration of a node on this machine",
        conflicts_with_all = ["config", "data_dir", "overrides"]
    )]
    target: Option<Target>,
    #[command(flatten)]
    node: NodeArgs,
}

/// Options of changes.
#[derive(Args, Debug)]
pub struct ChangeArgs {
    /// Check the request without changing anything
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    pub(crate) yes: bool,
}

impl ConfigArgs {
    /// The node on this machine whose configuration is requested, without a cluster.
    #[must_use]
    pub fn local_node(&self) -> Option<&NodeArgs> {
        match &self.command {
            None => Some(&self.node),
            Some(ConfigCommand::Show(ShowArgs { target: None, node })) => Some(node),
            Some(_) => None,
        }
    }
}

#[derive(Debug, Serialize)]
struct Difference {
    key: String,
    left: Option<String>,
    right: Option<String>,
}

const DIFFERENCES: [Column<Difference>; 3] = [
    Column { title: "KEY", align: Align::Left, cell: |row| row.key.as_str().into() },
    Column { title: "LEFT", align: Align::Left, cell: |row| Cell::known(row.left.as_ref()) },
    Column { title: "RIGHT", align: Align::Left, cell: |row| Cell::known(row.right.as_ref()) },
];

pub(crate) async fn run(context: &Context, args: &ConfigArgs) -> Result<()> {
    let client = context.client().await?;
    match &args.command {
        None | Some(ConfigCommand::Show(ShowArgs { target: None, .. })) => Ok(()),
        Some(ConfigCommand::Show(ShowArgs { target: Some(target), .. })) => {
            let settings = settings::describe_one(&client, target).await?;
            context.output.rows(settings::COLUMNS, &settings)
        }
        Some(ConfigCommand::Get { target, key }) => {
            let settings = settings::describe_one(&client, target).await?;
            let setting = find(&settings, target, key)?;
            context
                .output
                .object(setting, || format!("{}\n", setting.value.as_deref().unwrap_or_default()))
        }
        Some(ConfigCommand::Set { target, changes, options }) => {
            let changes = changes.iter().map(|(key, value)| (key.clone(), Some(value.clone())));
            change(context, &client, target, &changes.collect::<Vec<_>>(), options).await
        }
        Some(ConfigCommand::Unset { target, keys, options }) => {
            let changes: Vec<_> = keys.iter().map(|key| (key.clone(), None)).collect();
            change(context, &client, target, &changes, options).await
        }
        Some(ConfigCommand::Diff { left, right }) => {
            let left = settings::describe_one(&client, left).await?;
            let right = settings::describe_one(&client, right).await?;
            let differences = differences(left, right);
            if differences.is_empty() {
                context.output.note("No differences.");
            }
            context.output.rows(&DIFFERENCES, &differences)
        }
    }
}

fn find<'s>(settings: &'s [Setting], target: &Target, key: &str) -> Result<&'s Setting> {
    settings.iter().find(|setting| setting.key == key).ok_or_else(|| {
        Failure::new(Exit::NotFound, format!("{target} has no key {key}"))
            .help("`chronik config show` lists all keys.")
    })
}

async fn change(
    context: &Context,
    client: &chronik_client::Client,
    target: &Target,
    changes: &[(String, Option<String>)],
    options: &ChangeArgs,
) -> Result<()> {
    let mut unchecked = Unchecked::default();
    let before = settings::look_up(client, target).await;
    let before = before.or_note("the present values", &mut unchecked).unwrap_or_default();
    // The cluster accepts the removal of any key. Only topics and groups list all their keys.
    if !before.is_empty() && matches!(target, Target::Topic(_) | Target::Group(_)) {
        for (key, _) in changes.iter().filter(|(_, new)| new.is_none()) {
            find(&before, target, key)?;
        }
    }
    let old = |key: &str| {
        let setting = before.iter().find(|setting| setting.key == key);
        setting.and_then(|setting| setting.value.clone()).unwrap_or_else(|| "-".to_owned())
    };
    let lines = changes.iter().map(|(key, new)| {
        let new = new.as_deref().unwrap_or("default");
        format!("{target}: {key} {} -> {new}\n", old(key))
    });
    let plan: String = lines.collect();
    context.output.unchecked(&unchecked);
    let warnings = chronik_admin::losses::of_settings(client, target, changes).await;
    match options.dry_run {
        true => warn(&warnings),
        false => context.confirm_risks(plan.trim_end(), &warnings, options.yes)?,
    }
    settings::alter(client, target, changes, options.dry_run).await?;
    context.output.message(&plan)?;
    for setting in &before {
        if let Some(reason) = setting.without_effect()
            && changes.iter().any(|(key, new)| *key == setting.key && new.is_some())
        {
            context.output.note(&format!("{} is without effect, because {reason}.", setting.key));
        }
    }
    if options.dry_run {
        context.output.note("Valid. Nothing was changed.");
    }
    Ok(())
}

fn differences(left: Vec<Setting>, right: Vec<Setting>) -> Vec<Difference> {
    let mut values: BTreeMap<String, [Option<String>; 2]> = BTreeMap::new();
    for setting in left {
        values.entry(setting.key).or_default()[0] = setting.value;
    }
    for setting in right {
        values.entry(setting.key).or_default()[1] = setting.value;
    }
    let differ = values.into_iter().filter(|(_, [left, right])| left != right);
    differ.map(|(key, [left, right])| Difference { key, left, right }).collect()
}
