//! Tiered storage and backup: the state of all brokers, the catalogs in the object store, verification and restore.
//!
//! Texts can contain messages of the store.

pub mod sync;

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use chronik_client::{Client, Connection, Error, Rejection, Topics};
use chronik_protocol::messages::{
    AlterTierRequest, AlterTierResponse, DescribeTierRequest, DescribeTierResponse,
    DescribedCatalog, TierCause,
};
use chronik_types::{ErrorCode, Timestamp};
use futures_util::future::join_all;
use serde::Serialize;
use utoipa::ToSchema;

use crate::{
    Result,
    lookup::{Lookup, Unchecked},
    rights::Right,
    versions,
};

/// The object of errors.
pub(crate) const ABOUT: &str = "tiered storage";
/// The time that a broker can take for a request that uses the store.
const WAIT: Duration = Duration::from_secs(60);

/// The store and the topics in it.
#[derive(Debug, Default, Serialize)]
pub struct Status {
    /// `None` if no broker has a store.
    pub url: Option<String>,
    /// Whether `remote.log.backup.enable` is set.
    pub backup: bool,
    /// The time of the newest catalog of this cluster that a broker has seen.
    pub newest_catalog_ms: Option<i64>,
    /// `None` unless the cluster is the result of a restore.
    pub restore: Option<Restore>,
    /// Ordered by kind. A broker without a response has the kind `no_response`.
    pub causes: Vec<Cause>,
    /// Ordered by name.
    pub topics: Vec<Topic>,
    /// With a backup, the topics whose new records it does not get.
    pub not_backed_up: BTreeSet<String>,
}

/// A fault.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Cause {
    /// The broker that reports it; `None` in a verification.
    pub node: Option<i32>,
    /// For example `denied` or `damaged_object`.
    pub kind: String,
    /// `None` if it concerns the whole broker.
    pub topic: Option<String>,
    /// The same.
    pub partition: Option<i32>,
    /// What is wrong.
    pub text: String,
    /// What to do.
    pub remedy: String,
}

/// The progress of a restore.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Restore {
    /// `creating`, `loading` or `done`.
    pub state: String,
    /// Its source.
    pub catalog: Catalog,
    /// Whether this cluster deletes under the ID of the old one.
    pub takes_over: bool,
    /// The partitions that are not loaded yet.
    pub partitions_left: i32,
    /// The size of their objects.
    pub bytes_left: i64,
    /// The part of that which the logs have already.
    pub loaded_bytes: i64,
}

/// A snapshot of the metadata in the store.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Catalog {
    /// The cluster that has written it.
    pub cluster_id: String,
    /// Increases with each catalog of a cluster.
    pub number: i64,
    /// The time of the snapshot.
    pub time_ms: i64,
}

/// A topic with records in the store.
#[derive(Clone, Debug, Serialize)]
pub struct Topic {
    /// The name.
    pub name: String,
    /// Its mode and sizes.
    #[serde(flatten)]
    pub usage: Usage,
    /// The number of partitions.
    pub partition_count: usize,
    /// Those whose leader has responded, ordered by index.
    pub partitions: Vec<Partition>,
}

/// The bytes of a topic on the disks of its leaders, in the object store, and waiting for their upload. They are null
/// while a leader is missing.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
#[schema(as = TierUsage)]
pub struct Usage {
    /// `tiered`, or `backup` for a topic that stays complete on disk.
    pub mode: String,
    /// On the disks of the leaders.
    pub local_bytes: Option<i64>,
    /// In the object store.
    pub remote_bytes: Option<i64>,
    /// Not uploaded yet.
    pub pending_bytes: Option<i64>,
}

