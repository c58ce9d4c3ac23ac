//! Reports: the state of a mirror in the memory of each broker, and the description of the whole mirror.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use chronik_core::control::kind;
use chronik_metadata::record::{MirrorState, WireUuid};
use chronik_metadata::{MetadataImage, Mirror, Topic, TopicMirror};
use chronik_mirror::{Cause, CauseKind, wire};
use chronik_peer::Message;
use chronik_protocol::messages::{
    DescribedMirror, DescribedMirrorPartition, DescribedMirrorTopic, MirrorCause,
};
use chronik_types::{BrokerId, ErrorCode, Monotonic, TopicPartition};
use futures_util::future::join_all;
use prost::Message as _;

use super::detached;
use super::groups::not_stored;
use super::leader_obstacles;
use super::led_copy::LedCopy;
use super::moving_groups::{self, MovingGroups};
use super::source::Source;
use super::state::{RunningMirror, Task};
use crate::mirror::Mirrors;

const TIMEOUT: Duration = Duration::from_secs(3);
/// The same if the broker reads from the source or from its logs.
const READ_TIMEOUT: Duration = Duration::from_secs(30);
/// The time for a batch that only the object store has.
const STORE_TIMEOUT: Duration = Duration::from_secs(10);
/// Limit of the causes in a report and in a response.
const CAUSES_MAX: usize = 1_000;

#[derive(Clone, PartialEq, Eq, prost::Message)]
struct ReportRequest {
    #[prost(string, tag = "1")]
    mirror: String,
    #[prost(bool, tag = "2")]
    with_last_batches: bool,
    #[prost(bool, tag = "3")]
    compares_groups: bool,
    #[prost(bool, tag = "4")]
    lists_groups: bool,
    /// With this, the report has only the obstacles to the move of these groups, as its causes.
    #[prost(message, optional, tag = "5")]
    moving: Option<MovingGroups>,
}

/// What the brokers do for a report.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Depth {
    /// They report what they have in memory.
    Known,
    /// They list the groups that are in use here.
    GroupNames,
    /// They compare the offsets that groups have committed here with those of the source.
    Groups,
    /// They also read the last batch of each partition.
    LastBatches,
}

#[derive(Clone, PartialEq, Eq, prost::Message)]
struct MirrorReport {
    #[prost(message, repeated, tag = "1")]
    partitions: Vec<PartitionStatus>,
    #[prost(message, repeated, tag = "2")]
    causes: Vec<ReportedCause>,
    #[prost(uint64, tag = "3")]
    bytes_per_second: u64,
    /// Absent while the lag does not decrease.
    #[prost(sint64, optional, tag = "4")]
    remaining_ms: Option<i64>,
    /// Apart from the causes, because they are no faults.
    #[prost(message, repeated, tag = "5")]
    notices: Vec<ReportedCause>,
    /// The groups that are in use here, among those of `listed_shards`.
    #[prost(string, repeated, tag = "6")]
    groups: Vec<String>,
    #[prost(int32, repeated, tag = "7")]
    listed_shards: Vec<i32>,
    /// The groups that have committed offsets here.
    #[prost(string, repeated, tag = "8")]
    groups_with_own_offsets: Vec<String>,
}

/// A copying partition on its leader.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub(super) struct PartitionStatus {
    #[prost(message, required, tag = "1")]
    topic_id: WireUuid,
    #[prost(int32, tag = "2")]
    partition: i32,
    #[prost(int32, tag = "3")]
    leader_epoch: i32,
    #[prost(sint64, tag = "4")]
    pub start: i64,
    #[prost(sint64, tag = "5")]
    pub high_watermark: i64,
    #[prost(sint64, tag = "6")]
    pub log_end: i64,
    #[prost(sint64, optional, tag = "7")]
    source_end: Option<i64>,
    #[prost(sint64, tag = "8")]
    lag_ms: i64,
    #[prost(message, optional, tag = "9")]
    pub last_batch: Option<LastBatch>,
}

/// The last batch that is not a placeholder, unless it begins below the start.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub(super) struct LastBatch {
    #[prost(sint64, tag = "1")]
    pub last_offset: i64,
    #[prost(fixed32, tag = "2")]
    pub crc: u32,
}

