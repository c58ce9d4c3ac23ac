//! Events from the difference of two metadata images. Changes of many partitions are summed by node and cause.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use chronik_config_keys::{ConfigKey, broker_key, group_key, topic_key};
use chronik_controller::{REBALANCE_STATE, RebalanceState};
use chronik_metadata::record::MirrorState;
use chronik_metadata::{
    BrokerRegistration, ConfigMap, ConfigResource, MetadataDelta, MetadataImage, Partition,
    StorageHealth, Topic,
};
use chronik_types::BrokerId;
use chronik_types::internal_topics::HISTORY;

use crate::event_log::authors::Subject;
use crate::event_log::{Event, Severity};

/// The maximum number of topics that an event names, and of events for the same kind of change of topics.
const TOPICS_MAX: usize = 20;

/// The events of the changes from `old` to `new`, each with the changes whose authors it names.
/// `lag_time_max` is `replica.lag.time.max.ms`.
pub fn events(
    old: &MetadataImage,
    new: &MetadataImage,
    lag_time_max: Duration,
) -> Vec<(Event, Vec<Subject>)> {
    let delta = MetadataDelta::between(old, new);
    let mut events = Vec::new();
    for id in &delta.brokers {
        let change = node_change(*id, old.broker(*id), new.broker(*id));
        let Some((severity, text)) = change else { continue };
        let subjects = Vec::from_iter(new.broker(*id).is_none().then_some(Subject::Removed(*id)));
        events.push((event(&[node(*id)], severity, text), subjects));
    }
    let mut sums: BTreeMap<PartitionEvent, Sum> = BTreeMap::new();
    for topic in &delta.changed {
        for &index in &topic.partitions {
            let states = (topic.old.partitions.get(index), topic.new.partitions.get(index));
            let (Some(before), Some(now)) = states else { continue };
            for change in partition_changes(old, new, before, now) {
                sums.entry(change).or_default().add(&topic.new.name, index);
            }
        }
    }
    events.extend(sums.iter().map(|(change, sum)| (change.event(sum, lag_time_max), Vec::new())));
    for (what, changes) in topic_changes(&delta) {
        if changes.len() > TOPICS_MAX {
            let text = format!("{} topics were {what}.", changes.len());
            // The log is not read again while topics are created at a high rate.
            let subjects = changes.into_iter().map(|change| change.subject);
            let subjects = subjects.filter(|one| !matches!(one, Subject::Created(_))).collect();
            events.push((event(&["cluster".to_owned()], Severity::Info, text), subjects));
            continue;
        }
        events.extend(changes.into_iter().map(|TopicChange { topic, subject, detail }| {
            let detail = detail.map(|detail| format!(": {detail}")).unwrap_or_default();
            let mut text = format!("Topic {} was {what}{detail}.", topic.name);
            // The batch that ends a closing is not that of the client.
            if let Some(saved) = new
                .deleted_topic(topic.id)
                .filter(|saved| !saved.is_closing() && !saved.record.is_replaced)
            {
                text += &format!(" Requested by {}.", saved.record.principal);
            }
            (event(&[format!("topic/{}", topic.name)], Severity::Info, text), vec![subject])
        }));
    }
    events.extend(mirror_changes(old, new));
    events.extend(
        tier_change(old, new)
            .map(|text| (event(&["cluster".to_owned()], Severity::Info, text), Vec::new())),
    );
    for resource in &delta.configs {
        if let ConfigResource::Broker(id) = resource {
            let states = (RebalanceState::of(old, *id), RebalanceState::of(new, *id));
            events.extend(rebalance_change(*id, states).map(|event| (event, Vec::new())));
        }
        // Values can be secret.
        let known =
            if matches!(resource, ConfigResource::Group(_)) { group_key } else { broker_key };
        let changed = changed_configs(&old.configs(resource), &new.configs(resource), false, known);
        if changed.is_empty() {
            continue;
        }
        let (about, whose) = match resource {
            ConfigResource::Broker(id) => (node(*id), format!("Node {id}")),
            ConfigResource::Group(group) => (format!("group/{group}"), format!("Group {group}")),
            _ => ("cluster".to_owned(), "The cluster".to_owned()),
        };
        let text = format!("{whose} was configured: {changed}.");
        let subjects = vec![Subject::Configured(resource.clone())];
        events.push((event(&[about], Severity::Info, text), subjects));
    }
    events
}