/// A partition, as its leader sees it.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct Partition {
    /// The partition index.
    pub index: i32,
    /// The broker that has described it.
    pub leader: i32,
    /// The first offset for clients.
    pub log_start: i64,
    /// The offset after the last record in the store.
    pub tier_end: i64,
    /// The first offset on the disk.
    pub local_start: i64,
    /// The offset after the last record.
    pub log_end: i64,
    /// On the disk.
    pub local_bytes: i64,
    /// In the store.
    pub remote_bytes: i64,
    /// Not uploaded yet.
    pub pending_bytes: i64,
    /// The time for which the oldest pending record has waited.
    pub pending_ms: i64,
    /// Whether the store can differ below `tier_end`, until the next upload.
    #[serde(skip)]
    pub uploads_again: bool,
    /// The size of the running upload so far.
    #[serde(skip)]
    pub uploading_bytes: i64,
}

/// The result of a write, read, listing and deletion by one broker.
#[derive(Debug)]
pub struct Probe {
    /// Empty if the broker has no store.
    pub url: String,
    /// The operations that have failed.
    pub failures: Vec<ProbeFailure>,
    /// What is wrong with the lifecycle rules for the replication objects.
    pub lifecycle_fault: Option<LifecycleFault>,
}

/// The lifecycle rules of a bucket with versioning do not suit the replication objects.
#[derive(Debug)]
pub struct LifecycleFault {
    /// The folder of these objects.
    pub folder: String,
    /// A sentence with the cause.
    pub text: String,
}

/// An operation of a probe has failed.
#[derive(Debug)]
pub struct ProbeFailure {
    /// `put`, `get`, `list` or `delete`.
    pub operation: String,
    /// The message of the store.
    pub error: String,
    /// Whether the key is wrong or lacks the permission.
    pub is_denied: bool,
    /// Whether the node has got no credentials, so that it has not asked the store.
    pub lacks_credentials: bool,
}

/// The content of the catalog that a restore takes.
#[derive(Debug, Default, Serialize)]
pub struct RestorePlan {
    /// The catalog.
    pub catalog: Catalog,
    /// The number of topics.
    pub topics: i32,
    /// The number of their partitions.
    pub partitions: i32,
    /// The topics without records in the store.
    pub empty_topics: Vec<String>,
    /// Missing and damaged objects among those of backups and the last ones of tiers, and missing files of tables.
    pub faults: Vec<Cause>,
}

/// The options of a restore.
#[derive(Clone, Copy, Debug, Default)]
pub struct RestoreOptions {
    /// The newest catalog up to this time is restored; without one, the newest of all.
    pub at: Option<Timestamp>,
    /// Whether this cluster stops the old one, and deletes its objects.
    pub takes_over: bool,
    /// Whether the records of missing and damaged objects are left out.
    pub skips_missing: bool,
    /// Whether nothing is changed.
    pub validate_only: bool,
    /// Whether a validation has just found no fault, so that the objects are not checked again.
    pub is_checked: bool,
}

/// Offsets that neither the store nor the leader of their partition has.
#[derive(Clone, Debug, Default, Serialize)]
pub struct LostOffsets {
    /// The topic.
    pub topic: String,
    /// The partition index.
    pub partition: i32,
    /// The first offset.
    pub first: i64,
    /// The last one.
    pub last: i64,
}

/// The result of a verification.
#[derive(Debug, Default, Serialize)]
pub struct Verification {
    /// The number of checked partitions.
    pub partitions: usize,
    /// The number of their objects.
    pub objects: i64,
    /// The size of the objects.
    pub bytes: i64,
    /// The number of checked tables.
    pub tables: usize,
    /// The number of their files.
    pub table_files: i64,
    /// Missing and damaged objects and files.
    pub faults: Vec<Cause>,
}

impl Cause {
    fn new(node: Option<i32>, cause: &TierCause<'_>) -> Self {
        Self {
            node,
            kind: cause.kind.to_string(),
            topic: Some(cause.topic.to_string()).filter(|topic| !topic.is_empty()),
            partition: Some(cause.partition).filter(|index| *index >= 0),
            text: cause.text.to_string(),
            remedy: cause.remedy.to_string(),
        }
    }

