//! `chronik apply`: shows the differences between a file and a cluster, asks, and applies them.

use std::path::PathBuf;

use chronik_admin::losses;
use chronik_apply::{Kind, Line, Mode, Plan, Services, Setup};
use chronik_client::Client;
use clap::Args;

use crate::{connect, context::Context, failure::Result, output::warn, style, units::plural};

pub(crate) const HELP: &str = "\
Example of a file:
  topics:  [{name: orders, partitions: 6, replicas: 3, config: {retention.ms: 7d}}]
  users:   [{name: ann, password_env: ANN_PASSWORD}, {name: bob, password_file: bob.txt}]
  roles:   [{name: shop, members: [ann, 'Group:shop-devs']}]
  acls:    [{user: 'Role:shop', operations: [read, write], resource: 'topic:orders*'}]
  quotas:  [{entity: user/ann, limits: {producer_byte_rate: 10MB}}]
  groups:  [{name: billing, config: {consumer.session.timeout.ms: 50s}}]
  schemas: [{subject: orders-value, file: order.avsc, compatibility: FULL}]
  connectors: [{name: shop-db, file: debezium.properties, config: {tasks.max: 1}}]

What the file does not name stays unchanged, unless `--prune` is set and the file has its section.";

/// Arguments of `apply`.
#[derive(Args, Debug)]
pub struct ApplyArgs {
    /// YAML or JSON file
    file: PathBuf,
    /// Delete objects and reset settings that the file does not name
    #[arg(long)]
    prune: bool,
    /// Only show the differences
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

pub(crate) async fn run(context: &Context, args: &ApplyArgs) -> Result<()> {
    let setup = &Setup::read(&context.env, &args.file)?;
    let client = context.client().await?;
    let registry = setup.needs_registry().then(|| context.registry()).transpose()?;
    let connect =
        if setup.needs_connect() { connect::required(context).await? } else { Vec::new() };
    let services = Services {
        client: &client,
        connection: context.connection_options(),
        registry: registry.as_ref(),
        connect: &connect,
    };

    let mode = if args.prune { Mode::Prune } else { Mode::Add };
    let plan = setup.plan(services, mode).await?;
    show(context, &client, &plan).await?;
    let risks = plan.risks_of_settings(&client).await;
    if args.dry_run {
        warn(&risks);
        return Ok(setup.dry_run(context, &client, plan).await?);
    }

    let has_changes = plan.has_changes();
    if plan.writes() {
        setup.check_before_resets(context, services, &plan).await?;
        confirm(context, args, setup, &plan, &risks)?;
    }

    setup.execute(context, &client, plan).await?;
    if has_changes {
        context.output.note("Applied.");
    }
    Ok(())
}

fn confirm(
    context: &Context,
    args: &ApplyArgs,
    setup: &Setup,
    plan: &Plan,
    risks: &[String],
) -> Result<()> {
    let deletions = plan.deletions();
    let resets = plan.resets();

    match deletions + resets {
        0 => context.confirm_risks("Apply these changes.", risks, args.yes),
        losses => {
            warn(risks);
            context.confirm_loss(&summary(setup, deletions, resets), &losses.to_string(), args.yes)
        }
    }
}

async fn show(context: &Context, client: &Client, plan: &Plan) -> Result<()> {
    let output = &context.output;
    if !plan.has_changes() {
        output.note("No differences.");
    }
    output.object(&plan.changes(), || plan.lines().map(colored).collect())?;

    if plan.uncompared_passwords() > 0 {
        let count = plural(plan.uncompared_passwords(), "password");
        output.note(&format!(
            "{count} cannot be compared without a login with SCRAM, and will be set again."
        ));
    }
    warn(plan.warnings());
    if !plan.deleted_topics().is_empty() {
        output.note(&losses::of_topics(client, plan.deleted_topics()).await);
    }
    Ok(())
}

fn colored(line: Line) -> String {
    let style = match line.kind {
        Kind::Create => style::GOOD,
        Kind::Set => style::WARN,
        Kind::Delete => style::BAD,
    };
    format!("{style}{}{style:#}{}\n", line.heading, line.details)
}

/// The question before deletions and resets.
fn summary(setup: &Setup, deletions: usize, resets: usize) -> String {
    let mut effects = Vec::new();
    if deletions > 0 && setup.has_only_topics() {
        effects.push(format!("{deletions} topics will be deleted with all records."));
    } else if deletions > 0 {
        effects.push(format!(
            "{} will be deleted, topics with all records.",
            plural(deletions, "object")
        ));
    }
    if resets > 0 {
        effects.push(format!("{} will be reset.", plural(resets, "setting")));
    }
    effects.join(" ")
}
