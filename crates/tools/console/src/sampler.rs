//! Sampler: reads the state of the whole cluster in bounded steps while the console is in use.
//!
//! Of a large cluster it reads only the nodes, the busy topics and their groups each time. Everything else is read again
//! after a time that depends on its cost, so that the cost of an open console does not grow with the cluster.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::Arc,
    time::Duration,
};

use chronik_admin::{
    groups,
    lag::{self, PartitionLag, Times, Total},
    lookup::{Lookup, Unchecked},
    retention, rights, sizes,
    status::{self, Node},
};
use chronik_client::{
    Client, GroupListing, GroupType, Isolation, Metadata, PartitionName, Position, Topic, Topics,
};
use chronik_types::Monotonic;
use futures_util::future::join_all;
use tokio::time::timeout;

use crate::{
    failure::ApiError,
    own_node::OwnNode,
    snapshot::UncheckedParts,
    snapshot::{Disk, GroupState, Snapshot, TopicState, by_topic},
    table::{Row, Table},
    traffic::{NodeTraffic, Traffic},
};

/// A leader that does not respond within this time is reported as missing.
const LEADER_TIMEOUT: Duration = Duration::from_secs(3);
/// Limit of the partitions in one request for offsets.
const PARTITIONS_AT_ONCE: usize = 5_000;
/// Limit of the groups in one request.
const GROUPS_AT_ONCE: usize = 500;
/// Limit of the timestamps that are read from logs for one snapshot, which can require reads from disk.
const TIMESTAMPS_AT_ONCE: usize = 300;
/// Limit of the delay of a snapshot by records in an object store that is slow or fails.
const TIMESTAMPS_WAIT: Duration = Duration::from_secs(2);
/// Sizes, settings and members are read at most this often, except after changes.
const DETAILS_INTERVAL: Duration = Duration::from_secs(10);
/// Limit of the partitions and groups that are read each time. A larger cluster is read completely only now and then.
const OBJECTS_OFTEN: usize = 500;
/// The pause between complete reads of a large cluster is at least this multiple of the time that one takes.
const COMPLETE_SHARE: u32 = 400;
const COMPLETE_PAUSE_MAX: Duration = Duration::from_secs(300);
/// The pause while replicas are missing, whose number changes soon.
const UNHEALTHY_PAUSE: Duration = Duration::from_secs(15);

/// Reads snapshots, one after the other.
pub(crate) struct Sampler {
    client: Client,
    own_node: Option<Arc<dyn OwnNode>>,
    /// The last reports of the nodes.
    traffic: Vec<NodeTraffic>,
    snapshot: Snapshot,
    /// The time of the next complete read.
    next_complete: Monotonic,
    /// The time of the next read with sizes, settings and members.
    next_details: Monotonic,
    /// Timestamps of the first unread records.
    times: Times,
}

/// The largest lags of the groups in each topic.
type Readers = HashMap<Arc<str>, Vec<(Arc<str>, Total)>>;

/// A number for each partition of some topics, in the order of their partitions.
#[derive(Default)]
struct PartitionValues(HashMap<Arc<str>, Vec<Option<i64>>>);

impl PartitionValues {
    /// Adds the values of one node. The largest value of a partition applies.
    fn add(&mut self, topics: &Table<TopicState>, values: &[(PartitionName, i64)]) {
        for part in values.chunk_by(|(a, _), (b, _)| a.topic == b.topic) {
            let topic = part.first().and_then(|(name, _)| topics.named(&name.topic));
            let Some(topic) = topic else { continue };
            let mut known = self.take(topic);
            for (name, value) in part {
                if let Some(known) = topic.position(name.partition).and_then(|at| known.get_mut(at))
                {
                    *known = Some(*value).max(*known);
                }
            }
            self.0.insert(topic.name().clone(), known);
        }
    }

    fn take(&mut self, topic: &TopicState) -> Vec<Option<i64>> {
        self.0.remove(topic.name()).unwrap_or_else(|| vec![None; topic.ends.len()])
    }
}

impl Sampler {
    pub fn new(client: Client, own_node: Option<Arc<dyn OwnNode>>) -> Self {
        Self {
            client,
            own_node,
            traffic: Vec::new(),
            snapshot: Snapshot::default(),
            next_complete: Monotonic::default(),
            next_details: Monotonic::default(),
            times: Times::new(),
        }
    }

