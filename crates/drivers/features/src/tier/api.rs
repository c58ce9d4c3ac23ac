//! DescribeTier and AlterTier: the commands for tiered storage and backup.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use chronik_config_keys::ConfigMap;
use chronik_controller::{ApiError, TierChange, check_may_lose_records, is_internal};
use chronik_core::audit;
use chronik_core::feature::{Caller, ClusterRight};
use chronik_env::store::StoreErrorKind;
use chronik_metadata::record::{RestoreState, TierCatalog, TierKind, TierRestore};
use chronik_metadata::{MetadataImage, Topic};
use chronik_protocol::messages::{
    AlterTierRequest, AlterTierResponse, DescribeTierRequest, DescribeTierResponse,
    DescribedCatalog, DescribedRestore, DescribedTierPartition, DescribedTierTopic, TierCause,
    TierProbe,
};
use chronik_security::acl;
use chronik_tier::catalog::to_restore;
use chronik_tier::{Cause, CauseKind};
use chronik_types::{ErrorCode, TopicPartition, Uuid};
use futures_util::future::BoxFuture;

use crate::store::Operation;
use crate::tier::partition::{TierSettings, pointer_for};
use crate::tier::restore_check::{self, CheckProgress, Fault, Scope};
use crate::tier::verify::{Depth, PART_TIME};
use crate::tier::{self, Tier, catalogs, repair, report, restore, store_error, takeover, verify};

pub const ALTER: ClusterRight = ClusterRight {
    operation: acl::Operation::Alter,
    denial: "Restore, sync, claim, verify and give-up require the right Alter on the cluster.",
};
pub const DESCRIBE: ClusterRight = ClusterRight {
    operation: acl::Operation::Describe,
    denial: "The state of tiered storage requires the right Describe on the cluster.",
};

/// The time limit of each request to the controller.
const TIMEOUT_MS: i32 = 15_000;
/// Limit of the faults in the response to a restore.
const FAULTS_MAX: usize = 1_000;

pub(super) fn signed(number: impl TryInto<i64>) -> i64 {
    number.try_into().unwrap_or(i64::MAX)
}

pub(super) fn count(number: usize) -> i32 {
    i32::try_from(number).unwrap_or(i32::MAX)
}

fn cluster_id(text: &str) -> Result<Uuid, ApiError> {
    let message =
        "A cluster ID has 22 characters; `chronik tier catalogs` lists those in the store.";
    text.trim().parse().map_err(|_| ApiError::new(ErrorCode::InvalidRequest, message))
}

fn wire_catalog(cluster: Uuid, catalog: &TierCatalog) -> DescribedCatalog<'static> {
    DescribedCatalog {
        cluster_id: cluster.to_string().into(),
        number: signed(catalog.number),
        time_ms: catalog.time_ms,
    }
}

fn wire_cause(
    image: &MetadataImage,
    tp: Option<TopicPartition>,
    cause: Cause,
) -> TierCause<'static> {
    let (kind, remedy) = cause.kind.describe();
    let topic = tp.and_then(|tp| image.topic(tp.topic_id)).map(|topic| topic.name.to_string());
    TierCause {
        kind: kind.into(),
        topic: topic.unwrap_or_default().into(),
        partition: tp.map_or(-1, |tp| tp.partition),
        text: cause.text.into(),
        remedy: remedy.into(),
        ..Default::default()
    }
}

