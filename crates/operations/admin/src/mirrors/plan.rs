//! The rest of a move: the users, groups and topics that still follow the source, and an order for them.
//!
//! The steps are suggestions from ACLs and committed offsets. Only `mirror move` declares anything.

mod steps;

use std::collections::{BTreeMap, BTreeSet};

use chronik_client::{Client, GroupType};
use chronik_security::acl::{Acl, Roles};
use chronik_types::ErrorCode;
use serde::Serialize;

use self::steps::Remaining;
pub use self::steps::Step;
use super::{Mirror, State};
use crate::{
    Result, acls,
    lookup::{Lookup, Unchecked},
    rights, roles,
};

/// What is left, and what has moved.
#[derive(Clone, Debug, Default, Serialize)]
pub struct MovePlan {
    /// The users and groups of users with rights that follow the source, each with its type.
    pub users: BTreeSet<String>,
    /// The groups that read topics of the mirror, and have not moved.
    pub groups: BTreeSet<String>,
    /// The topics that are still copies.
    pub topics: BTreeSet<String>,
    /// The suggested commands, in an order in which each is possible.
    pub steps: Vec<Step>,
    /// The users in no step, because none of their rights names a remaining group or topic.
    pub other_users: BTreeSet<String>,
    /// The users, groups of users and roles that have moved.
    pub moved_users: BTreeSet<String>,
    /// The groups that have moved.
    pub moved_groups: BTreeSet<String>,
    /// What the plan can lack.
    pub unchecked: Unchecked,
}

/// Reads the copies of rights and offsets in this cluster. The source is not asked.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn read(client: &Client, mirror: &Mirror) -> Result<MovePlan> {
    let mut unchecked = Unchecked::default();
    let mut acls = Vec::new();
    let mut roles = Roles::default();
    if mirror.copies_acls && !mirror.has_ended {
        let rights = Lookup::from(read_rights(client).await);
        (acls, roles) = rights.or_note("the users", &mut unchecked).unwrap_or_default();
    }
    rights::sees_all_topics(client, "the offsets in all topics", &mut unchecked).await;

    let copies = mirror.topics.iter().filter(|topic| topic.state == State::Copying);
    let remaining = Remaining {
        topics: copies.map(|topic| topic.topic.clone()).collect(),
        groups: remaining_groups(client, mirror, &mut unchecked).await,
        grants: steps::grants_by_user(&acls, &roles, &mirror.moved_users),
    };

    let steps = remaining.steps(&mirror.mirror);
    let users: BTreeSet<String> = remaining.grants.keys().cloned().collect();
    let planned = steps.iter().flat_map(|step| &step.users).cloned().collect();
    Ok(MovePlan {
        other_users: &users - &planned,
        users,
        groups: remaining.groups.keys().cloned().collect(),
        topics: remaining.topics.clone(),
        steps,
        moved_users: mirror.moved_users.clone(),
        moved_groups: mirror.moved_groups.clone(),
        unchecked,
    })
}

async fn read_rights(client: &Client) -> Result<(Vec<Acl>, Roles)> {
    let acls = match acls::read(client).await {
        Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => {
            return Ok(Default::default());
        }
        acls => acls?,
    };
    Ok((acls, roles::read(client).await?.roles))
}

/// The groups that have not moved, each with the topics of the mirror in which it has offsets.
pub async fn remaining_groups(
    client: &Client,
    mirror: &Mirror,
    unchecked: &mut Unchecked,
) -> BTreeMap<String, BTreeSet<String>> {
    const WHAT: &str = "the offsets of all groups";
    let request = async {
        let mut listed = client.list_groups().await?;
        listed.retain(|group| {
            group.kind != GroupType::Share && !mirror.moved_groups.contains(&group.id)
        });
        let ids: Vec<_> = listed.into_iter().map(|group| group.id).collect();
        client.committed_offsets(&ids).await
    };
    let results = Lookup::from(request.await).or_note(WHAT, unchecked);

    let mut groups = BTreeMap::new();
    for (group, offsets) in results.into_iter().flatten() {
        let offsets = match offsets {
            Err(rejection) if rejection.code == ErrorCode::GroupIdNotFound => continue,
            offsets => Lookup::from(offsets.map_err(|rejection| rejection.about("groups"))),
        };
        let partitions = offsets.or_note(WHAT, unchecked).into_iter().flatten();
        let topics = partitions.map(|(name, _)| name.topic.to_string());
        let topics: BTreeSet<_> = topics.filter(|topic| mirror.topic(topic).is_some()).collect();
        if !topics.is_empty() {
            groups.insert(group, topics);
        }
    }
    groups
}