    /// Reads the next snapshot: everything if `is_changed` is set, otherwise what probably changes often, and the rest
    /// after a time that depends on its cost.
    pub async fn sample(
        &mut self,
        is_changed: bool,
        publish: impl Fn(&Snapshot) + Copy,
    ) -> Result<(), ApiError> {
        let begin = self.now();
        if !is_changed && begin < self.next_complete && self.refresh().await? {
            self.read_traffic().await;
            publish(&self.snapshot);
            return Ok(());
        }
        let is_first = self.snapshot.nodes.is_empty();
        self.read_all(is_changed, publish).await?;
        let Snapshot { topics, groups, missing, .. } = &self.snapshot;
        let partitions = topics.iter().map(|topic| topic.ends.len()).sum::<usize>();
        let is_healthy =
            topics.iter().all(|topic| topic.totals.under_replicated + topic.totals.offline == 0);
        let pause = match partitions + groups.len() {
            // Rates, and with them the busy topics, are known after the second read.
            _ if is_first || !missing.is_empty() => Duration::ZERO,
            ..=OBJECTS_OFTEN => Duration::ZERO,
            _ if is_healthy => (self.now().since(begin) * COMPLETE_SHARE).min(COMPLETE_PAUSE_MAX),
            _ => UNHEALTHY_PAUSE,
        };
        self.next_complete = self.now().after(pause);
        // Last, so that the first view does not wait for it.
        self.read_traffic().await;
        publish(&self.snapshot);
        Ok(())
    }

    fn now(&self) -> Monotonic {
        self.client.env().clock.monotonic()
    }

    /// Reads everything. `publish` receives it, and before that the state of nodes and leaders with the other values of
    /// the last snapshot, because nodes that do not respond delay them.
    ///
    /// Sizes, settings and members are read if `with_details` is set, after some time, and for new topics.
    async fn read_all(
        &mut self,
        with_details: bool,
        publish: impl Fn(&Snapshot),
    ) -> Result<(), ApiError> {
        let (status, metadata) = status::read(&self.client).await?;
        let old = std::mem::take(&mut self.snapshot);
        let topic = |topic: Topic| match old.topic(&topic.name) {
            Some(old) => old.with_leaders(topic),
            None => TopicState::new(topic),
        };
        self.snapshot = Snapshot {
            time: self.client.env().clock.wall(),
            has_controller: status.leader.is_some(),
            nodes: status.nodes,
            disks: old.disks.clone(),
            traffic: old.traffic.clone(),
            user_topics: metadata.topics.iter().filter(|topic| !topic.is_internal).count(),
            topics: metadata.topics.into_iter().map(topic).collect(),
            has_groups: old.has_groups,
            groups: old.groups.clone(),
            missing: old.missing.clone(),
            unchecked: UncheckedParts { quorum: status.unchecked, ..old.unchecked.clone() },
        };
        let all: Vec<usize> = (0..self.snapshot.topics.len()).collect();
        self.summarize(&all);
        // The first list of topics must already say that it is incomplete.
        if old.nodes.is_empty() {
            self.check_visibility().await;
        }
        publish(&self.snapshot);
        self.snapshot.missing.clear();
        let is_new = |topic: &TopicState| {
            old.topic(topic.name()).is_none_or(|old| old.topic.id != topic.topic.id)
        };
        let has_details = with_details
            || self.snapshot.unchecked.quorum != old.unchecked.quorum
            || self.now() >= self.next_details
            || self.snapshot.topics.iter().any(is_new);
        drop(old);
        self.read_ends(&all).await;
        if !self.snapshot.has_groups {
            self.summarize(&all);
            publish(&self.snapshot);
        }
        if let Err(error) = self.read_groups(has_details).await {
            self.snapshot.missing.push(format!("Groups are not current: {}.", error.text()));
        }
        if has_details {
            self.read_sizes().await;
            self.read_retention().await;
            self.check_visibility().await;
            self.next_details = self.now().after(DETAILS_INTERVAL);
        }
        self.summarize(&all);
        publish(&self.snapshot);
        Ok(())
    }