#[derive(Clone, PartialEq, Eq, prost::Message)]
struct ReportedCause {
    #[prost(string, tag = "1")]
    kind: String,
    #[prost(string, tag = "2")]
    topic: String,
    #[prost(sint32, tag = "3")]
    partition: i32,
    #[prost(string, tag = "4")]
    text: String,
    #[prost(string, tag = "5")]
    group: String,
}

impl ReportedCause {
    fn all(causes: BTreeSet<Cause>) -> Vec<Self> {
        let reported = |Cause { kind, topic, partition, group, text }| Self {
            group,
            kind: kind.name().to_owned(),
            topic,
            partition,
            text,
        };

        // The first cause of each kind and topic is exempt from the limit, because it can prevent a promotion.
        let mut seen = BTreeSet::new();
        let (first, further): (Vec<_>, Vec<_>) =
            causes.into_iter().partition(|cause| seen.insert((cause.kind, cause.topic.clone())));
        first.into_iter().chain(further.into_iter().take(CAUSES_MAX)).map(reported).collect()
    }

    fn into_cause(self) -> Cause {
        let kind = CauseKind::from_name(&self.kind).unwrap_or(CauseKind::LocalPartition);
        Cause {
            group: self.group,
            ..kind.because(self.text).of_partition(&self.topic, self.partition)
        }
    }
}

pub(super) fn millis(time: Duration) -> i64 {
    i64::try_from(time.as_millis()).unwrap_or(i64::MAX)
}

async fn own_report(mirrors: &Mirrors, request: &ReportRequest) -> MirrorReport {
    if let Some(moving) = &request.moving {
        let obstacles = moving_groups::handle(mirrors, &request.mirror, moving).await;
        let causes = ReportedCause::all(obstacles.into_iter().collect());
        return MirrorReport { causes, ..MirrorReport::default() };
    }

    let Some(state) = mirrors.get(&request.mirror) else { return MirrorReport::default() };
    let image = mirrors.core.image();
    let readers = match request.lists_groups {
        true => detached::local_readers(mirrors, &request.mirror).await,
        false => detached::LocalReaders::default(),
    };

    let mut failure = None;
    if request.compares_groups
        && let Some(mirror) = image.mirror(&request.mirror)
    {
        let source = Source::new(&mirrors.core, &mirror.definition);
        match detached::find(mirrors, &source, &request.mirror).await {
            Ok(notices) => state.set_causes(Task::Detached, notices),
            Err(cause) if cause.kind == CauseKind::LocalPartition => failure = Some(cause),
            Err(cause) => failure = Some(CauseKind::GroupOffsets.because(cause.text)),
        }
    }

    let now = mirrors.core.now();
    let copies = state.copies();
    let led = copies.iter().filter(|copy| !copy.partition.has_ended());
    let statuses =
        join_all(led.clone().map(|copy| partition_status(mirrors, &state, copy, request, now)));
    let mut partitions = Vec::new();
    let mut obstacles = Vec::new();
    for status in statuses.await {
        match status {
            Ok(status) => partitions.push(status),
            Err(cause) => obstacles.push(cause),
        }
    }
    // Only the checks of a promotion compare groups.
    if request.compares_groups {
        let is_last_check = request.with_last_batches;
        obstacles.extend(
            led.filter_map(|copy| leader_obstacles::of(&mirrors.core, copy, is_last_check)),
        );
    }

    let current = state.causes(&image, now).into_iter().chain(failure).chain(obstacles);
    let (notices, causes) = current.partition(|cause| cause.kind.is_notice());
    let lag = state.totals(now).lag_records;
    let is_known = partitions.iter().all(|status| status.source_end.is_some());
    let catch_up = state.catch_up.lock();
    let remaining_ms = if is_known { catch_up.remaining(lag).map(millis) } else { None };
    MirrorReport {
        partitions,
        causes: ReportedCause::all(causes),
        notices: ReportedCause::all(notices),
        listed_shards: readers.shards,
        groups: readers.in_use.into_iter().collect(),
        groups_with_own_offsets: readers.with_own_offsets.into_iter().collect(),
        bytes_per_second: catch_up.bytes_per_second(),
        remaining_ms,
    }
}

