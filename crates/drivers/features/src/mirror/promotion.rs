//! Conditions of a promotion: the proof that a cutover loses nothing.
//!
//! The source is read directly, not through the state of the copy, so that a fault of the copy is an obstacle.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use chronik_client::{
    Client, Connection, Error, GroupMember, GroupType, Isolation, PartitionName, Position,
    Rejection, Results, Topics,
};
use chronik_metadata::{MetadataImage, Mirror, Topic};
use chronik_mirror::{
    Application, Cause, CauseKind, CopyEnds, PartitionEnds, is_write_fence, prevents_promotion,
};
use chronik_protocol::batch::batches;
use chronik_protocol::codec::Records;
use chronik_protocol::messages::{AlterMirrorRequest, FetchPartition, FetchRequest, FetchTopic};
use chronik_types::{ErrorCode, Offset, TopicPartition};

use super::local_rights;
use super::moving_groups::{self, MovingGroups, SourceGroup};
use super::report::{self, Depth, Reports};
use super::rights::{self, list_acls};
use super::source::{FETCH_BY_NAME, Source, cause, original, rejected};
use super::topics::{conflict, missing};
use crate::mirror::Mirrors;

/// The time for which the source must not have received a record.
const QUIET_TIME: Duration = Duration::from_secs(10);
/// The time for the source to get a batch from its object store.
const DOWNLOAD_WAIT_MS: u16 = 1_000;
/// The size of a batch that usually shares a response with others.
const BATCH_BYTES: i32 = 64 << 10;
const PARTITIONS_PER_FETCH: usize = 256;
/// Limit of the members that an obstacle names.
const MEMBERS_MAX: usize = 5;
/// Limit of the warnings about ACLs that deny all writes.
const FENCES_MAX: usize = 5;

/// The obstacles and warnings of a promotion.
#[derive(Default)]
pub(crate) struct Findings {
    pub obstacles: BTreeSet<Cause>,
    pub warnings: Vec<String>,
}

struct Proof<'p> {
    mirrors: &'p Mirrors,
    client: &'p Client,
    mirror: &'p Mirror,
    topics: &'p [Arc<Topic>],
    /// The users and groups that move with the topics.
    application: &'p Application,
    /// Whether the whole mirror is promoted, so that it must have all topics of the source.
    is_whole: bool,
    /// Whether groups may continue at own offsets that are below those of the source.
    keeps_offsets: bool,
}

type Ends = BTreeMap<PartitionName, Offset>;

/// Checks the conditions for `topics`, and for the users and groups of `application`. The groups get their last offsets.
///
/// It checks twice within [`QUIET_TIME`] unless the request only validates.
pub(crate) async fn prove(
    mirrors: &Mirrors,
    mirror: &Mirror,
    topics: &[Arc<Topic>],
    application: &Application,
    request: &AlterMirrorRequest<'_>,
) -> Findings {
    let mut findings = Findings::default();
    let source = Source::new(&mirrors.core, &mirror.definition);
    let proof = async {
        if mirror.definition.is_paused {
            return Err(CauseKind::Paused.because("The mirror is paused."));
        }
        let proof = Proof {
            mirrors,
            client: source.client().await?,
            mirror,
            topics,
            application,
            is_whole: request.action == AlterMirrorRequest::PROMOTE && request.topics.is_empty(),
            keeps_offsets: request.keeps_offsets,
        };
        proof.run(request.validate_only, &mut findings).await
    };

    let result = proof.await;
    if let Err(cause) = result {
        findings.obstacles.insert(cause);
    }
    findings
}

