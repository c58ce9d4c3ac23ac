//! Events of a cluster without event log: changes, derived from the differences of its snapshots. Their causes are unknown.
//!
//! **Not here:** the event log of Chronik Stream (`event_log`), which replaces these events as soon as it exists.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use chronik_admin::{
    events::{Event, EventSeverity},
    units::plural,
};
use chronik_types::Timestamp;

use crate::{
    snapshot::{GroupState, Snapshot, TopicState},
    table::Row,
};

/// Limit of the events in memory.
const EVENTS_MAX: usize = 2_000;
/// Limit of the events that one snapshot adds for topics, and for groups. The others are counted.
const DETAILS_MAX: usize = 50;

/// The last events, the oldest first.
#[derive(Default)]
pub(crate) struct Events {
    rows: VecDeque<Event>,
    last: Option<Arc<Snapshot>>,
    /// The last snapshot that contained the groups.
    last_groups: Option<Arc<Snapshot>>,
}

impl Events {
    pub fn rows(&self) -> impl DoubleEndedIterator<Item = &Event> {
        self.rows.iter()
    }

    /// Compares a snapshot with the previous one.
    pub fn observe(&mut self, now: &Arc<Snapshot>) {
        let mut found = Found { time: now.time, rows: Vec::new() };
        if let Some(last) = self.last.replace(Arc::clone(now)) {
            found.nodes(&last, now);
            found.topics(&last, now);
        }
        if now.has_groups
            && let Some(last) = self.last_groups.replace(Arc::clone(now))
        {
            found.groups(&last, now);
        }
        self.rows.extend(found.rows);
        let surplus = self.rows.len().saturating_sub(EVENTS_MAX);
        self.rows.drain(..surplus);
    }
}

struct Found {
    time: Timestamp,
    rows: Vec<Event>,
}

impl Found {
    fn add(&mut self, about: String, severity: EventSeverity, text: String) {
        let about = vec![about];
        self.rows.push(Event { time_ms: self.time.0, node: None, about, severity, text });
    }

    fn nodes(&mut self, last: &Snapshot, now: &Snapshot) {
        for node in &now.nodes {
            let id = node.id;
            let before = last.nodes.iter().find(|before| before.id == id);
            let about = format!("node/{id}");
            match before.map(|before| before.is_active()) {
                None => {
                    self.add(about, EventSeverity::Info, format!("Node {id} joined the cluster."))
                }
                Some(false) if node.is_active() => {
                    self.add(about, EventSeverity::Info, format!("Node {id} is active again."));
                }
                Some(true) if !node.is_active() => {
                    self.add(
                        about,
                        EventSeverity::Bad,
                        format!("Node {id} is not active any more."),
                    );
                }
                Some(_) => {}
            }
        }
        for node in &last.nodes {
            if !now.nodes.iter().any(|known| known.id == node.id) {
                let text = format!("Node {} left the cluster.", node.id);
                self.add(format!("node/{}", node.id), EventSeverity::Warn, text);
            }
        }
        // Partitions by replica: how many lost it from their in-sync set, and how many got it back.
        let mut changes: BTreeMap<i32, (usize, usize)> = BTreeMap::new();
        for topic in now.topics.changed_since(&last.topics) {
            let Some(before) = same_topic(last, topic) else { continue };
            for (new, old) in topic.topic.partitions.iter().zip(&before.topic.partitions) {
                let lost = old.in_sync.iter().filter(|id| !new.in_sync.contains(id));
                lost.for_each(|id| changes.entry(*id).or_default().0 += 1);
                let back = new.in_sync.iter().filter(|id| !old.in_sync.contains(id));
                back.for_each(|id| changes.entry(*id).or_default().1 += 1);
            }
        }
        for (id, (lost, back)) in changes {
            if lost > 0 {
                let text =
                    format!("Node {id} left the in-sync sets of {}.", plural(lost, "partition"));
                self.add(format!("node/{id}"), EventSeverity::Warn, text);
            }
            if back > 0 {
                let text = format!(
                    "Node {id} returned to the in-sync sets of {}.",
                    plural(back, "partition")
                );
                self.add(format!("node/{id}"), EventSeverity::Info, text);
            }
        }
    }

