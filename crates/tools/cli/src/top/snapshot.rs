//! State of the cluster at one time, and its changes since the previous one.

use std::collections::BTreeMap;

use chronik_admin::{groups, status::Node};
use chronik_client::{Client, GroupListing, GroupType, Metadata, PartitionName, Topics};
use chronik_types::Monotonic;

use crate::{
    cluster,
    columns::ids,
    context::Context,
    extent,
    failure::Result,
    lag::{self, Ends, PartitionLag, Total},
    sum::{self, Sum},
    units::count,
};

/// A list on the screen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum View {
    Nodes,
    Topics,
    Groups,
}

/// A line of a list: a name, and the other columns.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Line {
    pub name: String,
    pub cells: Vec<String>,
}

/// The state of the cluster.
#[derive(Default)]
pub(super) struct Snapshot {
    time: Monotonic,
    pub cluster: String,
    pub health: String,
    nodes: Vec<Node>,
    metadata: Metadata,
    ends: Ends,
    lags: BTreeMap<String, Vec<PartitionLag>>,
    groups: BTreeMap<String, GroupListing>,
    /// New records per second, by topic.
    rates: BTreeMap<String, Sum>,
    /// Change of the lag per second, by group.
    lag_changes: BTreeMap<String, i64>,
}

impl Snapshot {
    pub async fn read(context: &Context, client: &Client, previous: Option<&Self>) -> Result<Self> {
        let (nodes, health) = cluster::overview(client).await?;
        let metadata = client.metadata(Topics::All).await?;
        let partitions = metadata.topics.iter().flat_map(extent::partitions);
        let ends = lag::read_ends(client, partitions).await?;
        let groups = client.list_groups_once().await?;
        let committed = groups::positions_of_listed(client, &groups).await?;
        let mut lags = lag::compare(&committed.groups, |partition| ends.get(partition).copied());
        lag::exclude_deleted(client, &mut lags).await?;
        let groups = groups.into_iter().map(|group| (group.id.clone(), group));
        let mut snapshot = Self {
            time: context.env.clock.monotonic(),
            cluster: metadata.cluster_id.clone().unwrap_or_default(),
            health,
            nodes,
            metadata,
            ends,
            lags,
            groups: groups.collect(),
            rates: BTreeMap::new(),
            lag_changes: BTreeMap::new(),
        };
        if let Some(previous) = previous {
            snapshot.compare(previous);
        }
        Ok(snapshot)
    }

    fn compare(&mut self, previous: &Self) {
        let seconds = self.time.since(previous.time).as_secs_f64().max(0.1);
        let per_second = |change: i64| (change as f64 / seconds).round() as i64;
        for topic in &self.metadata.topics {
            let change = |partition: &PartitionName| {
                Some((self.ends.get(partition)? - previous.ends.get(partition)?).max(0))
            };
            let new: Sum = extent::partitions(topic).iter().map(change).collect();
            self.rates
                .insert(topic.name.to_string(), Sum { value: new.value.map(per_second), ..new });
        }
        for (group, lags) in &self.lags {
            let old = previous.lags.get(group).and_then(|lags| Total::of(lags).exact());
            if let (Some(old), Some(new)) = (old, Total::of(lags).exact()) {
                self.lag_changes.insert(group.clone(), per_second(new - old));
            }
        }
    }

