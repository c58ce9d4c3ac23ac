//! Topics that a group needs: subscribed ones, those of a topology, and the one for dead letters.

use std::collections::BTreeSet;

use chronik_client::{Client, GroupType, Metadata, Topics};
use chronik_types::ErrorCode;

use super::{Finding, by_count, enumerate};
use crate::{
    Result,
    groups::Description,
    settings::{self, Target},
};

const DEAD_LETTER_TOPIC: &str = "errors.deadletterqueue.topic.name";
const ACCEPTS_DEAD_LETTERS: &str = "errors.deadletterqueue.group.enable";
/// The state of a streams group whose topics are missing or do not fit its topology.
const NOT_READY: &str = "NotReady";

/// Requests the topics that a group needs, and reports those that are missing or unsuitable. Settings that the user may not
/// read are not checked.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn findings_of_topics(client: &Client, group: &Description) -> Result<Vec<Finding>> {
    let parts = || group.topology.iter().flat_map(|topology| &topology.subtopologies);
    let subscribed = group.members.iter().flat_map(|member| &member.topics);
    let sources: BTreeSet<&String> =
        subscribed.chain(parts().flat_map(|part| &part.source_topics)).collect();
    let internal = parts()
        .flat_map(|part| part.repartition_source_topics.iter().chain(&part.changelog_topics));
    let internal: BTreeSet<&String> = internal.collect();

    let mut findings = Vec::new();
    if !group.members.is_empty() && group.group_type() != GroupType::Classic {
        let names: Vec<&str> = sources.union(&internal).map(|name| name.as_str()).collect();
        let metadata = client.metadata(Topics::Named(&names)).await?;
        findings.extend(missing_topics(
            group,
            &missing(&metadata, sources),
            &missing(&metadata, internal),
        ));
    }

    if group.group_type() == GroupType::Share {
        findings.extend(dead_letter_topic(client, &group.group).await?);
    }
    Ok(findings)
}

fn missing<'n>(metadata: &Metadata, names: BTreeSet<&'n String>) -> Vec<&'n str> {
    let is_missing = |name: &&str| {
        metadata.topic(name).is_some_and(|topic| topic.error == ErrorCode::UnknownTopicOrPartition)
    };
    names.into_iter().map(String::as_str).filter(is_missing).collect()
}

fn missing_topics(group: &Description, sources: &[&str], internal: &[&str]) -> Option<Finding> {
    let sentence = |kind: &str, names: &[&str]| {
        let topics = by_count(names.len(), "topic", "topics");
        let verb = by_count(names.len(), "does", "do");
        let names = enumerate(names.iter().map(|name| (*name).to_owned()));
        Finding::new(format!("The {kind} {topics} {names} {verb} not exist."))
    };
    let is_streams = group.group_type() == GroupType::Streams;

    // Internal topics are created only when all sources exist.
    if let Some(first) = sources.first() {
        let finding = match is_streams {
            true => sentence("source", sources)
                .evidence("The members get no tasks until all source topics exist.".to_owned()),
            false => sentence("subscribed", sources),
        };
        return Some(finding.command(&["topic", "create", first]));
    }

    if !internal.is_empty() {
        let evidence = "The cluster creates internal topics if the members may create them and \
                        it has enough brokers for their replicas. The log output of the members \
                        has the reason.";
        return Some(sentence("internal", internal).evidence(evidence.to_owned()));
    }

    (group.state == NOT_READY).then(|| {
        let text = "The members get no tasks, because the topics do not fit the topology.";
        let evidence = "Topics are missing, or those that are joined have different numbers of \
                        partitions. The log output of the members names them.";
        Finding::new(text.to_owned()).evidence(evidence.to_owned())
    })
}

async fn dead_letter_topic(client: &Client, group: &str) -> Result<Option<Finding>> {
    let value = async |target: Target, key: &str| {
        let described = settings::describe(client, &[target], Some(&[key])).await?.pop();
        let described = described.unwrap_or_else(|| Ok(Vec::new()));
        Result::Ok(described.map(|all| settings::value(&all, key).map(str::to_owned)))
    };
    let topic = value(Target::Group(group.to_owned()), DEAD_LETTER_TOPIC).await?;
    let Some(topic) = topic.ok().flatten().filter(|name| !name.is_empty()) else { return Ok(None) };

    let accept = format!("{ACCEPTS_DEAD_LETTERS}=true");
    Ok(match value(Target::Topic(topic.clone()), ACCEPTS_DEAD_LETTERS).await? {
        Ok(Some(value)) if value.eq_ignore_ascii_case("false") => Some(
            Finding::new(format!("The dead-letter topic {topic} does not accept dead letters."))
                .evidence(
                    "Records that are rejected or run out of attempts are dropped.".to_owned(),
                )
                .command(&["config", "set", &format!("topic/{topic}"), &accept]),
        ),
        Err(rejection) if rejection.code == ErrorCode::UnknownTopicOrPartition => {
            let evidence = "Records that are rejected or run out of attempts are dropped, \
                            unless the brokers have \
                            errors.deadletterqueue.auto.create.topics.enable=true.";
            let finding = Finding::new(format!("The dead-letter topic {topic} does not exist."));
            Some(
                finding
                    .evidence(evidence.to_owned())
                    .command(&["topic", "create", &topic, "-c", &accept]),
            )
        }
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use chronik_client::Group;

    use super::*;

    #[test]
    fn the_first_cause_of_missing_tasks_is_named() {
        let text = |kind, state: &str, sources: &[&str], internal: &[&str]| {
            let group = Group { kind, state: state.to_owned(), ..Group::default() };
            let found =
                missing_topics(&Description::new("g", group, Vec::new()), sources, internal);
            found.map(|finding| finding.text).unwrap_or_default()
        };
        let streams = |sources, internal| text(GroupType::Streams, NOT_READY, sources, internal);
        assert_eq!(streams(&["a", "b"], &["c"]), "The source topics a, b do not exist.");
        assert_eq!(streams(&[], &["c"]), "The internal topic c does not exist.");
        assert!(streams(&[], &[]).ends_with("the topics do not fit the topology."));
        assert_eq!(
            text(GroupType::Share, "Stable", &["a"], &[]),
            "The subscribed topic a does not exist."
        );
        assert_eq!(text(GroupType::Streams, "Stable", &[], &[]), "");
    }
}
