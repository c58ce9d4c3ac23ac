//! Conditions of a promotion: the proof that a cutover loses nothing.
//!
//! The source is read directly, not through the state of the copy, so that a fault of the copy is an obstacle.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use chronik_client::{
    Client, Connection, Error, Isolation, PartitionName, Position, Rejection, Results, Topics,
};
use chronik_metadata::{MetadataImage, Mirror, Topic};
use chronik_mirror::{Cause, CauseKind, PartitionEnds, is_write_fence, prevents_promotion};
use chronik_protocol::batch::batches;
use chronik_protocol::codec::Records;
use chronik_protocol::messages::{AlterMirrorRequest, FetchPartition, FetchRequest, FetchTopic};
use chronik_types::{ErrorCode, TopicPartition};

use super::report::{Depth, Reports};
use super::rights::list_acls;
use super::source::{Source, cause, original, rejected};
use super::topics::{conflict, missing};
use crate::mirror::Mirrors;

/// The time for which the source must not have received a record.
const QUIET_TIME: Duration = Duration::from_secs(10);
/// The last version of Fetch that identifies topics by name.
const BY_NAME: i16 = 12;
/// The time for the source to get a batch from its object store.
const DOWNLOAD_WAIT_MS: u16 = 1_000;
/// The size of a batch that usually shares a response with others.
const BATCH_BYTES: i32 = 64 << 10;
const PARTITIONS_PER_FETCH: usize = 256;
/// Limit of the members that an obstacle names.
const MEMBERS_MAX: usize = 5;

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
    /// Whether the whole mirror is promoted, so that it must have all topics of the source.
    is_whole: bool,
    /// Whether groups may continue at own offsets that are below those of the source.
    keeps_offsets: bool,
}

type Ends = BTreeMap<PartitionName, i64>;

/// Checks the conditions for `topics`, twice within [`QUIET_TIME`] unless the request only validates.
pub(crate) async fn prove(
    mirrors: &Mirrors,
    mirror: &Mirror,
    topics: &[Arc<Topic>],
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
            is_whole: request.topics.is_empty(),
            keeps_offsets: request.keeps_offsets,
        };
        let before = proof.check(false, &mut findings.obstacles).await?;
        if !request.validate_only && findings.obstacles.is_empty() {
            tokio::time::sleep(QUIET_TIME).await;
            let after = proof.check(true, &mut findings.obstacles).await?;
            findings.obstacles.extend(
                after.iter().filter(|(name, end)| before.get(*name) != Some(end)).map(
                    |(name, _)| {
                        let text = format!(
                            "The source has received records within {} s.",
                            QUIET_TIME.as_secs()
                        );
                        CauseKind::Writes.because(text).of_partition(&name.topic, name.partition)
                    },
                ),
            );
        }
        let fences = list_acls(proof.client)
            .await
            .ok()
            .flatten()
            .into_iter()
            .flatten()
            .filter(is_write_fence);
        findings.warnings.extend(fences.take(MEMBERS_MAX).map(|acl| {
            format!(
                "The source denies Write on {:?} to User:*. This entry is not copied.",
                acl.resource
            )
        }));
        Ok(())
    };
    let failure = proof.await.err();
    findings.obstacles.extend(failure);
    findings
}