impl Proof<'_> {
    /// Adds all findings. An error means that the proof is incomplete, which is an obstacle, too.
    async fn run(&self, validate_only: bool, findings: &mut Findings) -> Result<(), Cause> {
        let Findings { obstacles, warnings } = findings;
        let groups = &self.application.groups;
        let positions = moving_groups::read_source(self.client, groups).await?;
        let before = self.check(Depth::Groups, &positions, obstacles).await?;
        obstacles.extend(self.ask_coordinators(false).await);
        if validate_only {
            let image = self.mirrors.core.image();
            let name = &self.mirror.definition.name;
            warnings.extend(moving_groups::omissions(self.client, &image, name, &positions).await?);
        }

        let can_change = self.is_whole || !self.topics.is_empty() || !groups.is_empty();
        if !validate_only && obstacles.is_empty() && can_change {
            tokio::time::sleep(self.mirrors.core.options.scaled(QUIET_TIME)).await;
            let after = self.check(Depth::LastBatches, &positions, obstacles).await?;
            for (name, end) in &after {
                if before.get(name) != Some(end) {
                    let seconds = QUIET_TIME.as_secs();
                    let text = format!("The source has received records within {seconds} s.");
                    let obstacle = CauseKind::Writes.because(text);
                    obstacles.insert(obstacle.of_partition(&name.topic, name.partition));
                }
            }

            let later = moving_groups::read_source(self.client, groups).await?;
            let active = groups.iter().filter(|group| later.get(*group) != positions.get(*group));
            obstacles.extend(active.map(|group| commits_obstacle(group)));
            if obstacles.is_empty() {
                obstacles.extend(self.ask_coordinators(true).await);
            }
        }

        if let Ok(Some(acls)) = list_acls(self.client).await {
            for fence in acls.into_iter().filter(is_write_fence).take(FENCES_MAX) {
                warnings.push(format!(
                    "The source denies Write on {:?} to User:*. This entry is not copied.",
                    fence.resource
                ));
            }
        }
        Ok(())
    }

    /// The obstacles that the coordinators of the moving groups find. With `stores`, these take the offsets of the source.
    async fn ask_coordinators(&self, stores: bool) -> Vec<Cause> {
        let groups = self.application.groups.iter().cloned().collect();
        let moving = MovingGroups { groups, keeps_offsets: self.keeps_offsets, stores };
        report::ask_coordinators(self.mirrors, &self.mirror.definition.name, &moving).await
    }

    /// Adds an obstacle while the copy lacks a recent change of the rights that are to become local.
    async fn check_rights(
        &self,
        image: &MetadataImage,
        obstacles: &mut BTreeSet<Cause>,
    ) -> Result<(), Cause> {
        let principals = &self.application.principals;
        let Some(mirror) = image.mirror(&self.mirror.definition.name) else { return Ok(()) };
        if principals.0.is_empty() || !local_rights::follows_rights(mirror) {
            return Ok(());
        }
        if rights::is_behind(&self.mirrors.core, self.client, image, mirror, principals).await? {
            let text = "The last changes of the rights of these users are not copied yet.";
            obstacles.insert(CauseKind::NotCopied.because(text));
        }
        Ok(())
    }

    /// Adds the current obstacles. Returns the end offsets of the source, which are read last.
    async fn check(
        &self,
        depth: Depth,
        groups: &BTreeMap<String, SourceGroup>,
        obstacles: &mut BTreeSet<Cause>,
    ) -> Result<Ends, Cause> {
        let image = self.mirrors.core.image();
        let names: BTreeSet<&str> = self.topics.iter().map(|topic| &*topic.name).collect();

        let reports =
            Reports::collect(self.mirrors, &image, &self.mirror.definition.name, depth).await;
        let concerns = |cause: &&Cause| {
            let is_missing = self.is_whole && image.topic_named(&cause.topic).is_none();
            prevents_promotion(cause, &names, is_missing)
        };
        obstacles.extend(reports.causes.iter().filter(concerns).cloned());
        if !self.keeps_offsets {
            // A group that is ahead can have moved already, so it is no obstacle.
            let behind =
                reports.notices.iter().filter(|notice| notice.kind == CauseKind::GroupBehind);
            // The coordinators report the groups that move.
            let behind = behind.filter(|notice| !groups.contains_key(&notice.group));
            obstacles.extend(behind.filter(concerns).cloned());
        }
        obstacles.extend(share_groups_beyond_copy(&image, groups, &reports));
        self.check_rights(&image, obstacles).await?;

        let partitions = self.partitions(&image, obstacles).await?;
        self.check_groups(&names, obstacles).await?;
        if depth == Depth::LastBatches {
            self.compare_last_batches(&image, &partitions, &reports, obstacles).await?;
        }

        // The ends are read last, so that a record written during the check shows as lag.
        let stable = self.ends(&partitions, Isolation::ReadCommitted, obstacles).await?;
        let ends = self.ends(&partitions, Isolation::ReadUncommitted, obstacles).await?;
        for (name, end) in &ends {
            let status = partitions.get(name).and_then(|tp| reports.partitions.get(tp));
            let copy = status.map(|local| CopyEnds {
                high_watermark: Offset(local.high_watermark),
                log_end: Offset(local.log_end),
            });
            let ends =
                PartitionEnds { copy, source_stable: stable.get(name).copied(), source: *end };
            if let Some(obstacle) = ends.obstacle() {
                obstacles.insert(obstacle.of_partition(&name.topic, name.partition));
            }
        }
        Ok(ends)
    }

    /// The partitions of the topics. Adds an obstacle for each one that the source has and this cluster lacks.
    async fn partitions(
        &self,
        image: &MetadataImage,
        obstacles: &mut BTreeSet<Cause>,
    ) -> Result<BTreeMap<PartitionName, TopicPartition>, Cause> {
        let metadata = self.client.metadata(Topics::All).await.map_err(cause)?;
        if self.is_whole {
            for topic in missing(image, self.mirror, &metadata) {
                let obstacle = conflict(image, &topic.name).unwrap_or_else(|| {
                    let text = "The mirror has not created the topic.";
                    CauseKind::NotCopied.because(text).of_topic(&topic.name)
                });
                obstacles.insert(obstacle);
            }
        }

        let mut partitions = BTreeMap::new();
        for topic in self.topics {
            match original(&metadata, topic) {
                Ok(in_source) if in_source.partitions.len() == topic.partitions.len() => {
                    for (partition, _) in topic.partitions.iter() {
                        let name = PartitionName::new(Arc::clone(&topic.name), partition);
                        partitions.insert(name, TopicPartition { topic_id: topic.id, partition });
                    }
                }
                Ok(in_source) => {
                    let text = format!("The source has {} partitions.", in_source.partitions.len());
                    obstacles.insert(CauseKind::NotCopied.because(text).of_topic(&topic.name));
                }
                Err(cause) => {
                    obstacles.insert(cause.of_topic(&topic.name));
                }
            }
        }
        Ok(partitions)
    }

    /// The end offsets in the source. Adds an obstacle for each partition whose end is unknown.
    async fn ends(
        &self,
        partitions: &BTreeMap<PartitionName, TopicPartition>,
        isolation: Isolation,
        obstacles: &mut BTreeSet<Cause>,
    ) -> Result<Ends, Cause> {
        let request = partitions.keys().map(|name| (name.clone(), Position::End)).collect();
        let answers = self.client.list_offsets(request, isolation).await.map_err(cause)?;
        let mut answers: BTreeMap<_, _> = answers.into_iter().collect();

        let mut ends = Ends::new();
        for name in partitions.keys() {
            let rejection: Rejection = match answers.remove(name) {
                Some(Ok(Some(end))) => {
                    ends.insert(name.clone(), Offset(end.offset));
                    continue;
                }
                Some(Ok(None)) | None => ErrorCode::OffsetNotAvailable.into(),
                Some(Err(rejection)) => rejection,
            };
            let obstacle = rejected("find the end offset", rejection);
            obstacles.insert(obstacle.of_partition(&name.topic, name.partition));
        }
        Ok(ends)
    }

    /// Adds an obstacle for each group that has members in the source, and moves or reads one of `topics`.
    async fn check_groups(
        &self,
        topics: &BTreeSet<&str>,
        obstacles: &mut BTreeSet<Cause>,
    ) -> Result<(), Cause> {
        let groups = self
            .client
            .list_groups()
            .await
            .or_else(Error::empty_if_unsupported)
            .map_err(cause)?
            .into_iter();
        // Only the description of a share group shows its workers over HTTP.
        let active = groups.filter(|group| {
            group.kind == GroupType::Share
                || !matches!(group.state.as_deref(), Some("Empty" | "Dead"))
        });
        let active: Vec<_> = active.map(|group| group.id).collect();
        let offsets: BTreeMap<_, _> =
            self.client.committed_offsets(&active).await.map_err(cause)?.into_iter().collect();

        for (id, described) in self.client.describe_groups(&active).await.map_err(cause)? {
            let members = match described {
                Ok(group) => group.members,
                Err(rejection) if rejection.code == ErrorCode::GroupIdNotFound => continue,
                Err(rejection) => {
                    obstacles.insert(rejected(&format!("describe the group {id}"), rejection));
                    continue;
                }
            };
            if members.is_empty() {
                continue;
            }

            // A group in a rebalance has no assignment, so its offsets count, too.
            let committed =
                offsets.get(&id).into_iter().flatten().flat_map(|offsets| offsets.keys());
            let assigned = members.iter().flat_map(|member| &member.partitions);
            let subscribed = members.iter().flat_map(|member| &member.topics).map(String::as_str);
            let mut read = assigned.chain(committed).map(|name| &*name.topic).chain(subscribed);
            if let Some(topic) = read.find(|topic| topics.contains(topic)) {
                obstacles.insert(members_obstacle(&id, &members).of_topic(topic));
            } else if self.application.groups.contains(&id) {
                obstacles.insert(members_obstacle(&id, &members));
            }
        }
        Ok(())
    }

    /// Compares the CRC of each last batch with the source, because equal end offsets do not prove equal records.
    /// Compacted topics are left out, because each cluster rewrites their batches by itself.
    async fn compare_last_batches(
        &self,
        image: &MetadataImage,
        partitions: &BTreeMap<PartitionName, TopicPartition>,
        reports: &Reports,
        obstacles: &mut BTreeSet<Cause>,
    ) -> Result<(), Cause> {
        let options = self.mirrors.core.options.controller();
        let is_compacted = |topic: &Arc<Topic>| {
            options.with_layers(image, &topic.configs, |layers| {
                chronik_config_keys::TopicConfig::resolve(&layers).cleanup_policy.compact
            })
        };
        let compacted: BTreeSet<_> =
            self.topics.iter().filter(|topic| is_compacted(topic)).map(|topic| topic.id).collect();
        let local = partitions.iter().filter(|(_, tp)| !compacted.contains(&tp.topic_id));
        let local: Vec<_> = local
            .filter_map(|(name, tp)| Some((name, reports.partitions.get(tp)?.last_batch?)))
            .collect();

        for part in local.chunks(PARTITIONS_PER_FETCH) {
            let expected: BTreeMap<_, _> = part.iter().copied().collect();
            let request =
                part.iter().map(|(name, last)| ((*name).clone(), last.last_offset)).collect();
            for (name, source_crc) in
                self.client.call_leaders(request, fetch_crcs).await.map_err(cause)?
            {
                let obstacle = match source_crc {
                    Ok(crc) if crc == expected.get(&name).map(|last| last.crc) => continue,
                    // The retention has just deleted the batch.
                    Err(rejection) if rejection.code == ErrorCode::OffsetOutOfRange => continue,
                    Ok(None) => CauseKind::SourcePartition
                        .because("The source has not returned the last batch in time."),
                    Ok(Some(_)) => CauseKind::DifferentRecords
                        .because("The last batch differs from that of the source."),
                    Err(rejection) => rejected("read the last batch", rejection),
                };
                obstacles.insert(obstacle.of_partition(&name.topic, name.partition));
            }
        }
        Ok(())
    }
}