    fn topics(&mut self, last: &Snapshot, now: &Snapshot) {
        let mut changes = Vec::new();
        for topic in now.topics.changed_since(&last.topics) {
            match same_topic(last, topic) {
                None => {
                    changes.push((topic, EventSeverity::Info, "The topic was created.".to_owned()))
                }
                Some(before) => {
                    let found = topic_changes(before, topic);
                    changes
                        .extend(found.into_iter().map(|(severity, text)| (topic, severity, text)));
                }
            }
        }
        for topic in last.topics.changed_since(&now.topics) {
            if same_topic(now, topic).is_none() {
                changes.push((topic, EventSeverity::Warn, "The topic was deleted.".to_owned()));
            }
        }
        let others = changes.len().saturating_sub(DETAILS_MAX);
        for (topic, severity, text) in changes.into_iter().take(DETAILS_MAX) {
            self.add(format!("topic/{}", topic.name()), severity, text);
        }
        if others > 0 {
            let text = format!("{} of other topics.", plural(others, "further change"));
            self.add("cluster".to_owned(), EventSeverity::Info, text);
        }
    }

    fn groups(&mut self, last: &Snapshot, now: &Snapshot) {
        let mut changes = Vec::new();
        for group in now.groups.changed_since(&last.groups) {
            match last.group(&group.id) {
                None => changes.push((group, "The group was created.".to_owned())),
                Some(before) => {
                    changes.extend(group_change(before, group).map(|text| (group, text)));
                }
            }
        }
        let deleted =
            last.groups.changed_since(&now.groups).filter(|group| now.group(&group.id).is_none());
        changes.extend(deleted.map(|group| (group, "The group was deleted.".to_owned())));
        for (group, text) in changes.into_iter().take(DETAILS_MAX) {
            self.add(format!("group/{}", group.id), EventSeverity::Info, text);
        }
    }
}

/// The topic with the same name and ID.
fn same_topic<'s>(snapshot: &'s Snapshot, topic: &TopicState) -> Option<&'s TopicState> {
    snapshot.topic(topic.name()).filter(|found| found.topic.id == topic.topic.id)
}

fn topic_changes(before: &TopicState, now: &TopicState) -> Vec<(EventSeverity, String)> {
    let mut found = Vec::new();
    let partitions = (&before.topic.partitions, &now.topic.partitions);
    if partitions.0.len() != partitions.1.len() {
        let text = format!(
            "The topic has {} instead of {}.",
            plural(partitions.1.len(), "partition"),
            partitions.0.len()
        );
        found.push((EventSeverity::Info, text));
    }
    let mut leaders: BTreeMap<(Option<i32>, Option<i32>), Vec<i32>> = BTreeMap::new();
    for (old, new) in partitions.0.iter().zip(partitions.1) {
        if old.leader != new.leader {
            leaders.entry((old.leader, new.leader)).or_default().push(new.index);
        }
    }
    for ((old, new), partitions) in leaders {
        let what = match partitions.as_slice() {
            [one] => format!("partition {one}"),
            all => plural(all.len(), "partition"),
        };
        found.push(match (old, new) {
            (_, None) => (
                EventSeverity::Bad,
                format!(
                    "Node {} stopped to lead {what}, and no other node can.",
                    old.unwrap_or(-1)
                ),
            ),
            (None, Some(new)) => {
                (EventSeverity::Info, format!("Node {new} leads {what}, which had no leader."))
            }
            (Some(old), Some(new)) => {
                (EventSeverity::Info, format!("Node {new} leads {what} instead of node {old}."))
            }
        });
    }
    let settings = [
        (
            "cleanup.policy",
            before.retention.cleanup_policy.clone(),
            now.retention.cleanup_policy.clone(),
        ),
        ("retention.ms", text(before.retention.retention_ms), text(now.retention.retention_ms)),
    ];
    for (key, old, new) in settings {
        if let (Some(old), Some(new)) = (old, new)
            && old != new
        {
            found.push((EventSeverity::Info, format!("{key} changed from {old} to {new}.")));
        }
    }
    found
}

