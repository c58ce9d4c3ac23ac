//! Reasons why a group is behind, from its members, its lag and the retention of its topics.

use chronik_client::GroupType;

use super::{Finding, enumerate, members::findings_of_members};
use crate::{
    groups::Description,
    retention::Retention,
    units::{count, duration, plural},
};

/// The part of the unread records that a quarter of the partitions has if the keys are uneven.
const UNEVEN: f64 = 0.8;
/// Groups that are less behind keep up. Without ages, the number of unread records decides.
const BEHIND_MIN: (i64, i64) = (10_000, 1_000);
/// Fewer partitions are not compared.
const PARTITIONS_MIN: usize = 4;
/// Smaller changes of the lag per second are noise.
const GROWTH_MIN: f64 = 1.0;
/// The states in which the members of a group wait for partitions.
const REBALANCING: [&str; 2] = ["PreparingRebalance", "CompletingRebalance"];

/// The development of a group while it is observed.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Trend {
    /// The change of the lag per second.
    pub growth: f64,
    /// Whether a committed offset has changed; `None` if the observer does not know.
    pub has_commits: Option<bool>,
}

/// What [`findings_of_group`] and [`super::findings_of_topics`] check.
#[must_use]
pub fn checks_of_group(kind: GroupType) -> Vec<&'static str> {
    let of_owners = [
        "rebalances",
        "members without partitions",
        "trend of the lag",
        "distribution over the partitions",
    ];
    let own: &[&[&str]] = match kind {
        GroupType::Classic => &[&of_owners],
        GroupType::Consumer => &[&of_owners, &["revocations", "subscribed topics"]],
        GroupType::Share => &[&["trend of the lag", "subscribed topics", "dead-letter topic"]],
        GroupType::Streams => &[&of_owners, &["revocations", "topology and its topics"]],
    };
    [vec!["leaders of the partitions", "retention"], own.concat()].concat()
}

/// Whether a group is so far behind that the trend of its lag matters.
#[must_use]
pub fn is_behind(group: &Description) -> bool {
    let lag = group.lag.unwrap_or(0);
    lag > 0 && group.behind_ms.map_or(lag >= BEHIND_MIN.1, |behind| behind >= BEHIND_MIN.0)
}

/// Whether only its commits can show that a group is read. Flink and Spark assign the partitions without joining it.
#[must_use]
pub fn can_read_without_members(group: &Description) -> bool {
    lacks_members(group) && group.group_type() != GroupType::Share && group.lag > Some(0)
}

fn lacks_members(group: &Description) -> bool {
    group.members.is_empty() && !group.hides_members()
}

/// The reasons why a group is behind, the most urgent ones first.
///
/// `retention` returns the retention of a topic, if it is known.
pub fn findings_of_group<'r>(
    group: &Description,
    retention: impl Fn(&str) -> Option<&'r Retention>,
    trend: Option<Trend>,
) -> Vec<Finding> {
    let mut findings: Vec<Finding> = unreadable(group).into_iter().collect();
    findings.extend(findings_of_members(group));
    let Some(lag) = group.lag.filter(|lag| *lag > 0) else {
        findings.extend(idle(group));
        return findings;
    };
    findings.extend(deletions(group, retention));
    findings.extend(without_readers(group, trend.and_then(|trend| trend.has_commits)));
    let is_slow = is_behind(group);
    let trend = trend.filter(|_| is_slow);
    if trend.is_some_and(|trend| trend.has_commits == Some(false)) && !group.members.is_empty() {
        findings.push(stalled(group));
    }
    findings.extend(trend.and_then(|trend| change(lag, trend.growth)));
    findings.extend(idle(group));
    findings
        .extend(uneven(group, lag).filter(|_| is_slow && group.group_type() != GroupType::Share));
    findings
}

/// The risks for the unread records of a group, if another diagnosis has found why its consumers stand still.
pub fn findings_of_unread<'r>(
    group: &Description,
    retention: impl Fn(&str) -> Option<&'r Retention>,
) -> Vec<Finding> {
    unreadable(group).into_iter().chain(deletions(group, retention)).collect()
}

/// Partitions whose end is unknown.
fn unreadable(group: &Description) -> Option<Finding> {
    let lost = group.partitions.iter().map(|one| &one.lag).filter(|one| one.end.is_none());
    let names: Vec<String> = lost.map(|one| format!("{}-{}", one.topic, one.partition)).collect();
    let first = names.first()?.clone();
    let them = if names.len() == 1 { "it has" } else { "they have" };
    let text =
        format!("{} cannot be read, because {them} no leader.", enumerate(names.into_iter()));
    Some(Finding::new(text).command(&["why", "partition", &first]))
}

/// No member, or a rebalance.
fn without_readers(group: &Description, has_commits: Option<bool>) -> Option<Finding> {
    if can_read_without_members(group) {
        return Some(without_members(group, has_commits));
    }
    if lacks_members(group) {
        let text = "The group has no members, so its records are not read.".to_owned();
        return Some(Finding::new(text));
    }
    REBALANCING.contains(&group.state.as_str()).then(|| {
        let text = "The group is rebalancing. Its members read nothing until all of them respond.";
        let reason = "Members that join, leave or miss heartbeats cause rebalances.";
        Finding::new(text.to_owned()).evidence(reason.to_owned())
    })
}