/// Handles DescribeTier.
pub async fn describe(
    tier: &Arc<Tier>,
    _: &dyn Caller,
    request: &DescribeTierRequest<'_>,
) -> Result<DescribeTierResponse<'static>, ApiError> {
    let image = tier.core.image();
    let has_store = tier.store.exists_for(&image);
    let mut response = DescribeTierResponse {
        url: if has_store { tier.store.url.clone().into() } else { "".into() },
        is_backup_enabled: tier.core.options.controller().with_layers(
            &image,
            &ConfigMap::new(),
            |layers| chronik_config_keys::TopicConfig::resolve(&layers).remote_storage_enable,
        ),
        newest_catalog_ms: catalogs::newest(tier, &image).map_or(-1, |catalog| catalog.time_ms),
        restore: image
            .tier_state()
            .restore
            .as_ref()
            .map(|restore| describe_restore(tier, &image, restore)),
        ..Default::default()
    };

    let causes = report::causes(tier, &image).into_iter();
    response.causes = causes.map(|(tp, cause)| wire_cause(&image, tp, cause)).collect();

    let topics: Vec<Arc<Topic>> = match &request.topics {
        _ if !has_store && image.catalogs().next().is_none() => Vec::new(),
        Some(names) => {
            let names: BTreeSet<&str> = names.iter().map(|name| &**name).collect();
            names.into_iter().filter_map(|name| image.topic_named(name)).cloned().collect()
        }
        None => image.topics_by_name().cloned().collect(),
    };
    if response.is_backup_enabled {
        let left_out = topics
            .iter()
            .filter(|topic| !is_internal(&topic.name) && !settings_of(tier, &image, topic).uploads);
        response.not_backed_up = left_out.map(|topic| topic.name.to_string().into()).collect();
    }

    let own = Arc::clone(tier);
    let describe =
        move || topics.iter().filter_map(|topic| describe_topic(&own, &image, topic)).collect();
    response.topics = chronik_env::blocking(describe).await;

    if request.probes && has_store {
        response.probes = probe(tier).await;
        if response.probes.iter().all(|probe| probe.error.is_none())
            && let Some(fault) = super::lifecycle::check(tier).await
        {
            response.kept_folder = fault.folder.into();
            response.lifecycle_fault = fault.text.into();
        }
    }
    if let Some(cluster) = &request.catalogs_of {
        match list_catalogs(tier, cluster).await {
            Ok(catalogs) => response.catalogs = catalogs,
            Err(error) => {
                response.error_code = error.code.code();
                response.error_message = error.message.map(Into::into);
            }
        }
    }
    Ok(response)
}

async fn probe(tier: &Tier) -> Vec<TierProbe<'static>> {
    let results = verify::probe(tier).await.into_iter();
    let probes = results.map(|(operation, result)| TierProbe {
        operation: operation.name().into(),
        is_denied: result.as_ref().is_err_and(|error| error.kind.is_denied()),
        lacks_credentials: result
            .as_ref()
            .is_err_and(|error| matches!(error.kind, StoreErrorKind::NoCredentials { .. })),
        error: result.err().map(|error| error.message.into()),
    });
    probes.collect()
}

fn describe_restore(
    tier: &Tier,
    image: &MetadataImage,
    restore: &TierRestore,
) -> DescribedRestore<'static> {
    let mut partitions_left = 0;
    let mut bytes_left = 0_u64;
    let mut loaded_bytes = 0_u64;
    for pointer in image.pointers().filter(|pointer| pointer.is_restoring) {
        partitions_left += 1;
        if pointer.kind() == TierKind::Backup {
            bytes_left = bytes_left.saturating_add(pointer.bytes);
            if let Some(led) = tier.led.get(pointer.tp()) {
                loaded_bytes += led.partition.log.size_bytes();
            }
        }
    }

    let state = match restore.state() {
        RestoreState::Creating => "creating",
        RestoreState::Loading => "loading",
        RestoreState::Done => "done",
    };
    DescribedRestore {
        catalog: wire_catalog(restore.cluster_id.into(), &restore.catalog),
        takes_over: !restore.taken_over.is_empty(),
        state: state.into(),
        partitions_left: count(partitions_left),
        loaded_bytes: signed(loaded_bytes),
        bytes_left: signed(bytes_left),
    }
}

pub(super) fn settings_of(tier: &Tier, image: &MetadataImage, topic: &Topic) -> TierSettings {
    TierSettings::new(&topic.name, &tier.core.partitions.settings_of(image, topic))
}

/// Blocks: opens the partitions that have a log.
fn describe_topic(
    tier: &Tier,
    image: &MetadataImage,
    topic: &Topic,
) -> Option<DescribedTierTopic<'static>> {
    let mode = match settings_of(tier, image, topic).kind {
        TierKind::Off => return None,
        TierKind::Tiered => "tiered",
        TierKind::Backup => "backup",
    };

    let led =
        topic.partitions.iter().filter(|(_, state)| state.leader == tier.core.options.node_id);
    let partitions = led.filter_map(|(index, _)| {
        describe_partition(tier, image, TopicPartition { topic_id: topic.id, partition: index })
    });
    Some(DescribedTierTopic {
        name: topic.name.to_string().into(),
        mode: mode.into(),
        partition_count: count(topic.partitions.len()),
        partitions: partitions.collect(),
    })
}

