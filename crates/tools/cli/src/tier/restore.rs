//! `chronik tier restore`.

use std::time::Duration;

use chronik_admin::{
    Error,
    acls::review,
    lookup::Unchecked,
    mirrors::check::listed,
    rights::Right,
    tier::{self, RestoreOptions, RestorePlan},
};
use chronik_client::Client;
use chronik_types::Timestamp;
use clap::Args;

use super::{
    causes, line,
    status::{CAUSES_MAX, name},
};
use crate::{
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    output::warn,
    position::Moment,
    progress::ProgressLine,
    units::{duration, plural},
};

const POLL: Duration = Duration::from_millis(200);
/// The time for which the cluster can be unreachable during a restore.
const OUTAGE_MAX: Duration = Duration::from_secs(60);
const CONTINUES: &str =
    "A restore that has begun continues in the cluster. `chronik tier status` shows its progress.";

/// Arguments of `tier restore`.
#[derive(Args, Debug)]
pub struct RestoreArgs {
    /// The lost cluster; `chronik tier catalogs` lists the IDs
    cluster_id: String,
    /// Take the newest catalog up to this time, such as 15m, 14:05 or 2026-01-31T08:00Z [default: the newest]
    #[arg(long, value_name = "TIME")]
    at: Option<Moment>,
    /// Stop the uploads of the old cluster, and delete its objects when this cluster does not need them
    #[arg(long)]
    take_over: bool,
    /// Leave out the records of missing and damaged objects; deleted keys and older offsets of groups can return
    #[arg(long)]
    skip_missing: bool,
    /// Only show what would be restored
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

pub(super) async fn run(context: &Context, client: &Client, args: &RestoreArgs) -> Result<()> {
    let RestoreArgs { cluster_id, take_over, .. } = args;
    let at = args.at.as_ref().map(|moment| moment.resolve(context.now()));
    let options = RestoreOptions {
        at,
        takes_over: *take_over,
        skips_missing: args.skip_missing,
        validate_only: true,
        is_checked: false,
    };
    let plan = send(context, client, cluster_id, options).await?;

    let effect = effect(context, &plan, *take_over);
    if args.dry_run {
        context.output.object(&plan, || format!("{effect}\nNothing was changed.\n"))?;
        return match plan.faults.len() {
            faults @ 1.. if !args.skip_missing => {
                Err(Failure::other(format!("the store has {}", plural(faults, "fault"))))
            }
            _ => Ok(()),
        };
    }

    context.confirm_loss(&effect, "restore", args.yes)?;
    if args.yes {
        context.output.note(&effect);
    }

    // An old cluster that still runs can have written a newer catalog than the confirmed one.
    let at = Some(Timestamp(plan.catalog.time_ms));
    let is_checked = plan.faults.is_empty();
    let confirmed = RestoreOptions { at, validate_only: false, is_checked, ..options };
    send(context, client, cluster_id, confirmed).await?;

    let result = tokio::select! {
        result = wait(context, client) => result,
        () = crate::signals::interrupted() => Err(Failure::other("interrupted")),
    };
    result.map_err(|failure| Failure::new(Exit::Partial, failure.message).help(CONTINUES))?;

    // The settings of nodes are in no backup, so this cluster can lack the claim for the restored groups.
    // The restored entries can forbid this login the review, which is no failure of the restore.
    let mut unchecked = Unchecked::default();
    let notices = Right::DESCRIBE_CLUSTER.look_up(client, review::read(client)).await;
    for notice in notices.or_note("the restored entries", &mut unchecked).iter().flatten() {
        warn(&[notice.text()]);
    }
    warn(&unchecked.warnings());

    context.output.object(&plan, || {
        format!("Restored {}. Start the clients with the address of this cluster.\n", size(&plan))
    })
}

/// Sends the request, and shows the progress of its check.
async fn send(
    context: &Context,
    client: &Client,
    cluster_id: &str,
    options: RestoreOptions,
) -> Result<RestorePlan> {
    let progress = ProgressLine::of_bytes(context, "Checking");
    let show = |done: i64, total: i64| progress.set(done.cast_unsigned(), total.cast_unsigned());
    Ok(tier::restore(client, cluster_id, options, show).await?)
}

fn size(plan: &RestorePlan) -> String {
    let number = |number: i32, noun| plural(usize::try_from(number).unwrap_or(0), noun);
    format!("{} with {}", number(plan.topics, "topic"), number(plan.partitions, "partition"))
}

fn effect(context: &Context, plan: &RestorePlan, takes_over: bool) -> String {
    let age = duration(context.now().millis_since(Timestamp(plan.catalog.time_ms)).max(0));
    let size = size(plan);
    let catalog = name(context, &plan.catalog);
    let empty = match plan.empty_topics.as_slice() {
        [] => String::new(),
        topics => {
            format!("Without records in the store, and thus empty: {}.\n", line(&listed(topics)))
        }
    };
    let faults = causes(&plan.faults, CAUSES_MAX);
    let ownership = match takes_over {
        true => {
            "--take-over stops the uploads of the old cluster if it still runs. After \
             remote.log.delete.delay.ms, this\n\
             cluster deletes the old catalogs and all objects of the old cluster that it does \
             not use, including those\n\
             that were uploaded after this catalog. This cannot be undone."
        }
        false => {
            "This cluster reads the objects of the old one, and never deletes them. If the old \
             cluster still runs, it can\n\
             delete them later. If it is lost for good, add --take-over."
        }
    };

    format!(
        "Restore {size} from {catalog}, which is {age} old.\n\
         {empty}{faults}Everything after the catalog is lost, and so are records and group \
         offsets that were not uploaded before it\n\
         (up to remote.log.upload.interval.ms, 15 min by default). A transaction at the cut can \
         be incomplete.\n\
         Mirrors are not restored.\n\
         {ownership}"
    )
}

/// Waits until all brokers accept writes, and reports what delays this.
async fn wait(context: &Context, client: &Client) -> Result<()> {
    let progress = ProgressLine::of_bytes(context, "Restoring");
    let mut total = 0;
    let clock = &context.env.clock;
    let mut last_contact = clock.monotonic();
    let mut shown = Vec::new();
    loop {
        match tier::status(client, Some(&[])).await {
            Ok(status) => {
                last_contact = clock.monotonic();
                if let Some(restore) = &status.restore {
                    if restore.is_done() {
                        return Ok(());
                    }
                    total = total.max(restore.bytes_left);
                    let done = total - restore.bytes_left + restore.loaded_bytes;
                    progress.set(done.cast_unsigned(), total.cast_unsigned());
                }

                // The texts can change with each attempt.
                let mut kinds: Vec<_> =
                    status.causes.iter().map(|cause| cause.kind.clone()).collect();
                kinds.dedup();
                if !kinds.is_empty() && kinds != shown {
                    context.output.note(causes(&status.causes, CAUSES_MAX).trim_end());
                    shown = kinds;
                }
            }
            Err(error)
                if (error.is_retriable() || matches!(error, Error::Unreachable(_)))
                    && clock.monotonic().since(last_contact) < OUTAGE_MAX => {}
            Err(error) => return Err(error.into()),
        }
        tokio::time::sleep(POLL).await;
    }
}