fn text(number: Option<i64>) -> Option<String> {
    number.map(|number| number.to_string())
}

fn group_change(before: &GroupState, now: &GroupState) -> Option<String> {
    match (before.members, now.members) {
        (Some(old), Some(new)) if old != new => {
            Some(format!("The group has {} instead of {old}.", plural(new, "member")))
        }
        _ => {
            let state = now.state.as_ref().filter(|state| before.state.as_ref() != Some(state))?;
            Some(format!("The state is {state}."))
        }
    }
}

#[cfg(test)]
mod tests {
    use chronik_admin::status::Node;
    use chronik_client::{Partition, Topic};
    use chronik_types::{ErrorCode, Uuid};

    use super::*;

    fn topic(name: &str, partitions: &[(Option<i32>, &[i32])]) -> TopicState {
        let partition = |(index, (leader, in_sync)): (i32, &(Option<i32>, &[i32]))| Partition {
            index,
            leader: *leader,
            replicas: vec![1, 2],
            in_sync: in_sync.to_vec(),
            offline: Vec::new(),
        };
        TopicState::new(Topic {
            name: name.into(),
            id: Uuid::ZERO,
            error: ErrorCode::None,
            is_internal: false,
            partitions: (0..).zip(partitions).map(partition).collect(),
        })
    }

    fn node(id: i32, is_fenced: bool) -> Node {
        Node { id, fenced: Some(is_fenced), ..Node::default() }
    }

    fn group(id: &str, members: usize) -> GroupState {
        GroupState { id: id.into(), members: Some(members), ..GroupState::default() }
    }

    #[test]
    fn differences_of_snapshots_are_events() {
        let snapshot = |nodes, topics: Vec<_>, groups: Vec<_>, has_groups| {
            let (topics, groups) = (topics.into_iter().collect(), groups.into_iter().collect());
            Arc::new(Snapshot { nodes, topics, groups, has_groups, ..Snapshot::default() })
        };
        let both: &[i32] = &[1, 2];
        let first = snapshot(
            vec![node(1, false), node(2, false)],
            vec![topic("a", &[(Some(2), both), (Some(2), both), (Some(1), both)]), topic("b", &[])],
            vec![group("g", 2)],
            true,
        );
        let groups = Default::default();
        let missing = Arc::new(Snapshot { groups, has_groups: false, ..(*first).clone() });
        let last = snapshot(
            vec![node(1, false), node(2, true)],
            vec![topic("a", &[(Some(1), &[1]), (Some(1), &[1]), (None, &[2])]), topic("c", &[])],
            vec![group("g", 1)],
            true,
        );
        let mut events = Events::default();
        [first, missing, last].iter().for_each(|snapshot| events.observe(snapshot));
        let shown: Vec<_> =
            events.rows().map(|row| format!("{}: {}", row.about[0], row.text)).collect();
        let expected = [
            "node/2: Node 2 is not active any more.",
            "node/1: Node 1 left the in-sync sets of 1 partition.",
            "node/2: Node 2 left the in-sync sets of 2 partitions.",
            "topic/a: Node 1 stopped to lead partition 2, and no other node can.",
            "topic/a: Node 1 leads 2 partitions instead of node 2.",
            "topic/c: The topic was created.",
            "topic/b: The topic was deleted.",
            "group/g: The group has 1 member instead of 2.",
        ];
        assert_eq!(shown, expected);
    }
}
