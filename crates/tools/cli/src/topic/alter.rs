//! `chronik topic alter`.

use chronik_admin::{losses, moves::resize, throttle, topics::add_partitions};
use chronik_client::{Client, Topic};
use clap::Args;

use super::select::Selection;
use crate::{
    context::Context,
    failure::{Failure, Result},
    output::warn,
    settings::{self, Target, parse_setting},
    units::plural,
};

/// Arguments of `topic alter`.
#[derive(Args, Debug)]
pub struct AlterArgs {
    #[command(flatten)]
    topics: Selection,
    /// New number of partitions; existing keys can then belong to other partitions
    #[arg(short, long, value_name = "N", value_parser = clap::value_parser!(i32).range(1..))]
    partitions: Option<i32>,
    /// New number of replicas; the command shows the progress until the new ones are in sync
    #[arg(short, long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    replicas: Option<u16>,
    /// Limit the replication traffic of each broker per second, such as 50MB
    #[arg(long, value_name = "SIZE", value_parser = throttle::parse, requires = "replicas")]
    throttle: Option<u64>,
    /// Set a configuration key, such as retention.ms=7d; can be repeated
    #[arg(short, long = "config", value_name = "KEY=VALUE", value_parser = parse_setting, required_unless_present_any = ["partitions", "replicas"])]
    configs: Vec<(String, String)>,
    /// Check the request without changing topics
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

impl AlterArgs {
    fn changes(&self) -> Vec<(String, Option<String>)> {
        self.configs.iter().map(|(key, value)| (key.clone(), Some(value.clone()))).collect()
    }
}

pub(super) async fn run(context: &Context, args: &AlterArgs) -> Result<()> {
    let client = context.client().await?;
    let topics = args.topics.find(&client).await?;
    let mut plan: Vec<String> = Vec::new();
    for topic in &topics {
        if let Some(count) = args.partitions {
            let now = plural(topic.partitions.len(), "partition");
            plan.push(format!("{}: {now} -> {count}", topic.name));
        }
        if let Some(count) = args.replicas {
            plan.push(format!(
                "{}: {} -> {count}",
                topic.name,
                plural(resize::count(topic), "replica")
            ));
        }
        plan.extend(
            args.configs.iter().map(|(key, value)| format!("{}: {key}={value}", topic.name)),
        );
    }
    let mut warnings = Vec::new();
    for topic in &topics {
        let target = Target::Topic(topic.name.to_string());
        warnings.extend(losses::of_settings(&client, &target, &args.changes()).await);
    }
    warnings.dedup();
    let mut moves = None;
    if let Some(count) = args.replicas {
        // Copies take long, so the other changes are checked before them. They are made afterwards, because a higher
        // min.insync.replicas needs the new replicas.
        alter_all(&client, &topics, args, true).await?;
        let names: Vec<&str> = topics.iter().map(|topic| &*topic.name).collect();
        let request = resize::Request {
            topics: &names,
            count: count.into(),
            configs: &args.configs,
            throttle: args.throttle,
        };
        moves = Some(resize::plan(context, &client, request).await?);
    }
    match args.dry_run {
        true => warn(&warnings),
        false => context.confirm_risks(&plan.join("\n"), &warnings, args.yes)?,
    }
    let has_moved = moves.is_some() && !args.dry_run;
    match moves {
        Some(moves) if args.dry_run => moves.result()?,
        Some(moves) => moves.start().await?.complete().await?,
        None => {}
    }
    let altered = alter_all(&client, &topics, args, args.dry_run).await;
    altered.map_err(|failure| failure.after_changes(has_moved))?;
    let prefix = if args.dry_run { "Would change " } else { "Changed " };
    context.output.message(&plan.iter().map(|line| format!("{prefix}{line}\n")).collect::<String>())
}

/// Adds the partitions and changes the settings.
async fn alter_all(
    client: &Client,
    topics: &[Topic],
    args: &AlterArgs,
    dry_run: bool,
) -> Result<()> {
    let changes = args.changes();
    let (mut failures, mut has_changes) = (Vec::new(), false);
    for topic in topics {
        let altered = async {
            if let Some(count) = args.partitions {
                add_partitions(client, &topic.name, count, dry_run).await?;
                has_changes = !dry_run;
            }
            let target = Target::Topic(topic.name.to_string());
            match changes.is_empty() {
                true => Ok(()),
                false => settings::alter(client, &target, &changes, dry_run).await,
            }
        };
        failures.extend(altered.await.err().map(Failure::from));
    }
    Failure::summary(failures, topics.len()).map_err(|failure| failure.after_changes(has_changes))
}
