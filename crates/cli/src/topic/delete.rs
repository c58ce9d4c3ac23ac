//! `chronik topic delete`.

use chronik_admin::{losses, topics::delete_topics};
use clap::Args;

use super::select::Selection;
use crate::{
    context::Context,
    failure::{Failure, Result},
};

/// Arguments of `topic delete`.
#[derive(Args, Debug)]
pub struct DeleteArgs {
    #[command(flatten)]
    topics: Selection,
    /// Only show what would be deleted
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

pub(super) async fn run(context: &Context, args: &DeleteArgs) -> Result<()> {
    let client = context.client().await?;
    let topics = args.topics.find(&client).await?;
    // A deletion is the remedy for full disks, so it must not depend on leaders and coordinators.
    let is_shown = args.dry_run || !args.yes;
    let effects = if is_shown { losses::of_topics(&client, &topics).await } else { String::new() };
    if args.dry_run {
        return context.output.message(&format!("{effects}\nNothing was deleted.\n"));
    }
    let (word, what) = match topics.as_slice() {
        [topic] => (topic.name.to_string(), "Deletion cannot be undone."),
        topics => (
            topics.len().to_string(),
            "Deletion cannot be undone. Confirm with the number of topics.",
        ),
    };
    context.confirm_loss(&format!("{effects}\n{what}"), &word, args.yes)?;
    let names: Vec<String> = topics.iter().map(|topic| topic.name.to_string()).collect();
    let mut deleted = String::new();
    let mut failures = Vec::new();
    for (name, result) in delete_topics(&client, &names).await? {
        match result {
            Ok(()) => deleted.push_str(&format!("Deleted {name}.\n")),
            Err(error) => failures.push(error.into()),
        }
    }
    context.output.message(&deleted)?;
    Failure::summary(failures, topics.len())
}
