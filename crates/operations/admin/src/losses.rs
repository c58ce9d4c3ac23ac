//! The cost of the deletion of a topic or of offsets, for confirmations and dry runs.
//!
//! A deletion is the remedy for a full disk, so it must not depend on leaders and coordinators. Each lookup for a topic has a
//! time limit, and what it does not find is named as unknown.

mod settings;

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use chronik_client::{Client, GroupType, Isolation, PartitionName, Rejection, Topic, Topics};
use chronik_types::ErrorCode;
use futures_util::future::join_all;

pub use self::settings::{extends_retention, of_settings};
use crate::{
    Result,
    extent::{self, Extent},
    groups,
    lookup::{Lookup, Unchecked},
    retention::count_records,
    rights, sizes,
    tables::{self, TableStatus},
    tier,
    undo::{self, backup},
    units::{bytes, duration, plural},
};

/// The number of topics that are looked up together, so that a distant cluster does not cost a round trip for each.
pub const LOOKUPS_AT_ONCE: usize = 32;
/// The time limit of each lookup.
pub(crate) const LOOKUP_TIMEOUT: Duration = Duration::from_secs(10);

/// One line for each topic, about its records, its readers and its table.
pub async fn of_topics(client: &Client, topics: &[Topic]) -> String {
    let mut unchecked = Unchecked::default();
    let sizes = in_time(sizes::read(client, &mut unchecked)).await;
    let sizes = sizes.or_note("the sizes", &mut unchecked).unwrap_or_default();
    let tiered = Lookup::within(LOOKUP_TIMEOUT, tier::tiered_bytes(client)).await;
    let tiered = tiered.or_note("the object store", &mut unchecked);
    let tables = in_time(all_tables(client)).await;
    let tables = tables.or_note("the tables", &mut unchecked).unwrap_or_default();
    let positions = readers(client, &mut unchecked).await;
    let names: Vec<&str> = topics.iter().map(|topic| &*topic.name).collect();
    let deletions = in_time(undo::deletions(client, Some(&names))).await;
    let deletions =
        deletions.or_note("the protection and the backup", &mut unchecked).unwrap_or_default();

    let backup_of = async |topic: &Topic| {
        let is_saved =
            deletions.saved.contains(&*topic.name) && !deletions.protected.contains(&*topic.name);
        if is_saved { Some(backup::check(client, &topic.name).await) } else { None }
    };
    let mut records = Vec::new();
    let mut backups = Vec::new();
    for part in topics.chunks(LOOKUPS_AT_ONCE) {
        records.extend(join_all(part.iter().map(|topic| records_of(client, topic))).await);
        backups.extend(join_all(part.iter().map(backup_of)).await);
    }

    let mut lines = Vec::new();
    for ((topic, records), backup) in topics.iter().zip(records).zip(backups) {
        let name = &*topic.name;
        let mut line = format!("Topic {name} contains {records}");

        let local: Option<i64> =
            extent::partitions(topic).iter().map(|partition| sizes.get(partition)).sum();
        if let Some(size) = tiered.as_ref().and_then(|tiered| *tiered.get(name).unwrap_or(&local)) {
            line += &format!(" ({})", bytes(size));
        }
        line += ".";
        line += &readers_of(name, positions.as_ref());

        if let Some(fate) = tables.iter().find(|table| table.name == name).and_then(fate_of) {
            line += &fate;
            line += &behind_transactions(client, name).await;
        }
        if deletions.protected.contains(name) {
            line += " It has deletion.protection=true, so its deletion is refused.";
        } else if let Some(backup) = backup {
            let backup = backup
                .or_note(&format!("whether the backup has all records of {name}"), &mut unchecked);
            let risk = backup.as_ref().and_then(|backup| backup.risk(|_| 0..i64::MAX));
            let what =
                if backup.is_some() && risk.is_none() { "it" } else { "its uploaded records" };
            line += &risk.map(|risk| format!(" {risk}")).unwrap_or_default();

            let delay = duration(deletions.delete_delay_ms);
            line += &format!(
                " For {delay}, `chronik topic restore {name}` can bring {what} back from the backup."
            );
        }
        lines.push(line);
    }

    lines.extend(unchecked.sentences());
    lines.join("\n")
}

async fn all_tables(client: &Client) -> Result<Vec<TableStatus>> {
    match tables::status(client, None).await {
        Err(error) if error.code() == Some(ErrorCode::UnsupportedVersion) => Ok(Vec::new()),
        catalog => Ok(catalog?.tables),
    }
}

/// The offsets that the deletion of a group removes.
///
/// # Errors
/// The cluster would refuse the deletion, because the group has members or does not exist.
pub async fn of_group(client: &Client, group: &str) -> Result<String> {
    let refused = |code: ErrorCode| Rejection::from(code).about(format!("group {group}"));
    let state = groups::describe(client, group).await?;
    let state = state.ok_or_else(|| refused(ErrorCode::GroupIdNotFound))?;
    if !state.members.is_empty() || groups::hides_members(&state) {
        return Err(refused(ErrorCode::NonEmptyGroup));
    }

    let (kind, positions) = groups::find(client, group, GroupType::Classic).await?;
    let partitions = plural(positions.len(), "partition");
    let mut lines =
        vec![format!("Group {group} has {} for {partitions}.", groups::offsets_name(kind))];

    let mut unchecked = Unchecked::default();
    rights::sees_all_topics(client, "its offsets in other topics", &mut unchecked).await;
    lines.extend(unchecked.sentences());
    Ok(lines.join("\n"))
}