/// Fails if the requested last batch cannot be read. Without a status, the partition is not promoted.
async fn partition_status(
    mirrors: &Mirrors,
    state: &RunningMirror,
    copy: &LedCopy,
    request: &ReportRequest,
    now: Monotonic,
) -> Result<PartitionStatus, Cause> {
    let local = copy.observe(now);
    let last = match request.with_last_batches {
        true => {
            let read = copy.last_batch(&mirrors.core, local.start..local.end, STORE_TIMEOUT);
            read.await
                .map_err(|cause| cause.of_partition(&copy.partition.topic, copy.tp().partition))?
        }
        false => None,
    };
    // Either cluster can have erased the trimmed records of a batch across the start, so its CRC proves nothing.
    let last = last.filter(|last| last.base_offset >= local.start);

    let source_end = state.source_end(copy.tp());
    let lag_time = copy.state.lock().lag_time(now);
    Ok(PartitionStatus {
        topic_id: copy.tp().topic_id.into(),
        partition: copy.tp().partition,
        leader_epoch: local.leader_epoch.0,
        start: local.start.0,
        high_watermark: local.high_watermark.0,
        log_end: local.end.0,
        source_end: source_end.map(|end| end.0),
        lag_ms: millis(lag_time),
        last_batch: last.map(|last| LastBatch { last_offset: last.last_offset().0, crc: last.crc }),
    })
}

/// Handles [`kind::DESCRIBE_MIRROR`]; `None` if the message is malformed.
pub(crate) async fn handle(mirrors: &Mirrors, message: &Message) -> Option<Message> {
    let report = own_report(mirrors, &ReportRequest::decode(message.head.clone()).ok()?).await;
    let response =
        Message::new(kind::MIRROR, Vec::new()).with_payload(vec![report.encode_to_vec().into()]);
    Some(Message { version: message.version, ..response })
}

async fn report_of(
    mirrors: &Mirrors,
    node: BrokerId,
    request: &ReportRequest,
) -> Option<MirrorReport> {
    if node == mirrors.core.options.node_id {
        return Some(own_report(mirrors, request).await);
    }

    let reads_source = request.compares_groups || request.moving.is_some();
    let deadline = mirrors.core.after(if reads_source { READ_TIMEOUT } else { TIMEOUT });
    let message = |_| Message::new(kind::DESCRIBE_MIRROR, request.encode_to_vec());
    let response = mirrors.core.call_with(node, message, deadline).await.ok()?;
    if response.kind != kind::MIRROR {
        return None;
    }
    MirrorReport::decode(response.body()).ok()
}

/// Sends a request to the coordinators of its groups. Returns the obstacles to their move.
pub(super) async fn ask_coordinators(
    mirrors: &Mirrors,
    mirror: &str,
    moving: &MovingGroups,
) -> Vec<Cause> {
    let groups = moving.groups.iter().cloned().collect();
    let mut obstacles = Vec::new();
    for (node, groups) in moving_groups::by_coordinator(&mirrors.core.image(), &groups) {
        let moving = Some(MovingGroups { groups, ..moving.clone() });
        let request = ReportRequest { mirror: mirror.to_owned(), moving, ..Default::default() };
        let report = match node {
            Some(node) => report_of(mirrors, node, &request).await,
            None => None,
        };
        match report {
            Some(report) => {
                obstacles.extend(report.causes.into_iter().map(ReportedCause::into_cause))
            }
            None => obstacles.push(not_stored(ErrorCode::CoordinatorNotAvailable)),
        }
    }
    obstacles
}

/// The reports of all active brokers.
pub(super) struct Reports {
    pub partitions: BTreeMap<TopicPartition, PartitionStatus>,
    pub causes: BTreeSet<Cause>,
    pub notices: BTreeSet<Cause>,
    /// With [`Depth::GroupNames`], the groups that are in use here, among those of `listed_shards`.
    pub groups: BTreeSet<String>,
    pub groups_with_own_offsets: BTreeSet<String>,
    pub listed_shards: BTreeSet<i32>,
    /// The rate of each broker that has no lag; `None` for the others.
    pub loads: Vec<Option<u64>>,
    bytes_per_second: u64,
    remaining_ms: Option<i64>,
}

