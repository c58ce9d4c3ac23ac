//! Checks of groups: rights, types and settings.

use chronik_client::{GroupListing, GroupType};
use chronik_protocol::messages::ListConfigResourcesRequest;
use chronik_types::ErrorCode;

use super::{Check, Level};
use crate::{Result, units::plural, versions};

const GROUPS_PER_REQUEST: usize = 500;
/// Kafka's resource type for groups.
const GROUP: i8 = 32;
/// The types of groups that a cluster must enable.
const FEATURES: [(GroupType, &str); 3] = [
    (GroupType::Consumer, "group.version"),
    (GroupType::Share, "share.version"),
    (GroupType::Streams, "streams.version"),
];

pub(super) async fn check(check: &mut Check<'_>) -> Result<()> {
    let groups = check.source.list_groups().await?;
    offsets(check, &groups).await?;
    settings(check).await?;
    enabled_types(check, &groups).await
}

/// Reports the groups whose offsets would not be copied.
async fn offsets(check: &mut Check<'_>, groups: &[GroupListing]) -> Result<()> {
    let (shared, others): (Vec<_>, Vec<_>) =
        groups.iter().partition(|group| group.kind == GroupType::Share);
    let ids: Vec<_> = others.iter().map(|group| group.id.clone()).collect();

    let mut denied = Vec::new();
    let mut copied = 0;
    for part in ids.chunks(GROUPS_PER_REQUEST) {
        for (id, offsets) in check.source.committed_offsets(part).await? {
            match offsets {
                Ok(offsets) => {
                    if offsets.keys().any(|name| check.plan.selection.contains(&name.topic)) {
                        copied += 1;
                    }
                }
                Err(rejection) if rejection.code == ErrorCode::GroupIdNotFound => {}
                Err(rejection) if rejection.code == ErrorCode::GroupAuthorizationFailed => {
                    denied.push(id)
                }
                Err(rejection) => return Err(rejection.about(format!("group {id}"))),
            }
        }
    }

    let help = "Give the user of the mirror Describe on these groups.";
    if !check.each(Level::Error, "the login may not read the offsets of groups", denied, help) {
        check.ok(format!("the offsets of {} can be read", plural(copied, "group")));
    }

    let help = "Let them finish their records in the source, and name them in \
                `chronik mirror move`, which takes their start offsets.";
    check.each(
        Level::Warning,
        "the offsets of share groups are not copied",
        shared.iter().map(|group| &group.id),
        help,
    );
    Ok(())
}

/// Reports the groups that have their own settings, which a mirror does not copy.
async fn settings(check: &mut Check<'_>) -> Result<()> {
    let broker = check.source.any().await?;
    // Version 0 lists other resources.
    if broker.version::<ListConfigResourcesRequest>(i16::MAX) >= Some(1) {
        let reply =
            broker.call(&ListConfigResourcesRequest { resource_types: vec![GROUP] }).await?;
        let configured =
            reply.decode()?.config_resources.into_iter().map(|group| group.resource_name);
        let help = "Compare them with `chronik config show group/NAME`, and set them with \
                    `chronik config set`.";
        check.each(Level::Warning, "the settings of groups are not copied", configured, help);
    }
    Ok(())
}

/// Reports the types of groups that the source uses and this cluster has not enabled.
async fn enabled_types(check: &mut Check<'_>, groups: &[GroupListing]) -> Result<()> {
    let Some(local) = check.local else { return Ok(()) };
    let (levels, _) = versions::features_of(&local.client.any().await?).await?;
    let disabled = FEATURES.iter().filter(|(kind, feature)| {
        levels.get(*feature).is_none_or(|level| *level == 0)
            && groups.iter().any(|group| group.kind == *kind)
    });

    let what = "the source has types of groups that this cluster has not enabled";
    check.each(
        Level::Warning,
        what,
        disabled.map(|(kind, _)| kind.name()),
        "Run `chronik cluster finish-upgrade`.",
    );
    Ok(())
}