    fn no_response(node: i32, error: &Error) -> Self {
        Self {
            node: Some(node),
            kind: "no_response".to_owned(),
            text: format!("Its state is unknown: {error}."),
            remedy: "`chronik cluster health` shows whether brokers are missing.".to_owned(),
            ..Self::default()
        }
    }
}

impl Restore {
    /// Whether the topics accept writes.
    #[must_use]
    pub fn is_done(&self) -> bool {
        self.state == "done"
    }
}

impl Catalog {
    fn new(catalog: &DescribedCatalog<'_>) -> Self {
        let number = catalog.number;
        let time_ms = catalog.time_ms;
        Self { cluster_id: catalog.cluster_id.to_string(), number, time_ms }
    }
}

impl Topic {
    fn new(name: String, mode: String, mut partitions: Vec<Partition>, count: usize) -> Self {
        // During a change of the leader, two brokers can describe a partition.
        partitions.sort_by_key(|partition| {
            (partition.index, std::cmp::Reverse((partition.tier_end, partition.log_end)))
        });
        partitions.dedup_by_key(|partition| partition.index);

        let sum = |bytes: fn(&Partition) -> i64| {
            let total = partitions.iter().map(bytes).fold(0, i64::saturating_add);
            (partitions.len() >= count.max(1)).then_some(total)
        };
        let usage = Usage {
            mode,
            local_bytes: sum(|partition| partition.local_bytes),
            remote_bytes: sum(|partition| partition.remote_bytes),
            pending_bytes: sum(|partition| partition.pending_bytes),
        };

        let listed = partitions.last().and_then(|last| usize::try_from(last.index).ok());
        let partition_count = count.max(listed.map_or(0, |index| index + 1));
        Self { name, usage, partition_count, partitions }
    }

    /// `None` if no broker has described the partition.
    fn leader_of(&self, index: i32) -> Option<i32> {
        let partition = self.partitions.iter().find(|partition| partition.index == index)?;
        Some(partition.leader)
    }
}

impl Status {
    /// The view of one broker.
    fn new(node: i32, response: &DescribeTierResponse<'_>) -> Self {
        let topics = response.topics.iter().map(|topic| {
            let partitions = topic.partitions.iter().map(|partition| Partition {
                index: partition.index,
                leader: node,
                log_start: partition.log_start,
                tier_end: partition.tier_end,
                local_start: partition.local_start,
                log_end: partition.log_end,
                local_bytes: partition.local_bytes,
                remote_bytes: partition.remote_bytes,
                pending_bytes: partition.pending_bytes,
                pending_ms: partition.pending_ms,
                uploads_again: partition.uploads_again,
                uploading_bytes: partition.uploading_bytes,
            });
            let count = usize::try_from(topic.partition_count).unwrap_or(0);
            Topic::new(topic.name.to_string(), topic.mode.to_string(), partitions.collect(), count)
        });
        Self {
            url: Some(response.url.to_string()).filter(|url| !url.is_empty()),
            backup: response.is_backup_enabled,
            newest_catalog_ms: Some(response.newest_catalog_ms).filter(|time| *time >= 0),
            restore: response.restore.as_ref().map(|restore| Restore {
                state: restore.state.to_string(),
                catalog: Catalog::new(&restore.catalog),
                takes_over: restore.takes_over,
                partitions_left: restore.partitions_left,
                bytes_left: restore.bytes_left,
                loaded_bytes: restore.loaded_bytes,
            }),
            causes: response.causes.iter().map(|cause| Cause::new(Some(node), cause)).collect(),
            topics: topics.collect(),
            not_backed_up: response.not_backed_up.iter().map(ToString::to_string).collect(),
        }
    }