impl Reports {
    pub async fn collect(
        mirrors: &Mirrors,
        image: &MetadataImage,
        mirror: &str,
        depth: Depth,
    ) -> Self {
        let request = ReportRequest {
            mirror: mirror.to_owned(),
            with_last_batches: depth == Depth::LastBatches,
            compares_groups: matches!(depth, Depth::Groups | Depth::LastBatches),
            lists_groups: depth == Depth::GroupNames,
            moving: None,
        };
        let nodes: Vec<_> =
            image.brokers().filter(|node| !node.fenced).map(|node| node.id).collect();
        let calls: Vec<_> = nodes.iter().map(|node| report_of(mirrors, *node, &request)).collect();

        let mut all = Self {
            partitions: BTreeMap::new(),
            causes: BTreeSet::new(),
            notices: BTreeSet::new(),
            groups: BTreeSet::new(),
            groups_with_own_offsets: BTreeSet::new(),
            listed_shards: BTreeSet::new(),
            loads: Vec::new(),
            bytes_per_second: 0,
            remaining_ms: Some(0),
        };
        for (node, report) in nodes.iter().zip(join_all(calls).await) {
            match report {
                Some(report) => all.add(image, *node, report),
                None => all.add_silent_node(*node),
            }
        }
        all.add_leaderless_partitions(image, mirror);
        all
    }

    fn add(&mut self, image: &MetadataImage, node: BrokerId, report: MirrorReport) {
        let has_lag = report
            .partitions
            .iter()
            .any(|status| status.source_end.is_none_or(|end| end > status.log_end));
        self.loads.push(if has_lag { None } else { Some(report.bytes_per_second) });

        for status in report.partitions {
            let tp =
                TopicPartition { topic_id: status.topic_id.into(), partition: status.partition };
            // A former leader can have records that its successor lacks.
            let is_leader = image.partition(tp).is_some_and(|state| {
                state.leader == node && state.leader_epoch.0 <= status.leader_epoch
            });
            if is_leader {
                self.partitions.insert(tp, status);
            }
        }

        self.causes.extend(report.causes.into_iter().map(ReportedCause::into_cause));
        self.notices.extend(report.notices.into_iter().map(ReportedCause::into_cause));
        self.groups.extend(report.groups);
        self.groups_with_own_offsets.extend(report.groups_with_own_offsets);
        self.listed_shards.extend(report.listed_shards);
        self.bytes_per_second = self.bytes_per_second.saturating_add(report.bytes_per_second);
        // The slowest broker decides, so the time is unknown if that of any broker is.
        self.remaining_ms =
            self.remaining_ms.zip(report.remaining_ms).map(|(longest, added)| longest.max(added));
    }

    fn add_silent_node(&mut self, node: BrokerId) {
        let text = format!("Node {node} does not respond.");
        self.causes.insert(CauseKind::LocalPartition.because(text));
        self.loads.push(None);
        self.remaining_ms = None;
    }

    /// Adds a cause for each partition without a leader, which no broker reports.
    fn add_leaderless_partitions(&mut self, image: &MetadataImage, mirror: &str) {
        for (topic, _) in image.mirrored_topics(mirror) {
            if topic.written_by().is_none() {
                continue;
            }
            for (index, _) in topic.partitions.iter().filter(|(_, state)| !state.has_leader()) {
                let cause = CauseKind::LocalPartition.because("The local partition has no leader.");
                self.causes.insert(cause.of_partition(&topic.name, index));
            }
        }
    }
}

/// Causes in a response. The limit leaves some of each kind.
pub(crate) fn wire_causes(causes: BTreeSet<Cause>) -> Vec<MirrorCause<'static>> {
    let causes = Vec::from_iter(causes);
    let kinds: Vec<_> = causes.chunk_by(|a, b| a.kind == b.kind).collect();
    let share = CAUSES_MAX / kinds.len().max(1);

    let wire = |cause: &Cause| MirrorCause {
        kind: cause.kind.name().into(),
        topic: cause.topic.clone().into(),
        partition: cause.partition,
        text: cause.text.clone().into(),
        remedy: cause.kind.remedy().into(),
        group: cause.group.clone().into(),
    };
    kinds.iter().flat_map(|kind| kind.iter().take(share)).map(wire).collect()
}

