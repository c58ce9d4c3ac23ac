//! Comparison of the state that a mirror copies periodically: topics, settings, group offsets, ACLs, roles and quotas.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    time::Duration,
};

use chronik_client::{Client, GroupType, PartitionName, Topics};
use chronik_mirror::{COPIED_KEYS, Declarations, is_valid_setting, is_write_fence};
use chronik_security::acl::{Acl, RoleEntry, Roles};
use chronik_security::quota::{Quota, QuotaEntity};
use chronik_types::ErrorCode;

use super::{Side, Verification};
use crate::{
    Error, Result,
    acls::{self, Entry},
    mirrors::{Mirror, Selection, State},
    quotas, roles,
    settings::{self, Target},
};

/// Two intervals of the copy, and time for its requests.
const COPY_TIME: Duration = Duration::from_secs(25);
const INTERVAL: Duration = Duration::from_secs(1);
const NAMES_PER_REQUEST: usize = 200;

/// What is compared.
pub(super) struct Scope<'s> {
    pub mirror: &'s Mirror,
    /// What has moved, and is not compared.
    pub declared: Declarations,
    /// The topics that still follow the source.
    pub topics: BTreeSet<&'s str>,
    /// Whether also new topics, ACLs and quotas follow.
    pub is_whole: bool,
}

/// Something that has a value in a cluster, in the order of the comparison.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Item {
    Partitions {
        topic: String,
    },
    Setting {
        topic: String,
        key: String,
    },
    /// The key is set on the topic, so its value does not change with a default.
    Explicit {
        topic: String,
        key: String,
    },
    Offset {
        group: String,
        partition: PartitionName,
    },
    Acl(String),
    Role(RoleEntry),
    Quota {
        entity: String,
        key: String,
    },
}

impl fmt::Display for Item {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Partitions { topic } => write!(f, "the number of partitions of topic {topic}"),
            Self::Setting { topic, key } => write!(f, "{key} of topic {topic}"),
            Self::Explicit { topic, key } => write!(f, "an own value for {key} of topic {topic}"),
            Self::Offset { group, partition } => {
                write!(f, "the offset of group {group} in {partition}")
            }
            Self::Acl(text) => write!(f, "the ACL `{text}`"),
            Self::Role(RoleEntry { role, member: None }) => write!(f, "the role {role}"),
            Self::Role(RoleEntry { role, member: Some(member) }) => {
                write!(f, "the member {member} of role {role}")
            }
            Self::Quota { entity, key } => write!(f, "the quota {key} of {entity}"),
        }
    }
}

type Values = BTreeMap<Item, String>;

/// Offsets and rights that only this cluster has can be its own. They are a difference if the mirror has copied more
/// rights than the source has.
pub(super) async fn compare(
    source: Side<'_>,
    local: Side<'_>,
    scope: &Scope<'_>,
    result: &mut Verification,
) -> Result<()> {
    let read =
        async |side: Side<'_>| values(side.client, scope).await.map_err(|error| side.locate(error));
    let mut different = read(source).await?;
    let first_own = read(local).await?;

    let count = |is_kind: fn(&Item) -> bool| different.keys().filter(|item| is_kind(item)).count();
    result.settings = count(|item| matches!(item, Item::Setting { .. }));
    result.group_offsets = count(|item| matches!(item, Item::Offset { .. }));
    result.acls = count(|item| matches!(item, Item::Acl(_)));
    result.quotas = count(|item| matches!(item, Item::Quota { .. }));

    let exempt = exempt_rights(source, scope).await?;
    let mut extra = only_here(&different, &first_own);
    let kept = extra.iter().filter(|item| exempt.contains(item));
    let expected = RightCounts::of(different.keys().chain(kept));
    different.retain(|item, _| !exempt.contains(item));
    different.retain(|item, theirs| first_own.get(item) != Some(theirs));

    result.moved_groups = scope.declared.groups.iter().cloned().collect();
    let copied_roles = match extra.iter().any(|item| matches!(item, Item::Role(_))) {
        true => read_roles(local.client, Some(&scope.mirror.mirror)).await?,
        false => Roles::default(),
    };

    // The mirror copies this state periodically, so a difference counts only if it lasts.
    let clock = &local.client.env().clock;
    let begin = clock.monotonic();
    let is_paused = scope.mirror.state == State::Paused;
    let unexplained = extra.iter().filter(|item| !exempt.contains(item));
    let mut stale = stale_right(unexplained, scope.mirror, &expected, &copied_roles);
    while (!different.is_empty() || stale.is_some())
        && !is_paused
        && clock.monotonic().since(begin) < COPY_TIME
    {
        tokio::time::sleep(INTERVAL).await;
        let theirs = read(source).await?;
        let own = read(local).await?;
        keep_lasting(&mut different, &first_own, &theirs, &own);

        let extra_now = only_here(&theirs, &own);
        // If an extra item has disappeared, the mirror does follow the deletions of the source.
        if extra.iter().any(|item| !extra_now.contains(item)) {
            stale = None;
        }
        extra = extra_now;
    }

    result.only_here = extra.iter().map(ToString::to_string).collect();
    result.difference = different.first_key_value().map(|(item, theirs)| {
        format!(
            "{item} is {theirs} in the source, and {} here",
            first_own.get(item).map_or("missing", String::as_str)
        )
    });
    let deleted = stale.map(|item| {
        format!("this cluster has copies of rights that the source has deleted; only it has {item}")
    });
    result.difference = result.difference.take().or(deleted);
    Ok(())
}