fn without_members(group: &Description, has_commits: Option<bool>) -> Finding {
    if has_commits == Some(true) {
        let text = "The group has no members, but commits offsets, so its records are read.";
        let evidence = "Flink and similar programs assign the partitions themselves. They commit at checkpoints, so the \
                        lag includes records that they have read since the last one.";
        return Finding::new(text.to_owned()).evidence(evidence.to_owned());
    }

    let text = match has_commits {
        Some(_) => "The group has no members, and has committed no offset while it was observed.",
        None => "The group has no members.",
    };
    let evidence = "Its consumers are stopped, unless a program such as Flink reads without members. That commits at \
                    each checkpoint, which a longer observation shows.";
    let command = ["why", "group", &group.group, "--for", "5m"];
    Finding::new(text.to_owned()).evidence(evidence.to_owned()).command(&command)
}

fn stalled(group: &Description) -> Finding {
    let members = plural(group.members.len(), "member");
    if group.group_type() == GroupType::Share {
        let text = format!("The group has {members}, but its start offsets do not advance.");
        let evidence = "A record that is locked or retried holds the start offset. At most \
                        share.partition.max.record.locks records after it are delivered, except to workers over HTTP, \
                        which continue until that many are unfinished.";
        return Finding::new(text).evidence(evidence.to_owned());
    }
    let text = format!("The group has {members}, but commits no offsets.");
    let evidence = "The consumers are blocked, or fail at the same record again and again.";
    Finding::new(text).evidence(evidence.to_owned())
}

/// Unread records that retention will delete.
fn deletions<'r>(
    group: &Description,
    retention: impl Fn(&str) -> Option<&'r Retention>,
) -> Vec<Finding> {
    let mut findings = Vec::new();
    for topic in &group.topics {
        let limit = retention(&topic.topic).and_then(Retention::age_limit_ms);
        let (Some(retention), Some(behind)) = (limit, topic.behind_ms) else { continue };
        let left = retention - behind;
        // Earlier, the group has enough time to catch up.
        if behind > 0 && left < retention / 2 {
            let when = match left {
                ..=0 => "can be deleted at any time".to_owned(),
                _ => format!("will be deleted in {}", duration(left)),
            };
            let (limit, age) = (duration(retention), duration(behind));
            let target = format!("topic/{}", topic.topic);
            let longer = format!("retention.ms={}", retention.saturating_mul(2));
            let text = format!("The oldest unread records of topic {} {when}.", topic.topic);
            findings.push(
                Finding::new(text)
                    .evidence(format!("retention.ms is {limit}, and they are {age} old."))
                    .command(&["config", "set", &target, &longer]),
            );
        }
    }
    findings
}

fn change(lag: i64, growth: f64) -> Option<Finding> {
    let rate = count(growth.abs().round() as i64);
    if growth >= GROWTH_MIN {
        return Some(Finding::new(format!("The lag is growing by {rate} records/s.")));
    }
    let seconds = lag as f64 / -growth;
    (growth <= -GROWTH_MIN).then(|| {
        let time = duration((seconds * 1000.0) as i64);
        Finding::new(format!("The group is catching up by {rate} records/s and will need {time}."))
    })
}

/// Members without partitions.
fn idle(group: &Description) -> Option<Finding> {
    let idle = group.members.iter().filter(|member| member.partitions == 0).count();
    let assigned: usize = group.members.iter().map(|member| member.partitions).sum();
    // During a rebalance, members wait for their partitions. Those of a share group have them together.
    let is_settled = !matches!(&*group.state, "Assigning" | "Reconciling");
    (idle > 0 && assigned > 0 && is_settled && group.group_type() != GroupType::Share).then(|| {
        let members = group.members.len();
        let verb = if idle == 1 { "is" } else { "are" };
        let reason = "because each partition has only one reader";
        let text = format!("{idle} of {members} members {verb} idle, {reason}.");
        let evidence = format!("The group reads {}.", plural(assigned, "partition"));
        Finding::new(text).evidence(evidence)
    })
}

/// A few partitions with most of the unread records.
fn uneven(group: &Description, lag: i64) -> Option<Finding> {
    let mut partitions: Vec<_> = group.partitions.iter().map(|one| &one.lag).collect();
    if partitions.len() < PARTITIONS_MIN {
        return None;
    }
    partitions.sort_by_key(|one| std::cmp::Reverse(one.lag));
    partitions.truncate(partitions.len() / 4);
    let part = partitions.iter().filter_map(|one| one.lag).sum::<i64>() as f64 / lag as f64;
    (part >= UNEVEN).then(|| {
        let names = partitions.iter().map(|one| format!("{}-{}", one.topic, one.partition));
        let text =
            "Few partitions have most of the unread records. More members will not reduce the lag.";
        let evidence = format!("{:.0} % are in {}.", part * 100.0, enumerate(names));
        Finding::new(text.to_owned()).evidence(evidence)
    })
}