/// `None` if this broker no longer leads the partition, or cannot open its log.
fn describe_partition(
    tier: &Tier,
    image: &MetadataImage,
    tp: TopicPartition,
) -> Option<DescribedTierPartition> {
    let index = tp.partition;
    if !tier.core.storage.is_written(tp) && image.pointer(tp).is_none() {
        return Some(DescribedTierPartition { index, ..Default::default() });
    }

    let partition = tier.core.partitions.by_id(tp).ok()?;
    let sizes = report::sizes(tier, &partition);
    let offsets = partition.log.offsets();
    Some(DescribedTierPartition {
        index,
        log_start: partition.log_start().0,
        tier_end: pointer_for(&partition, TierSettings::of(tier, &partition).kind).end,
        local_start: offsets.start.0,
        log_end: offsets.end.0,
        local_bytes: signed(partition.log.size_bytes()),
        remote_bytes: signed(sizes.remote_bytes),
        pending_bytes: signed(sizes.pending_bytes),
        pending_ms: signed(sizes.pending_time.as_millis()),
        uploads_again: sizes.uploads_again,
        uploading_bytes: tier
            .led
            .get(tp)
            .and_then(|led| led.state.lock().uploading_bytes.upgrade())
            .map_or(0, |bytes| signed(bytes.load(Ordering::Relaxed))),
    })
}

/// All catalogs of one cluster. If `cluster` is empty, the newest catalog of each cluster.
async fn list_catalogs(
    tier: &Tier,
    cluster: &str,
) -> Result<Vec<DescribedCatalog<'static>>, ApiError> {
    let store = &tier.store;
    let clusters = match cluster {
        "" => {
            let folders = store
                .folders()
                .await
                .map_err(|error| store_error(store.cause(Operation::List, &error)))?;
            folders.iter().filter_map(|folder| folder.parse().ok()).collect()
        }
        id => vec![cluster_id(id)?],
    };

    let calls: Vec<_> = clusters.iter().map(|id| catalogs::list(tier, *id)).collect();
    let listings = futures_util::future::try_join_all(calls).await.map_err(store_error)?;

    let mut described = Vec::new();
    for (id, listed) in clusters.iter().zip(listings) {
        let newest = to_restore(&listed, None);
        let shown = listed.iter().filter(|catalog| !cluster.is_empty() || Some(*catalog) == newest);
        described.extend(shown.map(|catalog| wire_catalog(*id, catalog)));
    }
    Ok(described)
}

pub(super) async fn send(
    tier: &Tier,
    caller: &dyn Caller,
    change: TierChange,
) -> Result<(), ApiError> {
    tier::outcome(caller.change(tier::request(tier, change), tier.core.deadline(TIMEOUT_MS)).await)
}

/// Handles AlterTier.
pub fn alter<'a>(
    tier: &'a Arc<Tier>,
    caller: &'a dyn Caller,
    request: &'a AlterTierRequest<'a>,
) -> BoxFuture<'a, Result<AlterTierResponse<'static>, ApiError>> {
    Box::pin(async move {
        let image = tier.core.image();
        if !tier.store.exists_for(&image) {
            let message = format!(
                "Node {} has no object store. Set remote.log.storage.url, and restart it.",
                tier.core.options.node_id
            );
            return Err(ApiError::new(ErrorCode::InvalidConfig, message));
        }

        match request.action {
            AlterTierRequest::GIVE_UP => give_up(tier, caller, request, &image).await,
            AlterTierRequest::RESTORE | AlterTierRequest::RESTORE_REST => {
                begin_restore(tier, caller, request, &image).await
            }
            AlterTierRequest::CLAIM
            | AlterTierRequest::UPLOAD
            | AlterTierRequest::STORE_CATALOG
                if request.validate_only =>
            {
                Ok(AlterTierResponse::default())
            }
            AlterTierRequest::CLAIM => {
                catalogs::claim(tier, |change| send(tier, caller, change)).await?;
                Ok(AlterTierResponse::default())
            }
            AlterTierRequest::UPLOAD => {
                tier.upload_requests.fetch_add(1, Ordering::Relaxed);
                Ok(AlterTierResponse::default())
            }
            AlterTierRequest::STORE_CATALOG => {
                let stored = catalogs::store_now(tier).await.map_err(store_error)?;
                Ok(AlterTierResponse {
                    catalog: Some(wire_catalog(tier.core.cluster_id, &stored)),
                    ..Default::default()
                })
            }
            AlterTierRequest::VERIFY => verify_part(tier, request, &image).await,
            other => Err(ApiError::new(
                ErrorCode::InvalidRequest,
                format!("The action {other} does not exist."),
            )),
        }
    })
}