    /// Reads the nodes, and the busiest topics with their groups. Returns false if everything must be read, because
    /// nodes, these topics or the rights on the cluster are others.
    async fn refresh(&mut self) -> Result<bool, ApiError> {
        let status = status::read_nodes(&self.client, &Metadata::default()).await?;
        let active = |nodes: &[Node]| -> Vec<_> {
            nodes.iter().map(|node| (node.id, node.is_active())).collect()
        };
        let has_controller = status.leader.is_some();
        if active(&status.nodes) != active(&self.snapshot.nodes)
            || has_controller != self.snapshot.has_controller
            || status.unchecked != self.snapshot.unchecked.quorum
        {
            return Ok(false);
        }
        let busy = self.busiest();
        let topics = busy.iter().filter_map(|position| self.snapshot.topics.get(*position));
        let names: Vec<&str> = topics.clone().map(|topic| &**topic.name()).collect();
        let mut metadata = self.client.metadata(Topics::Named(&names)).await?;
        let is_known = topics.zip(&metadata.topics).all(|(old, new)| old.topic.id == new.id);
        if !is_known || metadata.topics.len() != busy.len() {
            return Ok(false);
        }
        for (known, new) in self.snapshot.nodes.iter_mut().zip(status.nodes) {
            let Node { leads, replicas, in_sync, .. } = *known;
            *known = Node { leads, replicas, in_sync, ..new };
        }
        for (position, new) in busy.iter().zip(metadata.topics.drain(..)) {
            self.snapshot.topics.update(*position, |topic| *topic = topic.with_leaders(new));
        }
        self.snapshot.time = self.client.env().clock.wall();
        self.snapshot.missing.clear();
        self.read_ends(&busy).await;
        self.refresh_groups(&busy).await?;
        self.summarize(&busy);
        Ok(true)
    }

    /// The positions of the topics with the most traffic, as far as they and their groups are few.
    fn busiest(&self) -> Vec<usize> {
        let topics = &self.snapshot.topics;
        let mut busy: Vec<_> = topics.busy().collect();
        let traffic = |topic: &TopicState| topic.totals.records_in.unwrap_or(0.0);
        busy.sort_by(|a, b| traffic(b).total_cmp(&traffic(a)));
        let mut objects = 0;
        busy.retain(|topic| {
            let size = topic.ends.len() + topic.groups.as_ref().map_or(0, Vec::len);
            let fits = objects == 0 || objects + size <= OBJECTS_OFTEN;
            objects += if fits { size } else { 0 };
            fits
        });
        let mut positions: Vec<_> =
            busy.into_iter().filter_map(|topic| topics.position(topic.name())).collect();
        positions.sort_unstable();
        positions
    }

    /// Calculates the totals of the topics at these positions.
    fn summarize(&mut self, topics: &[usize]) {
        for position in topics {
            self.snapshot.topics.update(*position, TopicState::summarize);
        }
    }

    /// Requests the ends of the partitions of these topics from their leaders, each in parts.
    async fn read_ends(&mut self, topics: &[usize]) {
        let now = self.now();
        let table = &self.snapshot.topics;
        let mut by_leader: BTreeMap<i32, Vec<(&TopicState, i32)>> = BTreeMap::new();
        for topic in topics.iter().filter_map(|position| table.get(*position)) {
            for partition in &topic.topic.partitions {
                if let Some(leader) = partition.leader {
                    by_leader.entry(leader).or_default().push((topic, partition.index));
                }
            }
        }
        let ends = parking_lot::Mutex::new(PartitionValues::default());
        let mut reads = Vec::new();
        for (leader, partitions) in by_leader {
            let (client, ends) = (&self.client, &ends);
            reads.push(async move {
                for part in partitions.chunks(PARTITIONS_AT_ONCE) {
                    let names =
                        part.iter().map(|(of, at)| PartitionName::new(of.name().clone(), *at));
                    let part = names.map(|name| (name, Position::End)).collect();
                    let request = client.list_offsets(part, Isolation::ReadUncommitted);
                    let Ok(Ok(found)) = timeout(LEADER_TIMEOUT, request).await else {
                        return Some((leader, partitions.len()));
                    };
                    let known =
                        found.into_iter().filter_map(|(name, end)| Some((name, end.ok()??.offset)));
                    ends.lock().add(table, &known.collect::<Vec<_>>());
                }
                None
            });
        }
        let failed = join_all(reads).await;
        let mut ends = ends.into_inner();
        for (leader, partitions) in failed.into_iter().flatten() {
            let text =
                format!("Node {leader} does not respond. Its {partitions} partitions are missing.");
            self.snapshot.missing.push(text);
        }
        for position in topics {
            self.snapshot.topics.update(*position, |topic| topic.set_ends(ends.take(topic), now));
        }
    }