    /// Merges the views of brokers. `count` is the number of partitions of a topic, or 0 if it is unknown.
    fn merge(views: Vec<Self>, causes: Vec<Cause>, count: impl Fn(&str) -> usize) -> Self {
        // A restore is done when all brokers know it.
        let restores = views.iter().map(|view| view.restore.as_ref());
        let restore =
            restores.min_by_key(|restore| restore.map(Restore::is_done)).flatten().cloned();
        let loaded =
            views.iter().flat_map(|view| &view.restore).map(|restore| restore.loaded_bytes);
        let loaded_bytes = loaded.fold(0, i64::saturating_add);
        let restore = restore.map(|restore| Restore { loaded_bytes, ..restore });

        let mut merged = Self { restore, causes, ..Self::default() };
        let mut topics = BTreeMap::new();
        for view in views {
            merged.url = merged.url.or(view.url);
            merged.backup |= view.backup;
            merged.newest_catalog_ms = merged.newest_catalog_ms.max(view.newest_catalog_ms);
            merged.causes.extend(view.causes);
            merged.not_backed_up.extend(view.not_backed_up);
            for Topic { name, usage, partitions, partition_count } in view.topics {
                let (_, known, reported) =
                    topics.entry(name).or_insert((usage.mode, Vec::new(), 0));
                known.extend(partitions);
                *reported = partition_count.max(*reported);
            }
        }
        merged.causes.sort_by(|a, b| a.kind.cmp(&b.kind));

        for (name, (mode, partitions, reported)) in topics {
            // The metadata lacks the topics that the user may not describe.
            let count = count(&name).max(reported);
            merged.topics.push(Topic::new(name, mode, partitions, count));
        }
        merged
    }
}

/// Asks all brokers about these topics, or about all topics.
///
/// # Errors
/// [`ErrorCode::UnsupportedVersion`] if the cluster has no tiered storage; otherwise only if no broker responds.
pub async fn status(client: &Client, topics: Option<&[&str]>) -> Result<Status> {
    require_support(&client.any().await?).await?;
    let metadata = client.metadata(topics.map_or(Topics::All, Topics::Named)).await?;
    let request = &DescribeTierRequest {
        topics: topics.map(|names| names.iter().map(|name| (*name).into()).collect()),
        ..Default::default()
    };
    let ask = |node| async move {
        let read = |response: &DescribeTierResponse<'_>| Status::new(node, response);
        describe(&client.broker(node).await?, request, Duration::ZERO, read).await
    };
    let calls: Vec<_> = metadata.brokers.iter().map(|broker| ask(broker.id)).collect();

    let mut views = Vec::new();
    let mut causes = Vec::new();
    let mut failure = None;
    for (broker, result) in metadata.brokers.iter().zip(join_all(calls).await) {
        match result {
            Ok(view) => views.push(view),
            Err(error) => {
                causes.push(Cause::no_response(broker.id, &error));
                failure = Some(error);
            }
        }
    }

    if views.is_empty()
        && let Some(error) = failure
    {
        return Err(error);
    }
    let count = |name: &str| metadata.topic(name).map_or(0, |topic| topic.partitions.len());
    Ok(Status::merge(views, causes, count))
}

/// [`status`] as a lookup; `None` for a cluster without tiered storage.
pub async fn look_up(client: &Client, topics: Option<&[&str]>) -> Lookup<Option<Status>> {
    let support = async { require_support(&client.any().await?).await };
    match support.await {
        Ok(()) => Right::DESCRIBE_CLUSTER.look_up(client, status(client, topics)).await.map(Some),
        Err(error) if error.code() == Some(ErrorCode::UnsupportedVersion) => Lookup::Known(None),
        Err(error) => Err(error).into(),
    }
}

/// Whether the cluster can have an object store, and the user may describe it. A missing right is added to `unchecked`.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn may_describe(client: &Client, unchecked: &mut Unchecked) -> Result<bool> {
    let is_chronik = versions::is_chronik(&client.any().await?).await?;
    Ok(is_chronik && Right::DESCRIBE_CLUSTER.or_note(client, "the object store", unchecked).await)
}