/// Checks objects of a partition for a few seconds. The client continues at the offset `next`.
async fn verify_part(
    tier: &Tier,
    request: &AlterTierRequest<'_>,
    image: &MetadataImage,
) -> Result<AlterTierResponse<'static>, ApiError> {
    let tp = partition_of(image, request)?;
    let Some(pointer) = image.pointer(tp) else { return Ok(AlterTierResponse::default()) };

    let depth = if request.is_deep { Depth::Blocks } else { Depth::Trailers };
    let verified = verify::objects(tier, pointer, request.from..i64::MAX, depth, Some(PART_TIME))
        .await
        .map_err(store_error)?;

    let faults = verified.faults.into_iter().map(|cause| wire_cause(image, Some(tp), cause));
    Ok(AlterTierResponse {
        objects: signed(verified.objects),
        bytes: signed(verified.bytes),
        faults: faults.collect(),
        next: verified.next.unwrap_or(-1),
        ..Default::default()
    })
}

fn partition_of(
    image: &MetadataImage,
    request: &AlterTierRequest<'_>,
) -> Result<TopicPartition, ApiError> {
    let tp = image
        .topic_named(&request.topic)
        .map(|topic| TopicPartition { topic_id: topic.id, partition: request.partition });
    let unknown =
        || ApiError::new(ErrorCode::UnknownTopicOrPartition, "There is no such partition.");
    tp.filter(|tp| image.partition(*tp).is_some()).ok_or_else(unknown)
}

/// Gives up the lost records in a range of offsets. The faults of the response are the lost offsets
/// that remain.
async fn give_up(
    tier: &Tier,
    caller: &dyn Caller,
    request: &AlterTierRequest<'_>,
    image: &MetadataImage,
) -> Result<AlterTierResponse<'static>, ApiError> {
    let tp = partition_of(image, request)?;
    if image.pointer(tp).is_none_or(|pointer| pointer.kind() != TierKind::Tiered) {
        return Ok(AlterTierResponse::default());
    }
    if image.running_restore().is_some() || !tier.maintains(tp) {
        return Err(ApiError::new(
            ErrorCode::NotLeaderOrFollower,
            "This broker does not maintain the partition at the moment. Try again.",
        ));
    }
    if let Some(topic) = image.topic(tp.topic_id) {
        check_may_lose_records(topic)
            .map_err(|remedy| ApiError::new(ErrorCode::InvalidRequest, remedy))?;
    }

    let AlterTierRequest { topic, partition, from, to, .. } = request;
    let lost = if request.validate_only {
        repair::lost(tier, tp).await
    } else if (0..*to).contains(from) {
        let lost = repair::give_up(tier, tp, *from..*to).await;
        let offsets = format!("{from} to {} of {topic}-{partition}", to - 1);
        let change = audit::Change::new("give up offsets", [offsets]).about("topic", topic);
        let outcome = if lost.is_ok() { audit::Outcome::Done } else { audit::Outcome::Unknown };
        caller.audit_change(&change, outcome);
        lost
    } else {
        return Err(ApiError::new(ErrorCode::InvalidRequest, "The range has no offsets."));
    };
    let lost =
        lost.map_err(|error| ApiError::new(ErrorCode::KafkaStorageError, error.to_string()))?;

    let faults = lost.into_iter().map(|lost| {
        let text = format!(
            "Neither the store nor the leader has the offsets {} to {}.",
            lost.start,
            lost.end - 1
        );
        TierCause {
            first_offset: lost.start,
            end_offset: lost.end,
            ..wire_cause(image, Some(tp), CauseKind::DamagedObject.because(text))
        }
    });
    Ok(AlterTierResponse { faults: faults.collect(), ..Default::default() })
}