fn mirror_changes(old: &MetadataImage, new: &MetadataImage) -> Vec<(Event, Vec<Subject>)> {
    let deleted = old.mirrors().filter(|mirror| new.mirror(&mirror.definition.name).is_none());
    let changes = new.mirrors().chain(deleted).filter_map(|mirror| {
        let name = &mirror.definition.name;
        let [before, now] = [old, new].map(|image| image.mirror(name).map(|one| &one.definition));
        let what = match (before, now) {
            (_, None) => "deleted",
            (None, _) => "created",
            (Some(before), Some(now)) if before == now => return None,
            (Some(before), Some(now)) if now.has_ended && !before.has_ended => "cut over",
            (Some(before), Some(now)) if now.is_paused && !before.is_paused => "paused",
            (Some(before), Some(now)) if before.is_paused && !now.is_paused => "resumed",
            _ => "changed",
        };
        let event = event(
            &[format!("mirror/{name}")],
            Severity::Info,
            format!("Mirror {name} was {what}."),
        );
        Some((event, vec![Subject::Mirror(name.clone())]))
    });
    changes.collect()
}

fn tier_change(old: &MetadataImage, new: &MetadataImage) -> Option<String> {
    let (before, now) = (old.tier_state(), new.tier_state());
    if now.claimed != before.claimed {
        return Some("The cluster has claimed its objects in the store.".to_owned());
    }
    let cluster = chronik_types::Uuid::from(now.restore.as_ref()?.cluster_id);
    match new.running_restore() {
        Some(_) if before.restore.is_none() => {
            Some(format!("The restore of cluster {cluster} has begun."))
        }
        None if before.restore != now.restore => {
            Some(format!("The restore of cluster {cluster} is complete."))
        }
        _ => None,
    }
}

struct TopicChange<'d> {
    topic: &'d Topic,
    subject: Subject,
    detail: Option<String>,
}

/// The changed topics with details, by the kind of the change.
fn topic_changes(delta: &MetadataDelta) -> BTreeMap<&str, Vec<TopicChange<'_>>> {
    let mut changes: BTreeMap<_, Vec<_>> = BTreeMap::new();
    let mut add = |what, topic, subject, detail| {
        changes.entry(what).or_default().push(TopicChange { topic, subject, detail });
    };
    for topic in delta.created.iter().map(|topic| &**topic) {
        let mut unused = ConfigMap::clone(&topic.configs);
        unused.retain(|name, _| topic_key(name).is_some_and(|key| !key.has_effect()));
        let detail = changed_configs(&ConfigMap::new(), &unused, true, topic_key);
        add("created", topic, Subject::Created(topic.id), (!unused.is_empty()).then_some(detail));
    }
    for topic in delta.deleted.iter().map(|topic| &**topic) {
        add("deleted", topic, Subject::Deleted(topic.id), None);
    }
    for topic in &delta.changed {
        let (old, new) = (&topic.old, &*topic.new);
        if old.partitions.len() != new.partitions.len() {
            let detail = format!("{} partitions", new.partitions.len());
            add("extended", new, Subject::Extended(new.id), Some(detail));
        }
        match new.mirror_state().filter(|state| Some(*state) != old.mirror_state()) {
            Some(MirrorState::Stopping) => {
                add("stopped for the cutover", new, Subject::Stopped(new.id), None)
            }
            Some(MirrorState::Promoted) => add("promoted", new, Subject::Stopped(new.id), None),
            _ => {}
        }
        if topic.configs {
            let detail = changed_configs(&old.configs, &new.configs, true, topic_key);
            let resource = ConfigResource::Topic(Arc::clone(&new.name));
            add("configured", new, Subject::Configured(resource), Some(detail));
        }
    }
    changes.values_mut().for_each(|topics| topics.retain(|one| *one.topic.name != *HISTORY));
    changes
}

