//! Checks of topics: rights, settings, message formats and names.

use std::collections::BTreeSet;

use chronik_client::{Isolation, Topics};
use chronik_mirror::{COPIED_KEYS, is_valid_setting};
use chronik_types::ErrorCode;
use futures_util::{StreamExt, stream};

use super::{Check, Level, size::Retention};
use crate::{
    Result,
    explanation::explain,
    extent,
    mirrors::batches::{self, MAGIC_AT},
    settings::{self, Target},
    units::plural,
};

const TOPICS_PER_REQUEST: usize = 200;
const FETCHES_AT_ONCE: usize = 16;
/// A name that no cluster has. The error for it shows whether a login may describe every topic.
const ABSENT_TOPIC: &str = "0-absent-topic-of-chronik-mirror-check";
const TOPIC_RIGHTS: &str = "Give the user of the mirror Describe, Read and DescribeConfigs on \
                            these topics, or leave them out with --exclude.";

/// Checks the settings, and collects those that limit the time of the copy.
pub(super) async fn settings(check: &mut Check<'_>, retentions: &mut Vec<Retention>) -> Result<()> {
    let mut denied = Vec::new();
    let mut invalid = Vec::new();
    let mut local_keys = BTreeSet::new();
    for part in check.topics.chunks(TOPICS_PER_REQUEST) {
        let targets: Vec<_> =
            part.iter().map(|topic| Target::Topic(topic.name.to_string())).collect();
        for (topic, described) in
            part.iter().zip(settings::describe(check.source, &targets, None).await?)
        {
            let settings = match described {
                Ok(settings) => settings,
                Err(rejection) if rejection.code == ErrorCode::UnknownTopicOrPartition => continue,
                Err(rejection) if rejection.code == ErrorCode::TopicAuthorizationFailed => {
                    denied.push(topic.name.clone());
                    continue;
                }
                Err(rejection) => return Err(rejection.about(format!("topic {}", topic.name))),
            };
            for setting in &settings {
                let (key, Some(value)) = (setting.key.as_str(), &setting.value) else { continue };
                let is_copied = COPIED_KEYS.contains(&key);
                if is_copied && !is_valid_setting(key, value) {
                    invalid.push(format!("{key}={value} of {}", topic.name));
                } else if !is_copied && setting.is_own() {
                    local_keys.insert(key.to_owned());
                }
            }
            retentions.push(Retention::new(topic, &settings));
        }
    }

    check.each(Level::Error, "the login may not read the settings of topics", denied, TOPIC_RIGHTS);
    let help = "The copies get the local default instead. Change these values in the source.";
    check.each(Level::Warning, "Chronik does not accept settings", invalid, help);
    let help = "Set those that you need on the copies with `chronik config set`.";
    check.each(Level::Warning, "topics have settings that are not copied", local_keys, help);
    Ok(())
}