/// An obstacle for each start offset of a share group that the copy has not reached. Unlike a consumer, a share group
/// cannot wait beyond the end of a log.
fn share_groups_beyond_copy(
    image: &MetadataImage,
    groups: &BTreeMap<String, SourceGroup>,
    reports: &Reports,
) -> Vec<Cause> {
    let mut obstacles = Vec::new();
    for (group, in_source) in groups.iter().filter(|(_, in_source)| in_source.is_share_group) {
        for (name, start) in &in_source.positions {
            let Some(topic) = image.topic_named(&name.topic) else { continue };
            let tp = TopicPartition { topic_id: topic.id, partition: name.partition };
            if reports.partitions.get(&tp).is_some_and(|copy| copy.high_watermark < *start) {
                let text =
                    format!("The copy has not reached the start of the share group {group}.");
                obstacles
                    .push(CauseKind::Lag.because(text).of_partition(&name.topic, name.partition));
            }
        }
    }
    obstacles
}

fn commits_obstacle(group: &str) -> Cause {
    let seconds = QUIET_TIME.as_secs();
    let text = format!("The group {group} has committed in the source within {seconds} s.");
    CauseKind::GroupCommits.because(text).of_group(group)
}

/// The obstacle that names the members which a group still has in the source.
fn members_obstacle(group: &str, members: &[GroupMember]) -> Cause {
    let names: Vec<_> = members
        .iter()
        .take(MEMBERS_MAX)
        .map(|member| format!("{} ({})", member.client_id, member.host.trim_start_matches('/')))
        .collect();
    let more = if members.len() > MEMBERS_MAX { " and others" } else { "" };
    let text = format!("The group {group} has members in the source: {}{more}.", names.join(", "));
    CauseKind::GroupMembers.because(text)
}