fn event(about: &[String], severity: Severity, text: String) -> Event {
    Event { about: about.to_vec(), severity, text }
}

fn node(id: BrokerId) -> String {
    format!("node/{id}")
}

/// The keys whose values differ, with the new values if they are not secret, and the reason if they have no effect.
fn changed_configs(
    old: &ConfigMap,
    new: &ConfigMap,
    with_values: bool,
    known: fn(&str) -> Option<&'static ConfigKey>,
) -> String {
    let effect = |name: &str| {
        let reason = known(name).and_then(ConfigKey::without_effect);
        reason.map(|reason| format!(" (without effect, because {reason})")).unwrap_or_default()
    };
    let keys: BTreeSet<_> = old.keys().chain(new.keys()).collect();
    let changed =
        keys.into_iter().filter(|key| old.get(*key) != new.get(*key) && *key != REBALANCE_STATE);
    let text = changed.map(|key| match new.get(key) {
        // A list of throttled replicas can have thousands of elements.
        Some(value) if with_values && !key.ends_with(".throttled.replicas") => {
            format!("{key}={value}{}", effect(key))
        }
        Some(_) => format!("{key}{}", effect(key)),
        None => format!("{key} has its default"),
    });
    text.collect::<Vec<_>>().join(", ")
}

/// The event for the old and the new part of a node in automatic moves.
fn rebalance_change(
    id: BrokerId,
    states: (Option<RebalanceState>, Option<RebalanceState>),
) -> Option<Event> {
    use RebalanceState::{Moving, PartlyMoving, Replacing, Waiting};
    let (severity, text) = match states {
        (old, new) if old == new => return None,
        (_, Some(Replacing)) => (
            Severity::Warn,
            format!(
                "The controller replaces the replicas of node {id} because it has not been active for auto.partition.rebalance.dead.broker.ms."
            ),
        ),
        (_, Some(Moving | PartlyMoving)) => (
            // A minor event would stay in memory in a cluster without the topic of the events.
            Severity::Warn,
            format!("The controller moves replicas so that node {id} has its share."),
        ),
        (None, Some(Waiting)) => {
            (Severity::Info, format!("Node {id} waits for its share of the replicas."))
        }
        _ => (Severity::Info, format!("The automatic moves for node {id} have ended.")),
    };
    Some(event(&[node(id)], severity, text))
}

fn node_change(
    id: BrokerId,
    old: Option<&Arc<BrokerRegistration>>,
    new: Option<&Arc<BrokerRegistration>>,
) -> Option<(Severity, String)> {
    let (old, new) = match (old, new) {
        (Some(old), Some(new)) => (old, new),
        (None, _) => return Some((Severity::Info, format!("Node {id} joined the cluster."))),
        (_, None) => return Some((Severity::Warn, format!("Node {id} was removed."))),
    };
    let has_restarted = old.incarnation != new.incarnation;
    match (old.is_active(), new.is_active()) {
        (_, true) if has_restarted && new.storage == StorageHealth::Lossy => {
            let text =
                format!("Node {id} is active again without a part of its acknowledged records.");
            Some((Severity::Bad, text))
        }
        (true, true) if has_restarted => Some((Severity::Info, format!("Node {id} restarted."))),
        (false, true) => Some((Severity::Info, format!("Node {id} is active."))),
        (true, false) if new.in_controlled_shutdown => {
            Some((Severity::Info, format!("Node {id} is shutting down.")))
        }
        (true, false) if has_restarted => Some((Severity::Info, format!("Node {id} restarts."))),
        (true, false) => {
            let text = format!("Node {id} was fenced because it did not respond.");
            Some((Severity::Bad, text))
        }
        _ => None,
    }
}