/// Reads the first batch of each partition, and one partition of each empty topic.
pub(super) async fn records(check: &mut Check<'_>) -> Result<()> {
    let source = check.source;
    let partitions: Vec<_> =
        check.topics.iter().flat_map(|topic| extent::partitions(topic)).collect();
    let extents = extent::read(source, &partitions, Isolation::ReadUncommitted).await?;

    let mut denied = Vec::new();
    let mut old = Vec::new();
    let mut empty = Vec::new();
    let mut failed = Vec::new();
    for (name, extent) in &extents {
        if extent.start.is_none() {
            failed.push(format!("{name} has no leader"));
        }
    }

    let starts =
        extents.iter().filter(|(name, extent)| extent.records() > 0 || name.partition == 0);
    let fetches = starts.filter_map(|(name, extent)| {
        let start = extent.start?;
        let records = extent.records();
        Some(async move { (name, records, batches::fetch(source, name, start, 1).await) })
    });
    let mut results = stream::iter(fetches).buffer_unordered(FETCHES_AT_ONCE);
    while let Some((name, records, result)) = results.next().await {
        match result.map(|bytes| bytes.get(MAGIC_AT).copied()) {
            Ok(Some(0 | 1)) => old.push(&*name.topic),
            Ok(None) if records > 0 => empty.push(name),
            Ok(_) => {}
            Err(error) => match error.code() {
                Some(ErrorCode::TopicAuthorizationFailed) => denied.push(&*name.topic),
                // The retention has just deleted the batch.
                Some(ErrorCode::OffsetOutOfRange) => empty.push(name),
                Some(_) => failed.push(explain(error).message),
                None => return Err(error),
            },
        }
    }

    let mut has_error =
        check.each(Level::Error, "the login may not read topics", denied, TOPIC_RIGHTS);
    let help = "Wait for the retention of these records, or leave the topics out with --exclude \
                and copy them with MirrorMaker.";
    has_error |= check.each(Level::Error, "topics begin with the message format 0 or 1", old, help);
    has_error |=
        check.each(Level::Error, "partitions cannot be read", failed, "Repair them in the source.");
    let help = "A quota or a remote tier can delay records. Repeat the check.";
    check.each(
        Level::Warning,
        "the format is unknown in partitions that returned no batch",
        empty,
        help,
    );

    if check.topics.is_empty() {
        check.warning(
            "no topic is selected",
            "--match and --exclude are regular expressions for whole names.",
        );
    } else if !has_error {
        check.ok(format!(
            "{} with {} can be read",
            plural(check.topics.len(), "topic"),
            plural(partitions.len(), "partition")
        ));
    }
    Ok(())
}

/// Reports the topics that the source does not list for this login. `stored` has those in its data directories.
pub(super) async fn invisible(check: &mut Check<'_>, stored: BTreeSet<&str>) -> Result<()> {
    let is_unlisted =
        |name: &&str| check.plan.selection.contains(name) && check.metadata.topic(name).is_none();
    let mut names: Vec<_> = stored.into_iter().filter(is_unlisted).collect();
    names.push(ABSENT_TOPIC);
    let mut denied = check.source.metadata(Topics::Named(&names)).await?.topics;
    denied.retain(|topic| topic.error == ErrorCode::TopicAuthorizationFailed);

    let existing = denied.iter().map(|topic| &*topic.name).filter(|name| *name != ABSENT_TOPIC);
    if !check.each(Level::Error, "the login may not see topics", existing, TOPIC_RIGHTS)
        && !denied.is_empty()
    {
        check.warning(
            "the login may not describe every topic, and the mirror does not notice those that \
             it cannot see",
            "Give the user of the mirror Describe on all topics (`topic:*`).",
        );
    }
    Ok(())
}

pub(super) fn conflicts(check: &mut Check<'_>) {
    let Some(local) = check.local else { return };
    let mut copied = Vec::new();
    let mut own = Vec::new();
    for topic in check.topics.iter().filter(|topic| local.metadata.topic(&topic.name).is_some()) {
        match local.mirrors.iter().find(|mirror| mirror.writes(&topic.name)) {
            Some(mirror) => copied.push(format!("{} (mirror {})", topic.name, mirror.mirror)),
            None => own.push(topic.name.clone()),
        }
    }

    let help = "Leave them out with --exclude, or delete that mirror with --delete-topics.";
    let mut has_conflict =
        check.each(Level::Error, "a mirror already copies topics with these names", copied, help);
    has_conflict |= match check.plan.replaces {
        true => check.each(
            Level::Warning,
            "--replace deletes local topics",
            own,
            "Leave out those to keep with --exclude.",
        ),
        false => {
            let help = "Leave them out with --exclude, or delete them with \
                        `chronik mirror create --replace`.";
            check.each(Level::Error, "this cluster has topics with the same names", own, help)
        }
    };
    if !has_conflict {
        check.ok("this cluster has no topic with one of the names");
    }
}