    async fn read_groups(&mut self, has_details: bool) -> Result<(), ApiError> {
        let listed = self.client.list_groups_once().await?;
        self.snapshot.unchecked.groups = Unchecked::default();
        groups::check_visibility(&self.client, &mut self.snapshot.unchecked.groups).await?;

        // Only the description of a share group shows its workers over HTTP.
        let is_empty = |group: &GroupListing| {
            group.state.as_deref() == Some("Empty") && group.kind != GroupType::Share
        };
        let mut groups = Vec::with_capacity(listed.len());
        for part in listed.chunks(GROUPS_AT_ONCE) {
            let used = part.iter().filter(|group| !is_empty(group));
            let ids: Vec<String> = used.map(|group| group.id.clone()).collect();
            let members = match has_details {
                true => self.read_members(ids).await?,
                false => HashMap::new(),
            };
            groups.extend(part.iter().map(|group| {
                let members = is_empty(group)
                    .then_some(0)
                    .or_else(|| members.get(&group.id).copied())
                    .or_else(|| self.snapshot.group(&group.id)?.members);
                let has_workers = group.kind == GroupType::Share && members > Some(0);
                GroupState {
                    id: group.id.as_str().into(),
                    kind: group.kind,
                    state: if has_workers {
                        Some("Stable".to_owned())
                    } else {
                        group.state.clone()
                    },
                    members,
                    ..GroupState::default()
                }
            }));
        }
        let mut times = Times::new();
        let readers = self.read_lags(&mut groups, &mut times).await?;
        self.times = times;
        self.snapshot.groups = groups.into_iter().collect();
        self.snapshot.has_groups = true;
        self.set_readers(0..self.snapshot.topics.len(), readers);
        Ok(())
    }

    /// Replaces the groups of the topics at these positions.
    fn set_readers(&mut self, topics: impl Iterator<Item = usize>, mut readers: Readers) {
        for position in topics {
            self.snapshot.topics.update(position, |topic| {
                topic.set_groups(readers.remove(topic.name()).unwrap_or_default());
            });
        }
    }

    /// Reads the lag of the groups that are known to read these topics.
    async fn refresh_groups(&mut self, topics: &[usize]) -> Result<(), ApiError> {
        let states = topics.iter().filter_map(|position| self.snapshot.topics.get(*position));
        let readers = states.flat_map(|topic| topic.groups.iter().flatten());
        let ids: BTreeSet<&str> = readers.map(|(id, _)| &**id).collect();
        let known = ids.into_iter().filter_map(|id| self.snapshot.group(id));
        let mut groups: Vec<GroupState> = known.cloned().collect();
        let mut times = std::mem::take(&mut self.times);
        let readers = self.read_lags(&mut groups, &mut times).await;
        self.times = times;
        self.set_readers(topics.iter().copied(), readers?);
        for group in groups {
            if let Some(position) = self.snapshot.groups.position(&group.id) {
                self.snapshot.groups.update(position, |known| *known = group);
            }
        }
        Ok(())
    }

    /// Reads the committed offsets of groups, and compares them with the ends in the snapshot.
    async fn read_lags(
        &mut self,
        groups: &mut [GroupState],
        times: &mut Times,
    ) -> Result<Readers, ApiError> {
        let mut readers = Readers::new();
        for part in groups.chunks_mut(GROUPS_AT_ONCE) {
            let ids: Vec<_> = part.iter().map(|group| (&*group.id, group.kind)).collect();
            let committed = groups::positions_of(&self.client, ids).await?;
            self.snapshot.unchecked.groups.include(&committed.unchecked);
            if committed.lacks_groups {
                self.snapshot.missing.push("The offsets of some groups are missing.".to_owned());
            }
            let mut lags =
                lag::compare(&committed.groups, |partition| self.snapshot.end(partition));
            // A leader that does not respond is reported with the ends.
            let _ = timeout(LEADER_TIMEOUT, lag::exclude_deleted(&self.client, &mut lags)).await;
            self.add_ages(&mut lags, times).await;
            for group in part {
                let lags = lags.get(&*group.id);
                let parts = lags.map(|lags| by_topic(lags));
                for (topic, total) in parts.iter().flatten() {
                    let groups = readers.entry((*topic).into()).or_default();
                    groups.push((group.id.clone(), *total));
                }
                group.topics = parts.map(|parts| parts.len());
                group.total = lags.map(Total::of).unwrap_or_default();
                group.position = lags.into_iter().flatten().map(|one| one.committed).sum();
                group.time = self.snapshot.time;
                // Offsets that were moved back or appeared are not progress.
                let old = self.snapshot.group(&group.id).filter(|old| old.topics == group.topics);
                group.rate = old.map(|old| {
                    let seconds = group.time.millis_since(old.time) as f64 / 1000.0;
                    (group.position - old.position).max(0) as f64 / seconds.max(0.1)
                });
            }
        }
        Ok(readers)
    }

