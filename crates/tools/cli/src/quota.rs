//! `chronik quota`: limits for users, client IDs and addresses.

use chronik_admin::quotas::{self, ENTITY, Entity, Quota, parse_quota};
use chronik_client::Client;
use clap::Subcommand;

use crate::{
    columns::{Align, Column},
    config::ChangeArgs,
    context::Context,
    failure::Result,
};

/// A command for quotas.
#[derive(Debug, Subcommand)]
pub enum QuotaCommand {
    /// List all quotas
    #[command(visible_alias = "ls")]
    List,
    /// Set quotas
    Set {
        #[arg(help = ENTITY)]
        entity: Entity,
        /// producer_byte_rate, consumer_byte_rate, request_percentage, controller_mutation_rate or, for addresses,
        /// connection_creation_rate, with a value such as 10MB
        #[arg(required = true, value_name = "KEY=VALUE", value_parser = parse_quota)]
        quotas: Vec<(String, f64)>,
        #[command(flatten)]
        options: ChangeArgs,
    },
    /// Remove quotas
    Unset {
        #[arg(help = ENTITY)]
        entity: Entity,
        /// The keys
        #[arg(required = true, value_name = "KEY")]
        keys: Vec<String>,
        #[command(flatten)]
        options: ChangeArgs,
    },
}

const COLUMNS: &[Column<Quota>] = &[
    Column { title: "ENTITY", align: Align::Left, cell: |quota| quota.entity.as_str().into() },
    Column { title: "KEY", align: Align::Left, cell: |quota| quota.key.as_str().into() },
    Column { title: "VALUE", align: Align::Right, cell: |quota| quota.value.to_string().into() },
];

pub(crate) async fn run(context: &Context, command: &QuotaCommand) -> Result<()> {
    let client = context.client().await?;
    match command {
        QuotaCommand::List => context.output.rows(COLUMNS, &quotas::read(&client).await?),
        QuotaCommand::Set { entity, quotas, options } => {
            let quotas = quotas.iter().map(|(key, value)| (key.as_str(), Some(*value)));
            change(context, &client, entity, &quotas.collect::<Vec<_>>(), options).await
        }
        QuotaCommand::Unset { entity, keys, options } => {
            let quotas: Vec<_> = keys.iter().map(|key| (key.as_str(), None)).collect();
            change(context, &client, entity, &quotas, options).await
        }
    }
}

async fn change(
    context: &Context,
    client: &Client,
    entity: &Entity,
    quotas: &[(&str, Option<f64>)],
    options: &ChangeArgs,
) -> Result<()> {
    let (before, name) = (quotas::read(client).await?, entity.to_string());
    let shown = |value: Option<f64>| value.map_or("-".to_owned(), |value| value.to_string());
    let lines = quotas.iter().map(|(key, new)| {
        let old = before.iter().find(|quota| quota.entity == name && quota.key == *key);
        format!("{name}: {key} {} -> {}\n", shown(old.map(|quota| quota.value)), shown(*new))
    });
    let plan: String = lines.collect();
    crate::output::warn(entity.warning().as_slice());
    if !options.dry_run {
        context.confirm_change(plan.trim_end(), options.yes)?;
    }
    quotas::alter(client, entity, quotas, options.dry_run).await?;
    context.output.message(&plan)?;
    if options.dry_run {
        context.output.note("Valid. Nothing was changed.");
    }
    Ok(())
}
