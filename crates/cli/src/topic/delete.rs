//! `chronik topic delete`.

use std::{collections::BTreeSet, time::Duration};

use chronik_admin::tables::{self, TableStatus};
use chronik_admin::{tier, topics::delete_topics};
use chronik_client::{Client, Isolation, Topic};
use clap::Args;

use super::{
    describe::{count_records, group_offsets},
    select::Selection,
};
use crate::{
    context::Context,
    extent,
    failure::{Failure, Result},
    sizes,
    table::behind_transactions,
    units::{bytes, plural},
};

/// The time limit of each lookup for the question before a deletion.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(10);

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
    let effects = if is_shown { effects(&client, &topics).await } else { String::new() };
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

/// One sentence about the content of each topic and its readers, as far as they can be found in time.
async fn effects(client: &Client, topics: &[Topic]) -> String {
    let sizes = in_time(sizes::read(client)).await.unwrap_or_default();
    let tiered = tokio::time::timeout(LOOKUP_TIMEOUT, tier::tiered_bytes(client)).await.ok();
    let tables = in_time(tables::status(client, None))
        .await
        .map(|catalog| catalog.tables)
        .unwrap_or_default();
    let mut lines = Vec::new();
    let mut has_coordinators = true;
    for topic in topics {
        let partitions = extent::partitions(topic);
        let extents = extent::read(client, &partitions, Isolation::ReadUncommitted);
        let extents = in_time(extents).await.unwrap_or_default();
        let offsets = extent::records(extents.values());
        let records = match partitions.len() - extents.len() + offsets.unknown {
            0 => count_records(client, &topic.name, offsets.value.unwrap_or(0)).await,
            unknown => format!(
                "an unknown number of records, because {} did not respond",
                plural(unknown, "partition")
            ),
        };
        let local: Option<i64> = partitions.iter().map(|partition| sizes.get(partition)).sum();
        let size = tiered.as_ref().and_then(|tiered| *tiered.get(&*topic.name).unwrap_or(&local));
        let size = size.map(|size| format!(" ({})", bytes(size))).unwrap_or_default();
        let offsets =
            if has_coordinators { in_time(group_offsets(client, &topic.name)).await } else { None };
        has_coordinators = offsets.is_some();
        let offsets = offsets.filter(|offsets| !offsets.lacks_groups);
        let readers = match offsets.map(|offsets| BTreeSet::from_iter(offsets.groups.into_keys())) {
            None => " It is unknown which groups are reading it.".to_owned(),
            Some(groups) if groups.is_empty() => String::new(),
            Some(groups) if groups.len() == 1 => format!(" Group {} is reading it.", list(&groups)),
            Some(groups) => format!(" Groups {} are reading it.", list(&groups)),
        };
        let mut table = tables.iter().find(|table| table.name == *topic.name).and_then(fate_of);
        if let Some(text) = &mut table {
            *text += &behind_transactions(client, &topic.name).await;
        }
        lines.push(format!(
            "Topic {} contains {records}{size}.{readers}{}",
            topic.name,
            table.unwrap_or_default()
        ));
    }
    lines.join("\n")
}

/// What becomes of a table without its topic; nothing if it belongs to an earlier topic with that name.
fn fate_of(table: &TableStatus) -> Option<String> {
    let (name, lacking) = (&table.name, " Its table stays, but without the newest records");
    match (&*table.state, table.lag) {
        ("no-topic", _) => None,
        (_, Some(0)) => Some(format!(" Its table stays until `chronik table drop {name}`.")),
        ("paused", _) => Some(format!("{lacking}, because it is paused.")),
        _ => Some(format!("{lacking}; `chronik table sync {name}` adds them.")),
    }
}

/// The result of a lookup; `None` if it fails or takes too long.
async fn in_time<T, E>(lookup: impl Future<Output = Result<T, E>>) -> Option<T> {
    tokio::time::timeout(LOOKUP_TIMEOUT, lookup).await.ok()?.ok()
}

/// `a`, `a and b`, or `a, b and 5 others`.
fn list(names: &BTreeSet<String>) -> String {
    const SHOWN: usize = 3;
    let mut shown: Vec<String> = names.iter().take(SHOWN).cloned().collect();
    if names.len() > SHOWN {
        shown.truncate(SHOWN - 1);
        shown.push(format!("{} others", names.len() + 1 - SHOWN));
    }
    match shown.pop() {
        Some(last) if shown.is_empty() => last,
        Some(last) => format!("{} and {last}", shown.join(", ")),
        None => String::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_lists_are_shortened() {
        let shown = |names: &str| list(&names.split(' ').map(str::to_owned).collect());
        assert_eq!(shown("a"), "a");
        assert_eq!(shown("a b c"), "a, b and c");
        assert_eq!(shown("a b c d"), "a, b and 2 others");
    }
}