/// `None` for a topic without a tier.
pub async fn usage(client: &Client, topic: &str) -> Lookup<Option<Usage>> {
    look_up(client, Some(&[topic])).await.map(|status| Some(status?.topics.pop()?.usage))
}

/// The bytes of each topic whose disks have only a part of its records; `None` while a leader is missing.
pub async fn tiered_bytes(client: &Client) -> Lookup<BTreeMap<String, Option<i64>>> {
    // The description of all topics is expensive, and most clusters have no store.
    let status = match look_up(client, Some(&[])).await {
        Lookup::Known(Some(status)) if status.url.is_some() => look_up(client, None).await,
        without_topics => without_topics,
    };

    status.map(|status| {
        let topics = status.into_iter().flat_map(|status| status.topics);
        let tiered = topics.filter(|topic| topic.usage.mode == "tiered");
        let whole = |usage: &Usage| Some(usage.remote_bytes?.saturating_add(usage.pending_bytes?));
        tiered.map(|topic| (topic.name, whole(&topic.usage))).collect()
    })
}

/// The catalogs of one cluster, or the newest one of each cluster; the oldest first.
///
/// # Errors
/// As [`status`].
pub async fn catalogs(client: &Client, cluster_id: Option<&str>) -> Result<Vec<Catalog>> {
    let request = DescribeTierRequest {
        topics: Some(Vec::new()),
        catalogs_of: Some(cluster_id.unwrap_or_default().into()),
        ..Default::default()
    };
    let read =
        |response: &DescribeTierResponse<'_>| response.catalogs.iter().map(Catalog::new).collect();
    let mut catalogs: Vec<_> = describe(&client.any().await?, &request, WAIT, read).await?;
    catalogs.sort_by_key(|catalog| (catalog.time_ms, catalog.number));
    Ok(catalogs)
}

/// Lets a broker write, read, list and delete a small object.
///
/// # Errors
/// As [`status`].
pub async fn probe(client: &Client, broker: i32) -> Result<Probe> {
    let request =
        DescribeTierRequest { topics: Some(Vec::new()), probes: true, ..Default::default() };
    let read = |response: &DescribeTierResponse<'_>| {
        let failures = response.probes.iter().filter_map(|probe| {
            let operation = probe.operation.to_string();
            let error = probe.error.as_ref()?.to_string();
            Some(ProbeFailure {
                operation,
                error,
                is_denied: probe.is_denied,
                lacks_credentials: probe.lacks_credentials,
            })
        });
        Probe {
            url: response.url.to_string(),
            failures: failures.collect(),
            lifecycle_fault: (!response.kept_folder.is_empty()).then(|| LifecycleFault {
                folder: response.kept_folder.to_string(),
                text: response.lifecycle_fault.to_string(),
            }),
        }
    };
    describe(&client.broker(broker).await?, &request, WAIT, read).await
}

/// Checks the objects of these topics: their trailers, and with `is_deep` all their bytes. `progress` receives the
/// numbers of checked and of all partitions.
///
/// # Errors
/// As [`status`].
pub async fn verify(
    client: &Client,
    topics: &[Topic],
    is_deep: bool,
    progress: impl Fn(usize, usize),
) -> Result<Verification> {
    let total = topics.iter().map(|topic| topic.partition_count).sum();
    let mut result = Verification::default();
    for topic in topics {
        for partition in (0..).take(topic.partition_count) {
            // The leader repairs the damage that it has found.
            let leader = topic.leader_of(partition);

            // Each response says where the check continues; a negative number ends it.
            let mut from = 0;
            while from >= 0 {
                progress(result.partitions, total);
                let request = AlterTierRequest {
                    action: AlterTierRequest::VERIFY,
                    topic: topic.name.as_str().into(),
                    partition,
                    from,
                    is_deep,
                    ..Default::default()
                };
                let read = |response: &AlterTierResponse<'_>| {
                    result.objects = result.objects.saturating_add(response.objects);
                    result.bytes = result.bytes.saturating_add(response.bytes);
                    result
                        .faults
                        .extend(response.faults.iter().map(|fault| Cause::new(None, fault)));
                    response.next
                };
                from = alter(client, leader, &request, read).await?;
            }
            result.partitions += 1;
        }
    }
    Ok(result)
}

