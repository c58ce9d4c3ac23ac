//! `chronik schema`: the subjects of any schema registry.

mod adopt;
mod delete;
mod diff;
pub(crate) mod file_options;
mod import;
pub(crate) mod list;
mod register;
mod settings;
mod show;

use chronik_admin::explanation::Cause;
use chronik_client::{Client, Topics};
use chronik_registry::api::SchemaBody;
use chronik_registry_client::{Registry, Version};
use chronik_types::internal_topics::SCHEMAS;
use clap::{Args, Subcommand};

use crate::{
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    output::plain,
    registry::OptionalRegistry,
    similarity::nearest,
};

/// Arguments of `schema`.
#[derive(Args, Debug)]
pub struct SchemaArgs {
    #[command(subcommand)]
    command: SchemaCommand,
    /// Print JSON, like `-f json`
    #[arg(long, global = true)]
    pub(crate) json: bool,
}

#[derive(Debug, Subcommand)]
enum SchemaCommand {
    /// List subjects with their latest versions
    #[command(visible_alias = "ls")]
    List(list::ListArgs),
    /// Print the schema of a version, or that with an ID
    #[command(aliases = ["get", "describe"])]
    Show(show::ShowArgs),
    /// List the versions of a subject
    Versions(list::VersionsArgs),
    /// Compare two versions or files, and show whether each reads the records of the other
    Diff(diff::DiffArgs),
    /// Check whether a file could be the next version of a subject; exit code 10 if not
    Check(register::CheckArgs),
    /// Add a file as the next version of a subject, together with the files that it imports
    #[command(alias = "create")]
    Register(register::RegisterArgs),
    /// Delete a subject or one of its versions
    #[command(visible_alias = "rm")]
    Delete(delete::DeleteArgs),
    /// Show or change the compatibility level of a subject or of the registry
    Compatibility(settings::CompatibilityArgs),
    /// Show or change whether a subject or the registry accepts new versions
    Mode(settings::ModeArgs),
    /// Take over a topic _schemas that another registry has written
    Adopt(adopt::AdoptArgs),
    /// Copy another registry, with its IDs, versions and settings
    Import(import::ImportArgs),
}

pub(crate) async fn run(context: &Context, args: &SchemaArgs) -> Result<()> {
    let registry = &context.registry()?;
    match &args.command {
        SchemaCommand::List(args) => list::subjects(context, registry, args).await,
        SchemaCommand::Show(args) => show::run(context, registry, args).await,
        SchemaCommand::Versions(args) => list::versions(context, registry, args).await,
        SchemaCommand::Diff(args) => diff::run(context, registry, args).await,
        SchemaCommand::Check(args) => register::check(context, registry, args).await,
        SchemaCommand::Register(args) => register::run(context, registry, args).await,
        SchemaCommand::Delete(args) => delete::run(context, registry, args).await,
        SchemaCommand::Compatibility(args) => settings::level(context, registry, args).await,
        SchemaCommand::Mode(args) => settings::mode(context, registry, args).await,
        SchemaCommand::Adopt(args) => adopt::run(context, registry, args).await,
        SchemaCommand::Import(args) => import::run(context, registry, args).await,
    }
}

/// The registry, for a command that only mentions it. An address is guessed only if the cluster has its topic.
pub(crate) async fn expected_registry(
    context: &Context,
    client: &Client,
) -> Result<Option<OptionalRegistry>> {
    let Some(located) = context.optional_registry()? else { return Ok(None) };
    // A request for the topic by name would be logged as a denial for most users.
    let is_expected =
        !located.is_guessed || client.metadata(Topics::All).await?.topic(SCHEMAS).is_some();
    Ok(is_expected.then_some(located))
}

/// Rejects an empty subject, as from an unset variable, which would stand for the whole registry.
pub(crate) fn parse_subject(text: &str) -> Result<String, &'static str> {
    if text.trim().is_empty() { Err("the subject is empty") } else { Ok(text.to_owned()) }
}

/// A version, which must exist.
pub(crate) async fn require(
    registry: &Registry,
    subject: &str,
    version: Version,
) -> Result<SchemaBody> {
    match registry.version(subject, version).await {
        Err(error) if error.cause == Cause::NotFound => {
            Err(missing(registry, subject, version).await)
        }
        result => Ok(result?),
    }
}

/// The error for a version that does not exist, with what the user can have meant.
async fn missing(registry: &Registry, subject: &str, version: Version) -> Failure {
    let command = |words: &[&str]| plain(&chronik_admin::command_line::command(words));
    let failure = |text: String| Failure::new(Exit::NotFound, plain(&text));
    if registry.versions(subject, true).await.is_ok_and(|numbers| !numbers.is_empty()) {
        let list = command(&["schema", "versions", subject, "--deleted"]);
        return match version {
            Version::Latest => failure(format!("subject {subject} is soft-deleted")),
            Version::Number(number) => {
                failure(format!("subject {subject} has no version {number}"))
            }
        }
        .help(format!("`{list}` shows its versions."));
    }

    let all = registry.subjects(false).await.unwrap_or_default();
    let of_topic = all.get(&format!("{subject}-value")).map(String::as_str);
    let help = match of_topic.or_else(|| nearest(subject, all.iter().map(String::as_str))) {
        Some(similar) => plain(&format!("Did you mean {similar}?")),
        None => "`chronik schema list` shows all subjects.".to_owned(),
    };
    failure(format!("subject {subject} does not exist")).help(help)
}
