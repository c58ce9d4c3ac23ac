//! `chronik topic delete`.

use std::collections::BTreeSet;

use chronik_admin::{
    lookup::{Lookup, Unchecked},
    losses,
    topics::delete_topics,
    undo::{self, DeletedTopic},
};
use chronik_client::{Client, Topic};
use clap::Args;

use super::select::Selection;
use crate::{
    context::Context,
    failure::{Failure, Result},
    output::warn,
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
    let names: Vec<&str> = topics.iter().map(|topic| &*topic.name).collect();
    if args.dry_run {
        context.output.message(&format!("{effects}\nNothing was deleted.\n"))?;
        return Ok(undo::check_unprotected(&client, &names).await?);
    }

    let has_backups =
        is_shown && undo::deletions(&client, Some(&names)).await?.saved.len() == names.len();
    let mut notes = Vec::from_iter((!has_backups).then_some("Deletion cannot be undone."));
    let word = match names.as_slice() {
        [name] => (*name).to_owned(),
        _ => {
            notes.push("Confirm with the number of topics.");
            names.len().to_string()
        }
    };
    context.confirm_loss(format!("{effects}\n{}", notes.join(" ")).trim_end(), &word, args.yes)?;

    let owned: Vec<String> = names.iter().map(ToString::to_string).collect();
    let results = delete_topics(&client, &owned).await?;
    let saved = saved_deletions(&client, &topics).await;

    let mut deleted = String::new();
    let mut failures = Vec::new();
    for (name, result) in results {
        match (result, saved.iter().find(|one| one.topic == name)) {
            (Ok(()), Some(saved)) => {
                let what = if saved.missing.is_empty() { "it" } else { "its uploaded records" };
                deleted.push_str(&format!(
                    "Deleted {name}. `chronik topic restore {name}` brings {what} back.\n"
                ));
            }
            (Ok(()), None) => deleted.push_str(&format!("Deleted {name}.\n")),
            (Err(error), _) => failures.push(error.into()),
        }
    }
    context.output.message(&deleted)?;
    Failure::summary(failures, topics.len())
}

/// The entries of these topics among the deleted ones. Warns of the offsets that they lack.
async fn saved_deletions(client: &Client, topics: &[Topic]) -> Vec<DeletedTopic> {
    let names: Vec<&str> = topics.iter().map(|topic| &*topic.name).collect();
    let mut unchecked = Unchecked::default();
    let deletions = Lookup::from(undo::deletions(client, Some(&names)).await);
    let mut saved =
        deletions.or_note("what the backup has saved", &mut unchecked).unwrap_or_default().deleted;

    let ids: BTreeSet<String> = topics.iter().map(|topic| topic.id.to_string()).collect();
    saved.retain(|one| ids.contains(&one.id));
    let missing = saved.iter().filter_map(|one| undo::describe_missing(&one.topic, &one.missing));
    warn(&Vec::from_iter(missing.chain(unchecked.warnings())));
    saved
}