/// The CRC of the batch at an offset of each partition. A response has the first batch whatever its size, so each
/// request completes at least one partition.
async fn fetch_crcs(
    leader: Connection,
    mut remaining: Vec<(PartitionName, i64)>,
) -> Result<Results<PartitionName, Option<u32>>, Error> {
    let mut results = BTreeMap::new();
    while let Some((first, _)) = remaining.first().cloned() {
        let topics = remaining.iter().map(|(name, offset)| {
            let partition = FetchPartition {
                partition: name.partition,
                fetch_offset: *offset,
                partition_max_bytes: BATCH_BYTES,
                ..Default::default()
            };
            FetchTopic {
                topic: (&*name.topic).into(),
                partitions: vec![partition],
                ..Default::default()
            }
        });
        let request = FetchRequest {
            topics: topics.collect(),
            min_bytes: 1,
            max_wait_ms: DOWNLOAD_WAIT_MS.into(),
            ..Default::default()
        };
        let wait = Duration::from_millis(DOWNLOAD_WAIT_MS.into());
        let reply = leader.call_up_to(FETCH_BY_NAME, &request, wait).await?;
        let response = reply.decode()?;

        let earlier_results = results.len();
        for topic in &response.responses {
            for data in &topic.partitions {
                let records =
                    if let Records::Borrowed(records) = data.records { records } else { &[] };
                let crc = batches(records).flatten().next().map(|(header, _)| header.crc);
                let result = Rejection::check(data.error_code, None).map(|()| crc);
                if result != Ok(None) {
                    results.insert(PartitionName::new(&*topic.topic, data.partition_index), result);
                }
            }
        }

        // A response ends with any batch, while others are still downloaded. Only without progress, the first partition
        // is given up, so that the loop ends.
        let unread = if response.throttle_time_ms > 0 {
            Err(ErrorCode::ThrottlingQuotaExceeded.into())
        } else {
            Ok(None)
        };
        if results.len() == earlier_results {
            results.insert(first, unread);
        }
        remaining.retain(|(name, _)| !results.contains_key(name));
    }
    Ok(results.into_iter().collect())
}