/// Begins to fill an empty cluster from the newest catalog of another one, or from its newest one up to a time.
/// `progress` receives the checked bytes and their total.
///
/// # Errors
/// As [`status`].
pub async fn restore(
    client: &Client,
    cluster_id: &str,
    options: RestoreOptions,
    progress: impl Fn(i64, i64),
) -> Result<RestorePlan> {
    let RestoreOptions { at, takes_over, skips_missing, validate_only, is_checked } = options;
    let mut request = AlterTierRequest {
        action: if skips_missing {
            AlterTierRequest::RESTORE_REST
        } else {
            AlterTierRequest::RESTORE
        },
        validate_only,
        cluster_id: cluster_id.into(),
        // A negative time would select the newest catalog.
        at_ms: at.map_or(-1, |time| time.0.max(0)),
        takes_over,
        is_checked,
        check_id: (client.env().rng.u64() | 1).cast_signed(),
        ..Default::default()
    };
    let plan = |response: &AlterTierResponse<'_>| RestorePlan {
        catalog: response.catalog.as_ref().map(Catalog::new).unwrap_or_default(),
        topics: response.topics,
        partitions: response.partitions,
        empty_topics: response.empty_topics.iter().map(ToString::to_string).collect(),
        faults: response.faults.iter().map(|fault| Cause::new(None, fault)).collect(),
    };

    // The check runs in one broker.
    let broker = client.any().await?;
    loop {
        let read = |response: &AlterTierResponse<'_>| {
            (plan(response), response.bytes, response.unchecked_bytes)
        };
        let (plan, checked, unchecked) = alter_at(&broker, &request, read).await?;
        if unchecked < 0 {
            return Ok(plan);
        }
        progress(checked, checked.saturating_add(unchecked));
        // An old cluster that still runs writes newer catalogs meanwhile.
        request.at_ms = plan.catalog.time_ms;
    }
}

/// The lost offsets of a tiered topic: those of missing objects, and of damaged ones that its leaders have found.
///
/// # Errors
/// As [`status`]; also if a partition has no leader.
pub async fn lost(client: &Client, topic: &Topic) -> Result<Vec<LostOffsets>> {
    let mut lost = Vec::new();
    for partition in (0..).take(topic.partition_count) {
        let request = AlterTierRequest { validate_only: true, partition, ..Default::default() };
        lost.extend(send_give_up(client, topic, request).await?);
    }
    Ok(lost)
}

/// Lets consumers skip these offsets of the topic, as far as they are still lost.
///
/// # Errors
/// As [`lost`].
pub async fn give_up(client: &Client, topic: &Topic, lost: &LostOffsets) -> Result<()> {
    let request = AlterTierRequest {
        partition: lost.partition,
        from: lost.first,
        to: lost.last + 1,
        ..Default::default()
    };
    send_give_up(client, topic, request).await.map(drop)
}

async fn send_give_up(
    client: &Client,
    topic: &Topic,
    request: AlterTierRequest<'_>,
) -> Result<Vec<LostOffsets>> {
    let name = &topic.name;
    let partition = request.partition;
    let leader = topic.leader_of(partition).ok_or_else(|| {
        Rejection::from(ErrorCode::LeaderNotAvailable).about(format!("{name}-{partition}"))
    })?;

    let read = |response: &AlterTierResponse<'_>| {
        let lost = |fault: &TierCause<'_>| LostOffsets {
            topic: name.clone(),
            partition,
            first: fault.first_offset,
            last: fault.end_offset - 1,
        };
        response.faults.iter().map(lost).collect()
    };
    let request = AlterTierRequest {
        action: AlterTierRequest::GIVE_UP,
        topic: name.clone().into(),
        ..request
    };
    alter(client, Some(leader), &request, read).await
}