/// A change of partitions, which is summed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum PartitionEvent {
    LeftInSyncSet(BrokerId, Cause),
    Leaderless(BrokerId),
    UncleanElection(BrokerId),
    Elected { leader: BrokerId, before: Option<BrokerId>, cause: Cause },
    ReturnedToInSyncSet(BrokerId),
    ReplicaAdded(BrokerId),
    ReplicaRemoved(BrokerId),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Cause {
    NotActive,
    ShuttingDown,
    DiskFull,
    DiskStalled,
    DiskSlow,
    DirectoryOffline,
    Lag,
    Preferred,
    Requested,
}

/// The cause if a node is not active, or has a full, stalled, slow or failed disk.
fn inactivity(image: &MetadataImage, partition: &Partition, id: BrokerId) -> Option<Cause> {
    match image.broker(id) {
        _ if partition.offline_replicas().contains(&id) => Some(Cause::DirectoryOffline),
        Some(broker) if broker.is_active() && broker.disk_stalled => Some(Cause::DiskStalled),
        Some(broker) if broker.is_active() && broker.disk_full => Some(Cause::DiskFull),
        Some(broker) if broker.is_active() => {
            broker.is_excluded_or_returning().then_some(Cause::DiskSlow)
        }
        Some(broker) if broker.in_controlled_shutdown => Some(Cause::ShuttingDown),
        _ => Some(Cause::NotActive),
    }
}

/// The new leader can have ended its recovery before the second image, so the claims of the first one count too.
fn is_unclean_election(
    (old_image, old): (&MetadataImage, &Partition),
    (image, new): (&MetadataImage, &Partition),
) -> bool {
    let has_lost_records = |id: &BrokerId| {
        let states = old_image.broker(*id).zip(image.broker(*id));
        states
            .is_some_and(|(old, new)| old.epoch != new.epoch && new.storage == StorageHealth::Lossy)
    };
    let is_passed_over = |id: &BrokerId| {
        !old.has_leader()
            && *id != new.leader
            && (!image.is_active(*id) || new.offline_replicas().contains(id))
    };
    let mut claimants = old.isr.iter().chain(old.elr());
    let is_elected = new.has_leader() && new.leader_epoch != old.leader_epoch;
    (is_elected && new.unclean_epoch() != old.unclean_epoch())
        // Before level 13, a partition does not remember its unclean election.
        || (new.recovering && !old.recovering)
        || (is_elected && claimants.all(|id| has_lost_records(id) || is_passed_over(id)))
}

fn partition_changes(
    old_image: &MetadataImage,
    image: &MetadataImage,
    old: &Partition,
    new: &Partition,
) -> Vec<PartitionEvent> {
    let mut changes = Vec::new();
    // A reassignment removes the others.
    let left = old.isr.iter().filter(|id| !new.isr.contains(id) && new.replicas.contains(id));
    changes.extend(left.filter_map(|id| {
        // Without a leader, an active replica has not lagged: all claims have ended.
        let cause = inactivity(image, new, *id).or(new.has_leader().then_some(Cause::Lag))?;
        Some(PartitionEvent::LeftInSyncSet(*id, cause))
    }));
    let returned = new.isr.iter().filter(|id| !old.isr.contains(id));
    changes.extend(returned.map(|id| PartitionEvent::ReturnedToInSyncSet(*id)));
    let added = new.replicas.iter().filter(|id| !old.replicas.contains(id));
    changes.extend(added.map(|id| PartitionEvent::ReplicaAdded(*id)));
    let removed = old.replicas.iter().filter(|id| !new.replicas.contains(id));
    changes.extend(removed.map(|id| PartitionEvent::ReplicaRemoved(*id)));
    if is_unclean_election((old_image, old), (image, new)) {
        changes.push(PartitionEvent::UncleanElection(new.leader));
    } else if !new.has_leader() && old.has_leader() {
        changes.push(PartitionEvent::Leaderless(old.leader));
    } else if new.leader != old.leader {
        let is_preferred = new.leader == new.preferred_leader();
        let cause = inactivity(image, new, old.leader);
        let cause = cause.unwrap_or(if is_preferred { Cause::Preferred } else { Cause::Requested });
        let before = old.has_leader().then_some(old.leader);
        changes.push(PartitionEvent::Elected { leader: new.leader, before, cause });
    }
    changes
}