/// The number of rights of each kind.
#[derive(Default)]
struct RightCounts {
    acls: usize,
    quotas: usize,
}

impl RightCounts {
    fn of<'i>(items: impl Iterator<Item = &'i Item>) -> Self {
        let mut counts = Self::default();
        for item in items {
            match item {
                Item::Acl(_) => counts.acls += 1,
                Item::Quota { .. } => counts.quotas += 1,
                Item::Role(_)
                | Item::Partitions { .. }
                | Item::Setting { .. }
                | Item::Explicit { .. }
                | Item::Offset { .. } => {}
            }
        }
        counts
    }
}

/// The first right in `only_here` of which the mirror has a copy, or more copies of that kind than expected.
fn stale_right<'i>(
    mut only_here: impl Iterator<Item = &'i Item>,
    mirror: &Mirror,
    expected: &RightCounts,
    copied_roles: &Roles,
) -> Option<Item> {
    let exceeds = |copied: i32, expected: usize| {
        usize::try_from(copied).is_ok_and(|copied| copied > expected)
    };
    let stale = only_here.find(|item| match item {
        Item::Acl(_) => exceeds(mirror.copied_acls, expected.acls),
        Item::Quota { .. } => exceeds(mirror.copied_quotas, expected.quotas),
        // A role without members gives no rights, and each member is an item of its own.
        Item::Role(entry) => entry.member.is_some() && copied_roles.contains(entry),
        Item::Partitions { .. }
        | Item::Setting { .. }
        | Item::Explicit { .. }
        | Item::Offset { .. } => false,
    });
    stale.cloned()
}

/// The single rights in which the clusters may differ: those that an earlier release has kept or left out, and the entries
/// for exactly one moved topic or group, which can keep clients away from it in the source.
async fn exempt_rights(source: Side<'_>, scope: &Scope<'_>) -> Result<BTreeSet<Item>> {
    if !scope.is_whole || !scope.mirror.copies_acls {
        return Ok(BTreeSet::new());
    }

    let declared = &scope.declared;
    let theirs = read_acls(source.client).await?;
    let fences = theirs.iter().filter(|acl| declared.names_moved_resource(acl));
    let acls = fences.chain(&declared.exemptions.acls);
    let acls = acls.map(|acl| Item::Acl(Entry::from(acl).text()));
    Ok(acls.chain(declared.exemptions.members.iter().cloned().map(Item::Role)).collect())
}

fn only_here(theirs: &Values, own: &Values) -> Vec<Item> {
    let items = own.keys().filter(|item| {
        matches!(item, Item::Offset { .. } | Item::Acl(_) | Item::Role(_) | Item::Quota { .. })
    });
    items.filter(|item| !theirs.contains_key(item)).cloned().collect()
}

/// Keeps the items that still differ, and whose local value has not changed since the first read.
/// An offset that advances all the time is never equal in both clusters, but its copy changes too.
fn keep_lasting(different: &mut Values, first_own: &Values, theirs: &Values, own: &Values) {
    different.retain(|item, _| {
        theirs.contains_key(item)
            && own.get(item) != theirs.get(item)
            && own.get(item) == first_own.get(item)
    });
}

async fn values(client: &Client, scope: &Scope<'_>) -> Result<Values> {
    let mirror = scope.mirror;
    let mut values = Values::new();
    let selection =
        if scope.is_whole { Selection::new(&mirror.include, &mirror.exclude).ok() } else { None };

    let mut existing = Vec::new();
    for topic in client.metadata(Topics::All).await?.topics {
        let is_selected =
            selection.as_ref().is_some_and(|selection| selection.contains(&topic.name));
        let is_copied = scope.topics.contains(&*topic.name);
        if is_copied || (is_selected && !topic.is_internal && mirror.topic(&topic.name).is_none()) {
            values.insert(
                Item::Partitions { topic: topic.name.to_string() },
                topic.partitions.len().to_string(),
            );
        }
        if is_copied {
            existing.push(topic.name.to_string());
        }
    }

    add_settings(client, &existing, &mut values).await.or_else(Error::empty_if_unsupported)?;
    if !existing.is_empty() {
        add_offsets(client, scope, &mut values).await.or_else(Error::empty_if_unsupported)?;
    }
    if scope.is_whole && mirror.copies_acls {
        add_rights(client, &scope.declared, &mut values).await?;
    }
    Ok(values)
}