impl Proof<'_> {
    /// Adds the current obstacles. Returns the end offsets of the source, which are read last.
    async fn check(&self, compares: bool, obstacles: &mut BTreeSet<Cause>) -> Result<Ends, Cause> {
        let image = self.mirrors.core.image();
        let names: BTreeSet<&str> = self.topics.iter().map(|topic| &*topic.name).collect();
        let depth = if compares { Depth::LastBatches } else { Depth::Groups };
        let reports =
            Reports::collect(self.mirrors, &image, &self.mirror.definition.name, depth).await;
        let concerns = |cause: &&Cause| {
            prevents_promotion(
                cause,
                &names,
                self.is_whole && image.topic_named(&cause.topic).is_none(),
            )
        };
        obstacles.extend(reports.causes.iter().filter(concerns).cloned());
        if !self.keeps_offsets {
            // A group that is ahead can have moved already, so it is no obstacle.
            let behind =
                reports.notices.iter().filter(|notice| notice.kind == CauseKind::GroupBehind);
            obstacles.extend(behind.filter(concerns).cloned());
        }
        let partitions = self.partitions(&image, obstacles).await?;
        self.check_groups(&names, obstacles).await?;
        if compares {
            self.compare_last_batches(&image, &partitions, &reports, obstacles).await?;
        }
        let stable = self.ends(&partitions, Isolation::ReadCommitted, obstacles).await?;
        let ends = self.ends(&partitions, Isolation::ReadUncommitted, obstacles).await?;
        for (name, end) in &ends {
            let status = partitions.get(name).and_then(|tp| reports.partitions.get(tp));
            let copy = status.map(|local| (local.high_watermark, local.log_end));
            let ends =
                PartitionEnds { copy, source_stable: stable.get(name).copied(), source: *end };
            obstacles.extend(
                ends.obstacle().map(|cause| cause.of_partition(&name.topic, name.partition)),
            );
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
        for topic in missing(image, self.mirror, &metadata).into_iter().filter(|_| self.is_whole) {
            let new = || {
                CauseKind::NotCopied
                    .because("The mirror has not created the topic.")
                    .of_topic(&topic.name)
            };
            obstacles.insert(conflict(image, &topic.name).unwrap_or_else(new));
        }
        let mut partitions = BTreeMap::new();
        for topic in self.topics {
            let obstacle = match original(&metadata, topic) {
                Ok(found) if found.partitions.len() == topic.partitions.len() => {
                    partitions.extend(topic.partitions.iter().map(|(partition, _)| {
                        (
                            PartitionName::new(Arc::clone(&topic.name), partition),
                            TopicPartition { topic_id: topic.id, partition },
                        )
                    }));
                    continue;
                }
                Ok(found) => CauseKind::NotCopied
                    .because(format!("The source has {} partitions.", found.partitions.len())),
                Err(cause) => cause,
            };
            obstacles.insert(obstacle.of_topic(&topic.name));
        }
        Ok(partitions)
    }

    async fn ends(
        &self,
        partitions: &BTreeMap<PartitionName, TopicPartition>,
        isolation: Isolation,
        obstacles: &mut BTreeSet<Cause>,
    ) -> Result<Ends, Cause> {
        let request = partitions.keys().map(|name| (name.clone(), Position::End)).collect();
        let mut found: BTreeMap<_, _> = self
            .client
            .list_offsets(request, isolation)
            .await
            .map_err(cause)?
            .into_iter()
            .collect();
        let mut ends = Ends::new();
        for name in partitions.keys() {
            match found
                .remove(name)
                .transpose()
                .and_then(|end| end.flatten().ok_or(ErrorCode::OffsetNotAvailable.into()))
            {
                Ok(end) => _ = ends.insert(name.clone(), end.offset),
                Err(rejection) => {
                    _ = obstacles.insert(
                        rejected("find the end offset", rejection)
                            .of_partition(&name.topic, name.partition),
                    )
                }
            }
        }
        Ok(ends)
    }

    /// A group in a rebalance has no assignment, so its offsets count, too.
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
        let active =
            groups.filter(|group| !matches!(group.state.as_deref(), Some("Empty" | "Dead")));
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
            let committed =
                offsets.get(&id).into_iter().flatten().flat_map(|offsets| offsets.keys());
            let assigned = members
                .iter()
                .flat_map(|member| &member.partitions)
                .chain(committed)
                .map(|name| &*name.topic);
            let mut read = assigned
                .chain(members.iter().flat_map(|member| &member.topics).map(String::as_str));
            if let Some(topic) =
                read.find(|topic| topics.contains(topic)).filter(|_| !members.is_empty())
            {
                let named = members
                    .iter()
                    .take(MEMBERS_MAX)
                    .map(|one| format!("{} ({})", one.client_id, one.host.trim_start_matches('/')));
                let more = if members.len() > MEMBERS_MAX { " and others" } else { "" };
                let text = format!(
                    "The group {id} has members in the source: {}{more}.",
                    named.collect::<Vec<_>>().join(", ")
                );
                obstacles.insert(CauseKind::GroupMembers.because(text).of_topic(topic));
            }
        }
        Ok(())
    }

    /// Equal end offsets do not prove equal records. Each cluster compacts by itself, so such topics are left out.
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
            for (name, found) in
                self.client.call_leaders(request, fetch_crcs).await.map_err(cause)?
            {
                let obstacle = match found {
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

/// The CRC of the batch at an offset of each partition. A response has the first batch whatever its size, so each
/// request completes at least one partition.
async fn fetch_crcs(
    leader: Connection,
    mut open: Vec<(PartitionName, i64)>,
) -> Result<Results<PartitionName, Option<u32>>, Error> {
    let mut results = BTreeMap::new();
    while let Some((first, _)) = open.first().cloned() {
        let topics = open.iter().map(|(name, offset)| {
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
        let reply = leader.call_up_to(BY_NAME, &request, wait).await?;
        let response = reply.decode()?;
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
        let unread = if response.throttle_time_ms > 0 {
            Err(ErrorCode::ThrottlingQuotaExceeded.into())
        } else {
            Ok(None)
        };
        results.entry(first).or_insert(unread);
        open.retain(|(name, _)| !results.contains_key(name));
    }
    Ok(results.into_iter().collect())
}