/// Partitions with the same change.
#[derive(Default)]
struct Sum {
    count: usize,
    first: String,
    topics: BTreeSet<Arc<str>>,
}

impl Sum {
    fn add(&mut self, topic: &Arc<str>, index: i32) {
        if self.count == 0 {
            self.first = format!("{topic}-{index}");
        }
        self.count += 1;
        self.topics.insert(Arc::clone(topic));
    }

    fn text(&self) -> String {
        match self.count {
            1 => format!("partition {}", self.first),
            count => format!("{count} partitions"),
        }
    }
}

impl PartitionEvent {
    fn event(self, sum: &Sum, lag_time_max: Duration) -> Event {
        let partitions = sum.text();
        let sets = if sum.count == 1 { "set" } else { "sets" };
        let (nodes, severity, text) = match self {
            Self::LeftInSyncSet(id, cause) => {
                let (severity, cause) = match cause {
                    Cause::Lag => (
                        Severity::Warn,
                        format!(
                            "it was not connected to the leader, or had lacked records for {} s",
                            lag_time_max.as_secs()
                        ),
                    ),
                    Cause::ShuttingDown => (Severity::Info, "it is shutting down".to_owned()),
                    Cause::DirectoryOffline => (
                        Severity::Warn,
                        "one of its data directories is offline or full".to_owned(),
                    ),
                    Cause::DiskSlow => (Severity::Warn, "its disk is slow".to_owned()),
                    Cause::DiskFull => (Severity::Warn, "its disk is full".to_owned()),
                    Cause::DiskStalled => {
                        (Severity::Warn, "its disk does not complete writes".to_owned())
                    }
                    _ => (Severity::Warn, "it is not active".to_owned()),
                };
                let text =
                    format!("Node {id} left the in-sync {sets} of {partitions} because {cause}.");
                (vec![id], severity, text)
            }
            Self::ReturnedToInSyncSet(id) => {
                let text =
                    format!("Node {id} caught up and is in the in-sync {sets} of {partitions}.");
                (vec![id], Severity::Info, text)
            }
            Self::ReplicaAdded(id) => {
                (vec![id], Severity::Info, format!("Node {id} receives a replica of {partitions}."))
            }
            Self::ReplicaRemoved(id) => (
                vec![id],
                Severity::Info,
                format!("Node {id} no longer has a replica of {partitions}."),
            ),
            Self::Leaderless(id) => {
                let text = format!(
                    "No node can lead {partitions} after node {id}, because no active node is known to have all records."
                );
                (vec![id], Severity::Bad, text)
            }
            Self::UncleanElection(id) => {
                let text = format!(
                    "Node {id} was elected leader of {partitions} although it can lack acknowledged records."
                );
                (vec![id], Severity::Bad, text)
            }
            Self::Elected { leader, before: None, .. } => {
                let text = format!("Node {leader} leads {partitions} without a leader before.");
                (vec![leader], Severity::Info, text)
            }
            Self::Elected { leader, before: Some(before), cause } => {
                let cause = match cause {
                    Cause::NotActive => format!(" because node {before} is not active"),
                    Cause::ShuttingDown => format!(" because node {before} is shutting down"),
                    Cause::DirectoryOffline => {
                        format!(" because a data directory of node {before} is offline or full")
                    }
                    Cause::DiskSlow => format!(" because the disk of node {before} is slow"),
                    Cause::DiskFull => format!(" because the disk of node {before} is full"),
                    Cause::DiskStalled => {
                        format!(" because the disk of node {before} does not complete writes")
                    }
                    Cause::Preferred => " because it is the preferred leader".to_owned(),
                    Cause::Lag | Cause::Requested => String::new(),
                };
                let text =
                    format!("Node {leader} leads {partitions} instead of node {before}{cause}.");
                (vec![leader, before], Severity::Info, text)
            }
        };
        let mut about: Vec<_> = nodes.into_iter().map(node).collect();
        if sum.topics.len() <= TOPICS_MAX {
            about.extend(sum.topics.iter().map(|topic| format!("topic/{topic}")));
        }
        Event { about, severity, text }
    }
}