#[cfg(test)]
mod tests {
    use chronik_client::{Group, GroupMember, PartitionName};

    use super::*;
    use crate::lag::PartitionLag;

    const HOUR: i64 = 3_600_000;

    fn description(lags: &[i64], members: &[usize], behind_ms: i64) -> Description {
        let lag = |(partition, lag): (i32, &i64)| PartitionLag {
            topic: "orders".to_owned(),
            partition,
            committed: 0,
            end: Some(*lag),
            lag: Some(*lag),
            behind_ms: Some(behind_ms),
            deleted: 0,
        };
        let member = |count: &usize| GroupMember {
            partitions: (0..*count).map(|_| PartitionName::new("orders", 0)).collect(),
            ..GroupMember::default()
        };
        let group = Group { members: members.iter().map(member).collect(), ..Group::default() };
        Description::new("billing", group, (0..).zip(lags).map(lag).collect())
    }

    fn texts(group: &Description, growth: Option<f64>) -> Vec<String> {
        let retention =
            Retention { cleanup_policy: Some("delete".to_owned()), retention_ms: Some(10 * HOUR) };
        let trend = growth.map(|growth| Trend { growth, has_commits: None });
        let found = findings_of_group(group, |_| Some(&retention), trend);
        found.into_iter().map(|finding| finding.text).collect()
    }

    #[test]
    fn groups_without_unread_records_have_no_findings() {
        assert!(texts(&description(&[0, 0], &[1, 1], 0), Some(5.0)).is_empty());
        assert!(texts(&description(&[5, 5, 5, 5], &[1], HOUR), Some(0.2)).is_empty());
    }

    #[test]
    fn records_that_will_be_deleted_are_first() {
        let expected = [
            "The oldest unread records of topic orders will be deleted in 2 h.",
            "The group has no members.",
            "The lag is growing by 1,200 records/s.",
        ];
        assert_eq!(texts(&description(&[7], &[], 8 * HOUR), Some(1200.0)), expected);
        let late = texts(&description(&[7], &[1], 11 * HOUR), None);
        assert_eq!(late, ["The oldest unread records of topic orders can be deleted at any time."]);
    }

    #[test]
    fn commits_show_a_reader_without_members() {
        let first = |group: &Description, has_commits| {
            let trend = Trend { growth: 0.0, has_commits: Some(has_commits) };
            findings_of_group(group, |_| None, Some(trend)).remove(0).text
        };
        let job = description(&[7], &[], 50);
        assert!(first(&job, true).ends_with("so its records are read."));
        assert!(first(&job, false).contains("has committed no offset"));
        let queue = Description { kind: "share", state: "Empty".to_owned(), ..job };
        assert!(first(&queue, false).ends_with("are not read."));
    }

    #[test]
    fn idle_members_and_uneven_partitions_are_found() {
        let expected = [
            "The group is catching up by 10 records/s and will need 10 s.",
            "1 of 3 members is idle, because each partition has only one reader.",
            "Few partitions have most of the unread records. More members will not reduce the lag.",
        ];
        let slow = description(&[1, 97, 1, 1], &[2, 2, 0], HOUR);
        assert_eq!(texts(&slow, Some(-10.0)), expected);
        let current = description(&[1, 97, 1, 1], &[2, 2], 50);
        assert!(texts(&current, Some(5.0)).is_empty());
        let rebalancing = texts(&description(&[25, 25, 25, 25], &[0, 0], 5), None);
        assert!(rebalancing.is_empty());
    }

    #[test]
    fn members_of_a_share_group_are_neither_idle_nor_limited_by_partitions() {
        let queue = Description { kind: "share", ..description(&[1, 97, 1, 1], &[2, 2, 0], HOUR) };
        assert!(texts(&queue, None).is_empty());
        let found = findings_of_group(
            &queue,
            |_| None,
            Some(Trend { growth: 0.0, has_commits: Some(false) }),
        );
        assert_eq!(found[0].text, "The group has 3 members, but its start offsets do not advance.");
    }

    #[test]
    fn groups_that_read_nothing_are_found() {
        let slow = || description(&[50, 50], &[1, 1], HOUR);
        let trend = Trend { growth: 0.0, has_commits: Some(false) };
        let first = |group: &Description| {
            findings_of_group(group, |_| None, Some(trend)).into_iter().next().unwrap()
        };
        assert_eq!(first(&slow()).text, "The group has 2 members, but commits no offsets.");
        let rebalancing = Description { state: "PreparingRebalance".to_owned(), ..slow() };
        assert!(first(&rebalancing).text.contains("is rebalancing"));
        let mut offline = slow();
        offline.partitions[1].lag.end = None;
        let found = first(&offline);
        assert_eq!(found.text, "orders-1 cannot be read, because it has no leader.");
        assert_eq!(found.command.unwrap(), "chronik why partition orders-1");
    }
}