/// The partitions of each group, with their next offsets; `None` where a member reads a partition without a commit.
pub(crate) type Readers = BTreeMap<String, BTreeMap<PartitionName, Option<i64>>>;

/// `None` if a coordinator does not respond in time.
pub(crate) async fn readers(client: &Client, unchecked: &mut Unchecked) -> Option<Readers> {
    const WHAT: &str = "the groups";
    let mut listed = in_time(client.list_groups()).await.or_note(WHAT, unchecked)?;
    in_time(groups::check_visibility(client, unchecked)).await.or_note(WHAT, unchecked)?;
    let positions = in_time(groups::positions_of_listed(client, &listed)).await;
    let positions = positions.or_note(WHAT, unchecked)?;
    unchecked.include(&positions.unchecked);
    if positions.lacks_groups {
        return None;
    }

    // The others were refused.
    listed.retain(|group| positions.groups.contains_key(&group.id));
    let names: Vec<String> = listed.into_iter().map(|group| group.id).collect();
    let mut readers = Readers::new();
    for (group, state) in in_time(client.describe_groups(&names)).await.or_note(WHAT, unchecked)? {
        if state.as_ref().is_err_and(|rejection| rejection.code == ErrorCode::GroupIdNotFound) {
            continue;
        }
        let state = state.map_err(|rejection| rejection.about(format!("group {group}")));
        let state = Lookup::from(state).or_note("the members of groups", unchecked);

        let members = state.into_iter().flat_map(|state| state.members);
        let assigned = members.flat_map(|member| member.partitions);
        readers.insert(group, assigned.map(|partition| (partition, None)).collect());
    }

    for (group, offsets) in positions.groups {
        let committed =
            offsets.into_iter().map(|(partition, position)| (partition, Some(position.offset)));
        readers.entry(group).or_default().extend(committed);
    }
    Some(readers)
}

async fn records_of(client: &Client, topic: &Topic) -> String {
    let partitions = extent::partitions(topic);
    let extents = extent::read(client, &partitions, Isolation::ReadUncommitted);
    let extents = match in_time(extents).await {
        Lookup::Known(extents) => extents,
        Lookup::NotPermitted(_) | Lookup::Unavailable(_) => BTreeMap::new(),
    };
    let offsets = extent::records(extents.values());

    match partitions.len() - extents.len() + offsets.unknown {
        0 => count_records(client, &topic.name, offsets.value.unwrap_or(0)).await,
        unknown => format!(
            "an unknown number of records, because {} did not respond",
            plural(unknown, "partition")
        ),
    }
}

fn readers_of(topic: &str, positions: Option<&Readers>) -> String {
    let Some(positions) = positions else {
        return " It is unknown which groups are reading it.".to_owned();
    };

    let readers: BTreeSet<String> = positions
        .iter()
        .filter(|(_, offsets)| offsets.keys().any(|partition| *partition.topic == *topic))
        .map(|(group, _)| group.clone())
        .collect();
    match readers.len() {
        0 => String::new(),
        1 => format!(" Group {} is reading it.", list(&readers)),
        _ => format!(" Groups {} are reading it.", list(&readers)),
    }
}

/// A sentence about the offsets from the last stable ones on. They can have committed records, but are no lag of a table.
pub async fn behind_transactions(client: &Client, name: &str) -> String {
    match tokio::time::timeout(LOOKUP_TIMEOUT, unstable_offsets(client, name)).await {
        Ok(Some(0)) => String::new(),
        Ok(Some(count)) => format!(
            " It lacks {} in or behind open transactions; `chronik transaction list` shows these.",
            plural(count as usize, "offset")
        ),
        Ok(None) | Err(_) => {
            " It is unknown whether it lacks records behind open transactions.".to_owned()
        }
    }
}

/// `None` if a partition does not respond.
async fn unstable_offsets(client: &Client, name: &str) -> Option<i64> {
    let metadata = client.metadata(Topics::Named(&[name])).await.ok()?;
    let partitions = extent::partitions(metadata.topic(name)?);
    // In this order, new records are not counted.
    let all = extent::read(client, &partitions, Isolation::ReadUncommitted).await.ok()?;
    let stable = extent::read(client, &partitions, Isolation::ReadCommitted).await.ok()?;
    let behind = |(all, stable): (&Extent, &Extent)| Some((all.end? - stable.end?).max(0));
    all.values().zip(stable.values()).map(behind).sum()
}

/// What becomes of a table without its topic; nothing if it belongs to an earlier topic with that name.
fn fate_of(table: &TableStatus) -> Option<String> {
    let name = &table.name;
    let lacking = " Its table stays, but without the newest records";
    match (&*table.state, table.lag) {
        ("no-topic", _) => None,
        (_, Some(0)) => Some(format!(" Its table stays until `chronik table drop {name}`.")),
        ("paused", _) => Some(format!("{lacking}, because it is paused.")),
        _ => Some(format!("{lacking}; `chronik table sync {name}` adds them.")),
    }
}

async fn in_time<T>(request: impl Future<Output = Result<T>>) -> Lookup<T> {
    Lookup::within(LOOKUP_TIMEOUT, async { request.await.into() }).await
}

/// `a`, `a and b`, or `a, b and 5 others`.
pub(crate) fn list(names: &BTreeSet<String>) -> String {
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