    /// The columns after the name.
    pub fn titles(view: View) -> &'static [&'static str] {
        match view {
            View::Nodes => &["STATE", "LEADS", "IN SYNC", "ADDRESS"],
            View::Topics => &["PARTITIONS", "RECORDS/S", "GROUPS", "LAG"],
            View::Groups => &["TYPE", "STATE", "TOPICS", "LAG", "CHANGE/S"],
        }
    }

    /// The lines of a list. Topics and groups with the largest lag come first.
    pub fn lines(&self, view: View) -> Vec<Line> {
        let known = |number: Option<i64>| number.map_or_else(|| "-".to_owned(), count);
        let bound = |value, unknown| sum::text(value, unknown).unwrap_or_else(|| "-".to_owned());
        match view {
            View::Nodes => self.nodes.iter().map(node).collect(),
            View::Topics => {
                let topics = self.metadata.topics.iter().filter(|topic| !topic.is_internal);
                let mut topics: Vec<_> = topics
                    .map(|topic| {
                        let is_of_topic = |one: &&PartitionLag| *one.topic == *topic.name;
                        let groups = self
                            .lags
                            .values()
                            .filter(|lags| lags.iter().any(|one| is_of_topic(&one)));
                        let Total { lag, unknown_partitions, .. } =
                            Total::of(groups.clone().flatten().filter(is_of_topic));
                        let rate = self.rates.get(&*topic.name).copied().unwrap_or_default();
                        let cells = vec![
                            topic.partitions.len().to_string(),
                            bound(rate.value, rate.unknown),
                            groups.count().to_string(),
                            bound(lag, unknown_partitions),
                        ];
                        (lag, Line { name: topic.name.to_string(), cells })
                    })
                    .collect();
                topics.sort_by_key(|(lag, _)| std::cmp::Reverse(*lag));
                topics.into_iter().map(|(_, line)| line).collect()
            }
            View::Groups => {
                let group = |(name, lags): (&String, &Vec<PartitionLag>)| {
                    let Total { lag, unknown_partitions, .. } = Total::of(lags);
                    let mut topics: Vec<&str> = lags.iter().map(|one| one.topic.as_str()).collect();
                    topics.dedup();
                    let change = self.lag_changes.get(name).copied();
                    let sign = if change > Some(0) { "+" } else { "" };
                    let listed = self.groups.get(name);
                    let cells = vec![
                        listed.map_or("-", |group| group.kind.name()).to_owned(),
                        listed.and_then(|group| group.state.clone()).unwrap_or_default(),
                        topics.len().to_string(),
                        bound(lag, unknown_partitions),
                        format!("{sign}{}", known(change)),
                    ];
                    (lag, Line { name: name.clone(), cells })
                };
                let mut groups: Vec<_> = self.lags.iter().map(group).collect();
                groups.sort_by_key(|(lag, _)| std::cmp::Reverse(*lag));
                groups.into_iter().map(|(_, line)| line).collect()
            }
        }
    }

    /// The partitions of a topic or group, with their titles.
    pub fn partitions(&self, view: View, name: &str) -> (&'static [&'static str], Vec<Line>) {
        match view {
            View::Nodes => (&[], Vec::new()),
            View::Topics => {
                let topic = self.metadata.topic(name);
                let lines = topic.iter().flat_map(|topic| &topic.partitions).map(|partition| {
                    let end = self.ends.get(&PartitionName::new(name, partition.index));
                    let leader = partition.leader.map_or("none".to_owned(), |id| id.to_string());
                    let cells = vec![
                        leader,
                        ids(&partition.replicas),
                        ids(&partition.in_sync),
                        end.map_or_else(|| "-".to_owned(), |end| count(*end)),
                    ];
                    Line { name: format!("{name}-{}", partition.index), cells }
                });
                (&["LEADER", "REPLICAS", "IN SYNC", "END"], lines.collect())
            }
            View::Groups => {
                let lags = self.lags.get(name).map(Vec::as_slice).unwrap_or_default();
                let lines = lags.iter().map(|one| Line {
                    name: format!("{}-{}", one.topic, one.partition),
                    cells: vec![
                        count(one.committed),
                        one.end.map_or_else(|| "-".to_owned(), count),
                        one.lag.map_or_else(|| "-".to_owned(), count),
                    ],
                });
                match self.groups.get(name).map(|group| group.kind) {
                    Some(GroupType::Share) => (&["START", "END", "LAG"], lines.collect()),
                    _ => (&["COMMITTED", "END", "LAG"], lines.collect()),
                }
            }
        }
    }
}

fn node(node: &Node) -> Line {
    let address = node.address.as_ref().map_or_else(|| "-".to_owned(), ToString::to_string);
    let cells = vec![
        cluster::state(node).to_owned(),
        node.leads.to_string(),
        format!("{}/{}", node.in_sync, node.replicas),
        address,
    ];
    Line { name: node.id.to_string(), cells }
}