/// Makes the cluster the owner of all objects under its ID.
///
/// # Errors
/// As [`status`].
pub async fn claim(client: &Client) -> Result<()> {
    let request = AlterTierRequest { action: AlterTierRequest::CLAIM, ..Default::default() };
    alter(client, None, &request, |_| ()).await
}

async fn describe<T>(
    broker: &Connection,
    request: &DescribeTierRequest<'_>,
    wait: Duration,
    read: impl FnOnce(&DescribeTierResponse<'_>) -> T,
) -> Result<T> {
    require_support(broker).await?;
    let reply = broker.call_up_to(i16::MAX, request, wait).await?;
    let response = reply.decode()?;
    Rejection::check(response.error_code, response.error_message.as_deref())
        .map_err(|rejection| rejection.about(ABOUT))?;
    Ok(read(&response))
}

async fn alter<T>(
    client: &Client,
    node: Option<i32>,
    request: &AlterTierRequest<'_>,
    read: impl FnOnce(&AlterTierResponse<'_>) -> T,
) -> Result<T> {
    let broker = match node {
        Some(node) => client.broker(node).await?,
        None => client.any().await?,
    };
    alter_at(&broker, request, read).await
}

async fn alter_at<T>(
    broker: &Connection,
    request: &AlterTierRequest<'_>,
    read: impl FnOnce(&AlterTierResponse<'_>) -> T,
) -> Result<T> {
    require_support(broker).await?;
    let reply = broker.call_up_to(i16::MAX, request, WAIT).await?;
    let response = reply.decode()?;
    Rejection::check(response.error_code, response.error_message.as_deref())
        .map_err(|rejection| rejection.about(ABOUT))?;
    Ok(read(&response))
}

/// Other brokers close the connection when they receive one of these requests.
async fn require_support(broker: &Connection) -> Result<()> {
    if versions::is_chronik(broker).await? {
        return Ok(());
    }
    Err(versions::not_chronik().about(format!("{ABOUT} of {}", broker.address())))
}

#[cfg(test)]
mod tests {
    use chronik_protocol::messages::{
        DescribedRestore, DescribedTierPartition, DescribedTierTopic,
    };

    use super::*;

    /// The view of a broker that leads partitions with these indexes and tier ends.
    fn view(node: i32, state: &str, partitions: &[(i32, i64)]) -> Status {
        let partitions = partitions.iter().map(|&(index, tier_end)| DescribedTierPartition {
            index,
            tier_end,
            remote_bytes: tier_end,
            ..Default::default()
        });
        let response = DescribeTierResponse {
            restore: Some(DescribedRestore { state: state.into(), ..Default::default() }),
            topics: vec![DescribedTierTopic {
                partition_count: 0,
                name: "orders".into(),
                mode: "tiered".into(),
                partitions: partitions.collect(),
            }],
            ..Default::default()
        };
        Status::new(node, &response)
    }

    #[test]
    fn a_sync_waits_for_a_partition_without_a_leader_that_the_metadata_hides() {
        let mut only = view(1, "done", &[(0, 5)]);
        only.topics[0].partition_count = 2;
        let status = Status::merge(vec![only], Vec::new(), |_| 0);
        let remaining = sync::Targets::new(&status).remaining(&status);
        assert_eq!(remaining.partitions, [chronik_client::PartitionName::new("orders", 1)]);
    }

    #[test]
    fn totals_count_each_partition_once_and_are_unknown_without_a_leader() {
        let merged = |count| {
            let views = vec![view(1, "done", &[(1, 5)]), view(2, "loading", &[(0, 10), (1, 7)])];
            Status::merge(views, Vec::new(), |_| count)
        };
        let remote = |count| merged(count).topics.pop().unwrap().usage.remote_bytes;
        assert_eq!([0, 2, 3].map(remote), [Some(17), Some(17), None]);
        assert!(!merged(2).restore.unwrap().is_done());
    }
}
