//! `chronik topic restore`.

use std::time::Duration;

use chronik_admin::{
    Error,
    undo::{
        self, DeletedTopic,
        restore::{self, Plan, Restore, RestoreStage},
    },
};
use chronik_client::Client;
use chronik_types::{ErrorCode, Timestamp, Uuid};
use clap::Args;

use crate::{
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    output::{plain, warn},
    position::{Moment, TimeFormat},
    progress::ProgressLine,
    settings::parse_setting,
    units::count,
};

const POLL: Duration = Duration::from_millis(200);
/// The time for which the cluster can be unreachable during a restore.
const OUTAGE_MAX: Duration = Duration::from_secs(60);
/// The time in which all brokers learn of the new topic.
const PROPAGATION_MAX: Duration = Duration::from_secs(10);
/// After this time, the wait says where to look for a cause.
const SLOW_TIME: Duration = Duration::from_secs(30);
const CONTINUES: &str = "The restore continues in the cluster. Repeat the command to wait for it.";

/// Arguments of `topic restore`.
#[derive(Args, Debug)]
pub struct RestoreArgs {
    /// The name that the topic had
    name: String,
    /// Take the last catalog up to this time, such as 15m, 14:05 or 2026-01-31T08:00Z [default: the state at the deletion]
    #[arg(long, value_name = "TIME")]
    at: Option<Moment>,
    /// Restore into a topic with this name, without positions of groups and without a table
    #[arg(long = "as", value_name = "NAME")]
    new_name: Option<String>,
    /// If the topic was created again, keep its records behind the restored ones
    #[arg(long, conflicts_with = "new_name")]
    keep_newer: bool,
    /// The ID that the topic had, from `topic list --deleted` [default: that of the last deletion]
    #[arg(long, value_name = "ID", allow_hyphen_values = true)]
    id: Option<Uuid>,
    /// A setting of the new topic, such as retention.ms=30d, in place of the old one; can be repeated
    #[arg(short, long = "config", value_name = "KEY=VALUE", value_parser = parse_setting)]
    configs: Vec<(String, String)>,
    /// Only show what would be restored
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

pub(super) async fn run(context: &Context, args: &RestoreArgs) -> Result<()> {
    let client = &context.client().await?;
    let mut wanted = Restore {
        topic: args.name.clone(),
        new_name: args.new_name.clone().unwrap_or_else(|| args.name.clone()),
        id: args.id,
        at: args.at.as_ref().map(|moment| moment.resolve(context.now())),
        keeps_newer: args.keep_newer,
        configs: args.configs.iter().cloned().collect(),
    };

    if args.id.is_none() && args.at.is_none() {
        warn(&earlier_deletions(client, &args.name).await?);
    }

    let plan = match restore::plan(client, &wanted).await? {
        RestoreStage::Planned(plan) | RestoreStage::Begun(plan) => plan,
        RestoreStage::Running { .. } if args.dry_run => {
            return context
                .show_dry_run(&format!("The restore of {} is running.", wanted.new_name));
        }
        RestoreStage::Running { .. } | RestoreStage::Done => {
            wait(context, client, &wanted).await?;
            return context.output.message(&format!("{} is restored.\n", wanted.new_name));
        }
    };

    let effect = describe(context, &wanted, &plan);
    if args.dry_run {
        return context.output.object(&plan, || format!("{effect}\nNothing was changed.\n"));
    }
    match plan.newer {
        Some(_) => context.confirm_loss(&effect, &wanted.new_name, args.yes)?,
        None => context.confirm_change(&effect, args.yes)?,
    }

    // Another deletion of the name can have followed the confirmed one.
    wanted.id = plan.source_id.parse().ok();
    let plan = match restore::begin(client, &wanted).await? {
        // It has the last positions in the newer records.
        RestoreStage::Begun(begun) => begun,
        _ => plan,
    };
    context.output.note(&describe(context, &wanted, &plan));
    wait(context, client, &wanted).await?;

    let restarts = plan.restarts().map(|text| format!("{text}\n")).unwrap_or_default();
    context.output.object(&plan, || format!("Restored {}.\n{restarts}", plan.topic))
}

/// Names the deletions before the last one. To make room for a restore, an operator often deletes a new topic first.
async fn earlier_deletions(client: &Client, name: &str) -> Result<Vec<String>> {
    let mut deleted = undo::deletions(client, Some(&[name])).await?.deleted;
    deleted.sort_by_key(|topic| topic.deleted_ms);
    deleted.pop();
    deleted.retain(|topic| topic.restored_as.is_empty());

    let warning = |DeletedTopic { id, records, .. }: &DeletedTopic| {
        format!(
            "an earlier topic {name} with {} offsets was deleted too. To restore that one, add --id={id}.",
            count(*records)
        )
    };
    Ok(deleted.iter().map(warning).collect())
}

fn describe(context: &Context, wanted: &Restore, plan: &Plan) -> String {
    let times = TimeFormat::new(context.now());
    let time = times.format(Timestamp(plan.time_ms));
    let source = match (wanted.at, plan.newest_record_ms) {
        (None, _) => format!("as it was at its deletion, {time}"),
        (Some(_), None) => format!("from the catalog of {time}"),
        (Some(_), Some(newest)) => {
            format!(
                "from the catalog of {time}, whose newest record is from {}",
                times.format(Timestamp(newest))
            )
        }
    };
    let effects: Vec<_> = plan.effects().lines().map(plain).collect();
    format!("Restore {} ({}) {source}.\n{}", plan.source, plan.source_id, effects.join("\n"))
}

async fn wait(context: &Context, client: &Client, wanted: &Restore) -> Result<()> {
    let result = tokio::select! {
        result = poll(context, client, wanted) => result,
        () = crate::signals::interrupted() => Err(Failure::other("interrupted").help(CONTINUES)),
    };
    result.map_err(|failure| Failure { exit: Exit::Partial, ..failure })
}

async fn poll(context: &Context, client: &Client, wanted: &Restore) -> Result<()> {
    let progress = ProgressLine::counting(context, "Restoring", "partitions");
    let clock = &context.env.clock;
    let began = clock.monotonic();
    let mut last_contact = began;
    let mut total = 0;
    let mut has_noted = false;
    loop {
        let silence = clock.monotonic().since(last_contact);
        match restore::remaining(client, wanted).await {
            Ok(None) => return Ok(()),
            Ok(Some(left)) => {
                last_contact = clock.monotonic();
                total = total.max(left);
                progress.set((total - left).unsigned_abs().into(), total.unsigned_abs().into());
            }
            // A broker that does not know the new topic yet answers as if the restore had not begun.
            Err(_) if silence < PROPAGATION_MAX => {}
            Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => {
                return Err(error.into());
            }
            Err(error)
                if (error.is_retriable() || matches!(error, Error::Unreachable(_)))
                    && silence < OUTAGE_MAX => {}
            Err(error) => return Err(Failure::from(error).help(CONTINUES)),
        }

        if !has_noted && clock.monotonic().since(began) >= SLOW_TIME {
            context.output.note(
                "The restore is still running. `chronik cluster health` shows what delays it.",
            );
            has_noted = true;
        }
        tokio::time::sleep(POLL).await;
    }
}
