//! `chronik schema check` and `chronik schema register`.

use std::path::PathBuf;

use chronik_registry_client::{
    Registry,
    file::SchemaFile,
    registration::{Outcome, examine, register},
};
use clap::Args;
use clap_complete::ArgValueCandidates;

use super::{file_options::FileOptions, parse_subject};
use crate::{
    completion,
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
};

/// Arguments of `schema check`.
#[derive(Args, Debug)]
pub(super) struct CheckArgs {
    /// The subject, such as orders-value for the values of the topic orders
    #[arg(value_parser = parse_subject, add = ArgValueCandidates::new(completion::subjects))]
    subject: String,
    /// The schema: Avro, Protobuf or JSON Schema; - is standard input
    file: PathBuf,
    #[command(flatten)]
    options: FileOptions,
    /// Ignore the order of attributes and fields where it has no meaning
    #[arg(long)]
    normalize: bool,
}

/// Arguments of `schema register`.
#[derive(Args, Debug)]
pub(super) struct RegisterArgs {
    #[command(flatten)]
    schema: CheckArgs,
    /// Only check the file
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

pub(super) async fn check(context: &Context, registry: &Registry, args: &CheckArgs) -> Result<()> {
    let file = read(context, registry, args).await?;
    print(context, &examine(registry, &file, args.normalize).await?)
}

pub(super) async fn run(context: &Context, registry: &Registry, args: &RegisterArgs) -> Result<()> {
    let file = read(context, registry, &args.schema).await?;
    let mut outcome = examine(registry, &file, args.schema.normalize).await?;
    if !args.dry_run && outcome.is_compatible() && outcome.id.is_none() {
        context.confirm_change(outcome.text().trim_end(), args.yes)?;
        outcome = register(registry, &file, args.schema.normalize).await?;
    }
    print(context, &outcome)
}

async fn read(context: &Context, registry: &Registry, args: &CheckArgs) -> Result<SchemaFile> {
    let CheckArgs { file, subject, options, .. } = args;
    Ok(SchemaFile::read(&context.env, Some(registry), file, subject, options).await?)
}

fn print(context: &Context, outcome: &Outcome) -> Result<()> {
    context.output.object(outcome, || outcome.text())?;
    if outcome.is_compatible() { Ok(()) } else { Err(Failure::new(Exit::ConditionNotMet, "")) }
}