/// Selects a catalog, checks its objects, and begins its restore unless the request only validates.
/// While the check runs, the response has its progress, and the client repeats the request.
async fn begin_restore(
    tier: &Arc<Tier>,
    caller: &dyn Caller,
    request: &AlterTierRequest<'_>,
    image: &MetadataImage,
) -> Result<AlterTierResponse<'static>, ApiError> {
    let cluster = cluster_id(&request.cluster_id)?;
    let at_ms = (request.at_ms >= 0).then_some(request.at_ms);
    let mut selected = restore::select(tier, cluster, at_ms).await?;

    let begun = image.tier_state().restore.as_ref();
    let skips_missing = request.action == AlterTierRequest::RESTORE_REST;
    if request.takes_over && begun.is_some_and(|begun| begun.taken_over.is_empty()) {
        let message =
            "This cluster was restored without --take-over. Restore into a new one to take over.";
        return Err(ApiError::new(ErrorCode::PolicyViolation, message));
    }

    let scope = match begun {
        None if request.validate_only => Some(Scope::All),
        None if !skips_missing && !request.is_checked => Some(Scope::Needed),
        _ => None,
    };
    let progress = match scope {
        Some(scope) => restore_check::advance(tier, request.check_id, &selected, scope).await,
        None => CheckProgress::Ended(Ok(Vec::new())),
    };
    let mut unchecked = None;
    let faults = match progress {
        CheckProgress::Running { checked_bytes, unchecked_bytes } => {
            return Ok(AlterTierResponse {
                catalog: Some(wire_catalog(cluster, &selected.restore.catalog)),
                bytes: signed(checked_bytes),
                unchecked_bytes: signed(unchecked_bytes),
                ..Default::default()
            });
        }
        CheckProgress::Ended(Err(cause)) if skips_missing => {
            let text = format!("It is unknown which objects are missing. {}", cause.text);
            unchecked = Some(wire_cause(image, None, CauseKind::StoreFailed.because(text)));
            Vec::new()
        }
        CheckProgress::Ended(faults) => faults.map_err(store_error)?,
    };

    let must_take_over = request.takes_over && begun.is_none();
    if request.validate_only {
        if must_take_over {
            takeover::check(tier, cluster).await?;
        }
    } else if let Some(Fault { cause, .. }) = faults.first() {
        let message = format!(
            "{} Put it back, restore an earlier catalog with --at, or restore the rest with \
             --skip-missing.",
            cause.text
        );
        return Err(ApiError::new(ErrorCode::PolicyViolation, message));
    } else if begun.is_none() || skips_missing {
        if must_take_over {
            selected.take_over(tier).await?;
        }
        let restore = TierRestore { skips_missing, ..selected.restore.clone() };
        send(tier, caller, TierChange::BeginRestore(Box::new(restore))).await?;
    }

    let mut response = restore_summary(&selected, faults);
    response.faults.extend(unchecked);
    Ok(response)
}

/// The response that describes the selected catalog: its topics, and the faults of its objects.
fn restore_summary(selected: &restore::Selected, faults: Vec<Fault>) -> AlterTierResponse<'static> {
    let old = &selected.content.image;
    let topics = || restore::restored_topics(old).filter(|topic| !is_internal(&topic.name));
    let is_empty = |topic: &&Arc<Topic>| {
        let mut pointers = topic.partitions.iter().filter_map(|(partition, _)| {
            old.pointer(TopicPartition { topic_id: topic.id, partition })
        });
        pointers.all(|pointer| pointer.newest.is_none())
    };

    AlterTierResponse {
        catalog: Some(wire_catalog(selected.restore.cluster_id.into(), &selected.restore.catalog)),
        faults: faults.into_iter().take(FAULTS_MAX).map(|fault| wire_fault(old, fault)).collect(),
        topics: count(topics().count()),
        partitions: count(topics().map(|topic| topic.partitions.len()).sum()),
        empty_topics: topics()
            .filter(is_empty)
            .map(|topic| topic.name.to_string().into())
            .collect(),
        ..Default::default()
    }
}

/// A fault in the catalog with this image.
fn wire_fault(image: &MetadataImage, Fault { tp, cause }: Fault) -> TierCause<'static> {
    let remedy = match tp.and_then(|tp| image.pointer(tp)) {
        Some(pointer) if restore_check::is_needed(pointer) => {
            "Put the object back, restore an earlier catalog with --at, or restore the rest with \
             --skip-missing."
        }
        Some(_) => {
            "The restore does not need it. Put it back, or run `chronik tier give-up TOPIC` \
             afterwards."
        }
        None => {
            "The restore does not need it. Put it back; afterwards `chronik table verify` shows \
             all faults and their remedies."
        }
    };
    TierCause { remedy: remedy.into(), ..wire_cause(image, tp, cause) }
}