/// The description of a mirror, with the reports of all brokers.
pub(crate) async fn describe(
    mirrors: &Mirrors,
    image: &MetadataImage,
    mirror: &Mirror,
) -> DescribedMirror<'static> {
    let definition = &mirror.definition;
    let reports = Reports::collect(mirrors, image, &definition.name, Depth::Known).await;
    let topics = image
        .mirrored_topics(&definition.name)
        .map(|(topic, mirror)| describe_topic(topic, mirror, &reports));
    let mut topics: Vec<_> = topics.collect();
    topics.sort_by(|a, b| a.name.cmp(&b.name));

    let texts = |texts: &[String]| texts.iter().map(|text| text.clone().into()).collect();
    let count = |count: usize| i32::try_from(count).unwrap_or(i32::MAX);
    DescribedMirror {
        name: definition.name.clone().into(),
        bootstrap: texts(&definition.bootstrap),
        source_cluster_id: definition.source_cluster_id.clone().into(),
        uses_tls: definition.uses_tls,
        mechanism: definition.mechanism.clone().into(),
        include: texts(&definition.include),
        exclude: texts(&definition.exclude),
        max_bytes_per_second: definition.max_bytes_per_second,
        copies_acls: definition.copies_acls,
        is_paused: definition.is_paused,
        has_ended: definition.has_ended,
        created_ms: definition.created_ms,
        bytes_per_second: i64::try_from(reports.bytes_per_second).unwrap_or(i64::MAX),
        remaining_ms: reports.remaining_ms.unwrap_or(-1),
        copied_acls: count(mirror.acls.len()),
        copied_quotas: count(mirror.quotas.len()),
        causes: wire_causes(reports.causes),
        notices: wire_causes(reports.notices),
        moved_principals: mirror.moved_principals.iter().map(|name| name.clone().into()).collect(),
        moved_groups: mirror.moved_groups.iter().map(|name| name.clone().into()).collect(),
        exempt_acls: mirror.exempt_acls.iter().map(wire::encode_acl).collect(),
        exempt_members: mirror.exempt_members.iter().filter_map(wire::encode_member).collect(),
        topics,
    }
}

fn describe_topic(
    topic: &Arc<Topic>,
    mirror: &TopicMirror,
    reports: &Reports,
) -> DescribedMirrorTopic<'static> {
    let partitions = topic.partitions.iter().filter_map(|(index, _)| {
        let unknown = DescribedMirrorPartition { index, ..Default::default() };
        let status =
            reports.partitions.get(&TopicPartition { topic_id: topic.id, partition: index });
        Some(match (mirror.final_offset(index), status) {
            (Some(end), _) => DescribedMirrorPartition {
                end: end.offset.saturating_sub(end.aborted.into()),
                source_end: end.source_end,
                final_offset: end.offset,
                aborted_transactions: i32::try_from(end.aborted).unwrap_or(i32::MAX),
                ..unknown
            },
            // It was added after the promotion.
            (None, _) if topic.written_by().is_none() => return None,
            (None, Some(status)) => DescribedMirrorPartition {
                start: status.start,
                end: status.high_watermark,
                source_end: status.source_end.unwrap_or(-1),
                lag_ms: status.lag_ms,
                ..unknown
            },
            (None, None) => unknown,
        })
    });

    let state = match mirror.record.state() {
        MirrorState::Copying => "copying",
        MirrorState::Stopping => "stopping",
        MirrorState::Promoted => "promoted",
    };
    DescribedMirrorTopic {
        name: topic.name.to_string().into(),
        state: state.into(),
        is_failover: mirror.record.is_failover,
        lowered_offsets: i32::try_from(mirror.record.lowered_offsets).unwrap_or(i32::MAX),
        partitions: partitions.collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_names_each_topic_although_others_fill_it() {
        let behind = |topic, group: usize| Cause {
            group: group.to_string(),
            ..CauseKind::GroupBehind.because("It is behind.").of_partition(topic, 0)
        };
        let many = (0..2 * CAUSES_MAX).map(|group| behind("a", group));

        let reported = ReportedCause::all(many.chain([behind("z", 9_999)]).collect());

        assert!(reported.iter().any(|cause| cause.topic == "z"));
        assert_eq!(reported.len(), CAUSES_MAX + 2);
    }
}
