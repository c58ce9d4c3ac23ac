//! Topics that a group needs: subscribed ones, those of a topology, and the one for dead letters.

use std::collections::BTreeSet;

use chronik_client::{Client, GroupType, Metadata, Topics};
use chronik_security::acl::Operation;
use chronik_types::ErrorCode;

use super::{Finding, by_count, enumerate};
use crate::{
    Result,
    groups::Description,
    lookup::Unchecked,
    rights::{self, Right},
    settings::{self, Target},
};

const DEAD_LETTER_TOPIC: &str = "errors.deadletterqueue.topic.name";
const ACCEPTS_DEAD_LETTERS: &str = "errors.deadletterqueue.group.enable";
/// The state of a streams group whose topics are missing or do not fit its topology.
const NOT_READY: &str = "NotReady";

/// Requests the topics that a group needs, and reports those that are missing or unsuitable.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn findings_of_topics(
    client: &Client,
    group: &Description,
    unchecked: &mut Unchecked,
) -> Result<Vec<Finding>> {
    let parts = || group.topology.iter().flat_map(|topology| &topology.subtopologies);
    let subscribed = group.members.iter().flat_map(|member| &member.topics);
    let sources: BTreeSet<&String> =
        subscribed.chain(parts().flat_map(|part| &part.source_topics)).collect();
    let internal = parts()
        .flat_map(|part| part.repartition_source_topics.iter().chain(&part.changelog_topics));
    let internal: BTreeSet<&String> = internal.collect();

    let mut findings = Vec::new();
    if !group.members.is_empty() && group.group_type() != GroupType::Classic {
        let mut names: Vec<String> = sources.union(&internal).map(|name| (*name).clone()).collect();
        rights::retain_permitted(
            client,
            &mut names,
            |name| Right::topic(Operation::Describe, name),
            "the subscribed topics",
            unchecked,
        )
        .await?;

        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        let metadata = client.metadata(Topics::Named(&names)).await?;
        findings.extend(missing_topics(
            group,
            &missing(&metadata, sources),
            &missing(&metadata, internal),
        ));
    }

    if group.group_type() == GroupType::Share {
        findings.extend(dead_letter_topic(client, &group.group, unchecked).await);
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

async fn dead_letter_topic(
    client: &Client,
    group: &str,
    unchecked: &mut Unchecked,
) -> Option<Finding> {
    const WHAT: &str = "the dead-letter topic";
    let of_group = settings::look_up(client, &Target::Group(group.to_owned())).await;
    let of_group = of_group.or_note(WHAT, unchecked)?;
    let topic = settings::value(&of_group, DEAD_LETTER_TOPIC).filter(|name| !name.is_empty())?;

    let target = Target::Topic(topic.to_owned());
    let request = async {
        match settings::describe_one(client, &target).await {
            Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => Ok(None),
            described => described.map(Some),
        }
    };
    let described = target.right_to_describe().look_up(client, request).await;

    let accept = format!("{ACCEPTS_DEAD_LETTERS}=true");
    let Some(of_topic) = described.or_note(WHAT, unchecked)? else {
        let evidence = "Records that are rejected or run out of attempts are dropped, \
                        unless the brokers have \
                        errors.deadletterqueue.auto.create.topics.enable=true.";
        let finding = Finding::new(format!("The dead-letter topic {topic} does not exist."));
        return Some(
            finding
                .evidence(evidence.to_owned())
                .command(&["topic", "create", topic, "-c", &accept]),
        );
    };

    let refuses = settings::value(&of_topic, ACCEPTS_DEAD_LETTERS)?.eq_ignore_ascii_case("false");
    refuses.then(|| {
        Finding::new(format!("The dead-letter topic {topic} does not accept dead letters."))
            .evidence("Records that are rejected or run out of attempts are dropped.".to_owned())
            .command(&["config", "set", &format!("topic/{topic}"), &accept])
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