    /// Adds the ages of the first unread records, as far as few new timestamps are necessary.
    async fn add_ages(
        &mut self,
        lags: &mut BTreeMap<String, Vec<PartitionLag>>,
        times: &mut Times,
    ) {
        let mut left =
            TIMESTAMPS_AT_ONCE.saturating_sub(times.len().saturating_sub(self.times.len()));
        let mut affordable = BTreeMap::new();
        for (group, lags) in &mut *lags {
            let behind =
                lags.iter().filter(|one| one.lag > Some(0)).map(PartitionLag::first_unread);
            let mut unknown = 0;
            for key in behind {
                match self.times.get(&key) {
                    Some(time) => drop(times.insert(key, *time)),
                    None => unknown += 1,
                }
            }
            if unknown <= left {
                left -= unknown;
                affordable.insert(group.clone(), std::mem::take(lags));
            }
        }
        let now = self.snapshot.time;
        let unchecked = &mut self.snapshot.unchecked.groups;
        lag::add_known_ages(&self.client, &mut affordable, now, times, TIMESTAMPS_WAIT, unchecked)
            .await;
        lags.extend(affordable);
    }

    async fn read_members(
        &mut self,
        mut ids: Vec<String>,
    ) -> Result<HashMap<String, usize>, ApiError> {
        groups::retain_describable(&self.client, &mut ids, &mut self.snapshot.unchecked.groups)
            .await?;
        let described = self.client.describe_groups(&ids).await?.into_iter();
        Ok(described.filter_map(|(id, group)| Some((id, group.ok()?.members.len()))).collect())
    }

    async fn read_sizes(&mut self) {
        let mut sizes = PartitionValues::default();
        let mut disks = HashMap::new();
        let mut unchecked = Unchecked::default();
        let tiered =
            Lookup::within(LEADER_TIMEOUT, chronik_admin::tier::tiered_bytes(&self.client));
        let tiered = tiered.await.or_note("the object store", &mut unchecked);

        let mut brokers = Vec::new();
        for node in &self.snapshot.nodes {
            brokers.extend((node.fenced == Some(false)).then_some(node.id));
        }
        for (id, found) in sizes::of_brokers(&self.client, &brokers, &mut unchecked).await {
            let used = found.replicas.iter().map(|(_, bytes)| bytes).sum();
            let (total, free) = (found.disk_total_bytes, found.disk_free_bytes);
            disks.insert(id, Disk { total, free, used });
            sizes.add(&self.snapshot.topics, &found.replicas);
        }
        for position in 0..self.snapshot.topics.len() {
            self.snapshot.topics.update(position, |topic| {
                topic.sizes = sizes.take(topic);
                if let Some(tiered) = &tiered {
                    topic.tiered_bytes = tiered.get(&**topic.name()).copied();
                }
            });
        }
        self.snapshot.disks = disks;
        self.snapshot.unchecked.sizes = unchecked;
    }

    async fn read_traffic(&mut self) {
        let reports = match &self.own_node {
            // The cluster reports disks only to users with the right to describe it.
            Some(node) if !self.snapshot.disks.is_empty() => node.traffic().await.ok(),
            _ => None,
        };
        let brokers = self.snapshot.nodes.iter().filter(|node| node.fenced == Some(false));
        let brokers = brokers.map(|node| node.id);
        let traffic = reports.as_ref().map(|now| Traffic::between(&self.traffic, now, brokers));
        self.snapshot.traffic = traffic;
        self.traffic = reports.unwrap_or_default();
    }

    async fn read_retention(&mut self) {
        let names: Vec<_> = self.snapshot.topics.iter().map(|topic| topic.name().clone()).collect();
        let names: Vec<&str> = names.iter().map(|name| &**name).collect();
        let mut unchecked = Unchecked::default();
        let found = retention::read(&self.client, &names, &mut unchecked).await;

        for (position, retention) in found.into_iter().enumerate() {
            self.snapshot.topics.update(position, |topic| topic.retention = retention);
        }
        self.snapshot.unchecked.retention = unchecked;
    }

    async fn check_visibility(&mut self) {
        let mut unchecked = Unchecked::default();
        let what = "the topics that this user may not describe";
        rights::sees_all_topics(&self.client, what, &mut unchecked).await;
        self.snapshot.unchecked.hidden_topics = unchecked;
    }
}