async fn add_settings(client: &Client, topics: &[String], values: &mut Values) -> Result<()> {
    for part in topics.chunks(NAMES_PER_REQUEST) {
        let targets: Vec<_> = part.iter().cloned().map(Target::Topic).collect();
        let described = settings::describe(client, &targets, Some(COPIED_KEYS)).await?;
        for (topic, settings) in part.iter().zip(described) {
            let settings = settings
                .map_err(|rejection| rejection.about(format!("settings of topic {topic}")))?;
            for setting in settings {
                let is_own = setting.is_own();
                if let Some(value) =
                    setting.value.filter(|value| is_valid_setting(&setting.key, value))
                {
                    if is_own {
                        let item =
                            Item::Explicit { topic: topic.clone(), key: setting.key.clone() };
                        values.insert(item, "present".to_owned());
                    }
                    values.insert(
                        Item::Setting { topic: topic.clone(), key: setting.key },
                        normalized(&value),
                    );
                }
            }
        }
    }
    Ok(())
}

/// One spelling of a number or a list.
fn normalized(value: &str) -> String {
    if value.contains('.')
        && let Ok(ratio) = value.trim().parse::<f64>()
    {
        return ratio.to_string();
    }
    Vec::from_iter(value.split(',').map(str::trim).collect::<BTreeSet<_>>()).join(",")
}

async fn add_offsets(client: &Client, scope: &Scope<'_>, values: &mut Values) -> Result<()> {
    let groups = client.list_groups().await?.into_iter();
    let groups = groups.filter(|group| {
        group.kind != GroupType::Share && !scope.declared.groups.contains(&group.id)
    });
    for part in groups.map(|group| group.id).collect::<Vec<_>>().chunks(NAMES_PER_REQUEST) {
        for (group, offsets) in client.committed_offsets(part).await? {
            let offsets = match offsets {
                Err(rejection) if rejection.code == ErrorCode::GroupIdNotFound => continue,
                other => other.map_err(|rejection| rejection.about(format!("group {group}")))?,
            };
            for (partition, committed) in offsets {
                if scope.topics.contains(&*partition.topic) {
                    values.insert(
                        Item::Offset { group: group.clone(), partition },
                        committed.offset.to_string(),
                    );
                }
            }
        }
    }
    Ok(())
}

async fn read_acls(client: &Client) -> Result<Vec<Acl>> {
    match acls::read(client).await {
        Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => Ok(Vec::new()),
        other => other.or_else(Error::empty_if_unsupported),
    }
}

async fn read_roles(client: &Client, copied_by: Option<&str>) -> Result<Roles> {
    match roles::describe(client, copied_by).await {
        Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => Ok(Roles::default()),
        other => Ok(other?.roles),
    }
}

async fn add_rights(client: &Client, declared: &Declarations, values: &mut Values) -> Result<()> {
    let moved = &declared.principals;
    let acls = read_acls(client).await?;
    let copied = acls.iter().filter(|acl| !is_write_fence(acl) && !moved.has_acl(acl));
    values.extend(copied.map(|acl| (Item::Acl(Entry::from(acl).text()), "present".to_owned())));

    let roles = read_roles(client, None).await?;
    let following = roles.entries().filter(|entry| !moved.has_role_entry(entry));
    values.extend(following.map(|entry| (Item::Role(entry), "present".to_owned())));

    let quotas = quotas::read(client).await.or_else(Error::empty_if_unsupported)?;
    let has_moved = |entity: &str| {
        let Ok(quotas::Entity(parts)) = entity.parse() else { return false };
        let parts = parts.iter().map(|(kind, name)| (*kind, name.as_deref()));
        QuotaEntity::from_parts(parts).is_ok_and(|entity| moved.has_quota(&entity))
    };
    let known = quotas
        .into_iter()
        .filter(|quota| Quota::from_key(&quota.key).is_some() && !has_moved(&quota.entity));
    values.extend(known.map(|quota| {
        (Item::Quota { entity: quota.entity, key: quota.key }, quota.value.to_string())
    }));
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_value_that_does_not_follow_is_a_difference() {
        let lasts = |theirs: Option<&str>, own: &str| {
            let with = |value: Option<&str>| {
                Values::from_iter(value.map(|value| (Item::Acl(String::new()), value.to_owned())))
            };
            let mut different = with(Some("5"));
            keep_lasting(&mut different, &with(Some("1")), &with(theirs), &with(Some(own)));
            !different.is_empty()
        };
        assert!(lasts(Some("5"), "1") && lasts(Some("9"), "1"));
        assert!(!lasts(Some("9"), "6") && !lasts(Some("1"), "1") && !lasts(None, "1"));
    }

    #[test]
    fn spellings_of_a_setting_are_equal() {
        assert_eq!(
            ["0.50", "delete, compact", "-1"].map(normalized),
            ["0.5", "compact,delete", "-1"]
        );
    }
}
